// SPDX-License-Identifier: GPL-2.0
/* Socket and pipe operations needed by a dump and by its rollback. */
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/sockets/inet/inner.h"
#include "ckpt/sockets/socket_checks.h"
#include "ckpt/proc/fds.h"
#include "ckpt/proc/pending_sockets.h"
#include "ckpt/sockets/open.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/util/cleanup.h"

static bool is_tcp(int fd)
{
	int domain = sockopt_get(fd, SOL_SOCKET, SO_DOMAIN);

	return (domain == AF_INET || domain == AF_INET6) &&
	       sockopt_get(fd, SOL_SOCKET, SO_PROTOCOL) == IPPROTO_TCP;
}

static int tcp_state(int fd, struct tcp_info *info)
{
	socklen_t len = sizeof(*info);

	memset(info, 0, sizeof(*info));
	return getsockopt(fd, IPPROTO_TCP, TCP_INFO, info, &len) < 0 ? -errno : 0;
}

static bool is_known_tcp(const struct open_socket *s)
{
	return (s->family == AF_INET || s->family == AF_INET6) && s->protocol == IPPROTO_TCP;
}

/* Returns a duplicate of the fd if it is a TCP socket, and -1 otherwise. */
static int get_tcp(const struct ckpt_process_fd *f)
{
	int fd;

	if (!S_ISSOCK(f->st.st_mode) || (f->socket.family && !is_known_tcp(&f->socket)))
		return -1;
	fd = fds_dup_from_process(f);
	if (fd >= 0 && (f->socket.family || is_tcp(fd)))
		return fd;
	if (fd >= 0)
		close(fd);
	return -1;
}

struct backlog {
	struct holding holding;
	int waiting;
};

static void add_backlog(void *arg, const struct ckpt_process_fd *f)
{
	struct backlog *b = arg;

	if (S_ISSOCK(f->st.st_mode))
		b->waiting += (int)holding_take(&b->holding, f->st.st_ino);
}

int ckpt_count_unaccepted_connections(const pid_t *pids)
{
	struct backlog b = {0};

	if (holding_find(&b.holding, IPPROTO_TCP) == 0 && b.holding.n) {
		_fds_snapshot_ *snapshot = fds_snapshot_begin(pids);

		fds_for_each(pids, add_backlog, &b);
	}
	free(b.holding.sock);
	return b.waiting;
}

/*
 * Returns true if the unread data contains an urgent mark. SIOCINQ then counts only the bytes before the
 * mark, and CRIU would save only those. The process is frozen, so it cannot observe the temporary option
 * change.
 */
static bool has_urgent(int fd)
{
	int inline_was = sockopt_get(fd, SOL_SOCKET, SO_OOBINLINE), on = 1, before = 0, all = 0;

	ioctl(fd, SIOCINQ, &before);
	setsockopt(fd, SOL_SOCKET, SO_OOBINLINE, &on, sizeof(on));
	ioctl(fd, SIOCINQ, &all);
	setsockopt(fd, SOL_SOCKET, SO_OOBINLINE, &inline_was, sizeof(inline_was));
	return all != before;
}

bool tcp_is_closed_with_unread_data(int fd)
{
	struct pollfd reset = {.fd = fd};
	struct tcp_info info;
	int bytes = 0;

	return tcp_state(fd, &info) == 0 && info.tcpi_state == TCP_CLOSE && ioctl(fd, SIOCINQ, &bytes) == 0 &&
	       bytes > 0 && poll(&reset, 1, 0) >= 0 && !(reset.revents & POLLERR);
}

/* Unlike getpeername(), SO_PEERNAME also reports a former peer. It rejects a buffer that is too large. */
bool socket_was_ever_connected(int fd)
{
	struct sockaddr_in peer;
	socklen_t len = sizeof(peer);

	return getsockopt(fd, SOL_SOCKET, SO_PEERNAME, &peer, &len) == 0;
}

struct connections {
	int n;
	bool urgent, unread;
};

static bool is_connection(int state)
{
	return state != TCP_LISTEN && state != TCP_CLOSE;
}

static void add_connection(void *arg, const struct ckpt_process_fd *f)
{
	const struct open_socket *s = &f->socket;
	bool idle = is_known_tcp(s) && (s->flags & SOCKET_IS_OUTER ||
					(is_connection(s->state) && !(s->flags & OPEN_SOCKET_UNREAD)));
	_close_ int fd = idle ? -1 : get_tcp(f);
	struct connections *c = arg;
	struct tcp_info info;

	c->n += idle;
	if (fd < 0 || tcp_state(fd, &info) < 0)
		return;
	c->n += is_connection(info.tcpi_state);
	c->urgent |= has_urgent(fd);
	c->unread |= tcp_is_closed_with_unread_data(fd);
}

int ckpt_count_and_check_tcp_connections(const struct ckpt_fd_list *all, char error[CKPT_ERROR_MAX])
{
	struct connections c = {0};

	ckpt_fd_list_for_each(all, add_connection, &c);
	if (!c.urgent && !c.unread)
		return c.n;
	snprintf(error, CKPT_ERROR_MAX, "a %sconnection has %sdata that the program has not read",
		 c.urgent ? "" : "finished ", c.urgent ? "urgent " : "");
	return -EBUSY;
}

static void repair_off(void *arg, const struct ckpt_process_fd *f)
{
	_close_ int fd = get_tcp(f);

	if (fd < 0 || !tcp_repair_is_on(fd))
		return;
	tcp_repair_set_option(fd, TCP_REPAIR, TCP_REPAIR_OFF);
	/* Repair mode clears SO_REUSEADDR, without which a server could not rebind its port. */
	sockopt_set(fd, SOL_SOCKET, SO_REUSEADDR, 1);
}

void ckpt_tcp_repair_disable_on_all_conns(const pid_t *pids)
{
	fds_for_each(pids, repair_off, nullptr);
}

static void repair_on(void *arg, const struct ckpt_process_fd *f)
{
	_close_ int fd = get_tcp(f);

	tcp_repair_begin(fd);
}

void ckpt_tcp_repair_enable_on_all_conns(const pid_t *pids)
{
	fds_for_each(pids, repair_on, nullptr);
}

#ifndef TCPI_OPT_USEC_TS
#define TCPI_OPT_USEC_TS 64
#endif

/*
 * In repair mode, the route is looked up before the peer's MSS is set, so the connection would keep sending
 * 524-byte segments. No option recomputes the MSS directly, but setting IP options does, even empty ones.
 */
static void recompute_mss(int fd)
{
	setsockopt(fd, IPPROTO_IP, IP_OPTIONS, nullptr, 0);
}

/*
 * The frozen original kept retransmitting with increasing timestamps, and the peer drops segments older
 * than the newest it has seen (PAWS). Since Linux 6.7, the lowest bit of the value selects a microsecond
 * clock and must be preserved.
 */
static void advance_clock(void *arg, const struct ckpt_process_fd *f)
{
	_close_ int fd = get_tcp(f);
	uint32_t ticks = *(uint32_t *)arg;
	struct tcp_info info;
	int value;

	if (fd < 0 || !tcp_repair_is_on(fd) || tcp_state(fd, &info) < 0)
		return;
	recompute_mss(fd);
	if (!(info.tcpi_options & TCPI_OPT_TIMESTAMPS))
		return;
	if (info.tcpi_options & TCPI_OPT_USEC_TS)
		ticks *= 1000;
	ticks = (ticks + 1) & ~1u;
	value = (int)((uint32_t)sockopt_get(fd, IPPROTO_TCP, TCP_TIMESTAMP) + ticks);
	setsockopt(fd, IPPROTO_TCP, TCP_TIMESTAMP, &value, sizeof(value));
}

void ckpt_tcp_advance_timestamps(const struct ckpt_fd_list *all, uint32_t ms)
{
	ckpt_fd_list_for_each(all, advance_clock, &ms);
}

struct pipe_count {
	const uint64_t *pipes;
	int *users;
};

static void count_pipe(void *arg, const struct ckpt_process_fd *f)
{
	struct pipe_count *c = arg;

	for (int i = 0; i < 3; i++)
		if (fds_is_unnamed_pipe(f, c->pipes[i]))
			c->users[i]++;
}

void ckpt_count_fds_per_stdio_pipe(const struct ckpt_fd_list *all, const uint64_t pipes[3], int users[3])
{
	struct pipe_count c = {pipes, users};

	memset(users, 0, 3 * sizeof(*users));
	ckpt_fd_list_for_each(all, count_pipe, &c);
}
