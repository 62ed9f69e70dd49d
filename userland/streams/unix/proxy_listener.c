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

#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/unix_peer.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/listener.h"
#include "userland/streams/requests.h"

#define CALLED (1ULL << 63) /* set in connection numbers not allocated by the home node */

struct proxy_listener {
	LIST_ENTRY(proxy_listener) entry;
	char app[STREAMS_APP_MAX], home[STREAMS_NODE_MAX];
	struct streams_name name;
	struct watch watch; /* owns the socket */
};

static LIST_HEAD(, proxy_listener) proxy_listeners = LIST_HEAD_INITIALIZER(proxy_listeners);

/*
 * Allocate a connection number. The random instance ID keeps it distinct from those allocated on other
 * nodes.
 */
static uint64_t number(void)
{
	return CALLED | ((requests_home >> 1) + requests_number());
}

/*
 * Give the accepted socket the owner of the server on the home node, which the listening socket's
 * credentials record; see deliver().
 */
static bool chown_to_server(const struct proxy_listener *s, int fd)
{
	struct ucred is;
	socklen_t len = sizeof(is);

	return getsockopt(s->watch.fd, SOL_SOCKET, SO_PEERCRED, &is, &len) == 0 &&
	       fchown(fd, is.uid, is.gid) == 0;
}

/* Return true if a connection was pending. */
static bool accept_one(const struct proxy_listener *s)
{
	int fd = accept4(s->watch.fd, NULL, NULL, SOCK_CLOEXEC);
	struct caller *c = fd < 0 || endpoints_n >= ENDPOINTS_MAX ? NULL : listener_caller(&s->name, fd);
	struct endpoint *h = NULL;
	struct stat st;
	ino_t peer;

	/* If the peer's inode is not available yet, call_accepted() retries. */
	if (c && chown_to_server(s, fd) && fstat(fd, &st) == 0) {
		unix_peer(st.st_ino, &peer);
		h = endpoint_new(s->app, ENDPOINT_APP, fd, 0, number(), (uint32_t)peer);
	}
	if (h) {
		h->caller = c;
		memcpy(h->node, s->home, sizeof(h->node));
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
	(void)events;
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
	return NULL;
}

int proxy_listener_take(const char *app, const char *home, const struct streams_name *name, int sock)
{
	struct proxy_listener *s = find(app, name);

	if (strcmp(home, requests_node) == 0)
		return -EALREADY;
	if (sock < 0)
		return 0;
	if (s)
		free_proxy_socket(s); /* the old socket's path was removed */
	s = calloc(1, sizeof(*s));
	if (!s)
		return -ENOMEM;
	snprintf(s->app, sizeof(s->app), "%s", app);
	snprintf(s->home, sizeof(s->home), "%s", home);
	s->name = *name;
	s->watch = (struct watch){.fd = fcntl(sock, F_DUPFD_CLOEXEC, 0), .ready = ready, .of = s};
	LIST_INSERT_HEAD(&proxy_listeners, s, entry);
	if (s->watch.fd >= 0 && fcntl(s->watch.fd, F_SETFL, O_NONBLOCK) == 0 &&
	    loop_watch(&s->watch, EPOLLIN) == 0)
		return 0;
	free_proxy_socket(s);
	return -EMFILE;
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
		if (strcmp(s->app, app) == 0 && !is_among(s, names))
			stop_listening(s);
}

void proxy_listeners_accept(const char *app)
{
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		while (strcmp(s->app, app) == 0 && accept_one(s))
			;
}

/*
 * Return the mount point used for a socket in the application's mount namespace: "/run/redis" for
 * "/run/redis/x.sock", or the socket's own path if it is not in a subdirectory of /run.
 */
static struct streams_name mount_point_of(const struct streams_name *name)
{
	static const char below[] = "/run/";
	const size_t n = sizeof(below) - 1;
	struct streams_name place = *name;
	const char *end;

	if (name->len > n && memcmp(name->text, below, n) == 0 &&
	    (end = memchr(name->text + n, '/', name->len - n)))
		streams_name(&place, name->text, (size_t)(end - name->text));
	return place;
}

static bool is_needed(const struct streams_name *place)
{
	const struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry) {
		struct streams_name other = mount_point_of(&s->name);

		if (memcmp(&other, place, sizeof(other)) == 0 || memcmp(&s->name, place, sizeof(*place)) == 0)
			return true;
	}
	return false;
}

/*
 * Remove a mount point if it was created only for that purpose; a program that has started using it will
 * have changed its mode. A user could swap the directory for a symlink, so the check and the unlink use the
 * same directory fd.
 */
static void remove_mount_point(const struct streams_name *place)
{
	char path[STREAMS_NAME_MAX + 1] = "", dir[sizeof(path)];
	const char *last;
	_close_ int above = -1;
	struct stat st;

	memcpy(path, place->text, place->len);
	last = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
	snprintf(dir, sizeof(dir), "%.*s", (int)(last - path), path);
	above = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (above < 0 || fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) < 0 ||
	    (st.st_mode & 07777) != STREAMS_MADE || st.st_uid)
		return;
	if (S_ISDIR(st.st_mode))
		unlinkat(above, last, AT_REMOVEDIR);
	else if (S_ISSOCK(st.st_mode))
		unlinkat(above, last, 0);
}

void proxy_listeners_forget(const char *app)
{
	for (struct proxy_listener *s = LIST_FIRST(&proxy_listeners), *next; s; s = next) {
		struct streams_name name = s->name, place = mount_point_of(&name);

		next = LIST_NEXT(s, entry);
		if (app && strcmp(s->app, app))
			continue;
		free_proxy_socket(s);
		/* a socket added later is its own mount point if its directory existed */
		if (!is_needed(&name))
			remove_mount_point(&name);
		if (!is_needed(&place))
			remove_mount_point(&place);
	}
}
