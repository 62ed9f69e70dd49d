// SPDX-License-Identifier: GPL-2.0
/* Groups an application's proxy endpoints by the server that they lead to; see server.h. */
#include "userland/streams/unix/server.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/un.h>
#include <unistd.h>

#include "ckpt/external/home_names.h"
#include "userland/lib/proto/relay/local_services.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/announce.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/listener.h"

#define KEY_MAX 24

struct server {
	LIST_ENTRY(server) entry;
	char app[STREAMS_APP_MAX], node[STREAMS_NODE_MAX];
	struct streams_name name;
	struct ucred owner;
	LIST_HEAD(, endpoint) endpoints;
	bool awaited; /* its connections are being restored, and may have no endpoints yet */
};

static LIST_HEAD(, server) servers = LIST_HEAD_INITIALIZER(servers);
static json_t *loaded; /* {application: the file of servers_load()} */

static bool is_named(const struct server *s, const char *app, const struct streams_name *name)
{
	return strcmp(s->app, app) == 0 && memcmp(&s->name, name, sizeof(*name)) == 0;
}

/* Find or create an entry.  */
static struct server *get(const char *app, const char *node, const struct streams_name *name,
			  const struct ucred *owner)
{
	struct server *s = LIST_FIRST(&servers);

	while (s && (!is_named(s, app, name) || strcmp(s->node, node)))
		s = LIST_NEXT(s, entry);
	if (s)
		return s;
	s = must(calloc(1, sizeof(*s)));
	snprintf(s->app, sizeof(s->app), "%s", app);
	snprintf(s->node, sizeof(s->node), "%s", node);
	s->name = *name;
	s->owner = *owner;
	LIST_INSERT_HEAD(&servers, s, entry);
	return s;
}

static void free_if_unused(struct server *s)
{
	if (s->awaited || !LIST_EMPTY(&s->endpoints))
		return;
	LIST_REMOVE(s, entry);
	free(s);
}

/* ---- endpoints ---- */

/* An endpoint that holds the original socket of a frozen application is on the node of its server. */
static const char *node_of(const struct endpoint *h)
{
	return h->state == ENDPOINT_TAKEN || !*h->node ? requests_node : h->node;
}

static const struct app *client_of(const struct endpoint *h)
{
	return h->state == ENDPOINT_TAKEN ? h->peer : h->app;
}

static void attach(struct endpoint *h, struct server *s)
{
	h->server = s;
	if (s)
		LIST_INSERT_HEAD(&s->endpoints, h, of_server);
}

void server_attach(struct endpoint *h, const struct streams_name *name, const struct ucred *owner)
{
	attach(h, get(client_of(h)->name, node_of(h), name, owner));
}

/* An accepted socket has a name of its own, and its peer's name is that of a client. */
void server_attach_socket(struct endpoint *h, int sock)
{
	struct sockaddr_un own, peer = {0};
	socklen_t own_len = sizeof(own), len = sizeof(peer) - 1, owner_len = sizeof(struct ucred);
	struct streams_name name;
	struct ucred owner;
	char path[PATH_MAX];

	if (h->server || h->datagrams || getsockname(sock, (struct sockaddr *)&own, &own_len) < 0 ||
	    own_len > sizeof(sa_family_t) || getpeername(sock, (struct sockaddr *)&peer, &len) < 0 ||
	    getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &owner, &owner_len) < 0 ||
	    !home_sockets_resolve_dir_symlinks(peer.sun_path, path) || node_names_has(path) ||
	    !streams_name(&name, path, strlen(path)))
		return;
	name.type = h->in.messages ? SOCK_SEQPACKET : SOCK_STREAM;
	attach(h, get(client_of(h)->name, requests_node, &name, &owner));
}

void server_detach(struct endpoint *h)
{
	if (!h->server)
		return;
	LIST_REMOVE(h, of_server);
	free_if_unused(h->server);
	h->server = nullptr;
}

/* An endpoint outlives its connection by a round trip, so a client that reconnects at once still has one. */
static bool is_open(const struct endpoint *h)
{
	return !endpoint_has_hung_up(h);
}

const char *server_node(const char *app, const struct streams_name *name)
{
	const struct server *s;
	const struct endpoint *h;

	LIST_FOREACH(s, &servers, entry) {
		if (!is_named(s, app, name))
			continue;
		if (s->awaited)
			return s->node;
		LIST_FOREACH(h, &s->endpoints, of_server)
			if (is_open(h))
				return s->node;
	}
	return nullptr;
}

/* ---- migration ---- */

/* A connection can outlast the socket that this node held for a server that has left. */
const char *server_lasting_node(const char *app, const char *node, const struct streams_name *name)
{
	const char *home = away_app_home_of(app);
	char path[STREAMS_NAME_MAX + 1] = "";

	if (strcmp(node, requests_node))
		return node;
	memcpy(path, name->text, name->len);
	return announce_has(home, name) || listeners_have(home, name) ||
			       !home_sockets_is_stream_bound_at_path(path)
		       ? home
		       : node;
}

static const char *key_of(const struct endpoint *h, char key[KEY_MAX])
{
	snprintf(key, KEY_MAX, "%" PRIx64, h->id);
	return key;
}

int servers_save(const char *name, int file)
{
	const struct endpoint *h;
	json_t *all = json_object();
	_free_ char *text = nullptr;
	char key[KEY_MAX];

	LIST_FOREACH(h, &endpoints, of_all) {
		const struct server *s = h->server;

		if (s && strcmp(s->app, name) == 0 && is_open(h))
			json_object_set_new(all, key_of(h, key),
					    json_pack("[s# i i i s]", s->name.text, (int)s->name.len,
						      s->owner.uid, s->owner.gid, s->name.type,
						      server_lasting_node(name, s->node, &s->name)));
	}
	text = json_object_size(all) ? json_dumps(all, JSON_COMPACT) : nullptr;
	json_decref(all);
	return !text ? -ENOENT : write(file, text, strlen(text)) == (ssize_t)strlen(text) ? 0 : -EIO;
}

/* Return the server of a saved connection, or NULL. */
static struct server *get_saved(const char *app, json_t *value)
{
	const char *path, *node;
	struct streams_name name;
	struct ucred owner = {0};
	int type;

	if (!value || json_unpack(value, "[s i i i s]", &path, &owner.uid, &owner.gid, &type, &node) < 0 ||
	    !streams_name(&name, path, strlen(path)))
		return nullptr;
	name.type = (uint32_t)type;
	return get(app, node, &name, &owner);
}

int servers_load(const char *app, int file)
{
	json_t *all = json_loadfd(file, 0, nullptr), *value;
	const char *key;

	servers_unload(app);
	json_object_foreach(all, key, value)
	{
		struct server *s = get_saved(app, value);

		if (s)
			s->awaited = true;
	}
	loaded = loaded ?: json_object();
	return json_object_set_new(loaded, app, all) < 0 ? -EPROTO : 0;
}

void server_attach_restored(struct endpoint *h)
{
	char key[KEY_MAX];

	if (!h || h->server)
		return;
	key_of(h, key);
	attach(h, get_saved(h->app->name, json_object_get(json_object_get(loaded, h->app->name), key)));
}

void servers_unload(const char *app)
{
	json_object_del(loaded, app);
	for (struct server *s = LIST_FIRST(&servers), *next; s; s = next) {
		next = LIST_NEXT(s, entry);
		if (strcmp(s->app, app))
			continue;
		s->awaited = false;
		free_if_unused(s);
	}
}
