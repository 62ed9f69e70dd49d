// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the UNIX connections that wait for accept(). CRIU restores their clients as unconnected sockets.
 * Before the processes resume, the clients connect again in their original order and resend their data. A
 * client that had closed its socket gets a substitute.
 */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/fsuid.h>

#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/kernel/unix_path.h"
#include "userland/lib/loaders/accept_queue.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

/* ---- dump ---- */

struct queue {
	const struct sockets *all;
	struct sockets *to; /* NULL if the queue is only examined */
	const struct ckpt_fd *listener;
	unsigned int own;
	unsigned int drain; /* number of migrated connections at the head of the queue */
	bool outside;	    /* a connection of an outside program has been seen */
	bool mixed;	    /* a migrated connection with data follows it */
	bool unreadable;
};

/* The listeners whose queues ssi-streams would otherwise relay a second time. */
static struct kept {
	int fd;
	unsigned int drain;
} *kept;
static size_t n_kept, kept_size;

static void take_connection(void *arg, const struct waiting_connection *c, const uint8_t *messages)
{
	struct queue *q = arg;
	const struct ckpt_fd *client = sockets_find(q->all, c->client);
	size_t record;

	if (c->client && !client) {
		q->outside = true;
		return;
	}
	q->own += client != NULL;
	q->unreadable |= c->unreadable;
	q->drain += !q->outside;
	q->mixed |= q->outside && c->bytes;
	if (!q->to)
		return;
	record = record_begin(q->to, RECORD_UNIX_WAITING, q->listener, client);
	record_append(q->to, record, c, sizeof(*c));
	record_append(q->to, record, messages, c->bytes);
}

bool unix_backlog_is_readable(const struct sockets *s, const struct ckpt_fd *f)
{
	struct queue q = {.all = s};
	int err = accept_queue_each(f->pid, f->socket.inode, take_connection, &q);

	return err == -ENOENT || (!err && !q.unreadable); /* a running program may have closed the socket */
}

int unix_backlog_save(struct sockets *s, const struct ckpt_fd *f)
{
	struct queue q = {.all = s, .to = s, .listener = f};
	int err = accept_queue_each(f->pid, f->socket.inode, take_connection, &q);

	if (err || q.unreadable || (s->relayed && q.mixed))
		return err ?: -EAGAIN;
	if (s->relayed && q.drain) {
		kept = grow(kept, &kept_size, n_kept * sizeof(*kept), sizeof(*kept));
		kept[n_kept++] = (struct kept){fds_get(f), q.drain};
	}
	return (int)q.own;
}

void unix_backlog_release(bool drain)
{
	while (n_kept) {
		struct kept *k = &kept[--n_kept];
		struct pollfd p = {.fd = k->fd, .events = POLLIN};

		while (drain && k->drain-- && poll(&p, 1, 0) == 1)
			close(accept4(k->fd, NULL, NULL, SOCK_CLOEXEC));
		close_fd(&k->fd);
	}
}

/* ---- restore ---- */

/*
 * The socket's own path is never used. It is valid only in the application's mount namespace, and its user
 * could replace it with a symlink to a socket of root's. Opening the file needs CAP_NET_ADMIN.
 */
struct unix_address unix_address_of(int fd)
{
	struct unix_address a = {.un.sun_family = AF_UNIX, .len = sizeof(a.un), .file = unix_path_open(fd)};

	if (a.file >= 0)
		snprintf(a.un.sun_path, sizeof(a.un.sun_path), "/proc/self/fd/%d", a.file);
	else if (getsockname(fd, (struct sockaddr *)&a.un, &a.len) < 0 || *a.un.sun_path)
		a.len = sizeof(a.un.sun_family); /* no address */
	return a;
}

/* SO_PEERCRED reports the effective IDs, while root's file system UID keeps the listener accessible. */
static int become(uid_t uid, gid_t gid)
{
	if (seteuid(0) < 0 || setgroups(0, NULL) < 0 || setegid(gid) < 0 || seteuid(uid) < 0)
		return -errno;
	setfsuid(0);
	return 0;
}

static int connect_as(int client, int listener, uid_t uid, gid_t gid)
{
	struct unix_address to = unix_address_of(listener); /* while this process is still root */
	int flags = fcntl(client, F_GETFL), err = become(uid, gid);

	fcntl(client, F_SETFL, flags | O_NONBLOCK);
	if (!err && connect(client, (struct sockaddr *)&to.un, to.len) < 0)
		err = -errno;
	fcntl(client, F_SETFL, flags);
	close_fd(&to.file);
	return err;
}

/* SO_PASSCRED reports the real IDs. The saved UID stays 0, so this process can return to root. */
static int resend(int client, const struct waiting_connection *c, const uint8_t *messages)
{
	uint32_t len;

	if (setresgid(c->gid, c->gid, 0) < 0 || setresuid(c->uid, c->uid, 0) < 0)
		return -errno;
	for (size_t at = 0; at < c->bytes; at += len) {
		if (c->bytes - at < sizeof(len))
			return -EPROTO;
		memcpy(&len, messages + at, sizeof(len));
		at += sizeof(len);
		if (len > c->bytes - at)
			return -EPROTO;
		if (send(client, messages + at, len, MSG_DONTWAIT | MSG_NOSIGNAL) != (ssize_t)len)
			return -ENOBUFS;
	}
	return 0;
}

static int open_substitute(int listener)
{
	int fd = socket(AF_UNIX, sockopt_get(listener, SOL_SOCKET, SO_TYPE) | SOCK_CLOEXEC, 0);

	sockopt_set(fd, SOL_SOCKET, SO_SNDBUFFORCE, INT_MAX / 4);
	return fd;
}

int unix_backlog_restore(int listener, int client, const struct record *r, const uint8_t *data)
{
	_close_ int substitute = client < 0 ? open_substitute(listener) : -1;
	struct waiting_connection c;
	int err;

	if (r->len < sizeof(c))
		return -EPROTO;
	memcpy(&c, data, sizeof(c));
	if (c.bytes != r->len - sizeof(c))
		return -EPROTO;
	if (client < 0)
		client = substitute;
	err = connect_as(client, listener, c.uid, c.gid) ?: resend(client, &c, data + sizeof(c));
	if (c.shutdown & WAITING_SHUT_WRITE)
		shutdown(client, SHUT_WR);
	if (c.shutdown & WAITING_SHUT_READ)
		shutdown(client, SHUT_RD);
	return setresuid(0, 0, 0) < 0 || setresgid(0, 0, 0) < 0 ? -errno : err;
}

/* Closing a listener resets the connections in its queue. */
int unix_reset_restore(int fd)
{
	static const struct sockaddr any = {.sa_family = AF_UNIX};
	_close_ int listener = socket(AF_UNIX, sockopt_get(fd, SOL_SOCKET, SO_TYPE) | SOCK_CLOEXEC, 0);

	if (listener < 0 || bind(listener, &any, sizeof(any.sa_family)) < 0 || listen(listener, 1) < 0)
		return -errno;
	return connect_as(fd, listener, 0, 0);
}
