// SPDX-License-Identifier: GPL-2.0
/*
 * Recreates loopback connections from an application to itself that were waiting for accept(). netd
 * recreates other pending connections by injecting packets, but cannot inject loopback packets. Here the
 * client sockets are available, so each one reconnects from the same port and resends its data. The server
 * has not sent anything yet, so neither end notices. A connection whose client has been closed gets a
 * substitute client. ssi-streams recreates the connections of other programs.
 *
 * The clients disconnect before loopback traffic is unblocked. Otherwise a retransmission would find no
 * connection, and the resulting reset would kill the client socket.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bpf/loopback/loopback_datagram.h"
#include "ckpt/sockets/inet/replay.h"
#include "ckpt/proc/fds.h"
#include "ckpt/sockets/open.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/write_all.h"

#define CONNECT_MS 200 /* the listener is local, and its backlog had space */

#ifndef SO_BUF_LOCK
#define SO_BUF_LOCK 72
#endif

/* Saved state of the client side. */
struct caller {
	struct queued q;
	struct sockaddr_storage own, peer;
	int fd; /* -1 if the client had closed its socket */
	uint8_t *rest;
	size_t rest_len; /* bytes that had not reached the server */
	bool fin;
	int flags, reuse; /* original file flags and SO_REUSEADDR */
	int err;	  /* set if the connection cannot be recreated */
};

struct ckpt_inner {
	char dir[PATH_MAX];
	struct ckpt_fd_list *open; /* open fds of the processes */
	struct caller *caller;	   /* one per record */
	size_t n, room, next;
};

static int get_option(int fd, int level, int name)
{
	int value = 0;
	socklen_t len = sizeof(value);

	return getsockopt(fd, level, name, &value, &len) < 0 ? 0 : value;
}

/* ---- finding the client socket ---- */

static bool is_at(const struct sockaddr_storage *a, uint8_t family, const uint8_t addr[16], __be16 port)
{
	const struct sockaddr_in6 *six = (const struct sockaddr_in6 *)a;
	const struct sockaddr_in *in = (const struct sockaddr_in *)a;

	if (a->ss_family == AF_INET)
		return family == DIP_INET && in->sin_port == port && !memcmp(&in->sin_addr, addr, 4);
	if (a->ss_family != AF_INET6 || six->sin6_port != port)
		return false;
	if (IN6_IS_ADDR_V4MAPPED(&six->sin6_addr))
		return family == DIP_INET && !memcmp(&six->sin6_addr.s6_addr[12], addr, 4);
	return family == DIP_INET6 && !memcmp(&six->sin6_addr, addr, 16);
}

static bool may_match(const struct caller *c, const struct ckpt_process_fd *f)
{
	return c->fd < 0 && S_ISSOCK(f->st.st_mode) &&
	       (!f->socket.family || (f->socket.port == c->q.rport && f->socket.peer == c->q.lport));
}

static void match_client(void *arg, const struct ckpt_process_fd *f)
{
	struct caller *c = arg;
	_close_ int fd = may_match(c, f) ? fds_dup_from_process(f) : -1;
	socklen_t own = sizeof(c->own), peer = sizeof(c->peer);

	if (fd >= 0 && getsockname(fd, (struct sockaddr *)&c->own, &own) == 0 &&
	    getpeername(fd, (struct sockaddr *)&c->peer, &peer) == 0 &&
	    is_at(&c->own, c->q.family, c->q.raddr, c->q.rport) &&
	    is_at(&c->peer, c->q.family, c->q.laddr, c->q.lport))
		c->fd = take_fd(fd);
}

/* Creates a substitute socket for a client that has already closed its own. */
static int create_substitute(struct caller *c)
{
	replay_address(&c->own, c->q.family, c->q.raddr, c->q.rport);
	replay_address(&c->peer, c->q.family, c->q.laddr, c->q.lport);
	c->fin = true;
	c->fd = socket(c->own.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	return c->fd < 0 ? -errno : 0;
}

/* ---- the client's send queue ---- */

/*
 * Reads the data that had not reached the server. Part of the unacknowledged data may have arrived already.
 */
static int read_rest(struct caller *c)
{
	uint32_t come = c->q.agreed.rcv_isn + 1 + c->q.len, end;
	struct tcp_info info = {0};
	socklen_t len = sizeof(info);
	int all = 0;

	if (getsockopt(c->fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0 || ioctl(c->fd, SIOCOUTQ, &all) < 0 ||
	    tcp_repair_begin(c->fd) < 0 || tcp_repair_select_queue(c->fd, TCP_SEND_QUEUE) < 0)
		return -errno;
	c->fin = info.tcpi_state != TCP_ESTABLISHED;
	end = tcp_repair_get_sequence(c->fd) - c->fin;
	if ((int32_t)(end - come) <= 0)
		return 0;
	if (info.tcpi_state == TCP_FIN_WAIT1)
		all--;
	c->rest = must(malloc((size_t)all + 1));
	if (recv(c->fd, c->rest, (size_t)all, MSG_PEEK | MSG_DONTWAIT) != all)
		return -EIO;
	c->rest_len = end - come;
	if (c->rest_len > (size_t)all)
		return -EIO;
	memmove(c->rest, c->rest + (size_t)all - c->rest_len, c->rest_len);
	return 0;
}

/* ---- reconnecting ---- */

static socklen_t size_of(const struct sockaddr_storage *a)
{
	return a->ss_family == AF_INET6 ? sizeof(struct sockaddr_in6) : sizeof(struct sockaddr_in);
}

/* An explicitly bound socket keeps its port after a disconnect. */
static bool has_port(const struct caller *c)
{
	struct sockaddr_storage at = {0};
	socklen_t len = sizeof(at);

	return getsockname(c->fd, (struct sockaddr *)&at, &len) == 0 &&
	       is_at(&at, c->q.family, c->q.raddr, c->q.rport);
}

/* In repair mode, the disconnect sends no packet and bind() accepts a port that is in use. */
static int disconnect_silently(const struct caller *c)
{
	static const struct sockaddr none = {.sa_family = AF_UNSPEC};

	if (tcp_repair_begin(c->fd) < 0 || (connect(c->fd, &none, sizeof(none)) < 0 && errno != ENOTCONN) ||
	    (!has_port(c) && bind(c->fd, (const struct sockaddr *)&c->own, size_of(&c->own)) < 0) ||
	    tcp_repair_end(c->fd, false) < 0)
		return -errno;
	get_option(c->fd, SOL_SOCKET, SO_ERROR); /* clear the error left by the disconnect */
	return 0;
}

/* The mark lets the SYN pass while ssi-streams defers the other clients of the migrating listener. */
static int connect_client(const struct caller *c)
{
	struct pollfd p = {.fd = c->fd, .events = POLLOUT};
	int mark = get_option(c->fd, SOL_SOCKET, SO_MARK), err;

	sockopt_set(c->fd, SOL_SOCKET, SO_MARK, LOOPBACK_MARK_RESENT);
	err = connect(c->fd, (const struct sockaddr *)&c->peer, size_of(&c->peer)) < 0 ? -errno : 0;
	sockopt_set(c->fd, SOL_SOCKET, SO_MARK, mark);
	if (err != -EINPROGRESS)
		return err;
	if (poll(&p, 1, CONNECT_MS) != 1)
		return -ETIMEDOUT;
	return -get_option(c->fd, SOL_SOCKET, SO_ERROR);
}

/* Enlarges the send buffer temporarily so that all data fits without blocking. */
static int resend_data(const struct caller *c, const uint8_t *data)
{
	int size = get_option(c->fd, SOL_SOCKET, SO_SNDBUF),
	    lock = get_option(c->fd, SOL_SOCKET, SO_BUF_LOCK), err;

	sockopt_set(c->fd, SOL_SOCKET, SO_SNDBUFFORCE, INT_MAX / 4);
	err = send_all(c->fd, data, c->q.len, MSG_DONTWAIT)
		      ?: send_all(c->fd, c->rest, c->rest_len, MSG_DONTWAIT);
	sockopt_set(c->fd, SOL_SOCKET, SO_SNDBUFFORCE, size / 2);
	sockopt_set(c->fd, SOL_SOCKET, SO_BUF_LOCK, lock);
	return err ?: (c->fin && shutdown(c->fd, SHUT_WR) < 0 ? -errno : 0);
}

static int disconnect_record(void *arg, const struct queued *q, const uint8_t *data)
{
	struct caller c = {.q = *q, .fd = -1};
	struct ckpt_inner *inner = arg;

	ckpt_fd_list_for_each(inner->open, match_client, &c);
	c.err = c.fd < 0 ? create_substitute(&c) : read_rest(&c);
	if (!c.err) {
		c.flags = fcntl(c.fd, F_GETFL);
		c.reuse = get_option(c.fd, SOL_SOCKET, SO_REUSEADDR);
		fcntl(c.fd, F_SETFL, c.flags | O_NONBLOCK);
		c.err = disconnect_silently(&c);
	}
	inner->caller = grow(inner->caller, &inner->room, inner->n * sizeof(c), sizeof(c));
	inner->caller[inner->n++] = c;
	return c.err;
}

static int reconnect_record(void *arg, const struct queued *q, const uint8_t *data)
{
	struct ckpt_inner *inner = arg;
	struct caller *c = &inner->caller[inner->next++];

	return c->err ?: connect_client(c) ?: resend_data(c, data);
}

static void release_client(struct caller *c)
{
	free(c->rest);
	if (c->fd < 0)
		return;
	if (c->flags) {
		fcntl(c->fd, F_SETFL, c->flags);
		sockopt_set(c->fd, SOL_SOCKET, SO_REUSEADDR, c->reuse == 1);
	}
	close(c->fd);
}

/* ---- entry points ---- */

bool ckpt_has_unaccepted_self_conns(const char *dir)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" CKPT_INNER_FILE, dir);
	return access(path, F_OK) == 0;
}

struct ckpt_inner *ckpt_unaccepted_self_conns_disconnect(const pid_t *pids, const char *dir)
{
	struct ckpt_inner *inner = must(calloc(1, sizeof(*inner)));

	snprintf(inner->dir, sizeof(inner->dir), "%s", dir);
	inner->open = ckpt_fd_list_read(pids, nullptr);
	replay_each(dir, CKPT_INNER_FILE, disconnect_record, inner);
	return inner;
}

int ckpt_unaccepted_self_conns_reconnect(struct ckpt_inner *inner)
{
	int err = replay_each(inner->dir, CKPT_INNER_FILE, reconnect_record, inner);

	for (size_t i = 0; i < inner->n; i++)
		release_client(&inner->caller[i]);
	ckpt_fd_list_free(inner->open);
	free(inner->caller);
	free(inner);
	return err;
}
