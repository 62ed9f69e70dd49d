// SPDX-License-Identifier: GPL-2.0
/*
 * IP reassembly and refragmentation. Fragments are kept in the kernel's own queues, subject to their memory
 * and time limits (net.ipv4.ipfrag_*, net.netfilter.nf_conntrack_frag6_*). Those queues hold no pointers
 * into this module.
 */
#include <linux/if_vlan.h>
#include <net/dst.h>
#include <net/ip.h>
#include <net/ipv6.h>
#include <net/netfilter/ipv6/nf_defrag_ipv6.h>

#include "fragments.h"

/*
 * Defragmentation user IDs. They differ per direction and from the kernel's own IDs, which are small
 * numbers.
 */
#define USER_IN	 0x64697000
#define USER_OUT 0x64697001

/* Leave a corrupt header for the stack to drop, because reassembly would recompute its checksum. */
static bool can_reassemble(const struct dip_packet *p)
{
	const u8 *ip = dip_frame(p) + ETH_HLEN;

	if (p->flow.malformed || skb_is_gso(p->skb) || (p->head && p->head != ETH_HLEN) ||
	    ether_is_tag(load_u16(ip - 2)))
		return false;
	if (p->flow.family == DIP_INET6)
		return IS_ENABLED(CONFIG_NF_DEFRAG_IPV6);
	return ip + (ip[0] & 15) * 4 <= skb_tail_pointer(p->skb) && !ip_fast_csum(ip, ip[0] & 15);
}

static unsigned int reassemble4(struct dip_packet *p, u32 user)
{
	struct sk_buff *skb = p->skb;

	if (pskb_trim_rcsum(skb, ntohs(ip_hdr(skb)->tot_len)))
		return NF_DROP;
	skb_set_transport_header(skb, ip_hdrlen(skb));
	memset(IPCB(skb), 0, sizeof(*IPCB(skb)));
	if (ip_defrag(dev_net(skb->dev), skb, user))
		return NF_STOLEN;
	p->fragment_size = IPCB(skb)->frag_max_size;
	return NF_ACCEPT;
}

static unsigned int reassemble6(struct dip_packet *p, u32 user)
{
#if IS_ENABLED(CONFIG_NF_DEFRAG_IPV6)
	struct sk_buff *skb = p->skb;
	int err;

	if (pskb_trim_rcsum(skb, sizeof(struct ipv6hdr) + ntohs(ipv6_hdr(skb)->payload_len)))
		return NF_DROP;
	memset(IP6CB(skb), 0, sizeof(*IP6CB(skb)));
	err = nf_ct_frag6_gather(dev_net(skb->dev), skb, user);
	if (err)
		return err == -EINPROGRESS ? NF_STOLEN : NF_DROP;
	p->fragment_size = IP6CB(skb)->frag_max_size;
	p->fragment_id = (__force __be32)p->flow.frag_id;
#endif
	return NF_ACCEPT;
}

/* Make an outgoing skb look like a received one. */
static void as_received(struct sk_buff *skb)
{
	skb_orphan(skb);
	skb_dst_drop(skb);
	nf_reset_ct(skb);
	skb_reset_mac_header(skb);
	skb_pull_rcsum(skb, ETH_HLEN);
	skb_reset_network_header(skb);
	skb_reset_mac_len(skb);
}

unsigned int dip_reassemble(struct dip_packet *p)
{
	u32 user = p->head ? USER_IN : USER_OUT;
	unsigned int verdict;

	if (!can_reassemble(p))
		return NF_ACCEPT;
	/* do not queue zero-copy pages that a sender waits for */
	if (skb_orphan_frags_rx(p->skb, GFP_ATOMIC))
		return NF_DROP;
	if (user == USER_OUT)
		as_received(p->skb);
	verdict = p->flow.family == DIP_INET ? reassemble4(p, user) : reassemble6(p, user);
	if (verdict != NF_ACCEPT)
		return verdict;
	if (user == USER_OUT)
		skb_push_rcsum(p->skb, ETH_HLEN);
	skb_clear_hash(p->skb);
	dip_read(p, DIP_IN);
	return NF_ACCEPT;
}

/* ---- refragmentation ---- */
struct cut {
	u32 headers; /* bytes of the frame that each fragment repeats */
	u32 added;   /* IPv6: size of the fragment header that follows them */
	u32 next_at; /* IPv6: frame offset of the nexthdr field that precedes it */
};

static int get_fragment_layout(const struct dip_packet *p, struct cut *cut)
{
	u8 *next;
	int len;

	if (p->flow.family == DIP_INET) {
		*cut = (struct cut){.headers = ETH_HLEN + ip_hdrlen(p->skb)};
		return 0;
	}
	len = ip6_find_1stfragopt(p->skb, &next);
	if (len < 0)
		return len;
	*cut = (struct cut){ETH_HLEN + len, sizeof(struct frag_hdr), next - p->skb->data};
	return 0;
}

static void set_fragment_header4(struct sk_buff *skb, u32 offset, bool more)
{
	struct iphdr *ip = ip_hdr(skb);

	ip->tot_len = htons(skb->len - ETH_HLEN);
	ip->frag_off = htons(offset / 8 | (more ? IP_MF : 0));
	ip_send_check(ip);
}

static void set_fragment_header6(struct sk_buff *skb, const struct cut *cut, __be32 id, u32 offset, bool more)
{
	struct frag_hdr header = {
		.nexthdr = skb->data[cut->next_at],
		.frag_off = htons(offset | (more ? IP6_MF : 0)),
		.identification = id,
	};

	memcpy(skb->data + cut->headers, &header, sizeof(header));
	skb->data[cut->next_at] = NEXTHDR_FRAGMENT;
	ipv6_hdr(skb)->payload_len = htons(skb->len - ETH_HLEN - sizeof(struct ipv6hdr));
}

static struct sk_buff *build_fragment(const struct dip_packet *p, const struct net_device *dev,
				      const struct cut *cut, u32 offset, u32 len)
{
	u32 size = cut->headers + cut->added + len;
	bool more = cut->headers + offset + len < p->skb->len;
	struct sk_buff *skb = alloc_skb(LL_RESERVED_SPACE(dev) + size + dev->needed_tailroom, GFP_ATOMIC);

	if (!skb)
		return NULL;
	skb_reserve(skb, LL_RESERVED_SPACE(dev));
	skb_put(skb, size);
	if (skb_copy_bits(p->skb, 0, skb->data, cut->headers) ||
	    skb_copy_bits(p->skb, cut->headers + offset, skb->data + size - len, len)) {
		kfree_skb(skb);
		return NULL;
	}
	skb_reset_mac_header(skb);
	skb_set_network_header(skb, ETH_HLEN);
	skb->protocol = p->skb->protocol;
	skb->priority = p->skb->priority;
	__vlan_hwaccel_copy_tag(skb, p->skb);
	if (p->flow.family == DIP_INET)
		set_fragment_header4(skb, offset, more);
	else
		set_fragment_header6(skb, cut, p->fragment_id, offset, more);
	return skb;
}

/* Fragments are no larger than the original ones, because the sender may know of a smaller path MTU. */
int dip_fragment(const struct dip_packet *p, const struct net_device *dev, struct sk_buff_head *out)
{
	int room, left, err;
	struct cut cut;

	err = get_fragment_layout(p, &cut);
	if (err)
		return err;
	room = round_down(
		(int)(min(p->fragment_size, READ_ONCE(dev->mtu)) + ETH_HLEN - cut.headers - cut.added), 8);
	left = p->skb->len - cut.headers;
	if (room <= 0)
		return -EMSGSIZE;
	for (int offset = 0; offset < left; offset += room) {
		struct sk_buff *skb = build_fragment(p, dev, &cut, offset, min(room, left - offset));

		if (!skb) {
			__skb_queue_purge(out);
			return -ENOMEM;
		}
		__skb_queue_tail(out, skb);
	}
	return 0;
}
