// SPDX-License-Identifier: GPL-2.0
#include "reinject.h"

#include <arpa/inet.h>
#include <errno.h>
#include <net/ethernet.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <netpacket/packet.h>
#include <sched.h>
#include <string.h>
#include <sys/socket.h>

#include "userland/lib/util/checksum.h"
#include "userland/netd/system/bpf/dip_bpf.h"
#include "userland/netd/system/net/conntrack.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/formats/queued.h"

#define HEADERS 128 /* headroom for the packet headers */
#define TRIES	5   /* attempts for data that the kernel did not accept */
/*
 * Segment size for injected data, regardless of the peer's MSS, which could be one byte. Data that arrived
 * over loopback or through GRO had a tenth of the overhead of single packets, and fits into the same
 * receive buffer only as large segments. With headers, a segment takes 64 KB.
 */
#define SEGMENT_MAX 65000
#define SEGMENT_MIN 1000

struct giver {
	int fd, ifindex;
	struct dip_bpf *bpf;
	struct sockdiag *diag;
};

struct packet {
	uint8_t head[HEADERS]; /* headers are pushed from the end */
	size_t len;
	const uint8_t *data;
	size_t data_len;
};

static void *push(struct packet *p, size_t len)
{
	p->len += len;
	return memset(p->head + HEADERS - p->len, 0, len);
}

/* ---- checksums ---- */
/* Computes the UDP or TCP checksum. The transport header must be the last one pushed. */
static uint16_t checksum(const struct packet *p, const struct queued *q, uint8_t proto)
{
	size_t addr = q->family == DIP_INET6 ? 16 : 4;
	uint32_t s = (uint32_t)(proto + p->len + p->data_len);

	s = checksum_add(s, q->raddr, addr);
	s = checksum_add(s, q->laddr, addr);
	s = checksum_add(s, p->head + HEADERS - p->len, p->len);
	return checksum_end(s, p->data, p->data_len);
}

/* ---- headers ---- */
static void push_ip4(struct packet *p, const struct queued *q, uint8_t proto)
{
	uint16_t total = (uint16_t)(sizeof(struct iphdr) + p->len + p->data_len);
	struct iphdr *ip = push(p, sizeof(*ip));

	ip->version = 4;
	ip->ihl = sizeof(*ip) / 4;
	ip->tos = q->tos;
	ip->tot_len = htons(total);
	ip->ttl = q->ttl;
	ip->protocol = proto;
	memcpy(&ip->saddr, q->raddr, 4);
	memcpy(&ip->daddr, q->laddr, 4);
	ip->check = checksum_end(0, ip, sizeof(*ip));
}

static void push_ip6(struct packet *p, const struct queued *q, uint8_t proto)
{
	uint16_t payload = (uint16_t)(p->len + p->data_len);
	struct ip6_hdr *ip = push(p, sizeof(*ip));

	ip->ip6_flow = htonl(6u << 28 | (uint32_t)q->tos << 20);
	ip->ip6_plen = htons(payload);
	ip->ip6_nxt = proto;
	ip->ip6_hlim = q->ttl;
	memcpy(&ip->ip6_src, q->raddr, 16);
	memcpy(&ip->ip6_dst, q->laddr, 16);
}

static int send_packet(const struct giver *g, struct packet *p, const struct queued *q, uint8_t proto)
{
	struct sockaddr_ll to = {.sll_family = AF_PACKET,
				 .sll_ifindex = g->ifindex,
				 .sll_halen = 6,
				 .sll_protocol =
					 htons(q->family == DIP_INET6 ? ETHERTYPE_IPV6 : ETHERTYPE_IP)};
	struct iovec iov[2];
	struct msghdr m = {.msg_name = &to, .msg_namelen = sizeof(to), .msg_iov = iov, .msg_iovlen = 2};
	struct ether_header *eth;

	if (q->family == DIP_INET6)
		push_ip6(p, q, proto);
	else
		push_ip4(p, q, proto);
	eth = push(p, sizeof(*eth));
	eth->ether_type = to.sll_protocol;
	iov[0] = (struct iovec){p->head + HEADERS - p->len, p->len};
	iov[1] = (struct iovec){(void *)p->data, p->data_len};
	return sendmsg(g->fd, &m, 0) < 0 ? -errno : 0;
}

/* ---- injecting datagrams and connections ---- */
static int inject_datagram(const struct giver *g, const struct queued *q, const uint8_t *data)
{
	struct packet p = {.data = data, .data_len = q->len};
	struct udphdr *udp = push(&p, sizeof(*udp));

	udp->source = q->rport;
	udp->dest = q->lport;
	udp->len = htons((uint16_t)(sizeof(*udp) + q->len));
	udp->check = checksum(&p, q, IPPROTO_UDP);
	if (!udp->check)
		udp->check = 0xffff;
	return send_packet(g, &p, q, IPPROTO_UDP);
}

/* Injects a segment from the peer that starts `from` bytes after its SYN. */
static int send_segment(const struct giver *g, const struct queued *q, uint32_t from, const uint8_t *data,
			size_t len, bool fin)
{
	struct packet p = {.data = data, .data_len = len};
	bool times = q->agreed.flags & DIP_PENDING_TIMES;
	uint32_t clock = htonl(q->clock);
	struct tcphdr *th;
	uint8_t *option;

	if (times) {
		option = push(&p, 12);
		memcpy(option, (const uint8_t[]){1, 1, 8, 10}, 4);
		memcpy(option + 8, &clock, sizeof(clock));
	}
	th = push(&p, sizeof(*th));
	th->source = q->rport;
	th->dest = q->lport;
	th->seq = htonl(q->agreed.rcv_isn + 1 + from);
	th->ack_seq = htonl(q->agreed.snt_isn + 1);
	th->doff = (uint16_t)(p.len / 4);
	th->ack = 1;
	th->fin = fin;
	th->window = htons(q->window);
	th->check = checksum(&p, q, IPPROTO_TCP);
	return send_packet(g, &p, q, IPPROTO_TCP);
}

static struct sockdiag_sock sock_of(const struct queued *q)
{
	return (struct sockdiag_sock){.proto = IPPROTO_TCP,
				      .family = q->family == DIP_INET6 ? AF_INET6 : AF_INET,
				      .port = ntohs(q->lport),
				      .rport = ntohs(q->rport),
				      .addr = ipaddr_of(q->family, q->laddr),
				      .raddr = ipaddr_of(q->family, q->raddr)};
}

static struct dip_pending_key key_of(const struct queued *q)
{
	struct dip_pending_key k = {.rport = q->rport, .lport = q->lport, .family = q->family};

	memcpy(&k.raddr, q->raddr, sizeof(q->raddr));
	memcpy(&k.laddr, q->laddr, sizeof(q->laddr));
	return k;
}

/*
 * Returns the number of bytes that the kernel has received on the connection, or -errno if it does not
 * exist.
 */
static int64_t bytes_received(const struct giver *g, const struct queued *q)
{
	struct sockdiag_sock s = sock_of(q);
	uint64_t bytes;
	int err = sockdiag_received(g->diag, &s, &bytes);

	return err ?: (int64_t)bytes;
}

/*
 * Injects the data, with the short segment in second place. The first segment must be full because the
 * kernel estimates the buffer's capacity from it. The last must be full because, until Linux 6.17, a
 * segment that starts inside the window is accepted whole, which allows overfilling the buffer.
 */
static void inject_segments(const struct giver *g, const struct queued *q, const uint8_t *data, uint32_t at,
			    uint32_t piece)
{
	uint32_t full = (q->len - at) / piece, rest = (q->len - at) % piece, len;

	for (uint32_t i = 0; at < q->len; i++, at += len) {
		len = rest && i == (full ? 1 : 0) ? rest : piece;
		send_segment(g, q, at, data + at, len, false);
	}
}

/*
 * Retries rejected data with smaller segments, since the window may be too small or a large allocation may
 * have failed.
 */
static int inject_data(const struct giver *g, const struct queued *q, const uint8_t *data)
{
	int64_t all = (int64_t)q->len + q->fin, at = bytes_received(g, q), was = at;
	uint32_t piece = SEGMENT_MAX;

	for (int i = 0; i < TRIES && at >= 0 && all > at; i = was < at ? 0 : i + 1) {
		was = at;
		inject_segments(g, q, data, (uint32_t)at, piece);
		if (q->fin)
			send_segment(g, q, q->len, nullptr, 0, true);
		at = bytes_received(g, q);
		if (piece > SEGMENT_MIN)
			piece /= 2;
	}
	return at < 0 ? (int)at : at < all ? -ENOBUFS : 0;
}

void reinject_reverse_tracking(const struct queued *q, bool reversed)
{
	struct conntrack_tuple t = {.sport = q->rport, .dport = q->lport};

	memcpy(t.src, q->raddr, sizeof(t.src));
	memcpy(t.dst, q->laddr, sizeof(t.dst));
	if (reversed)
		t = conntrack_tuple_invert(&t);
	if (conntrack_has_entries())
		conntrack_set_original(q->family, &t);
}

static int inject_connection(const struct giver *g, const struct queued *q, const uint8_t *data)
{
	struct dip_pending_key key = key_of(q);
	struct sockdiag_sock s = sock_of(q);
	uint64_t bytes;
	int err = q->agreed.mss ? dip_bpf_add_pending_conn(g->bpf, &key, &q->agreed) : -EINVAL;

	reinject_reverse_tracking(q, true);
	for (int i = 0; i < TRIES && !err && bytes_received(g, q) < 0; i++)
		err = send_segment(g, q, 0, nullptr, 0, false);
	reinject_reverse_tracking(q, false);
	if (!err)
		err = inject_data(g, q, data);
	dip_bpf_del_pending_conn(g->bpf, &key);
	if (err && sockdiag_received(g->diag, &s, &bytes) == 0)
		sockdiag_destroy(g->diag, &s);
	return err;
}

/* ---- SYN-ACK retransmission ---- */
static size_t synack_options(const struct queued *q, uint8_t opt[40])
{
	uint16_t full = q->family == DIP_INET6 ? 1440 : 1460;
	uint16_t mss = htons(q->agreed.mss < full ? q->agreed.mss : full);
	uint32_t times[2] = {htonl(q->clock), htonl(q->echo)};
	size_t n = 4;

	memcpy(opt, (const uint8_t[]){2, 4}, 2);
	memcpy(opt + 2, &mss, sizeof(mss));
	if (q->agreed.flags & DIP_PENDING_SACK) {
		memcpy(opt + n, (const uint8_t[]){1, 1, 4, 2}, 4);
		n += 4;
	}
	if (q->agreed.flags & DIP_PENDING_TIMES) {
		memcpy(opt + n, (const uint8_t[]){1, 1, 8, 10}, 4);
		memcpy(opt + n + 4, times, sizeof(times));
		n += 12;
	}
	if (q->agreed.flags & DIP_PENDING_WSCALE) {
		memcpy(opt + n, (const uint8_t[]){1, 3, 3, q->agreed.rcv_wscale}, 4);
		n += 4;
	}
	return n;
}

static void push_synack(struct packet *p, const struct queued *back)
{
	uint8_t options[40];
	size_t n = synack_options(back, options);
	struct tcphdr *th;

	memcpy(push(p, n), options, n);
	th = push(p, sizeof(*th));
	th->source = back->rport;
	th->dest = back->lport;
	th->seq = htonl(back->agreed.snt_isn);
	th->ack_seq = htonl(back->agreed.rcv_isn + 1);
	th->doff = (uint16_t)(p->len / 4);
	th->syn = th->ack = 1;
	th->res2 = back->agreed.flags & DIP_PENDING_ECN ? 1 : 0; /* ECE */
	th->window = htons(0xffff);
	th->check = checksum(p, back, IPPROTO_TCP);
}

void resend_synack(const struct queued *q)
{
	struct sockaddr_in to4 = {.sin_family = AF_INET};
	struct sockaddr_in6 to6 = {.sin6_family = AF_INET6};
	bool six = q->family == DIP_INET6;
	struct queued back = *q;
	struct packet p = {};
	_close_ int fd =
		socket(six ? AF_INET6 : AF_INET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_RAW);

	memcpy(back.raddr, q->laddr, 16);
	memcpy(back.laddr, q->raddr, 16);
	back.rport = q->lport;
	back.lport = q->rport;
	push_synack(&p, &back);
	if (six)
		push_ip6(&p, &back, IPPROTO_TCP);
	else
		push_ip4(&p, &back, IPPROTO_TCP);
	memcpy(&to4.sin_addr, q->raddr, 4);
	memcpy(&to6.sin6_addr, q->raddr, 16);
	if (fd < 0 || sendto(fd, p.head + HEADERS - p.len, p.len, 0, six ? (void *)&to6 : (void *)&to4,
			     six ? sizeof(to6) : sizeof(to4)) < 0)
		log_debug("cannot retransmit a SYN-ACK: %s", strerror(errno));
}

/* The socket is never closed, because closing a packet socket waits for all CPUs. */
static int packet_socket(uint32_t mark)
{
	static int fd = -1;

	if (fd < 0)
		fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	return fd < 0 || setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof(mark)) < 0 ? -errno : fd;
}

static int inject_record(const struct giver *g, const struct queued *q, const uint8_t *data)
{
	if (g->fd < 0)
		return g->fd;
	if (q->kind == QUEUED_CONNECTION)
		return inject_connection(g, q, data);
	return q->kind == QUEUED_DATAGRAM ? inject_datagram(g, q, data) : -EINVAL;
}

/* Pins the thread to the current CPU, so that the injected packets are received in order. */
static void pin_to_cpu(cpu_set_t *was)
{
	int cpu = sched_getcpu();
	cpu_set_t here;

	CPU_ZERO(&here);
	CPU_ZERO(was);
	if (cpu >= 0 && sched_getaffinity(0, sizeof(*was), was) == 0) {
		CPU_SET(cpu, &here);
		sched_setaffinity(0, sizeof(here), &here);
	}
}

struct reinject_loss_counts reinject_saved_packets(struct dip_bpf *bpf, struct sockdiag *diag,
						   int hold_ifindex, const uint8_t *file, size_t size)
{
	struct giver g = {.fd = packet_socket(dip_bpf_get_tables(bpf)->conf->mark),
			  .ifindex = hold_ifindex,
			  .bpf = bpf,
			  .diag = diag};
	const uint8_t *data;
	struct queued q;
	cpu_set_t cpus;
	size_t at = 0;
	struct reinject_loss_counts lost = {0};

	pin_to_cpu(&cpus);
	for (int i = 0; queued_next(file, size, &at, &q, &data); i++) {
		int err;

		if (q.kind == QUEUED_HALF_OPEN) /* the peer completes the handshake */
			continue;
		err = i < REINJECT_RECORDS_MAX ? inject_record(&g, &q, data) : -ENOBUFS;
		lost.connections += err && q.kind == QUEUED_CONNECTION;
		lost.datagrams += err && q.kind != QUEUED_CONNECTION;
		lost.error = lost.error ?: err;
	}
	if (CPU_COUNT(&cpus))
		sched_setaffinity(0, sizeof(cpus), &cpus);
	return lost;
}
