// SPDX-License-Identifier: GPL-2.0
/* Accepts connections and datagrams for applications that run on another node. */
#include "userland/streams/unix/listen/listener.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "ckpt/external/listener_make.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/kernel/net/unix_sockets.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/streams/names.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/covers.h"
#include "userland/streams/names/kept.h"
#include "userland/streams/names/lists.h"
#include "userland/streams/names/remote.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/unix/io/as_user.h"
#include "userland/streams/unix/call.h"
#include "userland/streams/unix/call_order.h"
#include "userland/streams/unix/listen/backlog.h"
#include "userland/streams/unix/listen/listener_int.h"
#include "userland/streams/unix/listen/mount_points.h"
#include "userland/streams/unix/listen/proxy_listener.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/dgram/dgram_senders.h"
#include "userland/streams/unix/io/unix_io.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/dgram/sender_name.h"
#include "userland/streams/requests.h"

size_t listeners_n;

struct listeners listeners = LIST_HEAD_INITIALIZER(listeners);

/* ---- accepting clients ---- */

struct caller *listener_caller(const struct streams_name *name, int fd)
{
	struct caller *c = must(calloc(1, sizeof(*c)));
	socklen_t creds_len = sizeof(struct ucred), groups_len = sizeof(c->groups);
	struct ucred creds;

	if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &creds, &creds_len) < 0 ||
	    getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, c->groups, &groups_len) < 0) {
		free(c);
		return nullptr;
	}
	c->uid = creds.uid;
	c->gid = creds.gid;
	c->name = *name;
	c->n_groups = groups_len / sizeof(*c->groups);
	c->from.name = socket_name(fd, getpeername);
	return c;
}

/* Give the accepted socket the owner it would have if the application had accepted it; see call_begin(). */
static int accept_one(int listener)
{
	int fd = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC);
	struct stat st;

	if (fd >= 0 && (fstat(listener, &st) < 0 || fchown(fd, st.st_uid, st.st_gid) < 0))
		close(take_fd(fd));
	return fd;
}

/* This function takes ownership of fd. */
static void relay_caller(const struct listener *l, int fd)
{
	struct caller *c = endpoints_n < ENDPOINTS_MAX ? listener_caller(&l->name, fd) : nullptr;

	if (c)
		call_begin(fd, c, "", l->app, l->node);
	else
		close(fd);
}

static void accept_caller(struct listener *l)
{
	int fd = accept_one(l->watch.fd);

	if (fd >= 0)
		relay_caller(l, fd);
	else if (errno == EINVAL) /* the socket was shut down and accepts no more clients */
		loop_unwatch(&l->watch);
}

/* Relay all clients that are waiting now. */
static void accept_backlog(const struct listener *l)
{
	int fd;

	for (int n = 0;
	     l->name.type != SOCK_DGRAM && n < ENDPOINTS_MAX && (fd = accept_one(l->watch.fd)) >= 0; n++)
		if (call_recall(l->app, &l->name, fd))
			close(fd);
		else
			relay_caller(l, fd);
}

static struct dgram_inlet inlet_of(const struct listener *l)
{
	return (struct dgram_inlet){l->watch.fd, &l->name, "", l->app, l->node};
}

/* Read as many datagrams as can be buffered. */
static void read_dgrams(struct listener *l)
{
	const struct dgram_inlet in = inlet_of(l);

	l->full = !dgrams_read(&in);
	if (l->full)
		loop_unwatch(&l->watch);
}

bool listeners_resume(void)
{
	struct listener *l;
	bool any = false;

	LIST_FOREACH(l, &listeners, entry)
		if (l->full && l->state == ENDPOINT_FLOWS) {
			l->full = false;
			any = true;
			loop_watch(&l->watch, EPOLLIN);
		}
	return any;
}

/* Accept one connection per event, for fairness. */
static void ready(void *of, uint32_t events)
{
	struct listener *l = of;

	if (l->name.type == SOCK_DGRAM)
		read_dgrams(l);
	else if (!listener_file_delays_client(l))
		accept_caller(l);
}

/* ---- state changes ---- */

static void free_listener(struct listener *l)
{
	LIST_REMOVE(l, entry);
	loop_unwatch(&l->watch);
	close(l->watch.fd);
	json_decref(l->file.edit);
	free(l);
	listeners_n--;
	names_changed();
}

/*
 * Enable SO_PASSCRED while ssi-streams reads the datagrams, and restore the application's setting
 * afterwards.
 */
static void pass_creds(struct listener *l, bool ours)
{
	int on = 1;
	socklen_t len = sizeof(l->passes);

	if (l->name.type != SOCK_DGRAM || ours == (l->state == ENDPOINT_FLOWS))
		return;
	if (ours)
		getsockopt(l->watch.fd, SOL_SOCKET, SO_PASSCRED, &l->passes, &len);
	setsockopt(l->watch.fd, SOL_SOCKET, SO_PASSCRED, ours ? &on : &l->passes, len);
}

/* A connection keeps the setting that it has inherited, so the application must not accept one that was made meanwhile. */
static void refuse_descriptors(struct listener *l, bool ours)
{
	if (ours == (l->state == ENDPOINT_FLOWS))
		return;
	l->takes_fds = accept_descriptors(l->watch.fd, !ours && l->takes_fds);
	if (!ours)
		accept_backlog(l);
}

static bool has_client(int sock)
{
	return poll(&(struct pollfd){sock, POLLIN}, 1, 0) != 0;
}

/* The application must accept the clients that have waited for it here before those that connect directly from now on. */
static void insert_waiting_calls(const struct listener *l)
{
	constexpr int TRIES = 8;
	const int flags = fcntl(l->watch.fd, F_GETFL);
	int fd;

	if (l->name.type == SOCK_DGRAM || !listener_is_reachable(l))
		return;
	proxy_listeners_accept_for(l->home, &l->name);
	fcntl(l->watch.fd, F_SETFL, flags | O_NONBLOCK); /* another process may accept first */
	for (int i = 0; i < TRIES && !call_insert_waiting(l->app, &l->name, l->watch.fd); i++)
		for (int n = 0;
		     n < SOMAXCONN && has_client(l->watch.fd) && (fd = accept_one(l->watch.fd)) >= 0; n++) {
			accept_descriptors(fd, false);
			relay_caller(l, fd);
		}
	fcntl(l->watch.fd, F_SETFL, flags);
	call_order_arrives(l->app, &l->name);
}

/* A directory that covers the node's has links to proxy sockets, which replace no file of a running server. */
static void cede_file_in_cover(const struct listener *l)
{
	_close_ int file = l->tenure == WHILE_USED && l->name.type != SOCK_DGRAM ? unix_path_open(l->watch.fd)
										 : -1;
	struct stat st;

	if (file < 0 || !listener_file_stat(l, &st) || !covers_viewer(st.st_dev))
		return;
	setxattr(fd_path(file).text, STREAMS_PROXY_XATTR, "", 0, 0);
	proxy_listeners_expose(l->home, &l->name);
	lists_repeat(l->home);
}

/* The server can return before a proxy socket has replaced that file. */
static void reclaim_file(const struct listener *l)
{
	_close_ int file = l->tenure == WHILE_USED ? unix_path_open(l->watch.fd) : -1;

	if (file >= 0)
		removexattr(fd_path(file).text, STREAMS_PROXY_XATTR);
}

static void set_state(struct listener *l, enum endpoint_state state)
{
	const bool arrives = state == ENDPOINT_LENT && l->state != state;

	if (state != ENDPOINT_OVER)
		refuse_descriptors(l, state == ENDPOINT_FLOWS);
	pass_creds(l, state == ENDPOINT_FLOWS);
	if (state == ENDPOINT_FLOWS)
		l->flags = fcntl(l->watch.fd, F_GETFL);
	/* Another process may share this socket and accept a connection first, so accept() must not block. */
	if (state == ENDPOINT_FLOWS || l->state == ENDPOINT_FLOWS)
		fcntl(l->watch.fd, F_SETFL, l->flags | (state == ENDPOINT_FLOWS ? O_NONBLOCK : 0));
	l->state = state;
	l->since_ms = loop_now();
	if (arrives)
		reclaim_file(l);
	if (state == ENDPOINT_FLOWS) {
		accept_backlog(l);
		cede_file_in_cover(l);
	}
	if (arrives)
		insert_waiting_calls(l);
	if (state == ENDPOINT_OVER)
		free_listener(l);
	else if (state != ENDPOINT_FLOWS)
		loop_unwatch(&l->watch);
	else if (loop_watch(&l->watch, EPOLLIN) < 0)
		free_listener(l);
}

static bool is_name(const struct streams_name *a, const struct streams_name *b)
{
	return (!a->type || !b->type || a->type == b->type) && a->len == b->len &&
	       !memcmp(a->text, b->text, a->len);
}

struct listener *listener_find(const char *app, const struct streams_name *name)
{
	struct listener *l;

	LIST_FOREACH(l, &listeners, entry)
		if (strcmp(l->app, app) == 0 && is_name(&l->name, name))
			return l;
	return nullptr;
}

/* Close the socket, and remove what was created for it. */
static void close_listener(struct listener *l)
{
	struct streams_name name = l->name;
	bool is_own = l->tenure == UNTIL_CLOSED;

	set_state(l, ENDPOINT_OVER); /* restores blocking mode for other processes that share the socket */
	if (!is_own)
		mount_points_vacate(&name);
}

/* Close a socket in the state FLOWS without losing a client that has connected. */
static void drain_and_close(struct listener *l)
{
	const struct dgram_inlet in = inlet_of(l);

	if (l->tenure != UNTIL_CLOSED) /* otherwise a program of this node may share the socket */
		shutdown(l->watch.fd, SHUT_RD);
	if (l->name.type == SOCK_DGRAM)
		dgrams_close(&in);
	accept_backlog(l);
	close_listener(l);
}

/* Also remove the file, unless it serves as a mount point: that would detach the mount. */
static void give_up(struct listener *l)
{
	struct unix_listener_spec mount_point = {
		.mode = streams_made_socket_mode(l->file.listed.mode), .uid = (uid_t)-1, .gid = (gid_t)-1};
	char path[STREAMS_NAME_MAX + 1] = "";

	memcpy(path, l->name.text, l->name.len);
	if (proxy_listeners_need(path))
		unix_listener_set_owner_and_mode(l->watch.fd, &mount_point);
	else
		listener_remove_path(l->watch.fd, &l->name);
	drain_and_close(l);
}

/* Return a listener in the state TAKEN with a duplicate of sock, or NULL with errno set. */
static struct listener *add_listener(const char *app, const char *home, const struct streams_name *name,
				     int sock, enum tenure tenure)
{
	struct listener *old = listener_find(app, name), *l;
	_close_ int own = -1;
	struct stat st;

	if (old && old->state == ENDPOINT_FLOWS) /* the application has replaced the socket */
		give_up(old);
	else if (old)
		free_listener(old);
	own = fcntl(sock, F_DUPFD_CLOEXEC, 0);
	if (own < 0 || fstat(own, &st) < 0)
		return nullptr;
	l = must(calloc(1, sizeof(*l)));
	l->watch = (struct watch){.fd = take_fd(own), .ready = ready, .of = l};
	snprintf(l->app, sizeof(l->app), "%s", app);
	snprintf(l->home, sizeof(l->home), "%s", home);
	l->tenure = tenure;
	l->name = *name;
	l->own_inode = st.st_ino;
	listener_file_begin(l);
	l->state = ENDPOINT_TAKEN;
	LIST_INSERT_HEAD(&listeners, l, entry);
	listeners_n++;
	names_changed();
	proxy_listeners_expose(home, name);
	return l;
}

static bool could_be_overtaken(const struct listener *l)
{
	const struct app *app = app_find(l->app);

	return l->name.type != SOCK_DGRAM && app && *app->target && has_client(l->watch.fd) &&
	       backlog_may_have_call((uint32_t)l->own_inode, &l->name, app->target);
}

int listener_take(const char *app, const char *home, const struct streams_name *name, int sock)
{
	_free_ char *path = name_as_text(name);
	const struct listener *l;

	if (path_is_remote(path)) /* the next node replaces the file */
		return -EALREADY;
	l = add_listener(app, home, name, sock, strcmp(home, requests_node) ? WHILE_USED : UNTIL_CLOSED);
	if (!l)
		return -errno;
	return could_be_overtaken(l) ? -EBUSY : 0;
}

int listener_arrives(const char *app, const char *home, uint32_t inode, const struct streams_name *name,
		     int sock)
{
	struct listener *l = add_listener(app, home, name, sock, WHILE_USED);

	if (!l)
		return -errno;
	l->inode = inode;
	set_state(l, ENDPOINT_LENT);
	if (name->type == SOCK_DGRAM)
		proxy_listeners_seal(home, name, sock);
	return 0;
}

static int make_in_child(void *spec)
{
	return unix_listener_create(spec);
}

/* Has the application replaced the socket so quickly that no list has lacked it? Clients would see the old name. */
static bool has_other_name(const struct listener *l, const char *bound)
{
	const struct streams_name own = socket_name(l->watch.fd, getsockname);
	_free_ char *text = name_as_text(&own);

	return bound && *l->name.text && strcmp(text, bound);
}

void listener_provide(const char *app, struct unix_listener_spec *spec)
{
	struct listener *l = listener_find(app, &spec->name);
	_close_ int sock = -1;
	struct stat st;

	if (l && (l->state != ENDPOINT_FLOWS || listener_file_is_displaced(l)))
		return;
	if (l && listener_is_reachable(l)) {
		if (!has_other_name(l, spec->bound) || !listener_file_stat(l, &st))
			return;
		spec->replaces = st.st_ino;
	}
	sock = as_user(0, 0, nullptr, 0, make_in_child, spec);
	l = sock < 0 ? nullptr : add_listener(app, requests_node, &spec->name, sock, WHILE_LISTED);
	if (l)
		set_state(l, ENDPOINT_FLOWS);
}

static bool needs_senders(const struct listener *l, const char *app)
{
	return l->state == ENDPOINT_TAKEN && l->name.type == SOCK_DGRAM && l->tenure == UNTIL_CLOSED &&
	       !l->expected && strcmp(l->app, app) == 0;
}

/*
 * Return the number of endpoints for the sender. A proxy socket or an alias takes the replies to most names, so one endpoint
 * suffices. An automatic name has neither. Sockets that are held here belong to migrated applications and wait for nothing.
 */
static int expect_sender(void *app, const struct dgram_sender *s)
{
	const bool is_automatic = !*s->at.sun_path && s->len == sizeof(s->at.sun_family) + sizeof("12345");
	const struct listener *l, *server = nullptr;
	int n = 0;

	LIST_FOREACH(l, &listeners, entry)
		if (l->own_inode == s->inode)
			return 0;
	LIST_FOREACH(l, &listeners, entry) {
		if (!needs_senders(l, app) || (s->peer && s->peer != l->own_inode))
			continue;
		if (server && is_automatic && n < DGRAM_SENDERS_MAX)
			n += dgrams_expect(app, &server->name, server->watch.fd, s);
		server = l;
	}
	return n + (server && dgrams_expect(app, &server->name, server->watch.fd, s));
}

void listeners_expect_senders(const char *app)
{
	struct listener *l = LIST_FIRST(&listeners);

	while (l && !needs_senders(l, app))
		l = LIST_NEXT(l, entry);
	if (l)
		dgram_senders_each(expect_sender, (void *)app);
	for (; l; l = LIST_NEXT(l, entry))
		l->expected |= needs_senders(l, app);
}

/* Connected senders need no file. In a data directory, however, the application's own file replaces it. */
static bool can_return(struct listener *l)
{
	_free_ char *path = name_as_text(&l->name);

	return listener_is_reachable(l) || listener_file_is_displaced(l) ||
	       (l->name.type == SOCK_DGRAM && !alias_is_needed_for(path, l->app));
}

bool listener_is_wanted(const char *app, const char *home, const struct streams_name *name)
{
	struct listener *l = listener_find(app, name);

	if (name->type == SOCK_DGRAM)
		return !l && proxy_listeners_receive(home, name);
	return !l || !listener_file_is_displaced(l);
}

bool listener_is_lent(const char *app, const struct streams_name *name)
{
	const struct listener *l = listener_find(app, name);

	return l && l->state == ENDPOINT_LENT && listener_is_reachable(l);
}

bool listener_holds(const char *app, uint32_t inode, const struct streams_name *name)
{
	struct listener *l = listener_find(app, name) ?: listener_file_adopt(app, name);

	if (!l || l->state == ENDPOINT_TAKEN || (l->state == ENDPOINT_FLOWS && !can_return(l)))
		return false;
	if (inode) {
		l->inode = inode;
		set_state(l, ENDPOINT_LENT); /* new clients now wait in the backlog for the application */
		proxy_listeners_published(l->home, name);
	}
	return true;
}

static struct ucred peer_of(int sock)
{
	struct ucred who = {.uid = (uid_t)-1};

	getsockopt(sock, SOL_SOCKET, SO_PEERCRED, &who, &(socklen_t){sizeof(who)});
	return who;
}

static int listen_again(void *sock_and_backlog)
{
	const int *arguments = sock_and_backlog;

	return listen(arguments[0], arguments[1]) < 0 ? -errno : 0;
}

/* The accepted sockets get the owner of this one; see accept_one(). */
void listener_show_server(int sock, struct socket_server server, int backlog)
{
	const struct ucred shown = peer_of(sock);

	if (server.is_known && (shown.uid != server.uid || shown.gid != server.gid) &&
	    fchown(sock, server.uid, server.gid) == 0)
		as_user(server.uid, server.gid, nullptr, 0, listen_again, (int[]){sock, backlog});
}

/* A connected sender goes on using the held socket, and must not delay the others for ever. */
bool listener_has_earlier_datagrams(const char *home, const struct streams_name *name)
{
	constexpr int64_t PRECEDENCE_MS = 2000;
	const struct listener *l = LIST_FIRST(&listeners);

	while (l && (strcmp(l->home, home) || !is_name(&l->name, name)))
		l = LIST_NEXT(l, entry);
	return l && (l->state != ENDPOINT_FLOWS || loop_now() < l->since_ms + PRECEDENCE_MS) &&
	       (has_client(l->watch.fd) || dgrams_are_in_flight((uint32_t)l->own_inode));
}

int listener_find_idle(const struct streams_name *name, struct user user)
{
	const struct listener *l = LIST_FIRST(&listeners);
	struct ucred own;

	while (l && (l->state == ENDPOINT_TAKEN || !is_name(&l->name, name)))
		l = LIST_NEXT(l, entry);
	if (!l || has_client(l->watch.fd))
		return -1;
	own = peer_of(l->watch.fd);
	return own.uid == user.uid && own.gid == user.gid ? l->watch.fd : -1;
}

int listener_accept_own(int sock, pid_t pid)
{
	const struct listener *l = LIST_FIRST(&listeners);
	int fd;

	while (l->watch.fd != sock)
		l = LIST_NEXT(l, entry);
	while ((fd = has_client(sock) ? accept_one(sock) : -1) >= 0 && peer_of(fd).pid != pid)
		relay_caller(l, fd);
	return fd;
}

const char *listener_departed_app(const struct streams_name *name)
{
	const struct listener *l = LIST_FIRST(&listeners);

	while (l && !(l->state == ENDPOINT_FLOWS && is_name(&l->name, name) && listener_is_reachable(l)))
		l = LIST_NEXT(l, entry);
	return l ? l->app : nullptr;
}

const char *listener_app_of(uint32_t inode, const char **home)
{
	const struct listener *l = LIST_FIRST(&listeners);

	while (l && l->own_inode != inode)
		l = LIST_NEXT(l, entry);
	if (l)
		*home = l->home;
	return l ? l->app : nullptr;
}

bool listener_is_behind_link(const char *app, const char *path)
{
	const struct listener *l = LIST_FIRST(&listeners);
	struct stat st;

	while (l && strcmp(l->app, app))
		l = LIST_NEXT(l, entry);
	if (!l || path_is_remote(path) || stat(path, &st) < 0 || !S_ISSOCK(st.st_mode))
		return false;
	while (l && (strcmp(l->app, app) || !listener_file_is(l, &st)))
		l = LIST_NEXT(l, entry);
	return l;
}

static bool is_below(const struct streams_name *name, const struct streams_name *dir)
{
	return name->len > dir->len && name->text[dir->len] == '/' &&
	       !memcmp(name->text, dir->text, dir->len);
}

bool listeners_are_below(const struct streams_name *directory)
{
	const struct listener *l = LIST_FIRST(&listeners);

	while (l && !(is_below(&l->name, directory) && listener_is_reachable(l)))
		l = LIST_NEXT(l, entry);
	return l;
}

int listener_give(const char *app, uint32_t inode, int *sock)
{
	struct listener *l = LIST_FIRST(&listeners);

	while (l && !(l->state == ENDPOINT_LENT && l->inode == inode && strcmp(l->app, app) == 0))
		l = LIST_NEXT(l, entry);
	if (!l)
		return -ENOENT;
	*sock = fcntl(l->watch.fd, F_DUPFD_CLOEXEC, 0);
	return *sock < 0 ? -errno : 0;
}

int listener_unread(const char *app, const struct streams_name *name, size_t senders, int file)
{
	const struct listener *l = file < 0 ? nullptr : listener_find(app, name);

	return l ? dgrams_unread(app, &l->name, l->watch.fd, senders, file) : -ENOENT;
}

/* If the application returned without this socket, it has closed the socket. */
static enum endpoint_state next_state(enum endpoint_state s, enum streams_op op)
{
	return s == ENDPOINT_FLOWS && op == STREAMS_RUNS ? ENDPOINT_OVER : endpoint_after(s, op);
}

void listeners_decide(const char *app, enum streams_op op, const char *node)
{
	kept_decide(app, op);
	names_changed(); /* edits wait while an application is frozen */
	for (struct listener *l = LIST_FIRST(&listeners), *next; l; l = next) {
		enum endpoint_state state = next_state(l->state, op);

		next = LIST_NEXT(l, entry);
		if (strcmp(l->app, app))
			continue;
		if (op == STREAMS_WENT && node)
			snprintf(l->node, sizeof(l->node), "%s", node);
		if (l->state == ENDPOINT_LENT && op == STREAMS_RUNS)
			visitor_arrived(app, &l->name, l->watch.fd);
		if (l->state == ENDPOINT_LENT && op == STREAMS_UNDONE)
			lists_repeat(l->home);
		if (l->state == ENDPOINT_FLOWS && state == ENDPOINT_OVER)
			give_up(l);
		else if (state != l->state)
			set_state(l, state);
	}
}

/* ---- cleanup ---- */

/*
 * The application unlinked the path only on the node where it exited, so unlink it here too, or a restart
 * would fail to bind. This runs as root, and the directory's owner could swap in a symlink, so the check
 * and the unlink use the same directory fd.
 */
void listener_remove_path(int sock, const struct streams_name *name)
{
	_close_ int file = unix_path_open(sock), above = -1;
	char path[STREAMS_NAME_MAX + 1] = "", dir[sizeof(path)];
	const char *last;
	struct stat own, st;

	memcpy(path, name->text, name->len);
	last = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
	snprintf(dir, sizeof(dir), "%.*s", (int)(last - path), path);
	above = path_is_remote(dir) ? -1 : open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (file >= 0 && above >= 0 && fstat(file, &own) == 0 &&
	    fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_dev == own.st_dev &&
	    st.st_ino == own.st_ino)
		unlinkat(above, last, 0);
}

void listeners_ended(const char *app)
{
	kept_ended(app);
	for (struct listener *l = LIST_FIRST(&listeners), *next; l; l = next) {
		next = LIST_NEXT(l, entry);
		if (l->state != ENDPOINT_FLOWS || (app && strcmp(l->app, app)))
			continue;
		listener_remove_path(l->watch.fd, &l->name);
		if (l->name.type == SOCK_DGRAM)
			drain_and_close(l);
		else
			close_listener(l);
	}
}

/* The endpoints of its senders keep a datagram socket open for a while, so a file without a socket replaces its own. */
static void detach_file(const struct listener *l, const char *path)
{
	struct unix_listener_spec spec = {.name = l->name};
	_close_ int sock = -1;
	struct stat st;

	if (lstat(path, &st) < 0)
		return;
	spec.mode = st.st_mode;
	spec.uid = st.st_uid;
	spec.gid = st.st_gid;
	listener_remove_path(l->watch.fd, &l->name);
	sock = as_user(0, 0, nullptr, 0, make_in_child, &spec);
}

/* Clients are refused, as they are by the file that the application itself has left. */
static void close_but_keep_file(struct listener *l)
{
	_free_ char *path = name_as_text(&l->name);

	if (l->name.type == SOCK_DGRAM)
		detach_file(l, path);
	kept_add(l->app, l->home, path);
	drain_and_close(l);
}

void listeners_only(enum listing (*listing_of)(const char *app, const char *home,
					       const struct streams_name *name))
{
	for (struct listener *l = LIST_FIRST(&listeners), *next; l; l = next) {
		const enum listing is = listing_of(l->app, l->home, &l->name);
		const struct streams_name name = l->name;

		next = LIST_NEXT(l, entry);
		if (l->state != ENDPOINT_FLOWS || is == LISTING_OFFERED ||
		    (is == LISTING_UNOFFERED && l->tenure != WHILE_LISTED) ||
		    (is == LISTING_GONE && listener_file_has_old_senders(l)))
			continue;
		if (is == LISTING_CLOSED && l->tenure != WHILE_USED && listener_is_reachable(l))
			close_but_keep_file(l);
		else
			give_up(l);
		if (name.type == SOCK_DGRAM) /* a socket is no longer listed once it is connected */
			sender_name_renew(&name);
	}
}

/* New clients of an abstract name get an alias. */
bool listener_has_local_clients(const char *home, const struct streams_name *name, int sock)
{
	struct stat st;

	if (*name->text)
		return proxy_listeners_are_exposed(home, name);
	return name->type == SOCK_DGRAM && fstat(sock, &st) == 0 &&
	       unix_socket_has_clients((uint32_t)st.st_ino);
}

void listeners_release(void)
{
	for (struct listener *l = LIST_FIRST(&listeners), *next; l; l = next) {
		next = LIST_NEXT(l, entry);
		if (l->tenure != WHILE_USED || l->state != ENDPOINT_FLOWS ||
		    listener_has_local_clients(l->home, &l->name, l->watch.fd))
			continue;
		aliases_update();
		give_up(l);
	}
}
