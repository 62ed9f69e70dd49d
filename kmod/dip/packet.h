/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parse, forward, queue and loop back packets in a hook. All functions run under RCU with BH disabled. A
 * function that returns a netfilter verdict has consumed the packet if and only if the verdict is
 * NF_STOLEN.
 */
#ifndef DIP_PACKET_H
#define DIP_PACKET_H

#include <linux/netfilter.h>
#include <linux/skbuff.h>
#include <linux/tcp.h>

#include <ssi/dip_front.h>
#include <ssi/dip_parse.h>

#include "maps.h"

struct dip_packet {
	struct sk_buff *skb;
	const struct dip_maps *maps;
	struct dip_flow flow;
	u32 head;	   /* frame bytes before skb->data: the Ethernet header on ingress, else 0 */
	u32 transport;	   /* frame offset of the transport header */
	u32 fragment_size; /* if reassembled, the IP length of the largest fragment; else 0 */
	__be32 fragment_id;
};

static __always_inline u8 *dip_frame(const struct dip_packet *p)
{
	return p->skb->data - p->head;
}

static __always_inline u32 dip_frame_len(const struct dip_packet *p)
{
	return p->skb->len + p->head;
}

/* Make the first `len` bytes of the frame linear. Returns false on failure. */
static inline bool dip_frame_pull(struct dip_packet *p, u32 len)
{
	return len <= p->head || pskb_may_pull(p->skb, len - p->head);
}

static __always_inline const struct dip_conf *dip_conf_of(const struct dip_packet *p)
{
	return p->maps->tables.conf;
}

/*
 * Return true if the packet was already steered, and then released from the hold queue or looped back from
 * egress.
 */
static __always_inline bool dip_is_marked(const struct dip_packet *p)
{
	return unlikely(p->skb->mark) && p->skb->mark == dip_conf_of(p)->mark;
}

/*
 * Parse the packet into p->flow and p->transport. `dir` says whether the VIP is the destination or the
 * source.
 */
void dip_read(struct dip_packet *p, enum dip_dir dir);

/*
 * Return the TCP header of a parsed, unfragmented segment, or NULL. The options need not be linear. The
 * pointer is valid until the next pull.
 */
static inline const struct tcphdr *dip_tcp(const struct dip_packet *p)
{
	const struct dip_flow *f = &p->flow;

	if (f->proto != DIP_PROTO_TCP || f->malformed || f->flags & (DIP_F_FRAG | DIP_F_ERROR))
		return NULL;
	return (const struct tcphdr *)(dip_frame(p) + p->transport);
}

/*
 * Look up an Ethernet device in the packet's namespace. Returns NULL if there is none or it is the packet's
 * current device.
 */
struct net_device *dip_other_device(const struct dip_packet *p, u32 ifindex);
/* Clamp the MSS option of a parsed SYN from the local stack. */
void dip_lower_mss(struct dip_packet *p, u16 most);

/* Forward the packet, or a copy of it, to another node on the network of the given VIP. */
unsigned int dip_forward_frame(struct dip_packet *p, u32 vip, u16 node);
void dip_send_copy(const struct dip_packet *p, u32 vip, u16 node);
/* Transmit on a device, skipping its netfilter hooks. A reassembled packet is fragmented again. */
unsigned int dip_transmit(struct dip_packet *p, struct net_device *dev);
/* Put the packet, or a copy of it, into the hold queue. */
unsigned int dip_enqueue(struct dip_packet *p);
void dip_enqueue_copy(const struct dip_packet *p);
/* Inject the packet with the given mark as if the device had received it. */
unsigned int dip_inject_ingress(struct dip_packet *p, struct net_device *dev, u32 mark);

#endif
