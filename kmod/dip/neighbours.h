/* SPDX-License-Identifier: GPL-2.0 */
/* ARP and neighbour discovery about cluster addresses: what this node says as the address, by dip_voice(), and hears of it. */
#ifndef DIP_NEIGHBOURS_H
#define DIP_NEIGHBOURS_H

#include "packet.h"

/* ARP, not read. Makes what came to the MAC that all share this machine's: the stack would not listen. */
void dip_arp_in(struct dip_packet *p);
unsigned int dip_arp_out(struct dip_packet *p);

/* Both with DIP_F_ND. Does another node tell where a cluster address is? The kernel would warn of a stranger that has it. */
bool dip_nd_of_other(struct dip_packet *p);
/* False: it is not about a cluster address. */
bool dip_nd_out(struct dip_packet *p, unsigned int *verdict);

#endif
