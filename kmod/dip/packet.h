/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A packet in a hook, and the ways on for it. Everything that takes one runs under RCU with BH off. What returns a verdict of
 * netfilter has consumed the packet when that is NF_STOLEN, and else has not.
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
	u32 head;      /* bytes of the frame before skb->data: on the way in its Ethernet header, else 0 */
	u32 transport; /* where in the frame the transport header is */
	u32 fragment_size; /* it was reassembled of fragments of at most so many bytes of IP; 0: it was not */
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

/* Are so many bytes of the frame linear, now? */
static inline bool dip_frame_pull(struct dip_packet *p, u32 len)
{
	return len <= p->head || pskb_may_pull(p->skb, len - p->head);
}

static __always_inline const struct dip_conf *dip_conf_of(const struct dip_packet *p)
{
	return p->maps->tables.conf;
}

/* Was it decided before, and given back by the hold queue or turned round on its way out? */
static __always_inline bool dip_is_marked(const struct dip_packet *p)
{
	return unlikely(p->skb->mark) && p->skb->mark == dip_conf_of(p)->mark;
}

/* Fills flow and transport. dir says on which side the cluster address is. */
void dip_read(struct dip_packet *p, enum dip_dir dir);

/* The header of a segment that was read and is whole, without its options; else NULL. Until the next pull. */
static inline const struct tcphdr *dip_tcp(const struct dip_packet *p)
{
	const struct dip_flow *f = &p->flow;

	if (f->proto != DIP_PROTO_TCP || f->malformed || f->flags & (DIP_F_FRAG | DIP_F_ERROR))
		return NULL;
	return (const struct tcphdr *)(dip_frame(p) + p->transport);
}

/* An Ethernet device of the packet's namespace that is not the one it is on, or NULL. */
struct net_device *dip_other_device(const struct dip_packet *p, u32 ifindex);
/* Of a SYN of this node's stack, which was read. */
void dip_lower_mss(struct dip_packet *p, u16 most);

/* To another node, by the network of this cluster address: the packet, or a copy. */
unsigned int dip_send_on(struct dip_packet *p, u32 vip, u16 node);
void dip_send_copy(const struct dip_packet *p, u32 vip, u16 node);
/* Out of a device, past its netfilter hooks; as fragments when it came so. */
unsigned int dip_transmit(struct dip_packet *p, struct net_device *dev);
/* Into the hold queue: the packet, or a copy. */
unsigned int dip_enqueue(struct dip_packet *p);
void dip_enqueue_copy(const struct dip_packet *p);
/* As if the device had received it, with this mark. */
unsigned int dip_turn_in(struct dip_packet *p, struct net_device *dev, u32 mark);

#endif
