// SPDX-License-Identifier: GPL-2.0
/*
 * Saves socket queues that CRIU does not migrate: unread datagrams and unaccepted connections. Datagrams
 * are only peeked at, so they are still queued if the migration is aborted. Connections must be accepted to
 * be inspected; they then stay in repair mode and belong to this process. They cannot be put back into the
 * accept queue, so the kernel recreates them on whichever node the program resumes
 * (bpf/datapath/pending_conn.h, or userland/streams/loopback/tcp/pending.h for localhost clients).
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "ckpt/proc/fds.h"
#include "ckpt/proc/pending_sockets.h"
#include "ckpt/sockets/open.h"
#include "ckpt/sockets/sockets.h"
#include "ckpt/sockets/tcp_repair.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/system/fd_limit.h"
#include "userland/lib/proto/formats/queued.h"

#define DATAGRAM_MAX 65536
#define ERRORS_MAX   8

#ifndef TCPI_OPT_USEC_TS
#define TCPI_OPT_USEC_TS 64
#endif

struct records {
	uint8_t *file;
	size_t len, size;
};

struct saving {
	struct holding holding;
	/* inner: the application's loopback connections to itself; see loopback_backlog.c */
	struct records all, inner;
	struct records datagrams; /* loopback datagrams; see datagrams.c */
	bool connections;
	ckpt_relay_fn *relay;
	uint8_t *buffer;
};

/* Connections accepted on the program's behalf, held in repair mode. */
static int *taken;
static size_t n_taken, taken_size;

/* ---- records ------------------------------------------------------------------------------------- */

static void put(struct records *r, const void *data, size_t len)
{
	r->file = grow(r->file, &r->size, r->len, len);
	memcpy(r->file + r->len, data, len);
	r->len += len;
}

/* Stores an IPv4-mapped address as IPv4, as it appeared on the wire. */
static void put_addr6(struct queued *q, uint8_t out[16], const struct in6_addr *a)
{
	memset(out, 0, 16);
	if (IN6_IS_ADDR_V4MAPPED(a)) {
		q->family = DIP_INET;
		memcpy(out, &a->s6_addr[12], 4);
	} else {
		memcpy(out, a, 16);
	}
}

static __be16 put_sockaddr(struct queued *q, uint8_t out[16], const struct sockaddr_storage *a)
{
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)a;
	const struct sockaddr_in *in = (const struct sockaddr_in *)a;

	if (a->ss_family == AF_INET6) {
		q->family = DIP_INET6;
		put_addr6(q, out, &in6->sin6_addr);
		return in6->sin6_port;
	}
	q->family = DIP_INET;
	memset(out, 0, 16);
	memcpy(out, &in->sin_addr, 4);
	return in->sin_port;
}

/* ---- datagrams ------------------------------------------------------------------------------------- */

/* Options that must be enabled to receive a datagram's header fields as control messages. */
static const struct {
	int family, level, name;
} wanted[] = {
	{AF_INET, IPPROTO_IP, IP_PKTINFO},	   {AF_INET, IPPROTO_IP, IP_RECVTOS},
	{AF_INET, IPPROTO_IP, IP_RECVTTL},	   {AF_INET6, IPPROTO_IPV6, IPV6_RECVPKTINFO},
	{AF_INET6, IPPROTO_IPV6, IPV6_RECVTCLASS}, {AF_INET6, IPPROTO_IPV6, IPV6_RECVHOPLIMIT},
};

#define WANTED ARRAY_SIZE(wanted)

static void enable_cmsgs(int fd, int family, int was[WANTED])
{
	static const int on = 1;

	for (size_t i = 0; i < WANTED; i++) {
		socklen_t len = sizeof(was[i]);

		if (wanted[i].family != family ||
		    getsockopt(fd, wanted[i].level, wanted[i].name, &was[i], &len) < 0)
			was[i] = 1;
		else if (!was[i])
			setsockopt(fd, wanted[i].level, wanted[i].name, &on, sizeof(on));
	}
}

static void restore_cmsgs(int fd, const int was[WANTED])
{
	for (size_t i = 0; i < WANTED; i++)
		if (!was[i])
			setsockopt(fd, wanted[i].level, wanted[i].name, &was[i], sizeof(was[i]));
}

/* `segment` receives the GRO segment size if the kernel has merged datagrams, and otherwise stays 0. */
static void read_control(struct queued *q, struct msghdr *m, size_t *segment)
{
	int value;

	for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c)) {
		const void *data = CMSG_DATA(c);

		memcpy(&value, data, c->cmsg_len < CMSG_LEN(sizeof(value)) ? 1 : sizeof(value));
		if (c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_PKTINFO)
			memcpy(q->laddr, &((const struct in_pktinfo *)data)->ipi_addr, 4);
		else if (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_PKTINFO)
			put_addr6(q, q->laddr, &((const struct in6_pktinfo *)data)->ipi6_addr);
		else if (c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_TOS)
			q->tos = *(const uint8_t *)data;
		else if (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_TCLASS)
			q->tos = (uint8_t)value;
		else if ((c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_TTL) ||
			 (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_HOPLIMIT))
			q->ttl = (uint8_t)value;
		else if (c->cmsg_level == IPPROTO_UDP && c->cmsg_type == UDP_GRO)
			*segment = (size_t)value;
	}
}

static bool is_loopback(const struct queued *q)
{
	return q->family == DIP_INET6 ? IN6_IS_ADDR_LOOPBACK((const struct in6_addr *)q->laddr)
				      : q->laddr[0] == IN_LOOPBACKNET;
}

static void put_datagrams(struct saving *s, struct queued *q, size_t len, size_t segment)
{
	bool from_here = is_loopback(q) || memcmp(q->laddr, q->raddr, sizeof(q->laddr)) == 0;
	struct records *to = from_here ? &s->datagrams : &s->all;
	const uint8_t *data = s->buffer;

	do {
		q->len = (uint32_t)(segment && len > segment ? segment : len);
		put(to, q, sizeof(*q));
		put(to, data, q->len);
		data += q->len;
		len -= q->len;
	} while (len);
}

/* Saves the next datagram. Returns false if there are no more. */
static bool peek_datagram(struct saving *s, int fd, __be16 lport)
{
	char control[512] __attribute__((aligned(8)));
	struct sockaddr_storage from = {0};
	struct iovec iov = {s->buffer, DATAGRAM_MAX};
	struct msghdr m = {.msg_name = &from,
			   .msg_namelen = sizeof(from),
			   .msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = control,
			   .msg_controllen = sizeof(control)};
	ssize_t n = -1;
	struct queued q = {.kind = QUEUED_DATAGRAM, .ttl = 64, .lport = lport};
	size_t segment = 0;

	/* A pending socket error is returned first and does not mean that the queue is empty. */
	for (int i = 0; i < ERRORS_MAX && n < 0 && (!i || errno != EAGAIN); i++)
		n = recvmsg(fd, &m, MSG_PEEK | MSG_DONTWAIT);
	if (n < 0)
		return false;
	q.rport = put_sockaddr(&q, q.raddr, &from);
	read_control(&q, &m, &segment);
	put_datagrams(s, &q, (size_t)n, segment);
	return true;
}

static void save_datagrams(struct saving *s, int fd)
{
	static const int begin = 0;
	struct sockaddr_storage own = {0};
	socklen_t len = sizeof(own);
	int was[WANTED], peek = -1;
	struct queued q;
	__be16 lport;

	if (getsockname(fd, (struct sockaddr *)&own, &len) < 0)
		return;
	lport = put_sockaddr(&q, q.laddr, &own);
	len = sizeof(peek);
	getsockopt(fd, SOL_SOCKET, SO_PEEK_OFF, &peek, &len);
	if (setsockopt(fd, SOL_SOCKET, SO_PEEK_OFF, &begin, sizeof(begin)) < 0)
		return;
	enable_cmsgs(fd, own.ss_family, was);
	while (peek_datagram(s, fd, lport))
		;
	restore_cmsgs(fd, was);
	setsockopt(fd, SOL_SOCKET, SO_PEEK_OFF, &peek, sizeof(peek));
}

/* ---- connections ------------------------------------------------------------------------------------- */

static uint32_t tcp_get(int fd, int option)
{
	uint32_t value = 0;
	socklen_t len = sizeof(value);

	getsockopt(fd, IPPROTO_TCP, option, &value, &len);
	return value;
}

static uint32_t next_seq(int fd, int queue)
{
	return tcp_repair_select_queue(fd, queue) < 0 ? 0 : tcp_repair_get_sequence(fd);
}

static void read_negotiated(struct queued *q, int fd, const struct tcp_info *info)
{
	static const struct {
		unsigned int info;
		uint8_t flag;
	} options[] = {{TCPI_OPT_WSCALE, DIP_PENDING_WSCALE},
		       {TCPI_OPT_SACK, DIP_PENDING_SACK},
		       {TCPI_OPT_TIMESTAMPS, DIP_PENDING_TIMES},
		       {TCPI_OPT_ECN, DIP_PENDING_ECN},
		       {TCPI_OPT_USEC_TS, DIP_PENDING_USEC}};

	struct tcp_repair_window window = {0};
	socklen_t len = sizeof(window);

	q->agreed.snt_isn = next_seq(fd, TCP_SEND_QUEUE) - 1;
	q->agreed.rcv_isn = next_seq(fd, TCP_RECV_QUEUE) - q->len - q->fin - 1;
	q->agreed.mss = (uint16_t)tcp_get(fd, TCP_MAXSEG); /* the peer's MSS in repair mode */
	q->agreed.snd_wscale = info->tcpi_snd_wscale;
	q->agreed.rcv_wscale = info->tcpi_rcv_wscale;
	q->clock = tcp_get(fd, TCP_TIMESTAMP);
	if (getsockopt(fd, IPPROTO_TCP, TCP_REPAIR_WINDOW, &window, &len) == 0)
		q->window = (uint16_t)(window.snd_wnd >> info->tcpi_snd_wscale);
	for (size_t i = 0; i < ARRAY_SIZE(options); i++)
		if (info->tcpi_options & options[i].info)
			q->agreed.flags |= options[i].flag;
}

/* Returns the received data, which the caller frees, or NULL if urgent data hides part of it. */
static uint8_t *read_data(int fd, uint32_t *len)
{
	int bytes = 0;
	uint8_t *data;

	if (ioctl(fd, FIONREAD, &bytes) < 0)
		return nullptr;
	data = must(malloc((size_t)bytes + 1));
	*len = (uint32_t)bytes;
	if (!bytes || recv(fd, data, (size_t)bytes, MSG_PEEK | MSG_DONTWAIT) == bytes)
		return data;
	free(data);
	return nullptr;
}

static bool save_connection(struct saving *s, int fd)
{
	struct queued q = {.kind = QUEUED_CONNECTION, .ttl = 64};
	struct records *to;
	struct sockaddr_storage own = {0}, peer = {0};
	_free_ uint8_t *data = nullptr;
	struct tcp_info info = {0};
	socklen_t len = sizeof(own);

	if (getsockname(fd, (struct sockaddr *)&own, &len) < 0)
		return false;
	len = sizeof(peer);
	if (getpeername(fd, (struct sockaddr *)&peer, &len) < 0 || tcp_repair_begin(fd) < 0)
		return false;
	q.lport = put_sockaddr(&q, q.laddr, &own);
	q.rport = put_sockaddr(&q, q.raddr, &peer);
	len = sizeof(info);
	if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) < 0 ||
	    (info.tcpi_state != TCP_ESTABLISHED && info.tcpi_state != TCP_CLOSE_WAIT) ||
	    tcp_repair_select_queue(fd, TCP_RECV_QUEUE) < 0 || !(data = read_data(fd, &q.len)))
		return false;
	q.fin = info.tcpi_state == TCP_CLOSE_WAIT;
	read_negotiated(&q, fd, &info);
	if (is_loopback(&q) && s->relay(&q, data))
		return true;
	to = is_loopback(&q) ? &s->inner : &s->all;
	put(to, &q, sizeof(q));
	put(to, data, q.len);
	return true;
}

static void drop(int fd, bool silent)
{
	struct linger reset = {.l_onoff = 1};

	if (!silent) {
		tcp_repair_set_option(fd, TCP_REPAIR, TCP_REPAIR_OFF);
		setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset));
	}
	close(fd);
}

/* The application is frozen and cannot accept concurrently, so accept4() never blocks. */
static void save_connections(struct saving *s, int listener)
{
	struct pollfd p = {.fd = listener, .events = POLLIN};
	int fd;

	raise_fd_limit(); /* an accept queue may be longer than the default limit */
	while (poll(&p, 1, 0) == 1 && (fd = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC)) >= 0) {
		if (!save_connection(s, fd)) {
			drop(fd, false);
			continue;
		}
		taken = grow(taken, &taken_size, n_taken * sizeof(*taken), sizeof(*taken));
		taken[n_taken++] = fd;
	}
}

void ckpt_close_held_unaccepted_conns(bool silent)
{
	while (n_taken)
		drop(taken[--n_taken], silent);
}

/* ---- entry points ---- */

static void save_socket(void *arg, const struct ckpt_process_fd *f)
{
	struct saving *s = arg;
	_close_ int fd = -1;
	int type = 0;
	socklen_t len = sizeof(type);

	if (!S_ISSOCK(f->st.st_mode) || !holding_take(&s->holding, f->st.st_ino))
		return;
	fd = fds_dup_from_process(f);
	if (fd < 0 || getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &len) < 0)
		return;
	if (type == SOCK_DGRAM)
		save_datagrams(s, fd);
	else if (s->connections)
		save_connections(s, fd);
}

static int write_file(const struct records *r, const char *dir, const char *name)
{
	char path[PATH_MAX];
	_close_ int fd = -1;

	if (!r->len)
		return 0;
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
	return fd < 0 || write(fd, r->file, r->len) != (ssize_t)r->len ? -EIO : 0;
}

int ckpt_save_datagrams_and_unaccepted_conns(const struct ckpt_fd_list *all, const char *dir,
					     bool connections, ckpt_relay_fn *relay)
{
	struct saving s = {.connections = connections, .relay = relay};
	int err = holding_find(&s.holding, IPPROTO_UDP)
			  ?: (connections ? holding_find(&s.holding, IPPROTO_TCP) : 0);

	if (!err && s.holding.n) {
		s.buffer = must(malloc(DATAGRAM_MAX));
		ckpt_fd_list_for_each(all, save_socket, &s);
	}
	if (!err)
		err = write_file(&s.all, dir, QUEUED_FILE) ?: write_file(&s.inner, dir, CKPT_INNER_FILE)
			?: write_file(&s.datagrams, dir, CKPT_DATAGRAMS_FILE);
	if (err)
		ckpt_close_held_unaccepted_conns(false);
	free(s.buffer);
	free(s.holding.sock);
	free(s.all.file);
	free(s.inner.file);
	free(s.datagrams.file);
	return err;
}
