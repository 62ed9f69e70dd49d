// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/listen/listener_file.h"

#include <fcntl.h>
#include <sys/param.h>
#include <sys/sysmacros.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/own_sockets.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/streams/names.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/publish.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/unix/listen/listener_int.h"

constexpr int64_t PAUSE_MS = 1000; /* the longest time for which an edit delays clients */

static int64_t resume_ms = INT64_MAX; /* no pause ends earlier */

/* ---- the file on this node ---- */

bool listener_file_stat(const struct listener *l, struct stat *st)
{
	_close_ int file = unix_path_open(l->watch.fd);
	struct statx is;

	if (statx(file, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_BASIC_STATS, &is) < 0)
		return false;
	*st = (struct stat){.st_dev = makedev(is.stx_dev_major, is.stx_dev_minor),
			    .st_ino = is.stx_ino,
			    .st_ctim = {is.stx_ctime.tv_sec, is.stx_ctime.tv_nsec},
			    .st_nlink = is.stx_nlink,
			    .st_mode = is.stx_mode,
			    .st_uid = is.stx_uid,
			    .st_gid = is.stx_gid};
	return true;
}

bool listener_file_is(const struct listener *l, const struct stat *st)
{
	struct stat own;

	return listener_file_stat(l, &own) && st->st_dev == own.st_dev && st->st_ino == own.st_ino;
}

static bool is_at(const struct listener *l, const char *path)
{
	struct stat st;

	return *path == '/' && !path_is_remote(path) && lstat(path, &st) == 0 && listener_file_is(l, &st);
}

bool listener_is_reachable(const struct listener *l)
{
	_free_ char *path = name_as_text(&l->name);

	return !*l->name.text || is_at(l, path);
}

static struct file_access access_now(const struct listener *l)
{
	struct stat st;

	return listener_file_stat(l, &st) ? file_access_of(&st) : l->file.listed;
}

/* A file in a data directory leaves with the application, and one in a private mount is not this node's. */
void listener_file_begin(struct listener *l)
{
	_free_ char *path = name_as_text(&l->name);

	l->file.listed = access_now(l);
	if (l->tenure != WHILE_USED && is_at(l, path) && !alias_is_needed_for(path, l->app))
		l->file.place = FILE_AT_NAME;
}

static bool try_path(struct listener *l, const char *path)
{
	if (strlen(path) >= STREAMS_NAME_MAX || !is_at(l, path))
		return false;
	strcpy(l->file.moved_to, path);
	return true;
}

/* The kernel's path follows a rename, but not a link, and it can refer to a mount namespace that has ended. */
static bool find_new_path(struct listener *l)
{
	_close_ int file = unix_path_open(l->watch.fd);
	char kernel[PATH_MAX] = "";
	const char *path;
	json_t *entry;

	if (is_at(l, l->file.moved_to) ||
	    (readlink(fd_path(file).text, kernel, sizeof(kernel) - 1) > 0 && try_path(l, kernel)))
		return true;
	json_object_foreach(node_sockets, path, entry)
	{
		if (entry_socket(entry) == l->own_inode && try_path(l, path))
			return true;
	}
	return false;
}

/*
 * The connected senders of a datagram socket need no file, but they cannot follow a socket that its application does not list.
 * The application therefore keeps its own file until another socket has the path.
 */
static enum file_place locate(struct listener *l)
{
	_free_ char *path = name_as_text(&l->name);
	const bool was_lost = l->file.place == FILE_MOVED && !*l->file.moved_to;
	struct stat st;

	if (is_at(l, path))
		return FILE_AT_NAME;
	if (!listener_file_stat(l, &st) || path_is_remote(path) || alias_is_needed_for(path, ""))
		return FILE_UNFOLLOWED;
	if (!st.st_nlink)
		return l->name.type == SOCK_DGRAM && !unix_path_taken(path) ? FILE_AT_NAME : FILE_REMOVED;
	if (!find_new_path(l) && (was_lost || !publish_scan() || !find_new_path(l)))
		*l->file.moved_to = '\0';
	return FILE_MOVED;
}

bool listener_file_is_displaced(struct listener *l)
{
	if (l->file.place != FILE_UNFOLLOWED)
		l->file.place = locate(l);
	return l->file.place == FILE_MOVED || l->file.place == FILE_REMOVED;
}

bool listener_file_has_old_senders(struct listener *l)
{
	char key[REMOVED_KEY];

	return json_object_get(view_list_of(l->home, l->app), removed_key((uint32_t)l->file.socket, key)) &&
	       listener_file_is_displaced(l) && unix_socket_has_clients((uint32_t)l->own_inode);
}

/* ---- changes by the application ---- */

void listener_rename(const char *app, const char *from, const struct streams_name *to)
{
	char path[STREAMS_NAME_MAX + 1] = "";
	const char *old_last, *new_last;
	struct streams_name name;
	struct listener *l = streams_name(&name, from, strlen(from)) ? listener_find(app, &name) : nullptr;
	_close_ int old_dir = -1, new_dir = -1;

	if (!l || l->state != ENDPOINT_FLOWS || !listener_is_reachable(l) || listener_find(app, to))
		return;
	memcpy(path, to->text, to->len);
	old_dir = safe_path_above(from, &old_last, false);
	new_dir = safe_path_above(path, &new_last, false);
	if (old_dir >= 0 && new_dir >= 0 &&
	    renameat2(old_dir, old_last, new_dir, new_last, RENAME_NOREPLACE) == 0)
		l->name = *to;
}

static void take_name(struct listener *l, const char *path)
{
	const uint32_t type = l->name.type;

	streams_name(&l->name, path, strlen(path));
	l->name.type = type;
	*l->file.sent_path = '\0';
}

struct listener *listener_file_adopt(const char *app, const struct streams_name *name)
{
	_free_ char *path = name_as_text(name);
	struct listener *l = LIST_FIRST(&listeners);

	while (l && (strcmp(l->app, app) || !*name->text || strcmp(l->file.sent_path, path)))
		l = LIST_NEXT(l, entry);
	if (l)
		take_name(l, path);
	return l;
}

static json_int_t socket_of(const json_t *entry)
{
	return json_integer_value(json_array_get(entry, OWN_SOCKETS_SOCKET));
}

/* The application's file has left its name. If it has followed an edit, the file here is not renamed again. */
static void follow_name(struct listener *l, json_t *list)
{
	const bool is_displaced = listener_file_is_displaced(l);
	struct unix_listener_spec spec;
	const char *path;
	json_t *entry;

	json_object_foreach(list, path, entry)
	{
		if ((!strcmp(path, l->file.sent_path) ||
		     (is_displaced && socket_of(entry) == l->file.socket)) &&
		    *path == '/' && !json_array_get(entry, OWN_SOCKETS_LINK) &&
		    app_unix_sockets_parse_list_entry(path, entry, &spec) && spec.name.type == l->name.type &&
		    !listener_find(l->app, &spec.name)) {
			take_name(l, path);
			return;
		}
	}
}

/* A migration gives the socket another inode too. A replacement is not affected by what has happened to this file. */
static void follow_socket(struct listener *l, const json_t *of_app, json_int_t socket)
{
	struct listener_file *f = &l->file;
	const bool is_replaced =
		f->socket && (field_equals(of_app, "node", f->node) || field_int(of_app, "run") != f->run);

	if (socket == f->socket)
		return;
	if (is_replaced && listener_file_is_displaced(l))
		f->place = FILE_UNFOLLOWED;
	if (is_replaced) /* the new file starts with the application's owner and mode */
		f->listed = access_now(l);
	f->socket = socket;
	f->run = field_int(of_app, "run");
	field_copy(of_app, "node", f->node, sizeof(f->node));
}

static void follow_access(struct listener *l, struct file_access listed)
{
	struct listener_file *f = &l->file;
	const struct file_access is = access_now(l);
	const struct unix_listener_spec merged = {.mode = is.mode == f->listed.mode ? listed.mode : is.mode,
						  .uid = is.uid == f->listed.uid ? listed.uid : is.uid,
						  .gid = is.gid == f->listed.gid ? listed.gid : is.gid};

	if (file_access_equals(listed, f->listed))
		return;
	if (!file_access_equals(listed, f->sent) && (f->place != FILE_UNFOLLOWED || listener_is_reachable(l)))
		unix_listener_set_owner_and_mode(l->watch.fd, &merged);
	f->listed = listed;
	f->sent = (struct file_access){};
}

static json_t *entry_of(const struct listener *l)
{
	char key[OWN_SOCKETS_KEY];

	return json_object_get(view_list_of(l->home, l->app),
			       app_unix_sockets_format_name_key(&l->name, key));
}

static void follow_list(struct listener *l)
{
	const json_t *of_app = json_object_get(json_object_get(view_of(l->home), "apps"), l->app), *entry;

	if (*l->name.text && socket_of(entry_of(l)) != l->file.socket)
		follow_name(l, view_list_of(l->home, l->app));
	entry = entry_of(l);
	if (entry_type(entry) != (int)l->name.type || json_array_get(entry, OWN_SOCKETS_LINK))
		return;
	listener_show_server(l->watch.fd, app_unix_sockets_parse_server(entry),
			     (int)json_integer_value(json_array_get(entry, OWN_SOCKETS_BACKLOG)));
	follow_socket(l, of_app, socket_of(entry));
	if (*l->name.text)
		follow_access(l, file_access_parse(entry));
}

/* ---- changes by the programs of this node ---- */

uint64_t listener_files_stamp(void)
{
	const struct listener *l;
	uint64_t sum = 0;
	struct stat st;

	LIST_FOREACH(l, &listeners, entry)
		if (l->file.place != FILE_UNFOLLOWED && listener_file_stat(l, &st))
			sum += (uint64_t)st.st_ctim.tv_sec * 1'000'000'000 + (uint64_t)st.st_ctim.tv_nsec;
	return sum;
}

/* Return NULL if the file is no longer there. */
static json_t *describe_new_directory(const struct listener *l)
{
	const char *last;
	_close_ int above = *l->file.moved_to ? safe_path_above(l->file.moved_to, &last, false) : -1;
	struct stat dir, st;

	return above >= 0 && fstat(above, &dir) == 0 && fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) == 0 &&
			       listener_file_is(l, &st)
		       ? file_access_pack(file_access_of(&dir))
		       : nullptr;
}

static json_t *make_edit(struct listener *l)
{
	const bool is_displaced = listener_file_is_displaced(l);
	const struct file_access is = access_now(l);
	struct listener_file *f = &l->file;
	json_t *edit;

	if (f->place == FILE_UNFOLLOWED || (!is_displaced && file_access_equals(is, f->listed)))
		return nullptr;
	edit = json_pack("{ss sI so so}", "app", l->app, "socket", f->socket, "was",
			 file_access_pack(f->listed), "is", file_access_pack(is));
	if (!file_access_equals(is, f->listed))
		f->sent = is;
	if (f->place == FILE_REMOVED)
		json_object_set_new(edit, "to", json_null());
	if (f->place == FILE_MOVED) {
		json_object_set_new(edit, "to",
				    json_string(strcpy(f->sent_path, f->moved_to)) ?: json_string(""));
		json_object_set_new(edit, "in", describe_new_directory(l));
	}
	return edit;
}

static void resume(struct listener *l)
{
	if (l->file.paused_until_ms && l->state == ENDPOINT_FLOWS && !l->full)
		loop_watch(&l->watch, EPOLLIN);
	l->file.paused_until_ms = 0;
}

/* The application's node would look for a client's socket under the old name, or apply the old permissions. */
static void update_edit(struct listener *l)
{
	json_auto_t *old = l->file.edit;

	l->file.edit = make_edit(l);
	if (!l->file.edit || l->file.place == FILE_REMOVED) {
		resume(l);
	} else if (!json_equal(old, l->file.edit)) {
		l->file.paused_until_ms = loop_now() + PAUSE_MS;
		loop_unwatch(&l->watch);
	}
}

bool listener_file_delays_client(struct listener *l)
{
	if (l->file.place == FILE_UNFOLLOWED || l->file.edit ||
	    file_access_equals(access_now(l), l->file.listed))
		return false;
	update_edit(l);
	names_changed();
	return l->file.paused_until_ms;
}

void listener_files_follow(void)
{
	struct listener *l;

	resume_ms = INT64_MAX;
	LIST_FOREACH(l, &listeners, entry) {
		if (l->state == ENDPOINT_FLOWS && l->tenure != WHILE_USED) {
			follow_list(l);
			update_edit(l);
		}
		if (l->file.paused_until_ms > loop_now())
			resume_ms = MIN(resume_ms, l->file.paused_until_ms);
		else
			resume(l);
	}
}

int64_t listener_files_next_ms(void)
{
	return resume_ms;
}

/* ---- what the other nodes learn ---- */

json_t *listener_files_edits(void)
{
	json_t *edits = json_object();
	const struct listener *l;

	LIST_FOREACH(l, &listeners, entry) {
		_free_ char *path = l->file.edit ? name_as_text(&l->name) : nullptr;

		if (path && l->file.socket && socket_of(entry_of(l)) == l->file.socket)
			json_object_set(edits, path, l->file.edit);
	}
	return edits;
}

json_t *listener_file_entry(const char *path, json_t *entry)
{
	const struct listener *l = LIST_FIRST(&listeners);
	_free_ char *name = nullptr;
	json_t *copy;

	while (l && l->own_inode != entry_socket(entry))
		l = LIST_NEXT(l, entry);
	if (!l || l->file.place == FILE_UNFOLLOWED)
		return json_incref(entry);
	name = name_as_text(&l->name);
	if (l->file.paused_until_ms && l->file.place == FILE_MOVED)
		return nullptr;
	copy = json_copy(entry);
	json_array_remove(copy, HOME_LIST_TARGET);
	if (strcmp(path, name))
		json_array_append_new(copy, json_string(name));
	return copy;
}
