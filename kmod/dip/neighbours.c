// SPDX-License-Identifier: GPL-2.0
/*
 * ARP and neighbour discovery for VIPs. Only the payload is rewritten. The Ethernet source is left alone,
 * or switches would learn the shared MAC on one port.
 */
#include <linux/if_arp.h>
#include <net/checksum.h>
#include <net/ndisc.h>

#include "neighbours.h"

struct arp_frame {
	struct ethhdr eth;
	struct arphdr arp;
	u8 sender_mac[ETH_ALEN];
	__be32 sender;
	u8 target_mac[ETH_ALEN];
	__be32 target;
} __packed;

/* A neighbour discovery frame as the kernel builds it, without extension headers. Options follow. */
struct nd_frame {
	struct ethhdr eth;
	struct ipv6hdr ip;
	struct icmp6hdr icmp;
	struct in6_addr target;
} __packed;

struct nd_mac_option {
	u8 type, len;
	u8 mac[ETH_ALEN];
};

#define ND_OPTIONS 4 /* maximum number of options examined */

static bool has_lease(const struct dip_packet *p)
{
	return dip_lease_valid(dip_conf_of(p), get_jiffies_64());
}

static const union dip_addr *node_address(const struct dip_packet *p, const struct dip_vip *vip)
{
	return &dip_net_of(dip_conf_of(p), vip->index)->own;
}

static unsigned int count_verdict(const struct dip_packet *p, const struct dip_vip *vip,
				  enum dip_reason reason, unsigned int verdict)
{
	dip_count(p->maps, DIP_OUT, reason, vip->index);
	return verdict;
}

/* Write bytes into an outgoing frame. */
static int store(struct dip_packet *p, u32 at, const void *what, u32 len)
{
	return skb_ensure_writable(p->skb, at + len) ?: skb_store_bits(p->skb, at, what, len);
}

static const struct dip_vip *vip_of4(const struct dip_packet *p, __be32 addr)
{
	union dip_addr a = {.a64 = {}};

	a.a4 = addr;
	return dip_vip_find(&p->maps->tables, DIP_INET, &a);
}

static const struct arp_frame *arp_of(struct dip_packet *p)
{
	return dip_frame_pull(p, sizeof(struct arp_frame)) ? (void *)dip_frame(p) : NULL;
}

void dip_arp_in(struct dip_packet *p)
{
	const struct arp_frame *a = arp_of(p);
	const struct dip_vip *vip = a ? vip_of4(p, a->target) : NULL;

	if (vip && dip_mac_at(dip_frame(p)) == dip_mac(vip->word))
		p->skb->pkt_type = PACKET_HOST;
}

/* Requests are rewritten too, because their receivers cache the sender's MAC. */
unsigned int dip_arp_out(struct dip_packet *p)
{
	const struct arp_frame *a = arp_of(p);
	const struct dip_vip *vip;
	enum dip_voice voice;

	if (!a || a->arp.ar_hrd != htons(ARPHRD_ETHER) || a->arp.ar_pro != htons(ETH_P_IP) ||
	    a->arp.ar_hln != ETH_ALEN || a->arp.ar_pln != sizeof(a->sender))
		return NF_ACCEPT;
	vip = vip_of4(p, a->sender);
	if (!vip)
		return NF_ACCEPT;
	voice = dip_voice(vip, a->arp.ar_op == htons(ARPOP_REQUEST) && a->sender != a->target);
	if (voice == DIP_VOICE_NONE)
		return count_verdict(p, vip, DIP_R_TELLS_NOT, NF_DROP);
	if (voice == DIP_VOICE_NODE) {
		if (store(p, offsetof(struct arp_frame, sender), &node_address(p, vip)->a4,
			  sizeof(a->sender)))
			return NF_DROP;
		return count_verdict(p, vip, DIP_R_ASKS_AS_NODE, NF_ACCEPT);
	}
	if (!has_lease(p))
		return count_verdict(p, vip, DIP_R_ARP_LEASE, NF_DROP);
	if (voice == DIP_VOICE_FRONT)
		return count_verdict(p, vip, DIP_R_TELLS_FRONT, NF_ACCEPT);
	if (store(p, offsetof(struct arp_frame, sender_mac), vip->mac, ETH_ALEN))
		return NF_DROP;
	return count_verdict(p, vip, DIP_R_ARP_VIP, NF_ACCEPT);
}

/* Return the VIP that is a solicitation's source or an advertisement's target, or NULL. */
static const struct dip_vip *nd_find_vip(struct dip_packet *p, u8 *type)
{
	const struct nd_frame *nd;
	union dip_addr about;

	if (p->transport != offsetof(struct nd_frame, icmp) || !dip_frame_pull(p, sizeof(*nd)))
		return NULL;
	nd = (void *)dip_frame(p);
	*type = nd->icmp.icmp6_type;
	if (*type == NDISC_NEIGHBOUR_SOLICITATION)
		load_addr6(&about, dip_frame(p) + offsetof(struct nd_frame, ip.saddr));
	else if (*type == NDISC_NEIGHBOUR_ADVERTISEMENT)
		load_addr6(&about, dip_frame(p) + offsetof(struct nd_frame, target));
	else
		return NULL;
	return dip_vip_find(&p->maps->tables, DIP_INET6, &about);
}

/*
 * Return the frame offset of the option of this type and make it linear. Returns 0 if the option is absent.
 */
static u32 nd_option(struct dip_packet *p, u8 type)
{
	u32 at = sizeof(struct nd_frame);

	for (int i = 0; i < ND_OPTIONS && dip_frame_pull(p, at + sizeof(struct nd_mac_option)); i++) {
		const struct nd_mac_option *option = (void *)dip_frame(p) + at;

		if (option->type == type)
			return at;
		at += option->len * 8;
	}
	return 0;
}

bool dip_nd_from_peer(struct dip_packet *p)
{
	u8 type;
	const struct dip_vip *vip = nd_find_vip(p, &type);
	u32 at = vip && type == NDISC_NEIGHBOUR_ADVERTISEMENT ? nd_option(p, ND_OPT_TARGET_LL_ADDR) : 0;
	struct dip_peer told = {.word = 0};

	if (!at)
		return false;
	memcpy(told.mac, dip_frame(p) + at + offsetof(struct nd_mac_option, mac), ETH_ALEN);
	return dip_is_cluster_mac(dip_conf_of(p), vip, told.word);
}

/*
 * Like store(), but also update the ICMPv6 checksum. `pseudo` is true if the bytes are part of the IP
 * header.
 */
static int nd_store(struct dip_packet *p, u32 at, const u8 *what, u32 len, bool pseudo)
{
	__sum16 *sum;

	if (skb_ensure_writable(p->skb, max_t(u32, at + len, sizeof(struct nd_frame))))
		return -ENOMEM;
	sum = (__sum16 *)(dip_frame(p) + offsetof(struct nd_frame, icmp.icmp6_cksum));
	for (u32 i = 0; i < len; i += 2)
		inet_proto_csum_replace2(sum, p->skb, load_be16(dip_frame(p) + at + i), load_be16(what + i),
					 pseudo);
	return store(p, at, what, len);
}

static unsigned int nd_rewrite(struct dip_packet *p, const struct dip_vip *vip, bool asks)
{
	enum dip_voice voice = dip_voice(vip, asks);
	u32 at;

	if (voice == DIP_VOICE_NONE)
		return count_verdict(p, vip, DIP_R_TELLS_NOT, NF_DROP);
	if (voice == DIP_VOICE_NODE) {
		if (nd_store(p, offsetof(struct nd_frame, ip.saddr), node_address(p, vip)->a8,
			     sizeof(struct in6_addr), true))
			return NF_DROP;
		return count_verdict(p, vip, DIP_R_ASKS_AS_NODE, NF_ACCEPT);
	}
	if (!has_lease(p))
		return count_verdict(p, vip, DIP_R_ND_LEASE, NF_DROP);
	if (voice == DIP_VOICE_FRONT)
		return count_verdict(p, vip, DIP_R_TELLS_FRONT, NF_ACCEPT);
	at = nd_option(p, asks ? ND_OPT_SOURCE_LL_ADDR : ND_OPT_TARGET_LL_ADDR);
	if (at && nd_store(p, at + offsetof(struct nd_mac_option, mac), vip->mac, ETH_ALEN, false))
		return NF_DROP;
	return count_verdict(p, vip, DIP_R_ND_VIP, NF_ACCEPT);
}

bool dip_nd_out(struct dip_packet *p, unsigned int *verdict)
{
	u8 type;
	const struct dip_vip *vip = nd_find_vip(p, &type);

	if (vip)
		*verdict = nd_rewrite(p, vip, type == NDISC_NEIGHBOUR_SOLICITATION);
	return vip;
}
