// SPDX-License-Identifier: GPL-2.0
#include "vips_frame.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/filter.h>
#include <net/if_arp.h>
#include <netinet/icmp6.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netpacket/packet.h>
#include <sys/socket.h>

#include <ssi/dip_steer.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/checksum.h"
#include "userland/lib/util/cleanup.h"

struct arp_frame {
	struct ether_header eth;
	struct arphdr arp;
	uint8_t sha[6], spa[4], tha[6], tpa[4];
} __attribute__((packed));

/* A neighbour solicitation or advertisement with at most one option. */
struct nd_frame {
	struct ether_header eth;
	struct ip6_hdr ip;
	uint8_t type, code;
	uint16_t check;
	uint32_t flags;
	uint8_t target[16];
	uint8_t opt, opt_len, opt_mac[6];
} __attribute__((packed));

#define PROBE_TEXT "netssi: does this VIP work?" /* explains the packet in captures */

struct probe4 {
	struct ether_header eth;
	struct iphdr ip;
	char text[sizeof(PROBE_TEXT)];
} __attribute__((packed));

struct probe6 {
	struct ether_header eth;
	struct ip6_hdr ip;
	char text[sizeof(PROBE_TEXT)];
} __attribute__((packed));

#define ND_OPTION (sizeof(struct nd_frame) - offsetof(struct nd_frame, opt))

static struct vips_frame frame_of(const void *data, size_t len)
{
	struct vips_frame f = {.len = len};

	memcpy(f.data, data, len);
	return f;
}

/* ---- ARP ---- */
static struct arp_frame arp_frame(uint16_t op, const struct ipaddr *target, const uint8_t from[6])
{
	struct arp_frame f = {
		.eth.ether_type = htons(ETHERTYPE_ARP),
		.arp = {htons(ARPHRD_ETHER), htons(ETHERTYPE_IP), 6, 4, htons(op)},
	};

	memset(f.eth.ether_dhost, 255, 6);
	memcpy(f.eth.ether_shost, from, 6);
	memcpy(f.sha, from, 6);
	memcpy(f.tpa, target->addr, 4);
	return f;
}

static const uint8_t *arp_owner(const struct arp_frame *f, const struct ipaddr *addr)
{
	return f->arp.ar_hrd == htons(ARPHRD_ETHER) && f->arp.ar_pro == htons(ETHERTYPE_IP) &&
			       !memcmp(f->spa, addr->addr, 4)
		       ? f->sha
		       : nullptr;
}

/* ---- neighbour discovery ---- */
/* The addresses directly precede the payload. With the length and protocol, they form the pseudo-header. */
static uint16_t nd_checksum(const struct nd_frame *f, size_t payload)
{
	return checksum_end(payload + IPPROTO_ICMPV6, &f->ip.ip6_src, 32 + payload);
}

static struct vips_frame nd_frame(struct nd_frame *f, const struct ipaddr *to, const uint8_t from[6],
				  bool option)
{
	size_t payload = sizeof(*f) - offsetof(struct nd_frame, type) - (option ? 0 : ND_OPTION);

	ipaddr_group_mac(to, f->eth.ether_dhost);
	memcpy(f->eth.ether_shost, from, 6);
	f->eth.ether_type = htons(ETHERTYPE_IPV6);
	f->ip.ip6_flow = htonl(6u << 28);
	f->ip.ip6_plen = htons(payload);
	f->ip.ip6_nxt = IPPROTO_ICMPV6;
	f->ip.ip6_hlim = 255;
	memcpy(&f->ip.ip6_dst, to->addr, 16);
	f->check = nd_checksum(f, payload);
	return frame_of(f, sizeof(*f) - (option ? 0 : ND_OPTION));
}

static struct vips_frame nd_probe(const struct ipaddr *addr, const uint8_t from[6])
{
	struct nd_frame f = {.type = ND_NEIGHBOR_SOLICIT};
	struct ipaddr group = ipaddr_solicited(addr);

	memcpy(f.target, addr->addr, 16);
	return nd_frame(&f, &group, from, false);
}

static struct vips_frame nd_announce(const struct ipaddr *addr, const uint8_t mac[6], const uint8_t from[6])
{
	static const struct ipaddr all_nodes = {DIP_INET6, {0xff, 0x02, [15] = 1}};
	struct nd_frame f = {.type = ND_NEIGHBOR_ADVERT,
			     .flags = ND_NA_FLAG_OVERRIDE,
			     .opt = ND_OPT_TARGET_LINKADDR,
			     .opt_len = 1};

	memcpy(&f.ip.ip6_src, addr->addr, 16);
	memcpy(f.target, addr->addr, 16);
	memcpy(f.opt_mac, mac, 6);
	return nd_frame(&f, &all_nodes, from, true);
}

/* Matches an advertisement for `addr`, or a solicitation sent from it. */
static const uint8_t *nd_owner(const struct nd_frame *f, const struct ipaddr *addr)
{
	bool tells = f->type == ND_NEIGHBOR_ADVERT && f->opt == ND_OPT_TARGET_LINKADDR &&
		     !memcmp(f->target, addr->addr, 16);
	bool asks = f->type == ND_NEIGHBOR_SOLICIT && f->opt == ND_OPT_SOURCE_LINKADDR &&
		    !memcmp(&f->ip.ip6_src, addr->addr, 16);

	return f->ip.ip6_nxt == IPPROTO_ICMPV6 && (tells || asks) ? f->opt_mac : nullptr;
}

/* ---- both families ---- */
struct vips_frame vips_frame_probe(const struct ipaddr *addr, const uint8_t from[6])
{
	struct arp_frame arp;

	if (addr->family == DIP_INET6)
		return nd_probe(addr, from);
	arp = arp_frame(ARPOP_REQUEST, addr, from);
	return frame_of(&arp, sizeof(arp));
}

struct vips_frame vips_frame_announce(const struct ipaddr *addr, const uint8_t mac[6], const uint8_t from[6],
				      bool answer)
{
	struct arp_frame arp;

	if (addr->family == DIP_INET6)
		return nd_announce(addr, mac, from);
	arp = arp_frame(answer ? ARPOP_REPLY : ARPOP_REQUEST, addr, from);
	memcpy(arp.sha, mac, 6);
	memcpy(arp.spa, addr->addr, 4);
	if (answer) /* Linux takes a reply as gratuitous only if both MACs are equal */
		memcpy(arp.tha, mac, 6);
	return frame_of(&arp, sizeof(arp));
}

const uint8_t *vips_frame_owner(const uint8_t *data, size_t len, const struct ipaddr *addr)
{
	if (addr->family == DIP_INET6)
		return len >= sizeof(struct nd_frame) ? nd_owner((const struct nd_frame *)data, addr)
						      : nullptr;
	return len >= sizeof(struct arp_frame) ? arp_owner((const struct arp_frame *)data, addr) : nullptr;
}

struct vips_frame vips_frame_resolve(const struct ipaddr *own, const struct ipaddr *addr,
				     const uint8_t from[6])
{
	struct nd_frame nd = {.type = ND_NEIGHBOR_SOLICIT, .opt = ND_OPT_SOURCE_LINKADDR, .opt_len = 1};
	struct arp_frame arp = arp_frame(ARPOP_REQUEST, addr, from);
	struct ipaddr group = ipaddr_solicited(addr);

	memcpy(arp.spa, own->addr, 4);
	if (addr->family == DIP_INET)
		return frame_of(&arp, sizeof(arp));
	memcpy(&nd.ip.ip6_src, own->addr, 16);
	memcpy(nd.target, addr->addr, 16);
	memcpy(nd.opt_mac, from, 6);
	return nd_frame(&nd, &group, from, true);
}

bool vips_frame_is_reply(const uint8_t *data, size_t len, const struct ipaddr *addr)
{
	if (!vips_frame_owner(data, len, addr) || data[0] & 1) /* an announcement is sent to all */
		return false;
	if (addr->family == DIP_INET6)
		return ((const struct nd_frame *)data)->type == ND_NEIGHBOR_ADVERT;
	return ((const struct arp_frame *)data)->arp.ar_op == htons(ARPOP_REPLY);
}

struct vips_frame vips_frame_reach(const struct ipaddr *own, const struct ipaddr *addr, const uint8_t from[6],
				   const uint8_t to[6])
{
	struct probe4 p4 = {.eth.ether_type = htons(ETHERTYPE_IP),
			    .ip = {.version = 4,
				   .ihl = 5,
				   .tot_len = htons(sizeof(p4) - ETH_HLEN),
				   .ttl = IPDEFTTL,
				   .protocol = DIP_PROTO_PROBE},
			    .text = PROBE_TEXT};
	struct probe6 p6 = {.eth.ether_type = htons(ETHERTYPE_IPV6), .text = PROBE_TEXT};
	struct vips_frame f;

	if (addr->family == DIP_INET) {
		memcpy(&p4.ip.saddr, own->addr, 4);
		memcpy(&p4.ip.daddr, addr->addr, 4);
		p4.ip.check = checksum_end(0, (const uint8_t *)&p4 + ETH_HLEN, sizeof(p4.ip));
		f = frame_of(&p4, sizeof(p4));
	} else {
		p6.ip.ip6_flow = htonl(6u << 28);
		p6.ip.ip6_plen = htons(sizeof(p6.text));
		p6.ip.ip6_nxt = DIP_PROTO_PROBE;
		p6.ip.ip6_hlim = IPDEFTTL;
		memcpy(&p6.ip.ip6_src, own->addr, 16);
		memcpy(&p6.ip.ip6_dst, addr->addr, 16);
		f = frame_of(&p6, sizeof(p6));
	}
	memcpy(f.data, to, ETH_ALEN);
	memcpy(f.data + ETH_ALEN, from, ETH_ALEN);
	return f;
}

/* ---- sockets ---- */
#define LOAD(size, offset)	 BPF_STMT(BPF_LD | (size) | BPF_ABS, offset)
#define IF_EQUAL(value, yes, no) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, yes, no)
#define ACCEPT			 BPF_STMT(BPF_RET | BPF_K, VIPS_FRAME_MAX)
#define REJECT			 BPF_STMT(BPF_RET | BPF_K, 0)
#define FILTER(code)		 (&(struct sock_fprog){ARRAY_SIZE(code), code})

static int packet_socket(uint16_t type, int ifindex, const struct sock_fprog *filter)
{
	struct sockaddr_ll at = {
		.sll_family = AF_PACKET, .sll_protocol = htons(type), .sll_ifindex = ifindex};
	/* Protocol 0 receives nothing until the socket is filtered and bound. */
	_close_ int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);

	if (fd < 0 || (filter && setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, filter, sizeof(*filter))) ||
	    bind(fd, (struct sockaddr *)&at, sizeof(at)) < 0)
		return -errno;
	return take_fd(fd);
}

int vips_frame_socket(uint8_t family, int ifindex)
{
	/* A busy interface carries much other IPv6 traffic. */
	struct sock_filter nd[] = {
		LOAD(BPF_B, offsetof(struct nd_frame, ip.ip6_nxt)),
		IF_EQUAL(IPPROTO_ICMPV6, 0, 4),
		LOAD(BPF_B, offsetof(struct nd_frame, type)),
		IF_EQUAL(ND_NEIGHBOR_SOLICIT, 1, 0),
		IF_EQUAL(ND_NEIGHBOR_ADVERT, 0, 1),
		ACCEPT,
		REJECT,
	};

	return family == DIP_INET6 ? packet_socket(ETHERTYPE_IPV6, ifindex, FILTER(nd))
				   : packet_socket(ETHERTYPE_ARP, ifindex, nullptr);
}

int vips_frame_reply_socket(const struct ipaddr *addr, int ifindex)
{
	struct sock_filter replies[] = {
		LOAD(BPF_H, offsetof(struct arp_frame, arp.ar_op)),
		IF_EQUAL(ARPOP_REPLY, 0, 3),
		LOAD(BPF_W, offsetof(struct arp_frame, spa)),
		IF_EQUAL(ntohl(ipaddr_dip(addr).a4), 0, 1),
		ACCEPT,
		REJECT,
	};

	return packet_socket(addr->family == DIP_INET ? ETHERTYPE_ARP : 0, ifindex, FILTER(replies));
}

int vips_frame_send(int fd, const struct vips_frame *f, int ifindex, uint32_t mark)
{
	struct sockaddr_ll to = {.sll_family = AF_PACKET, .sll_ifindex = ifindex};

	memcpy(&to.sll_protocol, f->data + offsetof(struct ether_header, ether_type),
	       sizeof(to.sll_protocol));
	if (setsockopt(fd, SOL_SOCKET, SO_MARK, &mark, sizeof(mark)) ||
	    sendto(fd, f->data, f->len, MSG_DONTWAIT, (struct sockaddr *)&to, sizeof(to)) < 0)
		return -errno;
	return 0;
}

int vips_frame_tap(int ifindex)
{
	struct sock_filter tests[] = {
		LOAD(BPF_W, SKF_AD_OFF + SKF_AD_PKTTYPE),
		IF_EQUAL(PACKET_OUTGOING, 12, 0),
		LOAD(BPF_H, offsetof(struct ether_header, ether_type)),
		IF_EQUAL(ETHERTYPE_ARP, 9, 0),
		IF_EQUAL(ETHERTYPE_IP, 0, 2),
		LOAD(BPF_B, offsetof(struct probe4, ip.protocol)),
		IF_EQUAL(DIP_PROTO_PROBE, 6, 7),
		IF_EQUAL(ETHERTYPE_IPV6, 0, 6),
		LOAD(BPF_B, offsetof(struct probe6, ip.ip6_nxt)),
		IF_EQUAL(DIP_PROTO_PROBE, 3, 0),
		IF_EQUAL(IPPROTO_ICMPV6, 0, 3),
		LOAD(BPF_B, offsetof(struct nd_frame, type)),
		IF_EQUAL(ND_NEIGHBOR_SOLICIT, 0, 1),
		ACCEPT,
		REJECT,
	};

	return packet_socket(ETH_P_ALL, ifindex, FILTER(tests));
}

union tapped {
	struct ether_header eth;
	struct probe4 p4;
	struct probe6 p6;
	struct arp_frame arp;
	struct nd_frame nd;
};

static bool is_probe(const union tapped *f)
{
	return f->eth.ether_type == htons(ETHERTYPE_IP) ||
	       (f->eth.ether_type == htons(ETHERTYPE_IPV6) && f->p6.ip.ip6_nxt == DIP_PROTO_PROBE);
}

/* Returns the destination of a probe, or the address that a resolution request asks for. */
static struct ipaddr target_of(const union tapped *f)
{
	if (f->eth.ether_type == htons(ETHERTYPE_ARP))
		return ipaddr_of(DIP_INET, f->arp.tpa);
	if (f->eth.ether_type == htons(ETHERTYPE_IP))
		return ipaddr_of(DIP_INET, &f->p4.ip.daddr);
	return is_probe(f) ? ipaddr_of(DIP_INET6, &f->p6.ip.ip6_dst) : ipaddr_of(DIP_INET6, f->nd.target);
}

unsigned int vips_frame_tap_read(int fd, const struct ipaddr *vip, const uint8_t from[6])
{
	unsigned int seen = 0;
	union tapped f;

	while (memset(&f, 0, sizeof(f)), recv(fd, &f, sizeof(f), MSG_DONTWAIT) >= 0) {
		struct ipaddr to = target_of(&f);
		bool for_vip = ipaddr_equal(&to, vip),
		     from_tester = !memcmp(f.eth.ether_shost, from, ETH_ALEN);

		if (is_probe(&f))
			seen |= for_vip ? TAP_PROBE : from_tester ? TAP_CONTROL : 0;
		else if (for_vip && from_tester)
			seen |= TAP_RESOLVE;
	}
	return seen;
}
