// SPDX-License-Identifier: GPL-2.0
/* Prepares what the code in the target's CRIU needs for the workers. See workers.h. */
#include <errno.h>
#include <string.h>

#include "ckpt/criu/criu_image.h"
#include "ckpt/files/paths.h"
#include "ckpt/workers/image.h"
#include "ckpt/workers/workers.h"
#include "userland/lib/util/cleanup.h"

static int put_readers(FILE *to, const void *readers)
{
	return fwrite(readers, sizeof(struct worker_readers), 1, to) == 1 ? 0 : -EIO;
}

int workers_pass_bpf_progs_to_criu(const char *images, char error[CKPT_ERROR_MAX])
{
	_close_ int dir = open(images, O_PATH | O_DIRECTORY | O_CLOEXEC);
	const struct worker_readers *readers;
	int err;

	if (faccessat(dir, WORKERS_IMAGE, F_OK, 0) < 0)
		return 0;
	readers = worker_readers_load();
	err = readers ? criu_image_replace_file(dir, WORKERS_READERS, put_readers, readers) : -EOPNOTSUPP;
	if (err)
		snprintf(error, CKPT_ERROR_MAX,
			 "the target node cannot examine worker processes: %s; run `netctl set workers criu`",
			 strerror(-err));
	return err;
}

static int put_paths(FILE *to, const void *list)
{
	for (char *const *path = list; *path; path++)
		if (fwrite(*path, strlen(*path) + 1, 1, to) != 1)
			return -EIO;
	return 0;
}

int workers_resolve_target_file_paths(const char *images, char *const *data, json_t *program,
				      char error[CKPT_ERROR_MAX])
{
	_close_ int dir = open(images, O_PATH | O_DIRECTORY | O_CLOEXEC);
	_cleanup_(workers_image_free) struct workers_image image;
	int err = workers_image_load(&image, dir);
	_free_ char **paths = must(calloc(image.files.n + 1, sizeof(*paths)));

	if (err == -ENOENT)
		return 0;
	for (size_t i = 0; !err && i < image.files.n; i++)
		paths[i] = must(strdup(image.files.at[i]->path));
	err = err ?: ckpt_translate_path_list_for_target(images, data, program, paths, error) ?: criu_image_replace_file(dir, WORKERS_PATHS, put_paths, paths);
	if (err && !*error)
		snprintf(error, CKPT_ERROR_MAX, "cannot load the descriptions of the worker processes: %s",
			 strerror(-err));
	for (char **path = paths; *path; path++)
		free(*path);
	return err;
}
