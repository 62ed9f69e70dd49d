// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/names/aliases.h"

#include <inttypes.h>
#include <sys/socket.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/own_sockets.h"
#include "ckpt/files/runfiles.h"
#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/bpf/network/unix_aliases.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/proto/options/per_node.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/listen/proxy_listener.h"

struct alias {
	LIST_ENTRY(alias) entry;
	char app[STREAMS_APP_MAX], home[STREAMS_NODE_MAX]; /* of the clients; "" is no application */
	struct streams_name name, shown;		   /* `shown` is what getpeername() reports */
	struct unix_alias bound;
	struct proxy_listener *proxy; /* owned */
	uint32_t inode;		      /* of its socket */
	uint32_t scope;
	bool diverts, is_wanted;
};

static LIST_HEAD(, alias) aliases = LIST_HEAD_INITIALIZER(aliases);

/* ---- which paths need one ---- */

/* No data directory migrates to or from a file server. */
bool alias_is_needed_for(const char *path, const char *server)
{
	char dir[STREAMS_NAME_MAX + 1];

	snprintf(dir, sizeof(dir), "%.*s", (int)(basename(path) - path), path);
	if (*dir != '/' || path_is_remote(dir))
		return false;
	return data_absent_above(path) ||
	       (!runtime_file_strip_tmp_dir_prefix(path) && access(dir, F_OK) < 0) ||
	       (*server && data_dirs_are_here(path));
}

/* ---- the sockets ---- */

static struct unix_real_name real_name(const struct streams_name *name, uint32_t scope)
{
	struct unix_real_name real = {scope, name->type, name->len};

	memcpy(real.text, name->text, name->len);
	return real;
}

/* Choose an alias for `name`, and return it in both forms. */
static bool make_name(const struct streams_name *name, struct unix_alias *alias, struct streams_name *bound)
{
	const struct unix_real_name real = real_name(name, 0);
	char text[sizeof(alias->text) + 1] = UNIX_ALIAS_PREFIX;
	const size_t prefix = sizeof(UNIX_ALIAS_PREFIX) - 1;

	snprintf(text + prefix, sizeof(text) - prefix, "%016" PRIx64, endpoint_new_id());
	memcpy(alias->text, text, sizeof(alias->text));
	streams_name(bound, text, sizeof(alias->text));
	bound->type = name->type;
	return unix_aliases_show(alias, &real);
}

struct streams_name alias_bind(int sock, const struct streams_name *name)
{
	struct streams_name bound;

	return make_name(name, &(struct unix_alias){}, &bound) && unix_bind_name(sock, &bound) == 0
		       ? bound
		       : (struct streams_name){};
}

bool alias_add(const char *digits, const struct streams_name *name)
{
	const struct unix_real_name real = real_name(name, 0);
	const size_t prefix = sizeof(UNIX_ALIAS_PREFIX) - 1;
	struct unix_alias alias = {UNIX_ALIAS_PREFIX};

	memcpy(alias.text + prefix, digits, strnlen(digits, sizeof(alias.text) - prefix));
	return unix_aliases_show(&alias, &real);
}

static int make_socket(void *spec)
{
	_close_ int sock = unix_listener_create(spec);

	if (((struct unix_listener_spec *)spec)->name.type == SOCK_DGRAM)
		setsockopt(sock, SOL_SOCKET, SO_PASSCRED, &(int){1}, sizeof(int));
	return take_fd(sock);
}

static struct streams_name shown_name(const struct unix_listener_spec *spec)
{
	const char *bound = home_list_proxy_name(nullptr, (int)spec->name.type, spec->bound);
	struct streams_name shown;

	if (!bound || !streams_name(&shown, bound, strlen(bound)))
		return spec->name;
	shown.type = spec->name.type;
	return shown;
}

static struct alias *create(const char *app, const char *home, struct unix_listener_spec spec)
{
	struct alias a = {.name = spec.name, .shown = shown_name(&spec)}, *copy;
	_close_ int sock = -1;
	struct stat st;

	spec.backlog = SOMAXCONN;
	if (make_name(&a.shown, &a.bound, &spec.name))
		sock = as_user(0, 0, nullptr, 0, make_socket, &spec);
	if (fstat(sock, &st) < 0 || !(a.proxy = proxy_listener_open_alias(app, home, &a.name, sock)))
		return nullptr;
	snprintf(a.app, sizeof(a.app), "%s", app);
	snprintf(a.home, sizeof(a.home), "%s", home);
	a.inode = (uint32_t)st.st_ino;
	copy = memcpy(must(malloc(sizeof(a))), &a, sizeof(a));
	LIST_INSERT_HEAD(&aliases, copy, entry);
	return copy;
}

static void set_diverting(struct alias *a, bool on)
{
	const struct unix_real_name real = real_name(&a->name, a->scope);

	if (on != a->diverts)
		unix_aliases_divert(&real, on ? &a->bound : nullptr);
	a->diverts = on;
}

static void destroy(struct alias *a)
{
	proxy_listener_close_alias(a->proxy);
	LIST_REMOVE(a, entry);
	free(a);
}

/* The server may have been replaced so quickly that no list has lacked it. The name leads to an alias at all times. */
static struct alias *renew(struct alias *old, const struct unix_listener_spec *spec)
{
	const struct streams_name shown = shown_name(spec);
	struct alias *a = memcmp(&shown, &old->shown, sizeof(shown)) ? create(old->app, old->home, *spec)
								     : nullptr;

	if (!a)
		return old;
	a->scope = old->scope;
	set_diverting(a, old->diverts);
	destroy(old);
	return a;
}

/* ---- following the view ---- */

static struct alias *find(const char *app, const char *home, const struct streams_name *name)
{
	struct alias *a = LIST_FIRST(&aliases);

	while (a && (strcmp(a->app, app) || strcmp(a->home, home) || memcmp(&a->name, name, sizeof(*name))))
		a = LIST_NEXT(a, entry);
	return a;
}

/* On the home node, a held socket has the abstract name itself. */
static bool needs_alias(const struct visitor *client, const char *key, const struct name_server *server)
{
	if (*key != '/')
		return client;
	return !(client && per_node_has_path(client->per_node, key)) && alias_is_needed_for(key, server->app);
}

/* `of` is the application that may connect, or NULL for this node's own programs. */
static void consider(void *of, const char *source_app, json_t *source, const char *key, json_t *entry)
{
	const struct visitor *client = of;
	const char *app = client ? client->app : "", *home = client ? client->home : requests_node;
	const uint32_t scope = client ? visitor_scope(client) : 0;
	struct unix_listener_spec spec;
	struct name_server server;
	struct alias *a;

	if (!app_unix_sockets_parse_list_entry(key, entry, &spec) || (client && visitor_has(client, key)))
		return;
	if (!*source_app) /* a node's list has other elements */
		spec.bound = entry_text(entry, HOME_LIST_BOUND);
	server = view_find_server(home, &spec.name);
	if (server.kind != SERVER_FOUND || !strcmp(server.app, app) ||
	    (client ? server.is_visitor : !strcmp(server.node, requests_node)))
		return;
	a = find(app, home, &spec.name);
	if (!a && (!needs_alias(client, key, &server) || !(a = create(app, home, spec))))
		return;
	if (!strcmp(source_app, server.app))
		a = renew(a, &spec);
	if (a->scope != scope)
		set_diverting(a, false);
	a->scope = scope;
	a->is_wanted = true;
	set_diverting(a, true);
}

/* A connected datagram socket does not look at the name again, so its alias stays as long as the server does. */
static void retire(struct alias *a)
{
	const enum server_kind kind = view_find_server(a->home, &a->name).kind;

	if (kind == SERVER_UNKNOWN && view_of(a->home) && (!*a->app || visitor_find(a->app)))
		return;
	set_diverting(a, false);
	if (a->name.type == SOCK_DGRAM && (kind == SERVER_FOUND || (kind == SERVER_UNKNOWN && *a->app)) &&
	    unix_socket_has_clients(a->inode))
		return;
	destroy(a);
}

void aliases_update(void)
{
	struct visitor *v;

	view_each_socket(requests_node, consider, nullptr);
	LIST_FOREACH(v, &visitors, entry)
		view_each_socket(v->home, consider, v);
	for (struct alias *a = LIST_FIRST(&aliases), *next; a; a = next) {
		next = LIST_NEXT(a, entry);
		if (a->is_wanted)
			a->is_wanted = false;
		else
			retire(a);
	}
}
