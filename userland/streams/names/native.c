// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/native.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/io/as_user.h"

/* A mount can be copied only within its namespace, so this runs in a child. */
static int copy_mount(void *of)
{
	const struct name_server *server = of;
	char path[STREAMS_NAME_MAX + 1] = "", mounts[64];
	_close_ int space = -1, above = -1, copy = -1;
	const char *last;
	struct stat st;

	memcpy(path, server->name.text, server->name.len);
	snprintf(mounts, sizeof(mounts), "/proc/%d/ns/mnt", call_process(server->app));
	space = open(mounts, O_RDONLY | O_CLOEXEC);
	if (space < 0 || setns(space, CLONE_NEWNS) < 0)
		return -ESRCH;
	above = safe_path_above(path, &last, false);
	copy = above < 0 ? -1
			 : open_tree(above, last, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | AT_SYMLINK_NOFOLLOW);
	if (copy < 0 || fstat(copy, &st) < 0 || !S_ISSOCK(st.st_mode))
		return -ENOENT;
	/* COMPAT(0.6): its supervisors do not report the file. */
	return server->file && (uint32_t)st.st_ino != server->file ? -ESTALE : take_fd(copy);
}

int native_mount(const struct name_server *server)
{
	_free_ char *path = name_as_text(&server->name);

	if (path_is_remote_for(call_process(server->app), path))
		return -EREMOTE;
	return as_user(0, 0, nullptr, 0, copy_mount, (void *)server);
}
