// SPDX-License-Identifier: GPL-2.0
#include "ckpt/sockets/inet/inject.h"

#include <errno.h>
#include <netinet/icmp6.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/ip_icmp.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <string.h>
#include <sys/socket.h>

#include "bpf/migrate/lo_block_mode.h"
#include "ckpt/sockets/sockopt.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/checksum.h"
#include "userland/lib/util/cleanup.h"

#define HOPS	   64
#define QUOTED_MAX 1280 /* ICMP quotes less than the minimum IPv6 MTU */

/* A packet is built from its end, by prepending. */
struct packet {
	uint8_t data[QUOTED_MAX + 128];
	size_t len;
	bool ipv4;
};

static const struct in6_addr localhost4 = {.s6_addr = {[10] = 0xff, [11] = 0xff, [12] = 127, [15] = 1}};

static uint8_t *front(struct packet *p)
{
	return p->data + sizeof(p->data) - p->len;
}

static void prepend(struct packet *p, const void *data, size_t len)
{
	p->len += len;
	if (len)
		memcpy(front(p), data, len);
}

static void prepend_ip(struct packet *p, const struct in6_addr *from, const struct in6_addr *to,
		       uint8_t protocol)
{
	const struct iphdr four = {.version = 4,
				   .ihl = sizeof(four) / 4,
				   .tot_len = htons((uint16_t)(sizeof(four) + p->len)),
				   .ttl = HOPS,
				   .protocol = protocol,
				   .saddr = from->s6_addr32[3],
				   .daddr = to->s6_addr32[3]};
	const struct ip6_hdr six = {.ip6_ctlun.ip6_un1 = {htonl(6U << 28), htons((uint16_t)p->len), protocol,
							  HOPS},
				    .ip6_src = *from,
				    .ip6_dst = *to};

	p->ipv4 ? prepend(p, &four, sizeof(four)) : prepend(p, &six, sizeof(six));
}

/* Stores the checksum at offset `at`. Only ICMP for IPv4 has no pseudo-header. */
static void set_checksum(struct packet *p, size_t at, const struct in6_addr *from, const struct in6_addr *to,
			 uint8_t protocol)
{
	size_t skip = p->ipv4 ? 12 : 0;
	uint32_t sum = 0;
	uint16_t check;

	if (protocol != IPPROTO_ICMP) {
		sum = checksum_add(protocol + (uint32_t)p->len, from->s6_addr + skip, 16 - skip);
		sum = checksum_add(sum, to->s6_addr + skip, 16 - skip);
	}
	check = checksum_end(sum, front(p), p->len);
	memcpy(front(p) + at, &check, sizeof(check));
}

/*
 * The packet is routed to localhost whatever its destination is, so that one for a VIP is not steered to
 * another node. The loopback interface delivers it without a second lookup.
 */
static int deliver(struct packet *p, size_t checksum, const struct in6_addr *from, const struct in6_addr *to,
		   uint8_t protocol)
{
	const struct sockaddr_in four = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
	const struct sockaddr_in6 six = {.sin6_family = AF_INET6, .sin6_addr = in6addr_loopback};
	_close_ int fd = socket(p->ipv4 ? AF_INET : AF_INET6, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW);

	if (fd < 0)
		return -errno;
	/* ssi-streams may still track a closed connection, and would take the packet. */
	sockopt_set(fd, SOL_SOCKET, SO_MARK, CRIU_MARK);
	set_checksum(p, checksum, from, to, protocol);
	prepend_ip(p, from, to, protocol);
	return sendto(fd, front(p), p->len, MSG_DONTWAIT, p->ipv4 ? (const void *)&four : (const void *)&six,
		      p->ipv4 ? sizeof(four) : sizeof(six)) < 0
		       ? -errno
		       : 0;
}

int inject_empty_tcp_segment(const struct ip_flow_endpoints *f, uint8_t flags, uint32_t seq, uint32_t ack)
{
	const struct tcphdr tcp = {.th_sport = f->remote.port,
				   .th_dport = f->local.port,
				   .th_seq = htonl(seq),
				   .th_ack = htonl(ack),
				   .th_off = sizeof(tcp) / 4,
				   .th_flags = flags};
	struct packet p = {.ipv4 = IN6_IS_ADDR_V4MAPPED(&f->remote.addr)};

	prepend(&p, &tcp, sizeof(tcp));
	return deliver(&p, offsetof(struct tcphdr, th_sum), &f->remote.addr, &f->local.addr, IPPROTO_TCP);
}

/* `p` holds the beginning of the flow's packet, from its transport header. */
static int inject_error(struct packet *p, const struct ip_flow_endpoints *f, const struct icmp_error *e,
			uint8_t protocol)
{
	const struct in6_addr *here = p->ipv4 ? &localhost4 : &in6addr_loopback;
	struct icmp6_hdr icmp = {.icmp6_type = e->type, .icmp6_code = e->code}; /* the same in IPv4 */

	icmp.icmp6_data32[0] = htonl(p->ipv4 && e->type == ICMP_PARAMETERPROB ? e->info << 24 : e->info);
	prepend_ip(p, &f->local.addr, &f->remote.addr, protocol);
	prepend(p, &icmp, sizeof(icmp));
	return deliver(p, offsetof(struct icmp6_hdr, icmp6_cksum),
		       IN6_IS_ADDR_UNSPECIFIED(&e->offender) ? here : &e->offender, here,
		       p->ipv4 ? IPPROTO_ICMP : IPPROTO_ICMPV6);
}

int inject_icmp_error_for_syn(const struct ip_flow_endpoints *f, const struct icmp_error *e, uint32_t seq)
{
	const struct tcphdr tcp = {
		.th_sport = f->local.port, .th_dport = f->remote.port, .th_seq = htonl(seq)};
	struct packet p = {.ipv4 = IN6_IS_ADDR_V4MAPPED(&f->remote.addr)};

	prepend(&p, &tcp, sizeof(tcp));
	return inject_error(&p, f, e, IPPROTO_TCP);
}

int inject_icmp_error_for_datagram(const struct ip_flow_endpoints *f, const struct icmp_error *e,
				   const void *data, size_t len)
{
	const struct udphdr udp = {.uh_sport = f->local.port,
				   .uh_dport = f->remote.port,
				   .uh_ulen = htons((uint16_t)(sizeof(udp) + len))};
	struct packet p = {.ipv4 = IN6_IS_ADDR_V4MAPPED(&f->remote.addr)};

	prepend(&p, data, len < QUOTED_MAX ? len : QUOTED_MAX);
	prepend(&p, &udp, sizeof(udp));
	return inject_error(&p, f, e, IPPROTO_UDP);
}

/* Where several messages cause an error, the table has one that UDP reports without IP_RECVERR. */
bool icmp_error_from_errno(int error, bool ipv4, struct icmp_error *e)
{
	static const struct {
		int error;
		bool ipv4;
		uint8_t type, code;
		uint32_t info;
	} causes[] = {
		{ECONNREFUSED, true, ICMP_DEST_UNREACH, ICMP_PORT_UNREACH, 0},
		{EHOSTUNREACH, true, ICMP_DEST_UNREACH, ICMP_HOST_ANO, 0},
		{ENETUNREACH, true, ICMP_DEST_UNREACH, ICMP_NET_ANO, 0},
		{EHOSTDOWN, true, ICMP_DEST_UNREACH, ICMP_HOST_UNKNOWN, 0},
		{ENONET, true, ICMP_DEST_UNREACH, ICMP_HOST_ISOLATED, 0},
		{ENOPROTOOPT, true, ICMP_DEST_UNREACH, ICMP_PROT_UNREACH, 0},
		{EOPNOTSUPP, true, ICMP_DEST_UNREACH, ICMP_SR_FAILED, 0},
		{EPROTO, true, ICMP_PARAMETERPROB, 0, 0},
		/* This MTU is no lower than any path's, so the kernel does not record it. */
		{EMSGSIZE, true, ICMP_DEST_UNREACH, ICMP_FRAG_NEEDED, UINT16_MAX},
		{ECONNREFUSED, false, ICMP6_DST_UNREACH, ICMP6_DST_UNREACH_NOPORT, 0},
		{EHOSTUNREACH, false, ICMP6_DST_UNREACH, ICMP6_DST_UNREACH_ADDR, 0},
		{ENETUNREACH, false, ICMP6_DST_UNREACH, ICMP6_DST_UNREACH_NOROUTE, 0},
		{EACCES, false, ICMP6_DST_UNREACH, ICMP6_DST_UNREACH_ADMIN, 0},
		{EPROTO, false, ICMP6_PARAM_PROB, 0, 0},
		{EMSGSIZE, false, ICMP6_PACKET_TOO_BIG, 0, INT32_MAX},
	};

	for (size_t i = 0; i < ARRAY_SIZE(causes); i++) {
		if (causes[i].error != error || causes[i].ipv4 != ipv4)
			continue;
		*e = (struct icmp_error){
			.type = causes[i].type, .code = causes[i].code, .info = causes[i].info};
		return true;
	}
	return false;
}
