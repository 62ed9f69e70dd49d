// SPDX-License-Identifier: GPL-2.0
/* Accepts an application's connections to the proxy sockets that represent its home node. */
#include "userland/streams/unix/proxy_listener.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ckpt/external/home_names.h"
#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/listener.h"
#include "userland/streams/unix/mount_points.h"
#include "userland/streams/unix/server.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/requests.h"

struct proxy_listener {
	LIST_ENTRY(proxy_listener) entry;
	char app[STREAMS_APP_MAX], home[STREAMS_NODE_MAX];
	struct streams_name name;
	struct watch watch; /* owns the socket; -1 if there is none */
	bool is_auto;	    /* the application would use a server of this node */
	bool uses_node;	    /* it has been given that server, and keeps it even while the server restarts */
};

static LIST_HEAD(, proxy_listener) proxy_listeners = LIST_HEAD_INITIALIZER(proxy_listeners);

/* Return the node of the server for a new connection. */
static const char *choose_node(struct proxy_listener *s)
{
	char path[STREAMS_NAME_MAX + 1] = "";
	const char *open;

	if (!away_app_is_auto(s->app))
		return s->home;
	open = server_node(s->app, &s->name);
	if (open)
		return open;
	memcpy(path, s->name.text, s->name.len);
	s->uses_node = s->uses_node || home_sockets_is_stream_bound_at_path(path);
	return s->uses_node ? requests_node : s->home;
}

/*
 * Give the accepted socket the owner of the server on the home node, which the listening socket's
 * credentials record; see call_begin().
 */
static bool chown_to_server(const struct proxy_listener *s, int fd, struct ucred *is)
{
	socklen_t len = sizeof(*is);

	return getsockopt(s->watch.fd, SOL_SOCKET, SO_PEERCRED, is, &len) == 0 &&
	       fchown(fd, is->uid, is->gid) == 0;
}

/* Return true if a connection was pending. */
static bool accept_one(struct proxy_listener *s)
{
	int fd = accept4(s->watch.fd, nullptr, nullptr, SOCK_CLOEXEC);
	struct caller *c = fd < 0 || endpoints_n >= ENDPOINTS_MAX ? nullptr : listener_caller(&s->name, fd);
	struct ucred owner;

	if (c && chown_to_server(s, fd, &owner)) {
		server_attach(call_begin(fd, c, s->app, "", choose_node(s)), &s->name, &owner);
		return true;
	}
	free(c);
	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

/* Accept one connection per event, for fairness. */
static void ready(void *of, uint32_t events)
{
	accept_one(of);
}

/* Close the socket but keep its path, so that connections are refused. */
static void stop_listening(struct proxy_listener *s)
{
	loop_unwatch(&s->watch);
	if (s->watch.fd >= 0)
		close(s->watch.fd);
	s->watch.fd = -1;
}

static void free_proxy_socket(struct proxy_listener *s)
{
	LIST_REMOVE(s, entry);
	stop_listening(s);
	free(s);
}

static struct proxy_listener *find(const char *app, const struct streams_name *name)
{
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (strcmp(s->app, app) == 0 && !memcmp(&s->name, name, sizeof(*name)))
			return s;
	return nullptr;
}

/* Find or create an entry.  */
static struct proxy_listener *get(const char *app, const struct streams_name *name)
{
	struct proxy_listener *s = find(app, name);

	if (s)
		return s;
	s = must(calloc(1, sizeof(*s)));
	snprintf(s->app, sizeof(s->app), "%s", app);
	s->name = *name;
	s->watch.fd = -1;
	LIST_INSERT_HEAD(&proxy_listeners, s, entry);
	return s;
}

int proxy_listener_take(const char *app, const char *home, const struct streams_name *name, int sock)
{
	struct proxy_listener *s;

	if (sock < 0 && strcmp(home, requests_node) == 0)
		return -EALREADY;
	if (!name->len)
		return 0;
	s = get(app, name);
	snprintf(s->home, sizeof(s->home), "%s", home);
	if (sock < 0)
		return 0;
	stop_listening(s); /* an old socket's path was removed */
	s->watch = (struct watch){.fd = fcntl(sock, F_DUPFD_CLOEXEC, 0), .ready = ready, .of = s};
	if (s->watch.fd >= 0 && fcntl(s->watch.fd, F_SETFL, O_NONBLOCK) == 0 &&
	    loop_watch(&s->watch, EPOLLIN) == 0)
		return 0;
	free_proxy_socket(s);
	return -EMFILE;
}

int proxy_listener_needed(const char *app, const struct streams_name *name)
{
	struct proxy_listener *s;

	if (!away_app_is_auto(app))
		return -ENOSYS;
	if (!name->len)
		return 0;
	s = get(app, name);
	s->is_auto = true;
	return strcmp(choose_node(s), requests_node) ? 0 : -EEXIST;
}

enum proxy_use proxy_listeners_use(const struct streams_name *name)
{
	enum proxy_use use = PROXY_UNUSED;
	const struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (use != PROXY_CONNECTS && memcmp(&s->name, name, sizeof(*name)) == 0)
			use = s->is_auto ? PROXY_CONNECTS : PROXY_COVERS;
	return use;
}

bool proxy_listeners_need(const char *path)
{
	const struct proxy_listener *s;
	size_t len = strlen(path);

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (s->name.len >= len && memcmp(s->name.text, path, len) == 0 &&
		    (s->name.len == len || s->name.text[len] == '/'))
			return true;
	return false;
}

void proxy_listeners_server_gone(const struct streams_name *name)
{
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (s->uses_node && memcmp(&s->name, name, sizeof(*name)) == 0) {
			s->uses_node = false;
			away_app_send_names(s->app, -1);
		}
}

static bool is_among(const struct proxy_listener *s, const json_t *names)
{
	char path[STREAMS_NAME_MAX + 1] = "";

	memcpy(path, s->name.text, s->name.len);
	return (uint32_t)json_integer_value(json_array_get(json_object_get(names, path), 3)) == s->name.type;
}

void proxy_listeners_only(const char *app, const json_t *names)
{
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (strcmp(s->app, app) == 0 && !is_among(s, names) && strcmp(choose_node(s), s->home) == 0)
			stop_listening(s);
}

void proxy_listeners_accept(const char *app)
{
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		while (strcmp(s->app, app) == 0 && accept_one(s))
			;
}

void proxy_listeners_forget(const char *app)
{
	bool any = false;

	for (struct proxy_listener *s = LIST_FIRST(&proxy_listeners), *next; s; s = next) {
		struct streams_name name = s->name;

		next = LIST_NEXT(s, entry);
		if (app && strcmp(s->app, app))
			continue;
		free_proxy_socket(s);
		mount_points_vacate(&name);
		any = true;
	}
	if (any)
		listeners_release();
	mount_points_sweep();
}
