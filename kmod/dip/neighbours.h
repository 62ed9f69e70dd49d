/* SPDX-License-Identifier: GPL-2.0 */
/*
 * ARP and neighbour discovery for VIPs: rewrite outgoing messages as dip_voice() specifies, and filter
 * incoming ones.
 */
#ifndef DIP_NEIGHBOURS_H
#define DIP_NEIGHBOURS_H

#include "packet.h"

/*
 * These take an unparsed ARP packet. dip_arp_in() marks a frame to the shared MAC as PACKET_HOST, or the
 * stack would ignore it.
 */
void dip_arp_in(struct dip_packet *p);
unsigned int dip_arp_out(struct dip_packet *p);

/*
 * The following functions take a packet with DIP_F_ND. This one returns true if another cluster node
 * advertises a VIP, which the kernel would report as a duplicate address.
 */
bool dip_nd_from_peer(struct dip_packet *p);
/* Returns false, without setting *verdict, if the message does not concern a VIP. */
bool dip_nd_out(struct dip_packet *p, unsigned int *verdict);

#endif
