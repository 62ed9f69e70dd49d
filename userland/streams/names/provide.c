// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/provide.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/own_sockets.h"
#include "ckpt/files/runfiles.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/kept.h"
#include "userland/streams/names/publish.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/takeovers.h"
#include "userland/streams/names/view.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/unix/listen/listener_file.h"

static int check_writable(void *dir)
{
	return faccessat(AT_FDCWD, dir, W_OK | X_OK, AT_EACCESS) < 0 ? -errno : 0;
}

/* Could the socket's user create `path` on this node? The directory may have another owner elsewhere. */
static bool may_create(const struct unix_listener_spec *sock, const char *path)
{
	const char *last;
	_close_ int above = safe_path_above(path, &last, false);
	char dir[OWN_SOCKETS_KEY];
	struct stat st;

	if (above < 0 || fstat(above, &st) < 0)
		return false;
	snprintf(dir, sizeof(dir), "%.*s", (int)(last - path), path);
	return !sock->uid || st.st_uid == sock->uid ||
	       as_user(sock->uid, sock->gid, nullptr, 0, check_writable, dir) == 0;
}

static bool is_directly_in_run(const char *path)
{
	return strncmp(path, "/run/", strlen("/run/")) == 0 && !strchr(path + strlen("/run/"), '/');
}

/* A reboot has also removed the directories in /run, which root creates for the users of services. */
static void make_parents(const char *app, json_t *list, const char *path,
			 const struct unix_listener_spec *sock)
{
	struct unix_listener_spec dir;
	char key[OWN_SOCKETS_KEY];

	for (const char *end = runtime_file_strip_tmp_dir_prefix(path); end && (end = strchr(end, '/'));
	     end++) {
		snprintf(key, sizeof(key), "%.*s", (int)(end - path), path);
		if (app_unix_sockets_parse_list_entry(key, json_object_get(list, key), &dir) &&
		    !dir.name.type && (is_directly_in_run(key) || may_create(sock, key)))
			runtime_files_create_dir_if_missing(app, key, dir.mode, dir.uid, dir.gid);
	}
}

/* ---- symlinks ---- */

static bool has_text(const char *path, const char *text)
{
	char found[PATH_MAX] = "";

	return readlink(path, found, sizeof(found) - 1) > 0 && !strcmp(found, text);
}

/* Whoever has made the link, it is created only where the socket's user could create it. */
static void provide_symlink(const char *app, const char *path, json_t *link)
{
	const char *last, *text;
	_close_ int above = safe_path_above(path, &last, false);
	int uid, gid;

	if (json_unpack(link, "[sii]", &text, &uid, &gid) < 0 || has_text(path, text))
		return;
	if (kept_has(app, path))
		unlinkat(above, last, 0);
	if (runtime_files_create_symlink(above, last, text, (uid_t)uid, (gid_t)gid) == 0)
		kept_add(app, requests_node, path);
}

/* ---- following the lists ---- */

static enum listing listing_of(const char *app, const char *home, const struct streams_name *name)
{
	const json_t *list = view_list_of(home, app), *entry;
	char key[OWN_SOCKETS_KEY];

	/* An application that has just left its home has not reported its sockets yet. */
	if (!list && view_of(home) && !field_true(view_of(home), "complete") &&
	    !json_object_get(json_object_get(view_of(home), "local"), app))
		return LISTING_OFFERED;
	entry = json_object_get(list, app_unix_sockets_format_name_key(name, key));
	if (!list || json_is_true(entry))
		return LISTING_UNOFFERED;
	if (json_is_false(entry))
		return LISTING_CLOSED;
	return entry_type(entry) == (int)name->type && !json_array_get(entry, OWN_SOCKETS_LINK)
		       ? LISTING_OFFERED
		       : LISTING_GONE;
}

/* Return false unless the entry is a socket whose name this node may have. The missing parents are created. */
static bool prepare_name(const char *app, json_t *list, const char *key, struct unix_listener_spec *spec)
{
	if (!app_unix_sockets_parse_list_entry(key, json_object_get(list, key), spec) || !spec->name.type)
		return false;
	if (!*spec->name.text)
		return true;
	if (path_is_remote(key) || alias_is_needed_for(key, ""))
		return false;
	make_parents(app, list, key, spec);
	return may_create(spec, key);
}

/* Return the path that the socket of a new entry had in `old`, if it has lost that one. */
static const char *former_path(json_t *old, json_t *list, const json_t *entry)
{
	const json_t *socket = json_array_get(entry, OWN_SOCKETS_SOCKET);
	const char *path;
	json_t *before;

	json_object_foreach(old, path, before)
	{
		if (json_equal(json_array_get(before, OWN_SOCKETS_SOCKET), socket) &&
		    !json_array_get(before, OWN_SOCKETS_LINK) && !json_array_get(entry, OWN_SOCKETS_LINK) &&
		    !json_object_get(list, path))
			return path;
	}
	return nullptr;
}

/* A renamed socket keeps its connected clients. */
static void follow_renames(const char *app, json_t *old, json_t *list)
{
	struct unix_listener_spec spec;
	const char *key, *former;
	json_t *entry;

	json_object_foreach(list, key, entry)
	{
		if (!json_object_get(old, key) && (former = former_path(old, list, entry)) &&
		    prepare_name(app, list, key, &spec))
			listener_rename(app, former, &spec.name);
	}
}

/* The server of a held socket gives up the path on its own node first. */
static bool is_still_offered(const char *path)
{
	const json_t *entry = json_object_get(node_sockets, path);
	const char *home, *app = listener_app_of(entry_socket(entry), &home);
	struct streams_name name;

	if (!app || !streams_name(&name, path, strlen(path)))
		return false;
	name.type = (uint32_t)entry_type(entry);
	return strcmp(home, requests_node) || listing_of(app, home, &name) != LISTING_GONE;
}

/* A socket replaces the old server's file in one step, so that no client finds the path missing. */
static void take_over(const char *app, json_t *list)
{
	struct unix_listener_spec spec;
	const char *path;
	json_t *claim;

	json_object_foreach(json_object_get(list, TAKEOVERS), path, claim)
	{
		const json_t *entry = json_object_get(list, path);
		const ino_t file = takeover_file_at_home(path, claim);

		if (!file || is_still_offered(path))
			continue;
		if (json_is_false(entry) || json_array_get(entry, OWN_SOCKETS_LINK)) {
			made_files_remove(path, file, false);
		} else if (prepare_name(app, list, path, &spec)) {
			spec.replaces = file;
			listener_provide(app, &spec);
		}
	}
}

static void provide_list(const char *app, json_t *list)
{
	struct unix_listener_spec spec;
	const char *key;
	json_t *entry;

	json_object_foreach(list, key, entry)
	{
		if (!prepare_name(app, list, key, &spec))
			continue;
		if (json_array_get(entry, OWN_SOCKETS_LINK))
			provide_symlink(app, key, json_array_get(entry, OWN_SOCKETS_LINK));
		else
			listener_provide(app, &spec);
	}
}

/* Return {APP: list} for this node's applications that run elsewhere. The restore of an arriving one creates its sockets. */
static json_t *lists_of_absent(void)
{
	json_t *home = view_of(requests_node), *lists = json_object(), *unused;
	const char *app;

	json_object_foreach(json_object_get(home, "apps"), app, unused)
	{
		if (strlen(app) < STREAMS_APP_MAX && !json_object_get(json_object_get(home, "local"), app))
			json_object_set(lists, app, view_list_of(requests_node, app));
	}
	return lists;
}

void provide_sockets(void)
{
	static json_t *lists;
	json_auto_t *old = lists;
	const char *app;
	json_t *list;

	lists = lists_of_absent();
	json_object_foreach(lists, app, list) follow_renames(app, json_object_get(old, app), list);
	json_object_foreach(lists, app, list) take_over(app, list);
	listeners_only(listing_of);
	kept_update();
	json_object_foreach(lists, app, list) provide_list(app, list);
}
