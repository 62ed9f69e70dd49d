// SPDX-License-Identifier: GPL-2.0
/*
 * Copies whole data directories of a frozen application. They are archived into the image directory (with
 * owners, times, links, holes and xattrs) and extracted next to their destinations. data_rounds.c copies
 * them while the application runs.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/datadir/data.h"
#include "ckpt/datadir/data_int.h"
#include "ckpt/datadir/preallocated.h"
#include "ckpt/images/images.h"
#include "ckpt/root/volume.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/image/layers.h"
#include "ckpt/root/app_volume.h"
#include "userland/lib/image/root.h"
#include "userland/lib/util/text/format.h"

#define STREAMED    "data.streamed"
#define SHM_ARCHIVE "shm.tar"
#define SHM_SPACE   "shm.space"

void data_dir_build_archive_path(char *out, size_t size, const char *images, int i)
{
	snprintf(out, size, "%s/data-%d.tar", images, i);
}

/* `omitted` is as for data_tar_create_except(), or -1. */
static int pack(const char *archive, const char *dir, int omitted, const char *images,
		char error[CKPT_ERROR_MAX])
{
	_close_ int fd = safe_path_open(dir, false);
	struct data_tar_invocation t = {.dir = fd, .frozen = true};

	if (fd >= 0 && (omitted < 0 ? data_tar_create(&t, archive, nullptr)
				    : data_tar_create_except(&t, archive, omitted)) == 0)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot archive %s: %s; check the free space in %s", dir,
		 fd < 0 ? strerror(-fd) : t.why, images);
	return -EIO;
}

static int pack_space(const char *images, int i, const char *dir, char error[CKPT_ERROR_MAX])
{
	_close_ int fd = safe_path_open(dir, false);
	int err = fd < 0 ? fd : data_prealloc_list_write_for_whole_dir(images, i, fd);

	if (err < 0)
		snprintf(error, CKPT_ERROR_MAX, "cannot list the files in %s: %s", dir, strerror(-err));
	return err;
}

int data_dirs_archive_to_images(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX])
{
	char archive[PATH_MAX];
	int err = 0;

	for (int i = 0; dirs && dirs[i] && !err; i++) {
		data_dir_build_archive_path(archive, sizeof(archive), images, i);
		err = pack(archive, dirs[i], -1, images, error) ?: pack_space(images, i, dirs[i], error);
	}
	return err;
}

/* `into` is -errno if the directory could not be opened. */
static int unpack(const char *archive, int into, const char *dir, char error[CKPT_ERROR_MAX])
{
	struct data_tar_invocation t = {.dir = into, .frozen = true};

	if (into >= 0 && data_tar_extract_and_remove_archive(&t, archive) == 0)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot extract %s: %s; check the free space", dir,
		 into < 0 ? strerror(-into) : t.why);
	return -EIO;
}

static int unpack_space(const char *images, int i, int into, const char *dir, char error[CKPT_ERROR_MAX])
{
	int err = data_prealloc_list_apply(images, i, into);

	if (err < 0)
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot preallocate the files in %s: %s; check the free space", dir, strerror(-err));
	return err;
}

int data_dirs_extract_to_staging(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX])
{
	char archive[PATH_MAX];
	int err = 0;

	for (int i = 0; dirs && dirs[i] && !err; i++) {
		_close_ int copy = data_copy_make(dirs[i]);

		data_dir_build_archive_path(archive, sizeof(archive), images, i);
		err = unpack(archive, copy, dirs[i], error) ?: unpack_space(images, i, copy, dirs[i], error);
	}
	return err;
}

int data_dirs_write_stream_marker_to_images(const char *images, char error[CKPT_ERROR_MAX])
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" STREAMED, images);
	if (mknod(path, S_IFREG | 0600, 0) == 0)
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot write %.900s: %s", path, strerror(errno));
	return -EIO;
}

bool data_dirs_images_have_stream_marker(const char *images)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" STREAMED, images);
	return access(path, F_OK) == 0;
}

/* ---- resolved paths ---- */

char *data_dir_resolve_root_owned_symlinks(const char *dir)
{
	_close_ int fd = safe_path_open(dir, false);

	return (fd < 0 ? nullptr : realpath(fd_path(fd).text, nullptr)) ?: must(strdup(dir));
}

char *const *data_dirs_resolve_symlinks(char *const *dirs)
{
	static char **real;
	size_t n = 0;

	for (char **r = real; r && *r; r++)
		free(*r);
	free(real);
	while (dirs && dirs[n])
		n++;
	real = must(calloc(n + 2, sizeof(*real)));
	for (size_t i = 0; i < n; i++)
		real[i] = data_dir_resolve_root_owned_symlinks(dirs[i]);
	if (app_volume.name && !image_root.file)
		real[n] = data_dir_resolve_root_owned_symlinks(app_volume.place);
	return real;
}

int data_dirs_save_resolved_paths(const char *images, char *const *dirs, char error[CKPT_ERROR_MAX])
{
	char path[PATH_MAX];
	FILE *f;

	snprintf(path, sizeof(path), "%s/" CKPT_DATA_NAMES, images);
	f = dirs && *dirs ? fopen(path, "we") : nullptr;
	if (!dirs || !*dirs)
		return 0;
	for (char *const *real = data_dirs_resolve_symlinks(dirs); f && real && *real; real++)
		fprintf(f, "%s%c", *real, 0);
	if (f && !(ferror(f) | (fclose(f) != 0)))
		return 0;
	snprintf(error, CKPT_ERROR_MAX, "cannot write %.900s: %s", path, strerror(errno));
	return -EIO;
}

int data_dirs_sync_to_disk(char *const *dirs)
{
	int err = 0;

	for (; dirs && *dirs; dirs++) {
		_close_ int way = safe_path_open(*dirs, false);
		_close_ int fd = way < 0 ? -1 : openat(way, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);

		/* A writable layer does not survive a crash in any case. */
		if (!image_is_layer(*dirs) && (fd < 0 || syncfs(fd) < 0))
			err = -errno;
	}
	return err;
}

/* ---- POSIX shared memory ---------------------------------------------------------------------- */

/* An archive of nothing but the empty /tmp of a sandbox would lengthen the freeze. */
static bool is_empty_private_directory(int shm, const char *name)
{
	return app_sandbox.n && !strncmp(name, SANDBOX_PRIVATE_PREFIX, strlen(SANDBOX_PRIVATE_PREFIX)) &&
	       is_empty_directory_at(shm, name);
}

static size_t count_shm_entries(void)
{
	size_t n = 0;

	dir_each(e, opendir(CKPT_SHM))
		n += !is_empty_private_directory(e.dir, e.name);
	return n;
}

/* Leaves the position of the file at its start. */
static size_t count_lines(int fd)
{
	char text[4096];
	size_t lines = 0;
	ssize_t n;

	for (off_t at = 0; (n = pread(fd, text, sizeof(text), at)) > 0; at += n)
		for (ssize_t i = 0; i < n; i++)
			lines += text[i] == '\n';
	return lines;
}

/* `path` leads from /dev/shm to `name`, and ends with a slash unless it is empty. */
static int save_shm_space(int images, int parent, const char *name, const char *path)
{
	dir_each(e, dir_open_at(parent, name)) {
		_close_ int file = e.type == DT_REG ? data_dir_open_regular_file(e.dir, e.name, O_RDONLY)
						    : -1;
		_free_ char *inner = nullptr;
		int err;

		inner = must_format("%s%s%s", path, e.name, e.type == DT_DIR ? "/" : "");
		err = e.type == DT_DIR && strlen(inner) < PATH_MAX
			      ? save_shm_space(images, e.dir, e.name, inner)
		      : file >= 0 ? fallocated_ranges_save(images, SHM_SPACE, file, inner)
				  : 0;
		if (err)
			return err;
	}
	return 0;
}

static int pack_shm_space(const char *images, char error[CKPT_ERROR_MAX])
{
	_close_ int dir = open(images, O_PATH | O_DIRECTORY | O_CLOEXEC);
	const int err = save_shm_space(dir, AT_FDCWD, CKPT_SHM, "");

	if (err)
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot list the preallocated space in " CKPT_SHM
			 ": %s; check the free space in %.800s",
			 strerror(-err), images);
	return err;
}

/* The target restores the space only together with an archive. */
static bool has_shm_space(const char *images)
{
	char path[PATH_MAX];
	struct stat st;

	snprintf(path, sizeof(path), "%s/" SHM_SPACE, images);
	return stat(path, &st) == 0 && st.st_size;
}

static int open_in_shm(void *shm, const char *name)
{
	return data_dir_open_regular_file(*(int *)shm, name, O_WRONLY);
}

static int unpack_shm_space(const char *images, int shm, char error[CKPT_ERROR_MAX])
{
	_close_ int dir = open(images, O_PATH | O_DIRECTORY | O_CLOEXEC);
	const int err = fallocated_ranges_restore(dir, SHM_SPACE, open_in_shm, &shm);

	if (err)
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot preallocate the files in " CKPT_SHM ": %s; free some memory on that node",
			 strerror(-err));
	return err;
}

int dev_shm_archive_to_images(const char *images, char error[CKPT_ERROR_MAX])
{
	_close_ int omitted = -1;
	const size_t entries = count_shm_entries();
	char archive[PATH_MAX];

	if (!entries)
		return 0;
	snprintf(archive, sizeof(archive), "%s/" CKPT_SHM_OMITTED, images);
	omitted = open(archive, O_RDONLY | O_CLOEXEC);
	snprintf(archive, sizeof(archive), "%s/" SHM_ARCHIVE, images);
	return pack_shm_space(images, error)
		       ?: entries > count_lines(omitted) || has_shm_space(images)
			  ? pack(archive, CKPT_SHM, omitted, images, error)
			  : 0;
}

int dev_shm_extract_from_images(const char *images, char error[CKPT_ERROR_MAX])
{
	_close_ int shm = open(CKPT_SHM, O_PATH | O_DIRECTORY | O_CLOEXEC);
	char archive[PATH_MAX];

	snprintf(archive, sizeof(archive), "%s/" SHM_ARCHIVE, images);
	if (access(archive, F_OK) < 0)
		return 0;
	return unpack(archive, shm < 0 ? -errno : shm, CKPT_SHM, error)
		       ?: unpack_shm_space(images, shm, error);
}
