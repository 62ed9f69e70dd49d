// SPDX-License-Identifier: GPL-2.0
/* Parses and builds IP and TCP headers. The input may come from another node, so everything is validated. */
#include "userland/lib/util/checksum.h"
#include "userland/streams/protocol/packet.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/virtio_net.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>
#include <string.h>

static_assert(PACKET_IP == sizeof(struct virtio_net_hdr) + ETH_HLEN,
	      "PACKET_IP must equal the virtio and Ethernet header sizes");

bool packet_is_v4(const struct loopback_pair *p)
{
	return IN6_IS_ADDR_V4MAPPED((const struct in6_addr *)p->from.addr);
}

static size_t read_v4(const char *at, size_t len, uint8_t protocol, struct loopback_pair *p)
{
	struct iphdr ip;
	size_t head;

	if (len < sizeof(ip))
		return 0;
	memcpy(&ip, at, sizeof(ip));
	head = ip.ihl * 4U;
	if (ip.version != 4 || ip.protocol != protocol || head < sizeof(ip) || ntohs(ip.tot_len) != len)
		return 0;
	memset(p->from.addr + 10, 0xff, 2);
	memset(p->to.addr + 10, 0xff, 2);
	memcpy(p->from.addr + 12, &ip.saddr, sizeof(ip.saddr));
	memcpy(p->to.addr + 12, &ip.daddr, sizeof(ip.daddr));
	return head;
}

static size_t read_v6(const char *at, size_t len, uint8_t protocol, struct loopback_pair *p)
{
	struct ip6_hdr ip;

	if (len < sizeof(ip))
		return 0;
	memcpy(&ip, at, sizeof(ip));
	if (ip.ip6_vfc >> 4 != 6 || ip.ip6_nxt != protocol || ntohs(ip.ip6_plen) != len - sizeof(ip))
		return 0;
	/* would be mistaken for IPv4 */
	if (IN6_IS_ADDR_V4MAPPED(&ip.ip6_src) || IN6_IS_ADDR_V4MAPPED(&ip.ip6_dst))
		return 0;
	memcpy(p->from.addr, &ip.ip6_src, sizeof(p->from.addr));
	memcpy(p->to.addr, &ip.ip6_dst, sizeof(p->to.addr));
	return sizeof(ip);
}

size_t packet_transport_offset(const char *data, size_t len, uint8_t protocol, struct loopback_pair *p)
{
	struct ethhdr eth;
	size_t head = 0;

	if (len <= PACKET_IP || len > PACKET_MAX)
		return 0;
	memcpy(&eth, data + PACKET_IP - sizeof(eth), sizeof(eth));
	if (eth.h_proto == htons(ETH_P_IP))
		head = read_v4(data + PACKET_IP, len - PACKET_IP, protocol, p);
	else if (eth.h_proto == htons(ETH_P_IPV6))
		head = read_v6(data + PACKET_IP, len - PACKET_IP, protocol, p);
	return head ? PACKET_IP + head : 0;
}

int packet_read(const char *data, size_t len, struct packet *out)
{
	struct tcphdr tcp;
	size_t head;

	*out = (struct packet){0};
	head = packet_transport_offset(data, len, IPPROTO_TCP, &out->pair);
	if (!head || len < head + sizeof(tcp))
		return -EPROTO;
	memcpy(&tcp, data + head, sizeof(tcp));
	head += tcp.th_off * 4U;
	if (len < head)
		return -EPROTO;
	out->pair.from.port = tcp.th_sport;
	out->pair.to.port = tcp.th_dport;
	out->flags = tcp.th_flags;
	out->size = (uint32_t)(len - head);
	out->next = ntohl(tcp.th_seq) + (uint32_t)(len - head) + !!(tcp.th_flags & TH_SYN) +
		    !!(tcp.th_flags & TH_FIN);
	out->seq = ntohl(tcp.th_seq);
	out->ack = ntohl(tcp.th_ack);
	return 0;
}

/* ---- building control segments ---- */

static size_t write_v4(const struct loopback_pair *p, uint8_t protocol, size_t payload, char *out)
{
	struct iphdr ip = {.version = 4,
			   .ihl = sizeof(ip) / 4,
			   .tot_len = htons((uint16_t)(sizeof(ip) + payload)),
			   .ttl = IPDEFTTL,
			   .protocol = protocol};

	memcpy(&ip.saddr, p->from.addr + 12, sizeof(ip.saddr));
	memcpy(&ip.daddr, p->to.addr + 12, sizeof(ip.daddr));
	ip.check = checksum_end(0, &ip, sizeof(ip));
	memcpy(out, &ip, sizeof(ip));
	return sizeof(ip);
}

static size_t write_v6(const struct loopback_pair *p, uint8_t protocol, size_t payload, char *out)
{
	struct ip6_hdr ip = {.ip6_plen = htons((uint16_t)payload), .ip6_nxt = protocol, .ip6_hlim = IPDEFTTL};

	ip.ip6_vfc = 6 << 4;
	memcpy(&ip.ip6_src, p->from.addr, sizeof(ip.ip6_src));
	memcpy(&ip.ip6_dst, p->to.addr, sizeof(ip.ip6_dst));
	memcpy(out, &ip, sizeof(ip));
	return sizeof(ip);
}

/* The checksum is left to the receiving kernel (NEEDS_CSUM), as for all loopback packets. */
size_t packet_write_head(const struct loopback_pair *p, uint8_t protocol, size_t payload, size_t sum_at,
			 char *out)
{
	bool four = packet_is_v4(p);
	struct ethhdr eth = {.h_proto = htons(four ? ETH_P_IP : ETH_P_IPV6)};
	size_t ip = (four ? write_v4 : write_v6)(p, protocol, payload, out + PACKET_IP);
	const struct virtio_net_hdr head = {.flags = VIRTIO_NET_HDR_F_NEEDS_CSUM,
					    .csum_start = (uint16_t)(ETH_HLEN + ip),
					    .csum_offset = (uint16_t)sum_at};

	memcpy(out, &head, sizeof(head));
	memcpy(out + sizeof(head), &eth, sizeof(eth));
	return PACKET_IP + ip;
}

size_t packet_write(const struct packet *p, char out[PACKET_SHORT])
{
	struct tcphdr tcp = {.th_sport = p->pair.from.port,
			     .th_dport = p->pair.to.port,
			     .th_seq = htonl(p->seq),
			     .th_ack = htonl(p->ack),
			     .th_off = sizeof(tcp) / 4,
			     .th_flags = p->flags};
	size_t at =
		packet_write_head(&p->pair, IPPROTO_TCP, sizeof(tcp), offsetof(struct tcphdr, th_sum), out);

	memcpy(out + at, &tcp, sizeof(tcp));
	return at + sizeof(tcp);
}

struct packet packet_reset(const struct packet *p)
{
	struct packet r = {.pair = {.from = p->pair.to, .to = p->pair.from}, .flags = TH_RST};

	if (p->flags & TH_ACK) {
		r.seq = p->ack;
	} else {
		r.ack = p->next;
		r.flags |= TH_ACK;
	}
	return r;
}

struct packet packet_probe(const struct loopback_pair *p, uint32_t far)
{
	return (struct packet){.pair = *p, .seq = far, .flags = TH_ACK};
}
