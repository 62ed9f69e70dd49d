// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/lists.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/own_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/fnv.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names.h"
#include "userland/streams/names/publish.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/listen/listener.h"

/* ---- the sockets of this node that belong to another home ---- */

/* A new socket may be an application's own, until each supervisor has seen it and has reported it as another program's. */
static bool is_foreign(const char *home, uint32_t socket)
{
	const char *its_home = "";
	const struct visitor *v;
	char key[INODE_KEY];

	if (listener_app_of(socket, &its_home))
		return strcmp(its_home, home);
	LIST_FOREACH(v, &visitors, entry)
		if (!strcmp(v->home, home) && !json_object_get(v->others, inode_key(socket, key)))
			return false;
	return true;
}

static json_t *list_hidden(const char *home)
{
	json_t *hidden = json_object(), *entry;
	const char *path;
	struct stat st;

	json_object_foreach(node_sockets, path, entry)
	{
		if (*path == '/' && entry_type(entry) && entry_type(entry) != SOCK_DGRAM &&
		    is_foreign(home, entry_socket(entry)) && !path_is_remote(path) && lstat(path, &st) == 0 &&
		    S_ISSOCK(st.st_mode))
			json_object_set_new(hidden, path, json_integer((uint32_t)st.st_ino));
	}
	return hidden;
}

int lists_write_hidden(const char *home, int file)
{
	json_auto_t *hidden = nullptr;

	names_refresh();
	hidden = list_hidden(home);
	return json_dumpfd(hidden, file, JSON_COMPACT) < 0 ? -EIO : 0;
}

/* ---- the sockets of the home ---- */

struct making {
	const struct visitor *client;
	json_t *list;
	json_t *native; /* {PATH: inode} of the servers on this node */
};

static void add_entry(json_t *to, const char *path, const json_t *entry, const char *bound)
{
	json_t *copy = json_array();

	for (size_t i = 0; i < HOME_LIST_TYPE + !!entry_type(entry); i++)
		json_array_append(copy, json_array_get(entry, i));
	if (bound) {
		json_array_append_new(copy, json_null());
		json_array_append_new(copy, json_string(bound));
	}
	json_object_set_new(to, path, copy);
}

/* Only the directories of listed sockets are added, because a cover would hide the application's own ones. */
static void add_socket(struct making *m, json_t *source, const char *path, const json_t *entry,
		       const char *bound)
{
	json_t *names = json_object_get(m->list, "names");
	char dir[STREAMS_NAME_MAX + 1];

	add_entry(entry_type(entry) == SOCK_DGRAM ? json_object_get(m->list, "datagrams") : names, path,
		  entry, bound);
	snprintf(dir, sizeof(dir), "%s", path);
	while (home_list_in_directory(dir)) {
		*strrchr(dir, '/') = '\0';
		if (!json_object_get(names, dir) && json_is_array(json_object_get(source, dir)))
			add_entry(names, dir, json_object_get(source, dir), nullptr);
	}
}

/* The home may still list the client's own socket, and a proxy would cover it. */
static void add_if_served(void *making, const char *app, json_t *source, const char *path, json_t *entry)
{
	struct making *m = making;
	struct streams_name name;
	struct name_server server;

	if (!home_list_is_path(path) || !streams_name(&name, path, strlen(path)) ||
	    visitor_has(m->client, path))
		return;
	name.type = (uint32_t)entry_type(entry);
	server = view_find_server(m->client->home, &name);
	if (server.kind != SERVER_FOUND || !strcmp(server.app, m->client->app) ||
	    (*app && strcmp(server.app, app)))
		return;
	add_socket(m, source, path, entry, entry_text(entry, *app ? OWN_SOCKETS_BOUND : HOME_LIST_BOUND));
	if (!strcmp(server.node, requests_node))
		json_object_set_new(m->native, path, json_integer(server.file));
}

/* Sorting puts a directory before its contents. The members "native" and "hidden" only make a change visible. */
static void send_list(struct visitor *v)
{
	struct making m = {v, json_pack("{ss s{} s{}}", "home", v->home, "names", "datagrams"),
			   json_object()};
	_close_ int file = -1;
	_free_ char *text;
	uint64_t hash;

	view_each_socket(v->home, add_if_served, &m);
	json_object_set_new(m.list, "native", m.native);
	json_object_set_new(m.list, "hidden", list_hidden(v->home));
	text = must(json_dumps(m.list, JSON_COMPACT | JSON_SORT_KEYS));
	json_decref(m.list);
	hash = fnv1a(FNV1A_START, text);
	if (hash == v->told)
		return;
	file = memfd_create("names", MFD_CLOEXEC);
	if (write(file, text, strlen(text)) == (ssize_t)strlen(text) && lseek(file, 0, SEEK_SET) == 0 &&
	    away_app_send_names(v->app, file) == 0)
		v->told = hash;
}

/* Until an application has reported its own sockets, the view may attribute them to its former node. */
void lists_send(void)
{
	struct visitor *v;

	LIST_FOREACH(v, &visitors, entry)
		if (v->has_reported && (v->told || field_true(view_of(v->home), "complete")))
			send_list(v);
}

void lists_repeat(const char *home)
{
	const struct visitor *v;

	LIST_FOREACH(v, &visitors, entry)
		if (!strcmp(v->home, home))
			away_app_send_names(v->app, -1);
}
