// SPDX-License-Identifier: GPL-2.0
/*
 * Handles open or mapped files whose name was unlinked but that have other hard links, such as POSIX
 * semaphores. For the dump, CRIU creates a temporary link named link_remap.N in the old directory, or in an
 * ancestor if that directory is gone. It does so as root and by path, so a user with write access there
 * could redirect the link anywhere. Such files are refused, both before the freeze and again during it,
 * when no more files can be opened.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/files/file_checks.h"
#include "ckpt/proc/files.h"
#include "ckpt/files/paths.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/image/root.h"

#define LINK_REMAP "link_remap."

/* ---- where CRIU may create links ---- */

/* Returns true if only root controls where a link in this directory or an ancestor ends up. */
static bool is_safe(const char *name)
{
	char above[PATH_MAX], at[PATH_MAX];
	struct stat st;
	int err;

	snprintf(above, sizeof(above), "%.*s", (int)(strrchr(name, '/') - name) + 1, name);
	err = safe_path(above, at);
	if (err != -ENOENT)
		return err == 0;
	*strrchr(at, '/') = '\0'; /* users could create the missing part, even in /tmp */
	return stat(*at ? at : "/", &st) == 0 && !(st.st_mode & (S_IWGRP | S_IWOTH));
}

void check_deleted_file_link_remap_safe(void *arg, const struct ckpt_used_file *f)
{
	char name[PATH_MAX], stored[PATH_MAX];

	snprintf(name, sizeof(name), "%s", f->name);
	if (!S_ISREG(f->st.st_mode) || !f->st.st_nlink || !files_strip_deleted_suffix(name))
		return;
	if (image_in_overlay(name)) /* the image keeps its link, and CRIU cannot add another */
		migration_check_add(
			arg, KIND_DELETED_FILE, f->pid, f->fd, name,
			"this file of the image was deleted or replaced while the program was using it",
			"make the program close it, or change the file before the program starts");
	else if (!is_safe(image_node_path(name, stored)))
		migration_check_add(
			arg, KIND_DELETED_FILE, f->pid, f->fd, name,
			"this deleted file has other hard links, and its former directory is writable by "
			"users other than root",
			"remove its other hard links, or make the program close it");
}

void check_all_deleted_files_link_remap_safe(struct migration_check *c)
{
	files_for_each_used_by_pids(c->pids, check_deleted_file_link_remap_safe, c);
}

/* ---- links left by a killed CRIU ---- */

struct left {
	pid_t pid;
	char *const *data;
};

static bool is_link_remap(const char *name)
{
	size_t len = strlen(LINK_REMAP);

	return strncmp(name, LINK_REMAP, len) == 0 && name[len] &&
	       !name[len + strspn(name + len, "0123456789")];
}

/* Removes only files that have another link, so no data is lost no matter who created them. */
static void remove_links(DIR *d)
{
	struct stat st;

	dir_each(e, d)
		if (is_link_remap(e.name) && fstatat(e.dir, e.name, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
		    S_ISREG(st.st_mode) && st.st_nlink > 1)
			unlinkat(e.dir, e.name, 0);
}

static DIR *open_inside(pid_t pid, const char *dir)
{
	int fd = files_open_in_app_root(pid, dir, O_RDONLY | O_DIRECTORY);

	return fd < 0 ? nullptr : fdopendir(fd);
}

static void clean_parent_dir(struct left *l, const char *link)
{
	char name[PATH_MAX];
	DIR *d = nullptr;

	snprintf(name, sizeof(name), "%s", link);
	if (!files_strip_deleted_suffix(name))
		return;
	while (!d) {
		*strrchr(name, '/') = '\0';
		if (!files_path_is_in_data_dirs(l->data, name))
			return;
		d = open_inside(l->pid, name);
	}
	remove_links(d);
}

static void clean_for_fd(void *arg, const struct ckpt_process_fd *f)
{
	struct left *l = arg;

	l->pid = f->pid;
	if (S_ISREG(f->st.st_mode) && f->st.st_nlink)
		clean_parent_dir(l, f->link);
}

void ckpt_remove_criu_link_remap_files(const pid_t *pids, char *const *data)
{
	_fds_snapshot_ *snapshot = data && *data ? fds_snapshot_begin(pids) : nullptr;
	struct left l = {.data = data};

	if (data && *data)
		fds_for_each(pids, clean_for_fd, &l);
}
