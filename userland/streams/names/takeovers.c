// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/takeovers.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/param.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/own_sockets.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/publish.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/listen/proxy_listener.h"

enum { CLAIM_RANK, CLAIM_SOCKET, CLAIM_USER, CLAIM_GROUP };

static json_int_t element(const json_t *array, size_t at)
{
	return json_integer_value(json_array_get(array, at));
}

static json_int_t rank_in(const json_t *list, const char *path)
{
	return element(json_object_get(json_object_get(list, TAKEOVERS), path), CLAIM_RANK);
}

static json_t *at_home(const struct visitor *v, const char *member, const char *key)
{
	return json_object_get(json_object_get(view_of(v->home), member), key);
}

/* Return {APP: list} for the other applications that are away from this one's home. */
static json_t *lists_of_others(const struct visitor *v)
{
	json_t *lists = json_object(), *of_app;
	const struct visitor *other;
	const char *app;

	json_object_foreach(json_object_get(view_of(v->home), "apps"), app, of_app)
	{
		json_object_set(lists, app, json_object_get(of_app, "names"));
	}
	LIST_FOREACH(other, &visitors, entry)
		if (other->has_reported && !strcmp(other->home, v->home))
			json_object_set(lists, other->app, other->list);
	json_object_del(lists, v->app);
	return lists;
}

uint32_t takeover_rival_at_home(const struct visitor *v, const char *path)
{
	return field_equals(json_object_get(view_of(v->home), "held"), path, v->app)
		       ? 0
		       : entry_socket(at_home(v, "names", path));
}

/* Return the highest rank of the other servers that have a socket at the path, or -1 if there is none. */
static json_int_t rank_of_rivals(const struct visitor *v, json_t *others, const char *path)
{
	json_int_t rank = takeover_rival_at_home(v, path) ? 0 : -1;
	const char *app;
	json_t *list;

	json_object_foreach(others, app, list)
	{
		if (entry_type(json_object_get(list, path)) || rank_in(list, path))
			rank = MAX(rank, rank_in(list, path));
	}
	return rank;
}

/* Each node has its own per-node sockets, and a file server has only one file for all nodes. */
static bool can_change_hands(const struct visitor *v, const char *path)
{
	return home_list_is_path(path) && !per_node_has_path(v->per_node, path) &&
	       !path_is_remote_for(call_process(v->app), path);
}

/* ---- the new server's node ---- */

/*
 * A migration gives a socket another inode, but is no new bind(). An application that comes from its home has no earlier list,
 * and only its listening sockets are known to have arrived.
 */
static bool is_new(const struct visitor *v, const json_t *before, const char *path, const json_t *entry)
{
	if (v->has_reported)
		return element(json_object_get(before, path), OWN_SOCKETS_SOCKET) !=
		       element(entry, OWN_SOCKETS_SOCKET);
	if (json_is_object(before))
		return !entry_type(json_object_get(before, path));
	return entry_type(entry) != SOCK_DGRAM && !json_object_get(v->list, path);
}

/* A report may be older than takeover_yield(). */
static bool is_in_place(const struct visitor *v, const char *path, const json_t *entry)
{
	_close_ int file = -1;
	_free_ struct caller *root = must(calloc(1, sizeof(*root)));
	struct stat st;

	if (streams_name(&root->name, path, strlen(path)))
		file = call_open_file(v->app, root);
	return fstat(file, &st) == 0 && (uint32_t)st.st_ino == element(entry, OWN_SOCKETS_FILE);
}

/* A listening socket can be passed to another application, which then lists it too. */
static bool is_shared(const struct visitor *v, const char *path, const json_t *entry)
{
	const struct visitor *other;

	LIST_FOREACH(other, &visitors, entry)
		if (other != v && element(json_object_get(other->list, path), OWN_SOCKETS_SOCKET) ==
					  element(entry, OWN_SOCKETS_SOCKET))
			return true;
	return false;
}

void takeovers_claim(const struct visitor *v, json_t *list)
{
	json_t *before = v->has_reported ? v->list : json_object_get(at_home(v, "apps", v->app), "names"),
	       *entry;
	json_auto_t *others = lists_of_others(v),
		    *claims = json_copy(json_object_get(before, TAKEOVERS)) ?: json_object();
	const char *path;

	json_object_foreach(list, path, entry)
	{
		const json_int_t rank = entry_type(entry) && is_new(v, before, path, entry)
						? rank_of_rivals(v, others, path)
						: -1;

		if (rank >= 0 && !is_shared(v, path, entry) && can_change_hands(v, path) &&
		    is_in_place(v, path, entry))
			json_object_set_new(claims, path,
					    json_pack("[IIOO]", rank + 1,
						      (json_int_t)takeover_rival_at_home(v, path),
						      json_array_get(entry, 1), json_array_get(entry, 2)));
	}
	if (json_object_size(claims))
		json_object_set(list, TAKEOVERS, claims);
}

static bool has_rival(const struct visitor *v, json_t *others, const char *path)
{
	const char *app;
	json_t *list;

	json_object_foreach(others, app, list)
	{
		if (entry_type(json_object_get(list, path)))
			return true;
	}
	return takeover_rival_at_home(v, path) || !field_true(view_of(v->home), "complete");
}

/* A closed socket keeps its claim, because the path must not return to the old server. publish() still refers to the old object. */
static void end_claims(struct visitor *v, json_t *others)
{
	json_auto_t *claims = json_object();
	const char *path;
	json_t *claim;

	json_object_foreach(json_object_get(v->list, TAKEOVERS), path, claim)
	{
		if (json_object_get(v->list, path) && has_rival(v, others, path))
			json_object_set(claims, path, claim);
	}
	if (json_object_size(claims))
		json_object_set(v->list, TAKEOVERS, claims);
	else
		json_object_del(v->list, TAKEOVERS);
}

/* ---- the old server's node ---- */

/* Could the new file's owner remove `file` here? The directory may have other permissions on the new server's node. */
static bool may_replace(const json_t *claim, int above, const struct stat *file)
{
	const uid_t user = (uid_t)element(claim, CLAIM_USER);
	struct stat dir;

	if (!user || user == file->st_uid)
		return true;
	return fstat(above, &dir) == 0 &&
	       (user == dir.st_uid ||
		(!(dir.st_mode & S_ISVTX) &&
		 dir.st_mode & (dir.st_gid == element(claim, CLAIM_GROUP) ? S_IWGRP : S_IWOTH)));
}

ino_t takeover_file_at_home(const char *path, const json_t *claim)
{
	const char *last;
	_close_ int above = home_list_is_path(path) && !path_is_remote(path) && !alias_is_needed_for(path, "")
				    ? safe_path_above(path, &last, false)
				    : -1;
	struct stat st;

	if (above < 0 || fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISSOCK(st.st_mode) ||
	    !element(claim, CLAIM_SOCKET) || !may_replace(claim, above, &st))
		return 0;
	publish_scan(); /* a program of this node may have bound the path since the last scan */
	return entry_socket(json_object_get(node_sockets, path)) == element(claim, CLAIM_SOCKET) ? st.st_ino
												 : 0;
}

struct yielding {
	const char *path;
	int pid, above, sock;
	uint32_t socket; /* the inode of the application's socket, until it is found to be open */
	struct unix_listener_spec spec;
};

/* This and the next step run in a child. The second needs this node's /proc. */
static int open_directory(void *yielding)
{
	const struct yielding *y = yielding;
	_free_ char *mounts = must_format("/proc/%d/ns/mnt", y->pid);
	_close_ int space = open(mounts, O_RDONLY | O_CLOEXEC);
	const char *last;

	return space < 0 || setns(space, CLONE_NEWNS) < 0 ? -ESRCH : safe_path_above(y->path, &last, false);
}

static int bind_in_place(void *yielding)
{
	const struct yielding *y = yielding;

	if (y->spec.name.type == SOCK_DGRAM)
		setsockopt(y->sock, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int));
	return unix_listener_bind_at(y->above, y->sock, &y->spec);
}

static void note_if_open(void *yielding, const struct unix_socket *s)
{
	struct yielding *y = yielding;

	if (s->inode == y->socket)
		y->socket = 0;
}

/*
 * A proxy socket replaces the file in one step, so that no client finds the path missing. The file of an open socket keeps its
 * inode, so a newer file cannot be mistaken for it.
 */
void takeover_yield(struct visitor *v, const char *path, const json_t *claim)
{
	json_t *entry = json_object_get(v->list, path);
	const uint32_t inode = (uint32_t)element(entry, OWN_SOCKETS_SOCKET);
	struct yielding y = {.path = path, .pid = call_process(v->app), .socket = inode};
	_close_ int above = -1, sock = -1;
	char key[REMOVED_KEY];
	struct stat st;

	if (!can_change_hands(v, path) || !app_unix_sockets_parse_list_entry(path, entry, &y.spec))
		return;
	y.above = above = as_user(0, 0, nullptr, 0, open_directory, &y);
	if (fstatat(above, basename(path), &st, AT_SYMLINK_NOFOLLOW) < 0 || !S_ISSOCK(st.st_mode) ||
	    (uint32_t)st.st_ino != element(entry, OWN_SOCKETS_FILE) ||
	    (claim && !may_replace(claim, above, &st)))
		return;
	unix_sockets_each(~0U, note_if_open, &y);
	y.spec.replaces = st.st_ino;
	y.spec.mode = streams_made_socket_mode(y.spec.mode);
	y.spec.backlog = SOMAXCONN;
	y.sock = sock = socket(AF_UNIX, (int)y.spec.name.type | SOCK_CLOEXEC, 0);
	if (y.socket || as_user(0, 0, nullptr, 0, bind_in_place, &y) < 0)
		return;
	json_object_del(v->list, path);
	if (y.spec.name.type == SOCK_DGRAM)
		json_object_set_new(v->list, removed_key(inode, key), json_true());
	proxy_listener_open_interim(v->app, v->home, &y.spec.name, sock);
	away_apps_ask_serves();
}

/* Two claims have the same rank if neither node knew of the other. A removal by a program of the home node ends a claim. */
static bool loses_to(const struct visitor *v, const char *app, const json_t *list, const char *path)
{
	const json_int_t own = rank_in(v->list, path), other = rank_in(list, path);
	const json_t *edit = at_home(v, "edits", path);

	return entry_type(json_object_get(v->list, path)) &&
	       !(field_equals(edit, "app", app) && json_object_get(edit, "to")) &&
	       (other > own || (other == own && strcmp(app, v->app) > 0));
}

static void yield_to(struct visitor *v, const char *app, json_t *list)
{
	const char *path;
	json_t *claim;

	json_object_foreach(json_object_get(list, TAKEOVERS), path, claim)
	{
		if (loses_to(v, app, list, path))
			takeover_yield(v, path, claim);
	}
}

void takeovers_apply(void)
{
	struct visitor *v;
	const char *app;
	json_t *list;

	LIST_FOREACH(v, &visitors, entry) {
		json_auto_t *others = nullptr;

		if (!v->has_reported || supervisor_is_known(v->app))
			continue;
		others = lists_of_others(v);
		json_object_foreach(others, app, list) yield_to(v, app, list);
		end_claims(v, others);
	}
}
