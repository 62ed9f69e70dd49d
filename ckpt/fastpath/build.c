// SPDX-License-Identifier: GPL-2.0
/*
 * Recreates connections with TCP_REPAIR. Each system call here is made thousands of times during the
 * freeze, so values that a new socket has anyway are not set.
 */
#include "ckpt/fastpath/build.h"

#include <fcntl.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "bpf/migrate/socket_fence_mark.h"
#include "ckpt/fastpath/lender.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/util/clock.h"

#define CLOCK_MARGIN_MS 600   /* allowance for clock skew between nodes */
#define USER_MSS_MAX	32767 /* limit of TCP_MAXSEG */
#define SMALL_QUEUES	1024  /* this much data fits into any socket buffer */
#define FILLING_BUFFER	(8 * FASTPATH_QUEUE_MAX)
#define OTHER_FDS	256 /* what a worker needs besides the sockets */

/* Raising the hard limit needs CAP_SYS_RESOURCE. */
size_t fastpath_raise_open_file_limit(size_t sockets)
{
	rlim_t needed = sockets + OTHER_FDS;
	struct rlimit limit;

	if (getrlimit(RLIMIT_NOFILE, &limit) < 0)
		return 0;
	if (limit.rlim_cur >= needed)
		return sockets;
	if (limit.rlim_max < needed && setrlimit(RLIMIT_NOFILE, &(struct rlimit){needed, needed}) == 0)
		return sockets;
	limit.rlim_cur = limit.rlim_max < needed ? limit.rlim_max : needed;
	return setrlimit(RLIMIT_NOFILE, &limit) < 0 || limit.rlim_cur < OTHER_FDS
		       ? 0
		       : limit.rlim_cur - OTHER_FDS;
}

int fastpath_builder_create_socket(bool ipv6)
{
	int fd = socket(ipv6 ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	return fd < 0 ? -errno : fd;
}

/* The frozen source keeps retransmitting, and the peer drops segments with older timestamps (PAWS). */
void fastpath_builder_update_clock(struct fastpath_socket_builder *b)
{
	int64_t now = realtime_ms(), then = b->image->header.exported_ms;

	b->elapsed_ms = CLOCK_MARGIN_MS;
	if (then > 0 && now > then && now - then < INT32_MAX / 2)
		b->elapsed_ms += (uint32_t)(now - then);
}

void fastpath_builder_init(struct fastpath_socket_builder *b, const struct fastpath_image *im)
{
	*b = (struct fastpath_socket_builder){.image = im};
	fastpath_builder_update_clock(b);
}

/* ---- options ---- */

static bool has_value(int fd, const struct fastpath_sockopt *o)
{
	uint8_t value[FASTPATH_OPTION_SIZE] = {0};
	socklen_t len = sizeof(value);

	return getsockopt(fd, o->level, o->name, value, &len) == 0 && memcmp(value, o->value, o->len) == 0;
}

/*
 * The first socket of a profile shows which options have to be set. As in sockets/options.c, a value that
 * this kernel does not support, such as a congestion control algorithm, is ignored.
 */
static void set_options(int fd, const struct fastpath_sockopt_set *p, struct builder_profile *here,
			bool with_tcp)
{
	socklen_t len = sizeof(here->rcvbuf);

	for (int i = 0; i < FASTPATH_OPTIONS; i++) {
		const struct fastpath_sockopt *o = &p->option[i];

		if (!here->known && o->len && (with_tcp || o->level != SOL_TCP) && !has_value(fd, o))
			here->options |= 1U << i;
		if (here->options & 1U << i)
			setsockopt(fd, o->level, o->name, o->value, o->len);
	}
	if (!here->known)
		getsockopt(fd, SOL_SOCKET, SO_RCVBUF, &here->rcvbuf, &len);
	here->known = true;
}

/* The kernel doubles the values. */
static int force_buffers(int fd, uint32_t sndbuf, uint32_t rcvbuf)
{
	return setsockopt_uint(fd, SOL_SOCKET, SO_SNDBUFFORCE, sndbuf / 2)
		       ?: setsockopt_uint(fd, SOL_SOCKET, SO_RCVBUFFORCE, rcvbuf / 2);
}

static int restore_buffers(int fd, const struct tcp_export_state *s)
{
	return force_buffers(fd, s->sndbuf, s->rcvbuf)
		       ?: setsockopt_uint(fd, SOL_SOCKET, SO_BUF_LOCK, s->buffer_locks);
}

/* ---- the connection ---- */

union address {
	struct sockaddr any;
	struct sockaddr_in four;
	struct sockaddr_in6 six;
};

static union address make_address(const struct tcp_export_state *s, const __be32 ip[4], __be16 port)
{
	union address a = {.six = {.sin6_family = AF_INET6, .sin6_port = port}};

	if (s->flags & TCP_EXPORT_IPV6)
		memcpy(&a.six.sin6_addr, ip, sizeof(a.six.sin6_addr));
	else
		a.four = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = port, .sin_addr = {ip[3]}};
	return a;
}

/* Like CRIU, this accepts an IPv6 address that is still tentative on this node. */
static int bind_local(int fd, const struct tcp_export_state *s)
{
	union address local = make_address(s, s->local, s->local_port);
	int err = bind(fd, &local.any, sizeof(local)) < 0 ? -errno : 0;

	if (err != -EADDRNOTAVAIL || !(s->flags & TCP_EXPORT_IPV6))
		return err;
	setsockopt_uint(fd, SOL_IP, IP_FREEBIND, 1);
	err = bind(fd, &local.any, sizeof(local)) < 0 ? -errno : 0;
	return err ?: setsockopt_uint(fd, SOL_IP, IP_FREEBIND, 0);
}

bool fastpath_builder_peer_may_be_local(const struct tcp_export_state *s)
{
	const union address peer = make_address(s, s->remote, 0);
	_close_ int fd = fastpath_builder_create_socket(s->flags & TCP_EXPORT_IPV6);

	setsockopt_uint(fd, SOL_IP, IP_BIND_ADDRESS_NO_PORT, 1);
	return bind(fd, &peer.any, sizeof(peer)) == 0 || errno != EADDRNOTAVAIL;
}

int fastpath_builder_disconnect(int fd)
{
	const struct sockaddr none = {.sa_family = AF_UNSPEC};

	return tcp_repair_begin(fd) ?: connect(fd, &none, sizeof(none)) < 0 ? -errno : 0;
}

static int connect_in_repair_mode(int fd, const struct tcp_export_state *s, bool is_bound)
{
	union address remote = make_address(s, s->remote, s->remote_port);
	int err = is_bound ? 0 : tcp_repair_begin(fd) ?: bind_local(fd, s);

	err = err ?: tcp_repair_set_sequence(fd, TCP_SEND_QUEUE, s->snd_una);
	err = err ?: tcp_repair_set_sequence(fd, TCP_RECV_QUEUE, s->copied_seq);
	if (err)
		return err;
	return connect(fd, &remote.any, sizeof(remote)) < 0 ? -errno : 0;
}

/* Leaves the receive queue selected. */
static int connect_silently(const struct fastpath_socket_builder *b, int fd, const struct tcp_export_state *s)
{
	unsigned int mark;

	if (!b->is_precopy)
		return connect_in_repair_mode(fd, s, b->before);
	mark = (unsigned int)sockopt_get(fd, SOL_SOCKET, SO_MARK);
	return setsockopt_uint(fd, SOL_SOCKET, SO_MARK, SOCKET_FENCE_MARK) ?: connect_in_repair_mode(fd, s, b->before)
		       ?: setsockopt_uint(fd, SOL_SOCKET, SO_MARK, mark);
}

/* The window scale is set even if it is 0, because connect() has chosen one of its own. */
static int set_negotiated(int fd, const struct tcp_export_state *s, uint32_t elapsed_ms)
{
	struct tcp_repair_opt opt[4] = {{TCPOPT_MAXSEG, s->mss},
					{TCPOPT_WINDOW, s->snd_wscale | (uint32_t)s->rcv_wscale << 16}};
	socklen_t n = 2;

	if (s->flags & TCP_EXPORT_SACK)
		opt[n++].opt_code = TCPOPT_SACK_PERMITTED;
	if (s->flags & TCP_EXPORT_TIMESTAMPS)
		opt[n++].opt_code = TCPOPT_TIMESTAMP;
	if (setsockopt(fd, SOL_TCP, TCP_REPAIR_OPTIONS, opt, n * sizeof(*opt)) < 0)
		return -errno;
	/* The lowest bit would select a microsecond clock. */
	return setsockopt_uint(fd, SOL_TCP, TCP_TIMESTAMP, (s->timestamp + elapsed_ms) & ~1U);
}

static int fill_queue(int fd, const char *data, size_t len)
{
	while (len) {
		ssize_t n = send(fd, data, len, MSG_DONTWAIT | MSG_NOSIGNAL);

		if (n <= 0)
			return n < 0 ? -errno : -ENOBUFS;
		data += n;
		len -= (size_t)n;
	}
	return 0;
}

static int fill_queues(int fd, const struct tcp_export_state *s, const char *data)
{
	int err = fill_queue(fd, data, s->unread);

	if (err || !s->unacked)
		return err;
	return tcp_repair_select_queue(fd, TCP_SEND_QUEUE) ?: fill_queue(fd, data + s->unread, s->unacked);
}

static int set_windows(int fd, const struct tcp_export_state *s)
{
	const struct tcp_repair_window w = {s->snd_wl1, s->snd_wnd, s->max_window, s->rcv_wnd, s->rcv_wup};

	if (setsockopt(fd, SOL_TCP, TCP_REPAIR_WINDOW, &w, sizeof(w)) < 0)
		return -errno;
	return s->window_clamp ? setsockopt_uint(fd, SOL_TCP, TCP_WINDOW_CLAMP, s->window_clamp) : 0;
}

static int restore_connection(const struct fastpath_socket_builder *b, int fd,
			      const struct fastpath_image_tcp_connection *c)
{
	const struct tcp_export_state *s = &c->state;
	const uint32_t rcvbuf = b->before ? b->before->rcvbuf : b->profile[c->profile].rcvbuf;
	bool large = s->unread + s->unacked > SMALL_QUEUES;
	int err;

	/* connect() computes the segment size before TCP_REPAIR_OPTIONS can set the peer's MSS. */
	setsockopt_uint(fd, SOL_TCP, TCP_MAXSEG, s->mss < USER_MSS_MAX ? s->mss : USER_MSS_MAX);
	err = connect_silently(b, fd, s) ?: set_negotiated(fd, s, b->elapsed_ms);
	if (!err && large)
		err = force_buffers(fd, FILLING_BUFFER, FILLING_BUFFER);
	err = err ?: fill_queues(fd, s, b->image->byte + c->queues);
	if (!err && (large || s->buffer_locks || s->rcvbuf != rcvbuf))
		err = restore_buffers(fd, s);
	return err ?: set_windows(fd, s);
}

static int prepare_socket(struct fastpath_socket_builder *b, int fd,
			  const struct fastpath_image_tcp_connection *c, bool with_tcp)
{
	const struct tcp_export_state *s = &c->state;

	if (b->before) /* this clears TCP_MAXSEG, but keeps the options of the profile */
		return fastpath_builder_disconnect(fd);
	if (((s->uid || s->gid) && fchown(fd, s->uid, s->gid) < 0) ||
	    (!(s->flags & TCP_EXPORT_NONBLOCK) && fcntl(fd, F_SETFL, 0) < 0))
		return -errno;
	set_options(fd, &b->image->profile[c->profile], &b->profile[c->profile], with_tcp);
	return 0;
}

/*
 * A process may add the socket to an epoll set while it is being connected, and repair mode changes the
 * state and fills the queues without a wakeup. Setting a low-water mark makes the kernel send one.
 */
static void wake_waiters(int fd, const struct fastpath_sockopt_set *p, bool unread)
{
	for (const struct fastpath_sockopt *o = p->option; o < p->option + FASTPATH_OPTIONS; o++)
		if ((o->level == SOL_TCP && o->name == TCP_NOTSENT_LOWAT) ||
		    (o->level == SOL_SOCKET && o->name == SO_RCVLOWAT && unread))
			setsockopt(fd, o->level, o->name, o->value, o->len);
}

/*
 * Disconnecting from any peer leaves ECONNRESET pending. Without that error, the program would take a partial
 * transfer for a complete one, and its first write would raise SIGPIPE.
 */
static int cause_reset(int fd, const struct tcp_export_state *s)
{
	const __be32 localhost[4] = {0, 0, htonl(0xffff), htonl(INADDR_LOOPBACK)};
	const union address peer = make_address(s, localhost, htons(IPPORT_DISCARD)), none = {.six = {0}};

	if (s->flags & TCP_EXPORT_IPV6)
		setsockopt_uint(fd, SOL_IPV6, IPV6_V6ONLY, 0);
	if (tcp_repair_begin(fd) || connect(fd, &peer.any, sizeof(peer)) < 0 || tcp_repair_end(fd, false))
		return -errno;
	return connect(fd, &none.any, sizeof(none)) < 0 ? -errno : 0;
}

int fastpath_builder_restore_connection(struct fastpath_socket_builder *b, int fd,
					const struct fastpath_image_tcp_connection *c)
{
	int err;

	if (c->state.flags & TCP_EXPORT_RESET)
		return cause_reset(fd, &c->state) ?: fastpath_builder_restore_sockopts_only(b, fd, c);
	err = prepare_socket(b, fd, c, true) ?: restore_connection(b, fd, c);
	if (!err)
		wake_waiters(fd, &b->image->profile[c->profile], c->state.unread);
	return err;
}

/*
 * Repair mode has replaced SO_REUSEADDR, and ssi_core keeps what it finds. The option stays on until the
 * activation, because CRIU could not bind the listener otherwise.
 */
int fastpath_builder_connect_for_module_import(struct fastpath_socket_builder *b, int fd,
					       const struct fastpath_image_tcp_connection *c)
{
	return prepare_socket(b, fd, c, false) ?: connect_silently(b, fd, &c->state)
		       ?: setsockopt_uint(fd, SOL_SOCKET, SO_REUSEADDR, 1);
}

/* As with CRIU's --tcp-close, poll() reports a hangup, and reading and writing fail. */
int fastpath_builder_restore_sockopts_only(struct fastpath_socket_builder *b, int fd,
					   const struct fastpath_image_tcp_connection *c)
{
	int err = prepare_socket(b, fd, c, true);

	if (!err && c->state.flags & TCP_EXPORT_REUSEADDR)
		err = setsockopt_uint(fd, SOL_SOCKET, SO_REUSEADDR, 1);
	return err ?: (shutdown(fd, SHUT_RDWR) < 0 && errno != ENOTCONN ? -errno : 0);
}
