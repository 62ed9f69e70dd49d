// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/edits.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/own_sockets.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/takeovers.h"
#include "userland/streams/names/view.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/io/as_user.h"

constexpr size_t RENAMED_MAX = 256;

struct editing {
	int pid; /* a process of the application */
	const char *path;
	const json_t *edit;
	uint32_t file; /* the inode of the socket's file */
	bool is_open;
};

json_t *file_access_pack(struct file_access access)
{
	return json_pack("[iii]", access.mode, access.uid, access.gid);
}

struct file_access file_access_parse(const json_t *array)
{
	return (struct file_access){(mode_t)json_integer_value(json_array_get(array, 0)),
				    (uid_t)json_integer_value(json_array_get(array, 1)),
				    (gid_t)json_integer_value(json_array_get(array, 2))};
}

/* ---- the steps that run in a child process, in the application's mount namespace ---- */

/* This node's /proc is not mounted there, so `fds` is its directory of the child's descriptors. */
static void set_access(int fds, int file, const struct stat *st, const json_t *edit)
{
	const struct file_access was = file_access_parse(json_object_get(edit, "was")),
				 is = file_access_parse(json_object_get(edit, "is"));

	if (!file_access_equals(was, is) && file_access_equals(was, file_access_of(st)) &&
	    fchownat(file, "", is.uid, is.gid, AT_EMPTY_PATH) == 0)
		fchmodat(fds, basename(fd_path(file).text), is.mode & ALLPERMS, 0);
}

/* Could the program that has renamed the file on the home node write to this directory too? It may be another user's here. */
static bool may_enter(int dir, const json_t *edit)
{
	const struct file_access at_home = file_access_parse(json_object_get(edit, "in"));
	const bool was_root = !at_home.uid && !(at_home.mode & (S_IWGRP | S_IWOTH));
	struct stat st;

	return S_ISDIR(at_home.mode) && fstat(dir, &st) == 0 &&
	       (was_root || file_access_equals(at_home, file_access_of(&st)));
}

/* Of this node's files, only a mount point and a stale socket of the same owner are replaced. */
static int rename_file(int fds, int above, const char *last, uid_t owner, const json_t *edit)
{
	const char *to = field_text(edit, "to"), *new_last;
	_close_ int new_above = home_list_is_path(to) ? safe_path_above(to, &new_last, false) : -EINVAL;
	char path[PATH_MAX];
	struct stat st;
	bool is_stale;

	if (new_above < 0 || !may_enter(new_above, edit) || fchdir(fds) < 0)
		return -ENOENT;
	snprintf(path, sizeof(path), "%d/%s", new_above, new_last);
	is_stale = fstatat(new_above, new_last, &st, AT_SYMLINK_NOFOLLOW) == 0 && S_ISSOCK(st.st_mode) &&
		   (st.st_uid == owner || streams_is_made_socket(st.st_mode)) && !unix_path_taken(path);
	return renameat2(above, last, new_above, new_last, is_stale ? 0 : RENAME_NOREPLACE) < 0 ? -errno : 0;
}

static int edit_file(void *editing)
{
	const struct editing *e = editing;
	const json_t *to = json_object_get(e->edit, "to");
	_close_ int fds = open("/proc/self/fd", O_PATH | O_CLOEXEC), space = -1, above = -1, file = -1;
	const char *last;
	char mounts[64];
	struct stat st;

	snprintf(mounts, sizeof(mounts), "/proc/%d/ns/mnt", e->pid);
	space = open(mounts, O_RDONLY | O_CLOEXEC);
	if (space < 0 || setns(space, CLONE_NEWNS) < 0)
		return -ESRCH;
	above = safe_path_above(e->path, &last, false);
	file = above < 0 ? -1 : openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fstat(file, &st) < 0 || !S_ISSOCK(st.st_mode) || (uint32_t)st.st_ino != e->file)
		return -ESTALE;
	set_access(fds, file, &st, e->edit);
	if (json_is_null(to))
		return unlinkat(above, last, 0) < 0 ? -errno : 0;
	return json_is_string(to) ? rename_file(fds, above, last, st.st_uid, e->edit) : 0;
}

/* ---- following the view ---- */

static void note_if_open(void *editing, const struct unix_socket *s)
{
	struct editing *e = editing;

	e->is_open |= s->inode == field_int(e->edit, "socket");
}

static void note_rename(struct visitor *v, const char *path, json_t *to)
{
	v->renamed = v->renamed ?: json_object();
	if (json_object_size(v->renamed) == RENAMED_MAX)
		json_object_del(v->renamed, json_object_iter_key(json_object_iter(v->renamed)));
	if (json_is_string(to))
		json_object_set(v->renamed, path, to);
	else if (to)
		json_object_del(v->renamed, path);
}

bool edits_follow_rename(const char *app, struct streams_name *name)
{
	const struct visitor *v = visitor_find(app);
	const char *to = v ? json_string_value(json_object_getn(v->renamed, name->text, name->len)) : nullptr;
	const uint32_t type = name->type;
	const bool follows = to && *to && streams_name(name, to, strlen(to));

	name->type = type;
	return follows;
}

/* The application may have replaced the socket since its last report, and the new file can have the inode of the old one. */
static void apply(struct visitor *v, const char *path, const json_t *edit)
{
	const json_t *entry = json_object_get(v->list, path);
	struct editing e = {call_process(v->app), path, edit,
			    (uint32_t)json_integer_value(json_array_get(entry, OWN_SOCKETS_FILE))};

	if (!json_equal(json_array_get(entry, OWN_SOCKETS_SOCKET), json_object_get(edit, "socket")) ||
	    path_is_remote_for(e.pid, path) || path_is_remote_for(e.pid, field_text(edit, "to")))
		return;
	if (json_is_null(json_object_get(edit, "to")) && takeover_rival_at_home(v, path))
		takeover_yield(v, path, nullptr);
	unix_sockets_each(~0U, note_if_open, &e);
	if (e.is_open && as_user(0, 0, nullptr, 0, edit_file, &e) == 0)
		note_rename(v, path, json_object_get(edit, "to"));
	away_apps_ask_serves();
}

void edits_apply(void)
{
	struct visitor *v;
	const char *path;
	json_t *edit;

	LIST_FOREACH(v, &visitors, entry) {
		json_t *edits = json_object_get(view_of(v->home), "edits");

		if (!v->has_reported || supervisor_is_known(v->app))
			continue;
		json_object_foreach(edits, path, edit)
		{
			if (field_equals(edit, "app", v->app) &&
			    !json_equal(edit, json_object_get(v->edits, path)))
				apply(v, path, edit);
		}
		json_decref(v->edits);
		v->edits = json_incref(edits);
	}
}
