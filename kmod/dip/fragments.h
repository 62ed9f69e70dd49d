/* SPDX-License-Identifier: GPL-2.0 */
/*
 * IP reassembly and refragmentation. Only the first fragment has the ports, and it may arrive last, so a
 * datagram is steered once it is complete.
 */
#ifndef DIP_FRAGMENTS_H
#define DIP_FRAGMENTS_H

#include "packet.h"

/*
 * Reassemble a fragment that was parsed with DIP_IN. NF_STOLEN means that it was queued. With NF_ACCEPT,
 * the packet is either the complete datagram, parsed again, or unchanged because the kernel cannot
 * reassemble such a packet here.
 */
unsigned int dip_reassemble(struct dip_packet *p);
/* Split the reassembled frame at skb->data into fragments for `dev`. On error, `out` is left empty. */
int dip_fragment(const struct dip_packet *p, const struct net_device *dev, struct sk_buff_head *out);

#endif
