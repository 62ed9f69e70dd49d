/* SPDX-License-Identifier: GPL-2.0 */
/* Only the first fragment of a datagram has its ports, and it may come last: a datagram is decided when it is whole. */
#ifndef DIP_FRAGMENTS_H
#define DIP_FRAGMENTS_H

#include "packet.h"

/*
 * Takes a fragment that was read with DIP_IN. NF_STOLEN: it waits for the others. NF_ACCEPT: the packet is now the whole
 * datagram, and was read again; or it is as it was, for the kernel does not reassemble its like here.
 */
unsigned int dip_reassemble(struct dip_packet *p);
/* The fragments of a reassembled frame at skb->data, for this device: all of them, or an error and none. */
int dip_fragment(const struct dip_packet *p, const struct net_device *dev, struct sk_buff_head *out);

#endif
