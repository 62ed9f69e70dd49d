// SPDX-License-Identifier: GPL-2.0
/*
 * Migrates the errors of TCP and UDP sockets that the program has not yet seen. Without them, a refused
 * connect() would appear to have succeeded and a reset would read as an orderly end. Each error is caused
 * again on the target, by an injected packet. A TCP connection that has ended without an error is recreated in
 * the same way, because only a connection gives a socket the peer address that SO_PEERNAME reports.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <time.h>
#include <linux/errqueue.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>

#include "bpf/migrate/lo_block_mode.h"
#include "ckpt/proc/diag.h"
#include "ckpt/sockets/inet/inject.h"
#include "ckpt/sockets/sockopt.h"
#include "ckpt/sockets/state_int.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/util/cleanup.h"

#define DELIVERY_MS   200 /* loopback packets normally arrive before sendto() returns */
#define QUOTED_MAX    1280
#define FIRST_SEQ     1 /* of both directions; 0 would make the kernel choose one */
#define ANY_PEER_PORT 9 /* for a connection whose addresses are unknown */

/* ---- addresses ---- */

union address {
	struct sockaddr any;
	struct sockaddr_in four;
	struct sockaddr_in6 six;
};

static struct in6_addr mapped(in_addr_t four)
{
	return (struct in6_addr){.s6_addr32 = {0, 0, htonl(0xffff), four}};
}

static struct in6_addr localhost(bool ipv4)
{
	return ipv4 ? mapped(htonl(INADDR_LOOPBACK)) : in6addr_loopback;
}

static struct ip_port_endpoint endpoint_of(const union address *a)
{
	if (a->any.sa_family == AF_INET)
		return (struct ip_port_endpoint){.addr = mapped(a->four.sin_addr.s_addr),
						 .port = a->four.sin_port};
	return (struct ip_port_endpoint){.addr = a->six.sin6_addr, .port = a->six.sin6_port};
}

static union address address_of(const struct ip_port_endpoint *e, int family)
{
	if (family == AF_INET)
		return (union address){.four = {AF_INET, e->port, {e->addr.s6_addr32[3]}, {0}}};
	return (union address){.six = {.sin6_family = AF_INET6, .sin6_port = e->port, .sin6_addr = e->addr}};
}

static struct ip_port_endpoint name_of(int fd, int (*name)(int, struct sockaddr *, socklen_t *))
{
	union address a = {.six = {0}};
	socklen_t len = sizeof(a);

	name(fd, &a.any, &len);
	return endpoint_of(&a);
}

static bool is_wildcard(const struct in6_addr *a)
{
	return IN6_IS_ADDR_UNSPECIFIED(a) || (IN6_IS_ADDR_V4MAPPED(a) && !a->s6_addr32[3]);
}

static bool has_error(int fd, int wait_ms)
{
	struct pollfd p = {.fd = fd};

	/* A closed socket also reports POLLHUP, so this never waits for it. */
	return poll(&p, 1, wait_ms) == 1 && p.revents & POLLERR;
}

/* A socket that is bound to an interface would not receive the packets. Returns the previous index. */
static int bind_interface(int fd, int index)
{
	int was = sockopt_get(fd, SOL_SOCKET, SO_BINDTOIFINDEX);

	if (was >= 0 && was != index)
		sockopt_set(fd, SOL_SOCKET, SO_BINDTOIFINDEX, index);
	return was;
}

/* ---- TCP ---- */

/* Unlike getpeername(), SO_PEERNAME also reports a former peer. It rejects a buffer that is too large. */
static int get_former_peer(int fd, struct sockaddr *name, socklen_t *len)
{
	if (sockopt_get(fd, SOL_SOCKET, SO_DOMAIN) == AF_INET)
		*len = sizeof(struct sockaddr_in);
	return getsockopt(fd, SOL_SOCKET, SO_PEERNAME, name, len);
}

/* Data that arrived before the error is read first. Peeking does not clear the error while there is any. */
static int save_unread(struct app_socket_set *s, size_t record, int fd, int bytes)
{
	_free_ char *data = must(malloc((size_t)bytes));
	int offset;
	ssize_t n;

	offset = sockopt_get(fd, SOL_SOCKET, SO_PEEK_OFF);
	sockopt_set(fd, SOL_SOCKET, SO_PEEK_OFF, -1);
	tcp_repair_select_queue(fd, TCP_RECV_QUEUE); /* if CRIU has enabled repair mode */
	n = recv(fd, data, (size_t)bytes, MSG_PEEK | MSG_DONTWAIT);
	sockopt_set(fd, SOL_SOCKET, SO_PEEK_OFF, offset);
	if (n > 0)
		socket_record_append(s, record, data, (size_t)n);
	return 0;
}

int tcp_closed_socket_save(struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	struct ip_flow_endpoints ends;
	size_t record;
	int bytes = 0;

	if (fd < 0)
		return fd;
	ioctl(fd, FIONREAD, &bytes);
	if (bytes > 0 && !f->socket.error) /* ssi_core has exported it with its data */
		return 0;
	ends = (struct ip_flow_endpoints){name_of(fd, getsockname), name_of(fd, get_former_peer)};
	if (ends.remote.port)
		socket_record_append(s, socket_record_begin(s, RECORD_TCP_ENDS, f, nullptr), &ends,
				     sizeof(ends));
	if (!f->socket.error)
		return 0;
	record = socket_record_begin(s, RECORD_TCP_ERROR, f, nullptr);
	return bytes > 0 ? save_unread(s, record, fd, bytes) : 0;
}

bool tcp_closed_socket_is_superseded(const struct ckpt_process_fd *f)
{
	_close_ int fd = socket_is_tcp(&f->socket) && f->socket.state == TCP_CLOSE ? fds_dup_from_process(f)
										   : -1;
	struct ip_flow_endpoints ends;

	if (fd < 0)
		return false;
	ends = (struct ip_flow_endpoints){name_of(fd, getsockname), name_of(fd, get_former_peer)};
	return ends.remote.port && sock_diag_has_open_connection(&ends.local.addr, ends.local.port,
								 &ends.remote.addr, ends.remote.port);
}

bool tcp_errno_is_restorable(int error)
{
	struct icmp_error e;

	return error == ECONNRESET || error == EPIPE || icmp_error_from_errno(error, true, &e) ||
	       icmp_error_from_errno(error, false, &e);
}

/* Undoes the shutdown that CRIU has restored. The socket stays in repair mode. */
static int start_over(int fd)
{
	static const struct sockaddr none = {.sa_family = AF_UNSPEC};

	if (tcp_repair_begin(fd) < 0 || connect(fd, &none, sizeof(none)) < 0 ||
	    tcp_repair_set_sequence(fd, TCP_SEND_QUEUE, FIRST_SEQ) < 0 ||
	    tcp_repair_set_sequence(fd, TCP_RECV_QUEUE, FIRST_SEQ) < 0)
		return -errno;
	sockopt_get(fd, SOL_SOCKET, SO_ERROR);
	return 0;
}

static bool uses_ipv4(int fd, int error)
{
	struct icmp_error e;

	if (sockopt_get(fd, SOL_SOCKET, SO_DOMAIN) == AF_INET)
		return true;
	return sockopt_get(fd, IPPROTO_IPV6, IPV6_V6ONLY) != 1 && /* a node may lack ::1 */
	       (icmp_error_from_errno(error, true, &e) || !icmp_error_from_errno(error, false, &e));
}

/* Repair mode lets the socket share its port with any other. */
static bool bind_local_end(int fd, const struct ip_flow_endpoints *f)
{
	union address at = address_of(&f->local, sockopt_get(fd, SOL_SOCKET, SO_DOMAIN));

	return f->remote.port && bind(fd, &at.any, sizeof(at)) == 0;
}

static bool connect_to(int fd, const struct ip_port_endpoint *remote)
{
	union address to = address_of(remote, sockopt_get(fd, SOL_SOCKET, SO_DOMAIN));

	return connect(fd, &to.any, sizeof(to)) == 0 || errno == EINPROGRESS;
}

/*
 * Connects the socket to its former peer if `bound`. Otherwise, or if this node has no route to that peer, any
 * peer serves to cause the error. Only a link-local peer needs the socket's interface. `is_taken` reports that a later
 * connection has the same addresses.
 */
static int connect_flow(int fd, struct ip_flow_endpoints *f, bool bound, bool ipv4, bool *is_taken)
{
	const bool connected = bound && connect_to(fd, &f->remote);

	*is_taken = bound && !connected && errno == EADDRNOTAVAIL;
	bind_interface(fd, 0);
	if (!connected) {
		f->remote = (struct ip_port_endpoint){.addr = localhost(ipv4), .port = htons(ANY_PEER_PORT)};
		if (!connect_to(fd, &f->remote))
			return -errno;
	}
	f->local = name_of(fd, getsockname);
	return 0;
}

/* The kernel chooses the first sequence number itself if the connection replaces one in TIME_WAIT. */
static int fail_handshake(int fd, const struct ip_flow_endpoints *f, int error, const struct icmp_error *e)
{
	int err = tcp_repair_begin(fd) ?: tcp_repair_select_queue(fd, TCP_SEND_QUEUE);
	uint32_t next = tcp_repair_get_sequence(fd);

	tcp_repair_end(fd, false);
	if (err)
		return err;
	return error == ECONNREFUSED ? inject_empty_tcp_segment(f, TH_RST | TH_ACK, 0, next)
				     : inject_icmp_error_for_syn(f, e, next - 1);
}

static int queue_received(int fd, const uint8_t *data, size_t len)
{
	if (len)
		sockopt_set(fd, SOL_SOCKET, SO_RCVBUFFORCE, INT_MAX / 4);
	while (len) {
		ssize_t n = send(fd, data, len, MSG_DONTWAIT | MSG_NOSIGNAL);

		if (n <= 0)
			return n < 0 ? -errno : -ENOBUFS;
		data += n;
		len -= (size_t)n;
	}
	return 0;
}

/* A reset that follows the peer's FIN causes EPIPE. */
static int reset_connection(int fd, const struct ip_flow_endpoints *f, const struct socket_state_record *r,
			    const uint8_t *data)
{
	int err = queue_received(fd, data, r->len);
	uint32_t next = tcp_repair_get_sequence(fd);

	tcp_repair_end(fd, false);
	if (r->error == EPIPE)
		inject_empty_tcp_segment(f, TH_FIN | TH_ACK, next++, FIRST_SEQ);
	return inject_empty_tcp_segment(f, TH_RST, next, 0) ?: err;
}

/*
 * Returns -EADDRNOTAVAIL if the socket has its error, but not its addresses. Linux offers no way to give it the peer of a live
 * connection. That is no failure, because the check has reported it as a loss.
 */
static int cause_tcp_error(int fd, const struct ip_flow_endpoints *ends, const struct socket_state_record *r,
			   const uint8_t *data)
{
	static const struct sockaddr none = {.sa_family = AF_UNSPEC};
	const int error = r->error ?: ECONNREFUSED;
	int err = start_over(fd);
	const bool bound = !err && bind_local_end(fd, ends);
	const bool ipv4 = bound ? IN6_IS_ADDR_V4MAPPED(&ends->local.addr) : uses_ipv4(fd, error);
	struct icmp_error e;
	const bool in_handshake = !r->len && icmp_error_from_errno(error, ipv4, &e);
	struct ip_flow_endpoints f = *ends;
	bool is_taken;

	/* The handshake is real, so that a program which repeats connect() to learn the result gets the error. */
	if (in_handshake)
		tcp_repair_end(fd, false);
	err = err ?: connect_flow(fd, &f, bound, ipv4, &is_taken);
	if (err)
		return err;
	err = in_handshake ? fail_handshake(fd, &f, error, &e) : reset_connection(fd, &f, r, data);
	if (has_error(fd, DELIVERY_MS))
		return err
			       ?: ends->remote.port && !is_taken && memcmp(&f, ends, sizeof(f))
				  ? -EADDRNOTAVAIL
				  : 0;
	/* A firewall has dropped the packet. Disconnecting at least causes ECONNRESET. */
	return connect(fd, &none, sizeof(none)) < 0 ? -errno : err ?: -ETIMEDOUT;
}

/* Returns the previous value. */
static int swap_option(int fd, int level, int name, int value)
{
	int was = sockopt_get(fd, level, name);

	sockopt_set(fd, level, name, value);
	return was;
}

/* The former peer must see none of this, and the local address need not exist on this node. */
static int replay_end(int fd, const struct ip_flow_endpoints *ends, const struct socket_state_record *r,
		      const uint8_t *data)
{
	const int flags = fcntl(fd, F_GETFL), reuse = sockopt_get(fd, SOL_SOCKET, SO_REUSEADDR);
	const int interface = sockopt_get(fd, SOL_SOCKET, SO_BINDTOIFINDEX);
	const int mark = swap_option(fd, SOL_SOCKET, SO_MARK, LO_BLOCK_MUTE_MARK);
	const int transparent = swap_option(fd, SOL_IP, IP_TRANSPARENT, 1);
	int err;

	fcntl(fd, F_SETFL, flags | O_NONBLOCK);
	err = cause_tcp_error(fd, ends, r, data);
	tcp_repair_end(fd, false);
	if (!r->error)
		sockopt_get(fd, SOL_SOCKET, SO_ERROR);
	if (err) /* disconnecting has undone the shutdown */
		shutdown(fd, SHUT_RDWR);
	sockopt_set(fd, SOL_SOCKET, SO_REUSEADDR, reuse > 0); /* repair mode has changed it */
	sockopt_set(fd, SOL_IP, IP_TRANSPARENT, transparent > 0);
	sockopt_set(fd, SOL_SOCKET, SO_MARK, mark);
	fcntl(fd, F_SETFL, flags);
	bind_interface(fd, interface);
	return err;
}

int tcp_closed_socket_restore(int fd, const struct socket_state_record *r, const uint8_t *data)
{
	static struct ip_flow_endpoints ends; /* of the record that comes next; older releases save none */
	struct socket_state_record end = *r;
	int err;

	if (r->kind == RECORD_TCP_ENDS) {
		if (r->len != sizeof(ends))
			return -EPROTO;
		memcpy(&ends, data, sizeof(ends));
		if (r->error)
			return 0;
		end.len = 0;
	}
	err = replay_end(fd, &ends, &end, data);
	ends = (struct ip_flow_endpoints){0};
	return err;
}

/* ---- UDP ---- */

/* An entry of the error queue, followed by `len` bytes of the datagram that caused it. */
struct queued_error {
	struct ip_port_endpoint to;
	struct icmp_error icmp;
	uint32_t len;
};

/* Returns false for an entry that ICMP has not caused. The program saw such an error when it sent. */
static bool read_icmp(struct msghdr *m, struct icmp_error *icmp)
{
	for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c)) {
		struct {
			struct sock_extended_err e;
			union address offender;
		} got = {0};
		size_t len = c->cmsg_len - CMSG_LEN(0);

		if (!(c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_RECVERR) &&
		    !(c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_RECVERR))
			continue;
		memcpy(&got, CMSG_DATA(c), len < sizeof(got) ? len : sizeof(got));
		*icmp = (struct icmp_error){.offender = endpoint_of(&got.offender).addr,
					    .type = got.e.ee_type,
					    .code = got.e.ee_code,
					    .info = got.e.ee_info};
		return got.e.ee_origin == SO_EE_ORIGIN_ICMP || got.e.ee_origin == SO_EE_ORIGIN_ICMP6;
	}
	return false;
}

/* The error queue cannot be peeked at, so an aborted dump has to restore it too. */
static bool take_queued_error(struct app_socket_set *s, size_t record, int fd)
{
	char control[1024] __attribute__((aligned(8))), data[QUOTED_MAX];
	union address to = {.six = {0}};
	struct iovec iov = {data, sizeof(data)};
	struct msghdr m = {.msg_name = &to,
			   .msg_namelen = sizeof(to),
			   .msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = sizeof(control)};
	ssize_t n = recvmsg(fd, &m, MSG_ERRQUEUE | MSG_DONTWAIT);
	struct queued_error q = {.to = endpoint_of(&to), .len = (uint32_t)n};

	if (n >= 0 && read_icmp(&m, &q.icmp)) {
		socket_record_append(s, record, &q, sizeof(q));
		socket_record_append(s, record, data, q.len);
	}
	return n >= 0;
}

int udp_pending_errors_save(struct app_socket_set *s, const struct ckpt_process_fd *f)
{
	_close_ int fd = fds_dup_from_process(f);
	size_t record;

	if (fd < 0)
		return fd;
	record = socket_record_begin(s, RECORD_UDP_ERROR, f, nullptr);
	if (sockopt_get(fd, SOL_SOCKET, SO_TIMESTAMPING) > 0) /* timestamps could not be put back */
		return 0;
	while (take_queued_error(s, record, fd))
		;
	return 0;
}

static int report_to(int fd, const struct queued_error *q, const uint8_t *data)
{
	struct ip_flow_endpoints f = {name_of(fd, getsockname), q->to};

	if (is_wildcard(&f.local.addr))
		f.local.addr = localhost(IN6_IS_ADDR_V4MAPPED(&q->to.addr));
	return inject_icmp_error_for_datagram(&f, &q->icmp, data, q->len);
}

static int refill_error_queue(int fd, const uint8_t *data, size_t len)
{
	struct queued_error q;
	int err = 0;

	for (size_t at = 0; !err && at < len; at += q.len) {
		if (len - at < sizeof(q))
			return -EPROTO;
		memcpy(&q, data + at, sizeof(q));
		at += sizeof(q);
		err = q.len > len - at ? -EPROTO : report_to(fd, &q, data + at);
	}
	return err;
}

/* Without an error queue, only a connected socket gets errors. */
static int cause_udp_error(int fd, int error)
{
	struct queued_error q = {.to = name_of(fd, getpeername)};

	if (!q.to.port || !icmp_error_from_errno(error, IN6_IS_ADDR_V4MAPPED(&q.to.addr), &q.icmp))
		return -EOPNOTSUPP;
	return report_to(fd, &q, nullptr);
}

int udp_pending_errors_restore(int fd, const struct socket_state_record *r, const uint8_t *data)
{
	int interface, err;

	if (!r->len && (!r->error || has_error(fd, 0)))
		return 0;
	interface = bind_interface(fd, 0);
	err = r->len ? refill_error_queue(fd, data, r->len) : cause_udp_error(fd, r->error);
	if (!err && !has_error(fd, DELIVERY_MS))
		err = -ETIMEDOUT;
	if (!r->error) /* the program has seen the error, but has not read the queue */
		sockopt_get(fd, SOL_SOCKET, SO_ERROR);
	bind_interface(fd, interface);
	return err;
}
