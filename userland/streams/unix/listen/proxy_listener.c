// SPDX-License-Identifier: GPL-2.0
/* Accepts an application's connections to the proxy sockets that represent its home. */
#include "userland/streams/unix/listen/proxy_listener.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/param.h>
#include <sys/queue.h>
#include <sys/socket.h>

#include "ckpt/external/home_list.h"
#include "ckpt/external/home_names.h"
#include "userland/lib/kernel/net/unix_name.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/covers.h"
#include "userland/streams/names/lists.h"
#include "userland/streams/names/native.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/view.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/dgram/inlet_seal.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/unix/io/unix_io.h"
#include "userland/streams/unix/listen/mount_points.h"

constexpr int64_t SEALED_MS = 200; /* the longest wait for a path to change */
constexpr int64_t FIRST_RETRY_MS = 20;
constexpr int64_t LAST_RETRY_MS = 5000;

/* What the application finds at the path. The last two states end with STREAMS_PLACED. */
enum placement {
	PLACED_PROXY,
	PLACED_NATIVE, /* the socket of a server that is or was on this node */
	PLACES_PROXY,
	PLACES_NOTHING,
};

/* Can the path still lead to an interim socket? The last state ends with STREAMS_PLACED. */
enum interim_use { INTERIM_UNUSED, INTERIM_USED, INTERIM_REPLACING };

struct proxy_listener {
	LIST_ENTRY(proxy_listener) entry;
	char app[STREAMS_APP_MAX], home[STREAMS_NODE_MAX];
	char server[STREAMS_APP_MAX]; /* the application that the view has last named, or "" */
	struct streams_name name;
	struct watch watch; /* owns the socket; -1 if there is none */
	enum placement placement;
	enum interim_use interim_use;
	bool is_alias; /* it has no file */
	bool is_interim; /* it serves the path only until the applications of the home have other sockets there */
	bool is_full; /* SOCK_DGRAM: reading is paused, so senders block */
	/* SOCK_DGRAM, while its server arrives; see dgram/inlet_seal.h */
	size_t sealed;	/* the length of the queue, or 0 */
	int64_t due_ms; /* the end of the seal, or the next attempt to make the path native, or 0 */
	int64_t retry_ms;
	bool awaits_mount; /* the seal lasts until STREAMS_PLACED */
};

static LIST_HEAD(, proxy_listener) proxy_listeners = LIST_HEAD_INITIALIZER(proxy_listeners);

static bool any_due; /* a proxy socket may have `due_ms` */

static void unseal(struct proxy_listener *s)
{
	if (!s->sealed)
		return;
	inlet_unseal(s->watch.fd, s->sealed);
	s->sealed = 0;
	s->due_ms = 0;
	loop_watch(&s->watch, EPOLLIN);
}

/* ---- clients ---- */

/* Give the accepted socket the server's owner, which the listening socket's credentials record; see call_begin(). */
static bool chown_to_server(const struct proxy_listener *s, int fd)
{
	struct ucred owner;

	return getsockopt(s->watch.fd, SOL_SOCKET, SO_PEERCRED, &owner, &(socklen_t){sizeof(owner)}) == 0 &&
	       fchown(fd, owner.uid, owner.gid) == 0;
}

/* In a shared directory, the path can lead to the proxy socket of any application of the home. */
static struct app_name client_of(const struct proxy_listener *s, int fd)
{
	struct app_name client = {};
	struct ucred who;

	if (!s->is_alias && getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &who, &(socklen_t){sizeof(who)}) == 0)
		client = app_of_process(who.pid);
	if (!*client.text || strcmp(away_app_home_of(client.text), s->home))
		strcpy(client.text, s->app);
	return client;
}

/* Return true if a connection was pending. */
static bool accept_one(const struct proxy_listener *s, const struct name_server *server)
{
	const int fd = accept4(s->watch.fd, nullptr, nullptr, SOCK_CLOEXEC);
	struct caller *c = fd < 0 || endpoints_n >= ENDPOINTS_MAX ? nullptr
								  : listener_caller(&server->name, fd);

	if (c && chown_to_server(s, fd)) {
		call_begin(fd, c, client_of(s, fd).text, server->app, server->node ?: s->home);
		return true;
	}
	free(c);
	if (fd >= 0)
		close(fd);
	return fd >= 0;
}

/* A connected sender can use an alias after the last application of its home has left this node, which then has no view. */
static struct name_server find_server(struct proxy_listener *s)
{
	const struct name_server server = view_find_server(s->home, &s->name);

	if (server.kind == SERVER_FOUND)
		snprintf(s->server, sizeof(s->server), "%s", server.app);
	if (server.kind == SERVER_UNKNOWN && s->is_alias && s->name.type == SOCK_DGRAM && *s->server &&
	    !view_of(s->home))
		return (struct name_server){SERVER_FOUND, s->server, "", server.name};
	return server;
}

static struct dgram_inlet inlet_of(const struct proxy_listener *s, const struct name_server *server)
{
	return (struct dgram_inlet){s->watch.fd, &server->name, s->app, server->app, server->node ?: s->home};
}

/* Accept one connection per event, for fairness. While the server is unknown, the clients wait in the backlog. */
static void ready(void *of, uint32_t events)
{
	struct proxy_listener *s = of;
	const struct name_server server = find_server(s);
	const struct dgram_inlet in = inlet_of(s, &server);

	if (s->sealed || (server.kind == SERVER_UNKNOWN && (!server.node || !*s->app)))
		loop_unwatch(&s->watch);
	else if (s->name.type != SOCK_DGRAM)
		accept_one(s, &server);
	else if ((s->is_full = !dgrams_read(&in)))
		loop_unwatch(&s->watch);
}

bool proxy_listeners_resume(void)
{
	struct proxy_listener *s;
	bool any = false;

	LIST_FOREACH(s, &proxy_listeners, entry) {
		if (s->is_full && s->watch.fd >= 0)
			loop_watch(&s->watch, EPOLLIN);
		any |= s->is_full;
		s->is_full = false;
	}
	return any;
}

static void accept_all(struct proxy_listener *s)
{
	const struct name_server server = find_server(s);
	const struct dgram_inlet in = inlet_of(s, &server);

	unseal(s);
	if (s->name.type == SOCK_DGRAM && s->watch.fd >= 0)
		dgrams_read_all(&in);
	while (accept_one(s, &server))
		;
}

/* Can the other applications of the home reach it through a link? See ckpt/external/home_names.h. */
static bool may_be_shared(const struct proxy_listener *s)
{
	_free_ char *path = name_as_text(&s->name);

	return s->is_interim || (!s->is_alias && s->name.type != SOCK_DGRAM && s->watch.fd >= 0 &&
				 home_list_in_directory(path));
}

void proxy_listeners_accept(const char *app)
{
	const char *home = away_app_home_of(app);
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (strcmp(s->app, app) == 0 || (!strcmp(s->home, home) && may_be_shared(s)))
			accept_all(s);
}

/* ---- the sockets ---- */

/* Close the socket but keep its path, so that connections are refused. */
static void stop_listening(struct proxy_listener *s)
{
	if (s->watch.fd >= 0 && s->name.type == SOCK_DGRAM) {
		const struct name_server server = view_find_server(s->home, &s->name);
		const struct dgram_inlet in = inlet_of(s, &server);

		unseal(s);
		shutdown(s->watch.fd, SHUT_RD);
		dgrams_close(&in);
	}
	loop_unwatch(&s->watch);
	close_fd(&s->watch.fd);
	s->watch.fd = -1;
}

static void free_proxy_socket(struct proxy_listener *s)
{
	const struct streams_name name = s->name;

	LIST_REMOVE(s, entry);
	stop_listening(s);
	free(s);
	mount_points_vacate(&name);
}

static struct proxy_listener *add(const char *app, const char *home, const struct streams_name *name)
{
	struct proxy_listener *s = must(calloc(1, sizeof(*s)));

	snprintf(s->app, sizeof(s->app), "%s", app);
	snprintf(s->home, sizeof(s->home), "%s", home);
	s->name = *name;
	s->watch.fd = -1;
	LIST_INSERT_HEAD(&proxy_listeners, s, entry);
	return s;
}

/* Find or create an entry. */
static struct proxy_listener *get(const char *app, const char *home, const struct streams_name *name)
{
	struct proxy_listener *s = LIST_FIRST(&proxy_listeners);

	while (s &&
	       (s->is_alias || s->is_interim || strcmp(s->app, app) || memcmp(&s->name, name, sizeof(*name))))
		s = LIST_NEXT(s, entry);
	return s ?: add(app, home, name);
}

/* On failure, the entry is freed. */
static bool listen_on(struct proxy_listener *s, int sock)
{
	accept_descriptors(sock, false);
	listener_show_server(sock, view_find_server(s->home, &s->name).user, SOMAXCONN);
	s->watch = (struct watch){.fd = fcntl(sock, F_DUPFD_CLOEXEC, 0), .ready = ready, .of = s};
	if (s->watch.fd >= 0 && fcntl(s->watch.fd, F_SETFL, O_NONBLOCK) == 0 &&
	    loop_watch(&s->watch, EPOLLIN) == 0)
		return true;
	free_proxy_socket(s);
	return false;
}

struct proxy_listener *proxy_listener_open_alias(const char *app, const char *home,
						 const struct streams_name *name, int sock)
{
	struct proxy_listener *s = add(app, home, name);

	s->is_alias = true;
	return listen_on(s, sock) ? s : nullptr;
}

void proxy_listener_close_alias(struct proxy_listener *s)
{
	accept_all(s);
	free_proxy_socket(s);
}

int proxy_listener_take(const char *app, const char *home, const struct streams_name *name, int sock)
{
	struct proxy_listener *s;

	if (sock < 0 && strcmp(home, requests_node) == 0)
		return -EALREADY;
	if (!name->len)
		return 0;
	s = get(app, home, name);
	if (sock < 0)
		return 0;
	accept_all(s); /* an old socket's path was removed */
	stop_listening(s);
	return listen_on(s, sock) ? 0 : -EMFILE;
}

void proxy_listeners_update(void)
{
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry) {
		const struct name_server server = find_server(s);

		listener_show_server(s->watch.fd, server.user, SOMAXCONN);
		if (server.kind == SERVER_CLOSED || server.kind == SERVER_NONE)
			stop_listening(s);
		else if (s->watch.fd >= 0)
			loop_watch(&s->watch, EPOLLIN);
	}
}

/* ---- interim sockets ---- */

static bool is_for(const struct proxy_listener *s, const char *home, const struct streams_name *name)
{
	return !s->is_alias && !s->is_interim && !strcmp(s->home, home) &&
	       !memcmp(&s->name, name, sizeof(*name));
}

void proxy_listener_open_interim(const char *app, const char *home, const struct streams_name *name, int sock)
{
	struct proxy_listener *s = add(app, home, name);
	const struct visitor *v;

	s->is_interim = true;
	if (!listen_on(s, sock))
		return;
	LIST_FOREACH(v, &visitors, entry)
		if (!strcmp(v->home, home))
			get(v->app, home, name)->interim_use = INTERIM_USED;
	lists_repeat(home);
}

/* Return an entry of an application that may still reach the interim socket, or NULL. */
static const struct proxy_listener *user_of_interim(const struct proxy_listener *interim)
{
	const struct proxy_listener *s = LIST_FIRST(&proxy_listeners);
	struct stat st;
	const bool has_senders = interim->name.type == SOCK_DGRAM && fstat(interim->watch.fd, &st) == 0 &&
				 unix_socket_has_clients((uint32_t)st.st_ino);

	while (s && !(is_for(s, interim->home, &interim->name) && (has_senders || s->interim_use)))
		s = LIST_NEXT(s, entry);
	return s;
}

static void release_interim_sockets(void)
{
	for (struct proxy_listener *s = LIST_FIRST(&proxy_listeners), *next; s; s = next) {
		const struct proxy_listener *user = s->is_interim ? user_of_interim(s) : nullptr;

		next = LIST_NEXT(s, entry);
		if (user && s->name.type != SOCK_DGRAM)
			strcpy(s->app, user->app);
		if (!s->is_interim || (user && s->watch.fd >= 0))
			continue;
		accept_all(s);
		free_proxy_socket(s);
	}
}

/* The mode tells the supervisors that they must replace the link. */
static void make_interim(struct proxy_listener *interim)
{
	_close_ int file = unix_path_open(interim->watch.fd);
	struct proxy_listener *s;
	struct stat st;

	if (fstat(file, &st) == 0)
		chmod(fd_path(file).text, streams_made_socket_mode(st.st_mode) & ALLPERMS);
	interim->is_interim = true;
	LIST_FOREACH(s, &proxy_listeners, entry)
		if (is_for(s, interim->home, &interim->name))
			s->interim_use = INTERIM_USED;
}

void proxy_listeners_forget(const char *app)
{
	for (struct proxy_listener *s = LIST_FIRST(&proxy_listeners), *next; s; s = next) {
		next = LIST_NEXT(s, entry);
		if (s->is_alias || (app && strcmp(s->app, app)))
			continue;
		if (app && may_be_shared(s))
			make_interim(s);
		else
			free_proxy_socket(s);
	}
	release_interim_sockets();
	if (app)
		covers_leave(app);
	listeners_release();
	mount_points_sweep();
}

/* ---- the arrival of a server ---- */

/* The clients are running, and may go on connecting. */
void proxy_listeners_accept_for(const char *home, const struct streams_name *name)
{
	const struct name_server server = view_find_server(home, name);
	const struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		for (int n = 0; server.kind == SERVER_FOUND && is_for(s, home, name) && n < SOMAXCONN &&
				endpoints_n < ENDPOINTS_MAX && accept_one(s, &server);
		     n++)
			;
}

/* `file` is that of the server's socket. Return false if a datagram that the application sent there could overtake others. */
static bool seal(struct proxy_listener *s, int file)
{
	const struct name_server server = view_find_server(s->home, &s->name);
	const struct dgram_inlet in = inlet_of(s, &server);
	bool is_complete;

	if (s->name.type != SOCK_DGRAM || s->watch.fd < 0 || s->sealed)
		return true;
	s->awaits_mount = false;
	is_complete = inlet_seal(&in, file, &s->sealed);
	if (!is_complete)
		unseal(s);
	s->retry_ms = is_complete ? 0 : MIN(2 * s->retry_ms ?: FIRST_RETRY_MS, LAST_RETRY_MS);
	s->due_ms = loop_now() + (s->retry_ms ?: SEALED_MS);
	any_due = true;
	return is_complete;
}

/* The same before the supervisor mounts the file. An earlier seal has not changed this application's path. */
static bool seal_for_mount(struct proxy_listener *s, int file)
{
	if (s->sealed && !s->awaits_mount)
		s->due_ms = loop_now() + SEALED_MS;
	s->awaits_mount = seal(s, file);
	return s->awaits_mount;
}

static bool is_at_path(const struct proxy_listener *s)
{
	_close_ int own = unix_path_open(s->watch.fd),
		    found = call_open_file(s->app, &(struct caller){.name = s->name});
	struct stat a, b;

	return fstat(own, &a) < 0 || fstat(found, &b) < 0 || (a.st_dev == b.st_dev && a.st_ino == b.st_ino);
}

/* Connected senders still need the socket. */
static void end_seal(struct proxy_listener *s, int64_t now_ms)
{
	const bool is_replaced = !is_at_path(s);
	struct stat st;

	if (is_replaced && fstat(s->watch.fd, &st) == 0 && !unix_socket_has_clients((uint32_t)st.st_ino)) {
		dgrams_leave_inlet(s->watch.fd);
		loop_unwatch(&s->watch);
		close(take_fd(s->watch.fd));
		s->sealed = 0;
		s->due_ms = 0;
	} else if (is_replaced || now_ms >= s->due_ms) {
		unseal(s);
	}
}

bool proxy_listeners_receive(const char *home, const struct streams_name *name)
{
	const struct proxy_listener *s = LIST_FIRST(&proxy_listeners);

	while (s && !(is_for(s, home, name) && s->watch.fd >= 0))
		s = LIST_NEXT(s, entry);
	return s;
}

void proxy_listeners_seal(const char *home, const struct streams_name *name, int sock)
{
	_close_ int file = unix_path_open(sock);
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (is_for(s, home, name))
			seal(s, file);
}

void proxy_listeners_published(const char *home, const struct streams_name *name)
{
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (s->sealed && !s->awaits_mount && is_for(s, home, name))
			s->due_ms = loop_now();
}

int64_t proxy_listeners_turn(int64_t now_ms)
{
	int64_t next_ms = INT64_MAX;

	for (struct proxy_listener *s = any_due ? LIST_FIRST(&proxy_listeners) : nullptr; s;
	     s = LIST_NEXT(s, entry)) {
		if (s->sealed) {
			end_seal(s, now_ms);
		} else if (s->due_ms && now_ms >= s->due_ms) {
			s->due_ms = 0;
			lists_repeat(s->home);
		}
		if (s->due_ms)
			next_ms = MIN(next_ms, s->sealed ? now_ms + 1 : s->due_ms);
	}
	any_due = next_ms != INT64_MAX;
	return next_ms;
}

/* ---- what the application finds at each path ---- */

/* A path without a server keeps its proxy socket if that hides a socket of this node. */
static int place_unserved(struct proxy_listener *s, enum server_kind kind)
{
	char path[STREAMS_NAME_MAX + 1] = "";

	memcpy(path, s->name.text, s->name.len);
	s->placement = PLACED_PROXY;
	if (kind == SERVER_CLOSED)
		return unix_path_taken(path) ? -EADDRINUSE : -ECONNREFUSED;
	if (home_sockets_is_stream_bound_at_path(path))
		return -EADDRINUSE;
	s->placement = PLACES_NOTHING;
	return -ESTALE;
}

int proxy_listener_place(const char *app, const char *home, const struct streams_name *name, int *mount)
{
	const struct name_server server = view_find_server(home, name);
	struct proxy_listener *s = get(app, home, name);
	_free_ char *path = name_as_text(name);

	if (s->interim_use)
		s->interim_use = INTERIM_REPLACING;
	/* On a file server, the path itself leads to a local server or refuses. */
	if (path_is_remote(path) && (server.kind == SERVER_CLOSED || server.kind == SERVER_NONE ||
				     (server.kind == SERVER_FOUND && !strcmp(server.node, requests_node)))) {
		s->placement = PLACES_NOTHING;
		return -ESTALE;
	}
	if (server.kind == SERVER_CLOSED || server.kind == SERVER_NONE)
		return place_unserved(s, server.kind);
	if (!strcmp(server.app, app))
		return -EALREADY;
	if (alias_is_needed_for(path, server.app)) {
		s->placement = PLACES_PROXY;
		return -EALREADY;
	}
	if (*server.app && !strcmp(server.node, requests_node) && call_process(server.app)) {
		const int copy = native_mount(&server);

		if (copy >= 0 && name->type == SOCK_DGRAM && is_at_path(s) && !seal_for_mount(s, copy)) {
			close(copy);
			return -EALREADY;
		}
		s->placement = PLACED_NATIVE;
		*mount = copy < 0 ? -1 : copy;
		if (copy != -ESRCH) /* a server that is replacing its file will report the new one */
			return copy < 0 ? -EALREADY : 0;
	}
	if (s->placement != PLACED_PROXY)
		s->placement = PLACES_PROXY;
	return 0;
}

void proxy_listeners_placed(const char *app)
{
	for (struct proxy_listener *s = LIST_FIRST(&proxy_listeners), *next; s; s = next) {
		next = LIST_NEXT(s, entry);
		if (strcmp(s->app, app))
			continue;
		if (s->sealed && s->awaits_mount)
			s->due_ms = loop_now();
		if (s->interim_use == INTERIM_REPLACING)
			s->interim_use = INTERIM_UNUSED;
		if (s->placement == PLACES_NOTHING)
			free_proxy_socket(s);
		else if (s->placement == PLACES_PROXY)
			s->placement = PLACED_PROXY;
	}
	release_interim_sockets();
	listeners_release();
}

void proxy_listeners_expose(const char *home, const struct streams_name *name)
{
	struct proxy_listener *s;

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (is_for(s, home, name))
			s->placement = PLACED_NATIVE;
}

bool proxy_listeners_are_exposed(const char *home, const struct streams_name *name)
{
	const struct proxy_listener *s = LIST_FIRST(&proxy_listeners);

	/* A connected datagram socket does not look at the path again. */
	while (s && !(is_for(s, home, name) && (s->placement != PLACED_PROXY || name->type == SOCK_DGRAM)))
		s = LIST_NEXT(s, entry);
	return s;
}

bool proxy_listeners_need(const char *path)
{
	const struct proxy_listener *s;
	size_t len = strlen(path);

	LIST_FOREACH(s, &proxy_listeners, entry)
		if (!s->is_alias && s->name.len >= len && memcmp(s->name.text, path, len) == 0 &&
		    (s->name.len == len || s->name.text[len] == '/'))
			return true;
	return false;
}
