// SPDX-License-Identifier: GPL-2.0
#include <linux/etherdevice.h>
#include <linux/if_arp.h>
#include <linux/netdevice.h>
#include <linux/netfilter_netdev.h>
#include <net/tcp.h>

#include "fragments.h"
#include "packet.h"

#define HEADERS 128u /* bytes to pull; covers the headers of almost all packets */

static void parse(struct dip_packet *p, enum dip_dir dir)
{
	bool check = !skb_is_gso(p->skb); /* a GSO packet may exceed the length in its headers */
	struct dip_cursor c = {
		.p = dip_frame(p),
		.end = skb_tail_pointer(p->skb),
		.left = dip_frame_len(p),
		.check = check,
		.out = dir == DIP_OUT,
	};

	memset(&p->flow, 0, sizeof(p->flow));
	dip_parse_at(&p->flow, &c);
	p->transport = c.p - dip_frame(p);
}

/*
 * Try to parse without pulling first. On egress a pull copies the headers, which are shared with TCP's
 * retransmit queue.
 */
void dip_read(struct dip_packet *p, enum dip_dir dir)
{
	parse(p, dir);
	if (p->flow.malformed && p->flow.malformed != DIP_R_NOT_IP && skb_is_nonlinear(p->skb) &&
	    dip_frame_pull(p, min(dip_frame_len(p), HEADERS)))
		parse(p, dir);
}

/* Push the Ethernet header, so that the frame starts at skb->data. */
static struct sk_buff *as_frame(struct dip_packet *p)
{
	skb_push_rcsum(p->skb, p->head);
	p->head = 0;
	return p->skb;
}

struct net_device *dip_other_device(const struct dip_packet *p, u32 ifindex)
{
	struct net_device *dev = dev_get_by_index_rcu(dev_net(p->skb->dev), ifindex);

	return dev && dev != p->skb->dev && dev->type == ARPHRD_ETHER ? dev : NULL;
}

/* The local stack always writes the MSS as the first option. */
void dip_lower_mss(struct dip_packet *p, u16 most)
{
	const struct tcphdr *syn = dip_tcp(p);
	struct tcphdr *th;
	__be16 *option;

	if (!syn || !syn->syn || syn->doff * 4 < sizeof(*th) + TCPOLEN_MSS ||
	    skb_ensure_writable(p->skb, p->transport + sizeof(*th) + TCPOLEN_MSS))
		return;
	th = (struct tcphdr *)(dip_frame(p) + p->transport);
	option = (__be16 *)(th + 1);
	if (option[0] != htons(TCPOPT_MSS << 8 | TCPOLEN_MSS) || ntohs(option[1]) <= most)
		return;
	inet_proto_csum_replace2(&th->check, p->skb, option[1], htons(most), false);
	option[1] = htons(most);
}

static void transmit(struct sk_buff *skb, struct net_device *dev)
{
	skb->dev = dev;
	skb_forward_csum(skb);
	skb_clear_tstamp(skb);
	nf_skip_egress(skb, true);
	dev_queue_xmit(skb);
}

unsigned int dip_transmit(struct dip_packet *p, struct net_device *dev)
{
	struct sk_buff *skb = as_frame(p);
	struct sk_buff_head fragments;

	if (likely(!p->fragment_size)) {
		transmit(skb, dev);
		return NF_STOLEN;
	}
	__skb_queue_head_init(&fragments);
	if (dip_fragment(p, dev, &fragments))
		return NF_DROP;
	consume_skb(skb);
	while ((skb = __skb_dequeue(&fragments)))
		transmit(skb, dev);
	return NF_STOLEN;
}

unsigned int dip_forward_frame(struct dip_packet *p, u32 vip, u16 node)
{
	struct net_device *dev;
	struct dip_hop hop;

	if (!dip_hop(dip_conf_of(p), vip, node, &hop) || skb_cow_head(p->skb, 0))
		return NF_DROP;
	dev = hop.tunnel ? dip_other_device(p, hop.tunnel) : p->skb->dev;
	if (!dev)
		return NF_DROP;
	memcpy(dip_frame(p), hop.to.mac, ETH_ALEN);
	memcpy(dip_frame(p) + ETH_ALEN, hop.from.mac, ETH_ALEN);
	/*
	 * As in bpf/datapath/forward.h, the mark lets the packet pass dip_tc_out. For a tunnel, clear the
	 * mark, because it would affect routing.
	 */
	p->skb->mark = hop.tunnel ? 0 : dip_conf_of(p)->mark;
	return dip_transmit(p, dev);
}

void dip_send_copy(const struct dip_packet *p, u32 vip, u16 node)
{
	struct dip_packet copy = *p;

	copy.skb = skb_clone(p->skb, GFP_ATOMIC);
	if (copy.skb && dip_forward_frame(&copy, vip, node) != NF_STOLEN)
		kfree_skb(copy.skb);
}

/* The hold queue accepts datagrams of any size, so a reassembled one is not fragmented again. */
unsigned int dip_enqueue(struct dip_packet *p)
{
	struct net_device *queue = dip_other_device(p, READ_ONCE(dip_conf_of(p)->hold_ifindex));

	if (!queue)
		return NF_DROP;
	transmit(as_frame(p), queue);
	return NF_STOLEN;
}

void dip_enqueue_copy(const struct dip_packet *p)
{
	struct dip_packet copy = *p;

	copy.skb = skb_clone(p->skb, GFP_ATOMIC);
	if (copy.skb && dip_enqueue(&copy) != NF_STOLEN)
		kfree_skb(copy.skb);
}

/* Go through the backlog queue, as the loopback device does, because the sender may hold a socket lock. */
unsigned int dip_inject_ingress(struct dip_packet *p, struct net_device *dev, u32 mark)
{
	struct sk_buff *skb = as_frame(p);

	if (____dev_forward_skb(dev, skb, false))
		return NF_STOLEN;
	skb->mark = mark;
	skb->protocol = eth_type_trans(skb, dev);
	skb_postpull_rcsum(skb, eth_hdr(skb), ETH_HLEN);
	netif_rx(skb);
	return NF_STOLEN;
}
