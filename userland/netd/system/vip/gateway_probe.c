// SPDX-License-Identifier: GPL-2.0
#include "gateway_probe.h"

#include <assert.h>
#include <errno.h>
#include <linux/filter.h>
#include <netinet/icmp6.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/ip_icmp.h>
#include <netpacket/packet.h>
#include <sys/socket.h>

#include <ssi/dip_steer.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/checksum.h"
#include "userland/lib/util/cleanup.h"

#define TEXT "netssi: gateway test" /* explains the packet in captures */

/* All kinds have the layout of an echo request, so that one filter matches them. */
struct payload {
	uint8_t type, code;
	uint16_t check, id, sequence;
	uint32_t nonce;
	uint8_t kind, number;
	char text[sizeof(TEXT) + 1];
};

static_assert(ETH_HLEN + sizeof(struct ip6_hdr) + sizeof(struct payload) <= VIPS_FRAME_MAX,
	      "a probe must fit");

static size_t payload_offset(const struct gateway_prober *p)
{
	return ETH_HLEN + (p->vip.family == DIP_INET ? sizeof(struct iphdr) : sizeof(struct ip6_hdr));
}

static bool is_echo(unsigned int kind)
{
	return kind == PROBE_ECHO || kind == PROBE_ECHO_CONTROL;
}

static void put_ipv4(uint8_t *at, const struct ipaddr *from, const struct ipaddr *to, struct payload *body)
{
	struct iphdr ip = {.version = 4,
			   .ihl = 5,
			   .tot_len = htons(sizeof(ip) + sizeof(*body)),
			   .ttl = IPDEFTTL,
			   .protocol = is_echo(body->kind) ? IPPROTO_ICMP : DIP_PROTO_PROBE};

	memcpy(&ip.saddr, from->addr, 4);
	memcpy(&ip.daddr, to->addr, 4);
	ip.check = checksum_end(0, &ip, sizeof(ip));
	memcpy(at, &ip, sizeof(ip));
	body->type = ICMP_ECHO;
	body->check = checksum_end(0, body, sizeof(*body));
}

static void put_ipv6(uint8_t *at, const struct ipaddr *from, const struct ipaddr *to, struct payload *body)
{
	struct ip6_hdr ip = {};
	uint32_t sum =
		checksum_add(checksum_add(sizeof(*body) + IPPROTO_ICMPV6, from->addr, 16), to->addr, 16);

	ip.ip6_flow = htonl(6u << 28);
	ip.ip6_plen = htons(sizeof(*body));
	ip.ip6_nxt = is_echo(body->kind) ? IPPROTO_ICMPV6 : DIP_PROTO_PROBE;
	ip.ip6_hlim = IPDEFTTL;
	memcpy(&ip.ip6_src, from->addr, 16);
	memcpy(&ip.ip6_dst, to->addr, 16);
	memcpy(at, &ip, sizeof(ip));
	body->type = ICMP6_ECHO_REQUEST;
	body->check = checksum_end(sum, body, sizeof(*body));
}

struct vips_frame gateway_probe_frame(const struct gateway_prober *p, enum gateway_probe_kind kind,
				      const struct ipaddr *gateway, const uint8_t mac[6], uint8_t number)
{
	const struct ipaddr *from = kind == PROBE_ROUTED_CONTROL || kind == PROBE_ECHO ? &p->vip : &p->own;
	const struct ipaddr *to = is_echo(kind) ? gateway : kind == PROBE_ROUTED ? &p->vip : &p->own;
	struct payload body = {.id = (uint16_t)p->nonce,
			       .nonce = htonl(p->nonce),
			       .kind = kind,
			       .number = number,
			       .text = TEXT};
	struct ether_header eth = {.ether_type = htons(p->vip.family == DIP_INET ? ETH_P_IP : ETH_P_IPV6)};
	struct vips_frame f = {.len = payload_offset(p) + sizeof(body)};

	memcpy(eth.ether_dhost, mac, ETH_ALEN);
	memcpy(eth.ether_shost, p->mac, ETH_ALEN);
	memcpy(f.data, &eth, ETH_HLEN);
	(p->vip.family == DIP_INET ? put_ipv4 : put_ipv6)(f.data + ETH_HLEN, from, to, &body);
	memcpy(f.data + payload_offset(p), &body, sizeof(body));
	return f;
}

unsigned int gateway_probe_parse(const struct gateway_prober *p, const uint8_t *data, size_t len,
				 uint8_t *number)
{
	size_t source = ETH_HLEN + (p->vip.family == DIP_INET ? offsetof(struct iphdr, saddr)
							      : offsetof(struct ip6_hdr, ip6_src));
	struct payload body;

	/* A switch that reflects a frame proves nothing about the gateway. */
	if (len < payload_offset(p) + sizeof(body) || !memcmp(data + ETH_ALEN, p->mac, ETH_ALEN))
		return 0;
	memcpy(&body, data + payload_offset(p), sizeof(body));
	if (ntohl(body.nonce) != p->nonce)
		return 0;
	*number = body.number;
	/*
	 * A gateway that translates the source can do so for only one node's probes to the VIP, because they
	 * have no ports. Its control must therefore not count against it.
	 */
	if (body.kind == PROBE_ROUTED_CONTROL)
		return memcmp(data + source, p->vip.addr, ipaddr_len(&p->vip)) ? 0 : body.kind;
	return body.kind == PROBE_ROUTED || is_echo(body.kind) ? body.kind : 0;
}

int gateway_probe_open(const struct gateway_prober *p, int ifindex)
{
	struct sock_filter code[] = {
		BPF_STMT(BPF_LD | BPF_W | BPF_ABS, payload_offset(p) + offsetof(struct payload, nonce)),
		BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, p->nonce, 0, 1),
		BPF_STMT(BPF_RET | BPF_K, VIPS_FRAME_MAX),
		BPF_STMT(BPF_RET | BPF_K, 0),
	};
	struct sock_fprog filter = {ARRAY_SIZE(code), code};
	struct sockaddr_ll at = {
		.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL), .sll_ifindex = ifindex};
	_close_ int fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int on = 1;

	/* Without PACKET_IGNORE_OUTGOING, the kernel would clone every packet that the node sends. */
	if (fd < 0 || setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) ||
	    setsockopt(fd, SOL_PACKET, PACKET_IGNORE_OUTGOING, &on, sizeof(on)) ||
	    bind(fd, (struct sockaddr *)&at, sizeof(at)))
		return -errno;
	return take_fd(fd);
}
