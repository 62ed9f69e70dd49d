// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the UNIX connections that wait for accept(). CRIU restores their clients as unconnected sockets.
 * Before the processes resume, the clients connect again in their original order and resend their data. A
 * client that had closed its socket gets a substitute. Most clients have already connected themselves
 * (ckpt/preload/sockets/waiting.c).
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "ckpt/sockets/unix/peer_identity.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/state_int.h"
#include "userland/lib/kernel/net/unix_path.h"
#include "userland/lib/bpf/inspect/accept_queue.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

/* ---- dump ---- */

struct queue {
	const struct app_socket_set *all;
	struct app_socket_set *to; /* NULL if the queue is only examined */
	const struct ckpt_process_fd *listener;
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

static void take_connection(void *arg, pid_t, const struct waiting_connection *c, const uint8_t *messages)
{
	struct queue *q = arg;
	const struct ckpt_process_fd *client = app_socket_set_find_by_inode(q->all, c->client);
	const struct unix_peer_credentials id = {.uid = c->uid, .gid = c->gid, .n_groups = c->groups};
	size_t record;

	if (!client && (c->client || (q->all->shadow && c->unreadable))) {
		q->outside = true;
		return;
	}
	q->own += client != nullptr;
	q->unreadable |= c->unreadable;
	q->drain += !q->outside;
	q->mixed |= q->outside && c->bytes;
	if (!q->to)
		return;
	record = socket_record_begin(q->to, RECORD_UNIX_CLIENT, q->listener, nullptr);
	socket_record_append(q->to, record, &id, sizeof(id));
	socket_record_append(q->to, record, messages + c->bytes, c->groups * sizeof(*id.groups));
	record = socket_record_begin(q->to, RECORD_UNIX_WAITING, q->listener, client);
	socket_record_append(q->to, record, c, sizeof(*c));
	socket_record_append(q->to, record, messages, c->bytes);
}

bool unix_backlog_can_be_saved(const struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	struct queue q = {.all = s};
	int err = accept_queue_each(f->pid, f->socket.inode, take_connection, &q);

	return err == -ENOENT || (!err && !q.unreadable); /* a running program may have closed the socket */
}

int unix_backlog_save(struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	struct queue q = {.all = s, .to = s, .listener = f};
	int err = accept_queue_each(f->pid, f->socket.inode, take_connection, &q);

	if (err || q.unreadable || (s->relayed && q.mixed))
		return err ?: -EAGAIN;
	if (s->relayed && !s->shadow &&
	    q.outside) { /* such a client could follow the socket only by its path */
		_close_ int fd = fds_dup_from_process(f);

		if (unix_path_is_given_up(fd))
			return -ENOLINK;
	}
	if (s->relayed && q.drain) {
		kept = grow(kept, &kept_size, n_kept * sizeof(*kept), sizeof(*kept));
		kept[n_kept++] = (struct kept){fds_dup_from_process(f), q.drain};
	}
	return (int)q.own;
}

void unix_backlog_close_held_listeners(bool drain)
{
	while (n_kept) {
		struct kept *k = &kept[--n_kept];
		struct pollfd p = {.fd = k->fd, .events = POLLIN};

		while (drain && k->drain-- && poll(&p, 1, 0) == 1)
			close(accept4(k->fd, nullptr, nullptr, SOCK_CLOEXEC));
		close_fd(&k->fd);
	}
}

/* ---- restore ---- */

/*
 * The socket's own path is never used. It is valid only in the application's mount namespace, and its user
 * could replace it with a symlink to a socket of root's. Opening the file needs CAP_NET_ADMIN.
 */
struct unix_socket_connect_address unix_socket_get_connect_address(int fd)
{
	struct unix_socket_connect_address a = {
		.un.sun_family = AF_UNIX, .len = sizeof(a.un), .file = unix_path_open(fd)};

	if (a.file >= 0)
		snprintf(a.un.sun_path, sizeof(a.un.sun_path), "/proc/self/fd/%d", a.file);
	else if (getsockname(fd, (struct sockaddr *)&a.un, &a.len) < 0 || *a.un.sun_path)
		a.len = sizeof(a.un.sun_family); /* no address */
	return a;
}

struct connecting {
	int client;
	struct unix_socket_connect_address to;
};

static int connect_now(void *connecting)
{
	const struct connecting *c = connecting;

	return connect(c->client, (const struct sockaddr *)&c->to.un, c->to.len) < 0 ? -errno : 0;
}

static int connect_as(int client, int listener, const struct unix_peer_credentials *id)
{
	struct connecting c = {
		client, unix_socket_get_connect_address(listener)}; /* while this process is still root */
	int flags = fcntl(client, F_GETFL), err;

	fcntl(client, F_SETFL, flags | O_NONBLOCK);
	err = peercred_run_with_credentials(id, connect_now, &c);
	fcntl(client, F_SETFL, flags);
	close_fd(&c.to.file);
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

static struct unix_peer_credentials *next_client; /* NULL if an earlier release wrote the records */

int unix_backlog_load_next_client_creds(const struct socket_state_record *r, const uint8_t *data)
{
	free(next_client);
	next_client = peercred_copy(data, r->len);
	return next_client ? 0 : -EPROTO;
}

int unix_backlog_restore(int listener, int client, const struct socket_state_record *r, const uint8_t *data)
{
	_close_ int substitute = client < 0 ? open_substitute(listener) : -1;
	_free_ struct unix_peer_credentials *id = take_ptr(next_client);
	struct waiting_connection c;
	bool loses_pid = false;
	int err = 0;

	if (r->len < sizeof(c))
		return -EPROTO;
	memcpy(&c, data, sizeof(c));
	if (c.bytes != r->len - sizeof(c))
		return -EPROTO;
	if (client < 0)
		client = substitute;
	if (getpeername(client, &(struct sockaddr){0}, &(socklen_t){0}) < 0) {
		loses_pid = client != substitute;
		err = connect_as(client, listener,
				 id ?: &(struct unix_peer_credentials){.uid = c.uid, .gid = c.gid});
	}
	err = err ?: resend(client, &c, data + sizeof(c));
	err = err ?: loses_pid ? -ESRCH : 0;
	if (c.shutdown & WAITING_SHUT_WRITE)
		shutdown(client, SHUT_WR);
	if (c.shutdown & WAITING_SHUT_READ)
		shutdown(client, SHUT_RD);
	return setresuid(0, 0, 0) < 0 || setresgid(0, 0, 0) < 0 ? -errno : err;
}

/* ---- connections that were reset ---- */

int unix_pending_reset_save(struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	_free_ struct unix_peer_credentials *id = fd < 0 ? nullptr : peercred_read_from_socket(fd);

	if (!id)
		return fd < 0 ? fd : -ENOMEM;
	socket_record_append(s, socket_record_begin(s, RECORD_UNIX_RESET, f, nullptr), id,
			     peercred_record_size(id));
	return 0;
}

static int listen_now(void *listener)
{
	return listen(*(int *)listener, 1) < 0 ? -errno : 0;
}

/* Closing a listener resets the connections in its queue. An earlier release saved no identity. */
int unix_pending_reset_restore(int fd, const struct socket_state_record *r, const uint8_t *data)
{
	static const struct sockaddr any = {.sa_family = AF_UNIX};
	_close_ int listener = socket(AF_UNIX, sockopt_get(fd, SOL_SOCKET, SO_TYPE) | SOCK_CLOEXEC, 0);
	_free_ struct unix_peer_credentials *peer = peercred_copy(data, r->len);

	if (listener < 0 || bind(listener, &any, sizeof(any.sa_family)) < 0)
		return -errno;
	return peercred_run_with_credentials(peer ?: &peer_nobody, listen_now, &listener)
		       ?: connect_as(fd, listener, &peer_nobody);
}
