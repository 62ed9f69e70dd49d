// SPDX-License-Identifier: GPL-2.0
#include "ckpt/files/written.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <string.h>

#include "ckpt/criu/criu_files.h"
#include "ckpt/datadir/data.h"
#include "ckpt/files/runfiles.h"
#include "ckpt/proc/refusal.h"
#include "userland/lib/util/cleanup.h"

#define WRITTEN_FILE "written" /* in the image directory: "MTIME PATH", each with a NUL */
#define USE_DATA     "pass its directory to --data"

/* A round copies the application's files in the temporary directories too, unless the nodes share them. */
static bool is_outside(char *const *data, pid_t pid, const char *path)
{
	_close_ int fd = -1;

	if (*path != '/' || files_path_is_in_data_dirs(data, path) ||
	    files_path_is_provided_on_every_node(path))
		return false;
	fd = files_open_in_app_root(pid, path, O_PATH); /* this fails for a deleted file */
	if (fd < 0)					/* the process may have changed its root */
		fd = open(path, O_PATH | O_CLOEXEC);
	return fd >= 0 && !(runtime_file_strip_tmp_dir_prefix(path) && runtime_file_is_on_local_fs(fd));
}

/* Returns the fd's flags if it writes to such a file, and 0 otherwise. */
static int writing_flags(char *const *data, const struct ckpt_process_fd *f)
{
	const int flags = S_ISREG(f->st.st_mode) && is_outside(data, f->pid, f->link)
				  ? fds_read_fdinfo_number(f, "flags: %o")
				  : 0;

	return flags > 0 && flags & O_ACCMODE ? flags : 0;
}

static long long modified_ns(const struct stat *st)
{
	return st->st_mtim.tv_sec * 1000000000LL + st->st_mtim.tv_nsec;
}

/* ---- check ---- */

/*
 * Unless the file is a log or on shared storage, its directory is also a loss; see run/app/written/written.h. A log
 * rightly shows repeated work twice.
 */
static void note_open(void *check, const struct ckpt_process_fd *f)
{
	struct migration_check *c = check;
	const int flags = writing_flags(c->data, f);
	const bool is_log = files_path_is_under_var_log(f->link) || !fnmatch("*[._]log", f->link, 0);

	if (flags)
		migration_check_add_fd(
			c, flags & O_APPEND && !is_log ? KIND_FILE_DIFFERS : KIND_ENVIRONMENT, f,
			flags & O_APPEND ? "after a takeover, the application may repeat what it has "
					   "appended to this file"
					 : "a takeover fails if this file has changed since the last round",
			USE_DATA);
}

/* A write to a page that is already dirty does not change the file's modification time. */
static void refuse_mapped(struct migration_check *c, pid_t pid)
{
	_procfs_ struct procfs maps = fds_open_maps(pid);
	struct procfs_map map;

	while (procfs_next_map(&maps, &map))
		if (procfs_map_writes_file(&map) && is_outside(c->data, pid, map.path))
			migration_check_add(c, KIND_MAPPING, pid, -1, map.path,
					    "a takeover cannot undo writes to this mapped file", USE_DATA);
}

void written_files_check(struct migration_check *c)
{
	if (c->notes)
		fds_for_each(c->pids, note_open, c);
	for (const pid_t *p = c->pids; p && *p; p++)
		refuse_mapped(c, *p);
}

/* ---- dump and restore ---- */

static FILE *open_list(const char *images, const char *mode)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" WRITTEN_FILE, images);
	return fopen(path, mode);
}

static int report(struct ckpt_job *j, int err)
{
	if (err)
		snprintf(j->error, sizeof(j->error), "cannot list the files that the application writes: %s",
			 strerror(-err));
	return err;
}

struct saving {
	char *const *data;
	FILE *list;
};

static void save_open(void *saving, const struct ckpt_process_fd *f)
{
	const struct saving *s = saving;
	const int flags = writing_flags(s->data, f);

	if (flags && !(flags & O_APPEND))
		fprintf(s->list, "%lld %s%c", modified_ns(&f->st), f->link, 0);
}

int written_files_save(struct ckpt_job *j, const pid_t *pids)
{
	_fclose_ FILE *list = open_list(j->dir, "we");

	if (list)
		fds_for_each(pids, save_open, &(struct saving){data_dirs_resolve_symlinks(j->data), list});
	return report(j, !list || fflush(list) ? -errno : 0);
}

void written_files_mark_requirements(const char *images, json_t *files)
{
	_fclose_ FILE *list = open_list(images, "re");
	_free_ char *path = nullptr;
	long long modified;
	size_t room = 0;

	while (list && fscanf(list, "%lld ", &modified) == 1 && getdelim(&path, &room, 0, list) > 0)
		json_object_set_new(json_object_get(files, path), "unchanged", json_true());
}

/* CRIU itself accepts another size only with O_WRONLY. */
static enum entry_field allow_any_size(void *arg, struct protobuf_reader entry, FILE *out)
{
	const struct protobuf_reader file = protobuf_get_field(entry, ENTRY_FILE).bytes;
	_free_ char *patched = nullptr;
	size_t len = 0;

	if ((protobuf_get_field(file, FILE_FLAGS).value & (O_ACCMODE | O_APPEND)) == (O_RDWR | O_APPEND))
		patched = protobuf_copy_replacing_field(file, FILE_SIZE, nullptr, 0, &len);
	return patched && fwrite(patched, len, 1, out) ? ENTRY_FILE : ENTRY_NONE;
}

int written_files_verify(struct ckpt_job *j)
{
	_close_ int dir = open(j->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	_fclose_ FILE *list = open_list(j->dir, "re");
	_free_ char *path = nullptr;
	long long modified;
	size_t room = 0;
	struct stat st;

	if (!list)
		return report(j, -errno);
	while (fscanf(list, "%lld ", &modified) == 1 && getdelim(&path, &room, 0, list) > 0) {
		/* The flag makes NFS ask its server. */
		statx(AT_FDCWD, path, AT_STATX_FORCE_SYNC, STATX_MTIME, &(struct statx){0});
		if (stat(path, &st) == 0 && modified_ns(&st) == modified)
			continue;
		snprintf(j->error, sizeof(j->error), "%.900s: this file has changed since the last round",
			 path);
		j->kind = KIND_FILE_CHANGED;
		return -ESTALE;
	}
	return report(j, criu_files_img_rewrite_entries(dir, allow_any_size, nullptr));
}
