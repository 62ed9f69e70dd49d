// SPDX-License-Identifier: GPL-2.0
/* Accepts connections and datagrams on the home node for applications that run elsewhere. */
#include "userland/streams/unix/listener.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <linux/un.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/endpoint.h"
#include "userland/streams/unix/dgram_unconnected.h"
#include "userland/streams/requests.h"

struct listener {
	LIST_ENTRY(listener) entry;
	char app[STREAMS_APP_MAX], node[STREAMS_NODE_MAX]; /* node: the application's last known node */
	enum endpoint_state state;
	uint32_t inode; /* LENT: the socket's inode in the CRIU images */
	struct streams_name name;
	struct watch watch; /* owns the socket */
	int flags;	    /* the application's file status flags */
	int passes;	    /* the application's SO_PASSCRED setting */
	bool full;	    /* SOCK_DGRAM: reading is paused, so senders block */
};

size_t listeners_n;

static LIST_HEAD(, listener) listeners = LIST_HEAD_INITIALIZER(listeners);

/* ---- accepting clients ---- */

struct caller *listener_caller(const struct streams_name *name, int fd)
{
	struct caller *c = calloc(1, sizeof(*c));
	socklen_t creds_len = sizeof(struct ucred), len = sizeof(c->groups);
	struct ucred creds;

	if (!c || getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &creds, &creds_len) < 0) {
		free(c);
		return NULL;
	}
	c->uid = creds.uid;
	c->gid = creds.gid;
	c->name = *name;
	if (getsockopt(fd, SOL_SOCKET, SO_PEERGROUPS, c->groups, &len) == 0)
		c->n_groups = len / sizeof(*c->groups);
	return c;
}

/* Give the accepted socket the owner it would have if the application had accepted it; see deliver(). */
static int accept_one(int listener)
{
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
	struct stat st;

	if (fd >= 0 && (fstat(listener, &st) < 0 || fchown(fd, st.st_uid, st.st_gid) < 0))
		close_fd(&fd);
	return fd;
}

static void accept_caller(struct listener *l)
{
	int fd = accept_one(l->watch.fd);
	struct caller *c = fd < 0 || endpoints_n >= ENDPOINTS_MAX ? NULL : listener_caller(&l->name, fd);
	struct endpoint *h = c ? endpoint_new(l->app, ENDPOINT_HOME, fd, requests_home, requests_number(), 0)
			       : NULL;

	if (fd < 0 && errno == EINVAL) /* the socket was shut down and accepts no more clients */
		loop_unwatch(&l->watch);
	if (h) {
		h->caller = c;
		memcpy(h->node, l->node, sizeof(h->node));
		return;
	}
	free(c);
	if (fd >= 0)
		close(fd);
}

/* Read as many datagrams as can be buffered. */
static void read_dgrams(struct listener *l)
{
	l->full = !dgrams_read(l->app, l->node, &l->name, l->watch.fd);
	if (l->full)
		loop_unwatch(&l->watch);
}

bool listeners_resume(void)
{
	struct listener *l;
	bool any = false;

	LIST_FOREACH(l, &listeners, entry)
		if (l->full && l->state == ENDPOINT_HOME) {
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

	(void)events;
	if (l->name.type == SOCK_DGRAM)
		read_dgrams(l);
	else
		accept_caller(l);
}

/* ---- state changes ---- */

static void free_listener(struct listener *l)
{
	LIST_REMOVE(l, entry);
	loop_unwatch(&l->watch);
	close(l->watch.fd);
	free(l);
	listeners_n--;
}

/*
 * Enable SO_PASSCRED while ssi-streams reads the datagrams, and restore the application's setting
 * afterwards.
 */
static void pass_creds(struct listener *l, bool ours)
{
	int on = 1;
	socklen_t len = sizeof(l->passes);

	if (l->name.type != SOCK_DGRAM || ours == (l->state == ENDPOINT_HOME))
		return;
	if (ours)
		getsockopt(l->watch.fd, SOL_SOCKET, SO_PASSCRED, &l->passes, &len);
	setsockopt(l->watch.fd, SOL_SOCKET, SO_PASSCRED, ours ? &on : &l->passes, len);
}

static void set_state(struct listener *l, enum endpoint_state state)
{
	pass_creds(l, state == ENDPOINT_HOME);
	l->state = state;
	/* Another process may share this socket and accept a connection first, so accept() must not block. */
	fcntl(l->watch.fd, F_SETFL, l->flags | (state == ENDPOINT_HOME ? O_NONBLOCK : 0));
	if (state == ENDPOINT_OVER)
		free_listener(l);
	else if (state != ENDPOINT_HOME)
		loop_unwatch(&l->watch);
	else if (loop_watch(&l->watch, EPOLLIN) < 0)
		free_listener(l);
}

static bool is_name(const struct streams_name *a, const struct streams_name *b)
{
	return (!a->type || !b->type || a->type == b->type) && a->len == b->len &&
	       !memcmp(a->text, b->text, a->len);
}

static struct listener *find(const char *app, const struct streams_name *name)
{
	struct listener *l;

	LIST_FOREACH(l, &listeners, entry)
		if (strcmp(l->app, app) == 0 && is_name(&l->name, name))
			return l;
	return NULL;
}

int listener_take(const char *app, const struct streams_name *name, int sock)
{
	struct listener *l = find(app, name);

	if (l)
		free_listener(l); /* the application has replaced the socket */
	l = calloc(1, sizeof(*l));
	if (!l)
		return -ENOMEM;
	l->watch = (struct watch){.fd = fcntl(sock, F_DUPFD_CLOEXEC, 0), .ready = ready, .of = l};
	if (l->watch.fd < 0) {
		free(l);
		return -errno;
	}
	snprintf(l->app, sizeof(l->app), "%s", app);
	l->flags = fcntl(sock, F_GETFL);
	l->name = *name;
	l->state = ENDPOINT_TAKEN;
	LIST_INSERT_HEAD(&listeners, l, entry);
	listeners_n++;
	return 0;
}

bool listener_holds(const char *app, uint32_t inode, const struct streams_name *name)
{
	struct listener *l = find(app, name);

	if (!l || (l->state != ENDPOINT_HOME && l->state != ENDPOINT_LENT))
		return false;
	if (inode) {
		l->inode = inode;
		set_state(l, ENDPOINT_LENT); /* new clients now wait in the backlog for the application */
	}
	return true;
}

bool listener_is(const char *app, const char *path)
{
	struct streams_name name;

	return streams_name(&name, path, strlen(path)) && find(app, &name);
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

int listener_unread(const char *app, const struct streams_name *name, int file)
{
	const struct listener *l = file < 0 ? NULL : find(app, name);

	return l ? dgrams_unread(app, &l->name, l->watch.fd, file) : -ENOENT;
}

/* If the application returned without this socket, it has closed the socket. */
static enum endpoint_state next_state(enum endpoint_state s, enum streams_op op)
{
	return s == ENDPOINT_HOME && op == STREAMS_RUNS ? ENDPOINT_OVER : endpoint_after(s, op);
}

void listeners_decide(const char *app, enum streams_op op, const char *node)
{
	for (struct listener *l = LIST_FIRST(&listeners), *next; l; l = next) {
		enum endpoint_state state = next_state(l->state, op);

		next = LIST_NEXT(l, entry);
		if (strcmp(l->app, app))
			continue;
		if (op == STREAMS_WENT && node)
			snprintf(l->node, sizeof(l->node), "%s", node);
		if (state != l->state)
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
	_close_ int file = ioctl(sock, SIOCUNIXFILE), above = -1;
	char path[STREAMS_NAME_MAX + 1] = "", dir[sizeof(path)];
	const char *last;
	struct stat own, st;

	memcpy(path, name->text, name->len);
	last = strrchr(path, '/') ? strrchr(path, '/') + 1 : path;
	snprintf(dir, sizeof(dir), "%.*s", (int)(last - path), path);
	above = open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC);
	if (file >= 0 && above >= 0 && fstat(file, &own) == 0 &&
	    fstatat(above, last, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_dev == own.st_dev &&
	    st.st_ino == own.st_ino)
		unlinkat(above, last, 0);
}

void listeners_ended(const char *app)
{
	for (struct listener *l = LIST_FIRST(&listeners), *next; l; l = next) {
		next = LIST_NEXT(l, entry);
		if (l->state != ENDPOINT_HOME || (app && strcmp(l->app, app)))
			continue;
		listener_remove_path(l->watch.fd, &l->name);
		set_state(
			l,
			ENDPOINT_OVER); /* restores blocking mode for other processes that share the socket */
	}
}
