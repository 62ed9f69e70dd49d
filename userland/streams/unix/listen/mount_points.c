// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/listen/mount_points.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/placeholders.h"
#include "ckpt/files/runfiles.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/listen/proxy_listener.h"

/* A server has no proxy socket in a covered directory that holds only its own socket. */
static bool is_covered_by(const char *app, const void *directory)
{
	char path[PATH_MAX];
	struct statx st;

	snprintf(path, sizeof(path), "/proc/%d/root%s", call_process(app), (const char *)directory);
	return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, 0, &st) == 0 &&
	       st.stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

/* A program that has started to use a mount point will have changed its mode. */
static bool is_mount_point(const struct stat *st)
{
	return streams_is_made_socket(st->st_mode) || placeholder_is_directory(st);
}

/* A server that runs here may create its next socket in the empty directory. */
static bool is_abandoned_directory(int above, const char *last)
{
	_close_ int dir = openat(above, last, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	char app[STREAMS_APP_MAX] = "";

	return dir >= 0 && fgetxattr(dir, RUNFILES_MADE_DIR, app, sizeof(app) - 1) > 0 && !call_process(app);
}

/* A user could swap the parent for a symlink, so the check and the removal use the same directory fd. */
static void remove_if_unused(const char *path, bool also_restored)
{
	const char *last;
	_close_ int above = path_is_remote(path) ? -1 : safe_path_above(path, &last, false);
	struct stat st;

	if (above < 0 || fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
	    !(is_mount_point(&st) || (also_restored && is_abandoned_directory(above, last))))
		return;
	if (!proxy_listeners_need(path) && !(S_ISDIR(st.st_mode) && away_apps_match("", is_covered_by, path)))
		unlinkat(above, last, S_ISDIR(st.st_mode) ? AT_REMOVEDIR : 0);
}

void mount_points_vacate(const struct streams_name *name)
{
	char path[STREAMS_NAME_MAX + 1] = "";

	memcpy(path, name->text, name->len);
	for (; *path == '/'; *strrchr(path, '/') = '\0')
		remove_if_unused(path, true);
}

void mount_points_sweep(void)
{
	char path[sizeof(HOME_LIST_BELOW) + NAME_MAX];

	dir_each(e, opendir(HOME_LIST_BELOW)) {
		snprintf(path, sizeof(path), HOME_LIST_BELOW "%s", e.name);
		if (e.type == DT_DIR && home_list_is_path(path))
			remove_if_unused(path, false);
	}
}
