// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/view.h"

#include "ckpt/external/home_list.h"
#include "ckpt/external/own_sockets.h"
#include "userland/lib/proto/relay/socket_names.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/file_stamp.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/requests.h"

static json_t *view;

bool view_update(void)
{
	static int64_t known;
	const int64_t stamp = file_stamp(SOCKET_NAMES_VIEW);

	if (stamp == known)
		return false;
	known = stamp;
	json_decref(view);
	view = json_load_file(SOCKET_NAMES_VIEW, 0, nullptr);
	return true;
}

json_t *view_all(void)
{
	return view;
}

json_t *view_of(const char *home)
{
	return json_object_get(view, home);
}

json_t *view_list_of(const char *home, const char *app)
{
	json_t *of_app = json_object_get(json_object_get(view_of(home), "apps"), app),
	       *list = json_object_get(of_app, "names");

	return json_is_object(list) && !field_equals(of_app, "node", requests_node) ? list : nullptr;
}

static void each_in(const char *app, json_t *source, view_socket_fn *fn, void *arg)
{
	const char *key;
	json_t *entry;

	json_object_foreach(source, key, entry)
	{
		if (entry_type(entry))
			fn(arg, app, source, key, entry);
	}
}

void view_each_socket(const char *home, view_socket_fn *fn, void *arg)
{
	const struct visitor *v;
	const char *app;
	json_t *of_app;

	each_in("", json_object_get(view_of(home), "names"), fn, arg);
	json_object_foreach(json_object_get(view_of(home), "apps"), app, of_app)
	{
		each_in(app, json_object_get(of_app, "names"), fn, arg);
	}
	LIST_FOREACH(v, &visitors, entry)
		if (!strcmp(v->home, home))
			each_in(v->app, v->list, fn, arg);
}

/* ---- the server of a name ---- */

/* Return the socket's own path if element `at` of the entry has one, and otherwise NULL. */
static const char *follow_link(struct name_server *s, const json_t *entry, size_t at)
{
	const char *target = entry_text(entry, at);
	const uint32_t type = s->name.type;

	if (!target || !streams_name(&s->name, target, strlen(target)))
		return nullptr;
	s->name.type = type;
	return target;
}

/* Return true if the entry is a socket of the wanted type. */
static bool take_entry(struct name_server *s, const json_t *entry, const char *app, const char *node)
{
	if (json_is_false(entry))
		s->kind = SERVER_CLOSED;
	if (!entry_type(entry) || entry_type(entry) != (int)s->name.type)
		return false;
	s->kind = SERVER_FOUND;
	s->app = app;
	s->node = node;
	s->file = *app ? (uint32_t)json_integer_value(json_array_get(entry, OWN_SOCKETS_FILE)) : 0;
	s->bound = entry_text(entry, *app ? OWN_SOCKETS_BOUND : HOME_LIST_BOUND);
	s->user = app_unix_sockets_parse_server(entry);
	follow_link(s, entry, OWN_SOCKETS_TARGET);
	return true;
}

static bool find_visitor(struct name_server *s, const char *home, const char *key)
{
	const struct visitor *v;

	LIST_FOREACH(v, &visitors, entry)
		if (!strcmp(v->home, home) &&
		    take_entry(s, json_object_get(v->list, key), v->app, requests_node))
			return s->is_visitor = true;
	return false;
}

/* A local application's own report is newer than the view. */
static bool find_away(struct name_server *s, json_t *apps, const char *key)
{
	const char *app;
	json_t *of_app;

	json_object_foreach(apps, app, of_app)
	{
		if (!visitor_has_reported(app) &&
		    take_entry(s, json_object_get(json_object_get(of_app, "names"), key), app,
			       field_text(of_app, "node")))
			return true;
	}
	return false;
}

/*
 * An application on this node comes first, because it has the file. A program of the home node comes before the other
 * applications, as it does for the clients there.
 */
struct name_server view_find_server(const char *home, const struct streams_name *name)
{
	json_t *of_home = view_of(home), *names = json_object_get(of_home, "names");
	struct name_server s = {.kind = SERVER_NONE, .app = "", .name = *name};
	char text[OWN_SOCKETS_KEY];
	const char *key = app_unix_sockets_format_name_key(name, text), *held;

	/* The application still lists a path that a program of the home node has renamed or removed. */
	if (json_object_get(json_object_get(json_object_get(of_home, "edits"), key), "to") &&
	    !entry_type(json_object_get(names, key)))
		return s;
	if (find_visitor(&s, home, key))
		return s;
	key = follow_link(&s, json_object_get(names, key), HOME_LIST_TARGET) ?: key;
	held = field_string(json_object_get(of_home, "held"), key);
	if (find_visitor(&s, home, key) || (!held && take_entry(&s, json_object_get(names, key), "", home)) ||
	    find_away(&s, json_object_get(of_home, "apps"), key))
		return s;
	if (held && !visitor_has_reported(held) && s.kind != SERVER_CLOSED)
		return (struct name_server){SERVER_FOUND, held, "", s.name};
	if (!field_true(of_home, "complete")) {
		s.kind = SERVER_UNKNOWN;
		s.node = !of_home || field_true(of_home, "up") ? home : nullptr;
	}
	return s;
}
