/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restore the pending connections (struct dip_pending_conn) of a migrated listener: those that the program had
 * not accepted yet or whose handshake was incomplete. A request socket is attached to the peer's next
 * segment, which the listener then handles like the ACK of a SYN cookie.
 */
#ifndef DIP_PENDING_CONN_H
#define DIP_PENDING_CONN_H

#include "packet.h"

#if defined(SSI_TCP_TAKES_REQUESTS) && defined(CONFIG_SYN_COOKIES)
#define DIP_PENDING_BEGIN 1
/*
 * Handle a parsed packet that this node has accepted. Returns NF_DROP if the connection cannot be created
 * yet; the peer will retransmit.
 */
unsigned int dip_pending_conn(struct dip_packet *p);
/* Return true if the packet acknowledges the SYN-ACK of a pending connection. */
bool dip_pending_is_confirmed(const struct dip_packet *p);
#else
#define DIP_PENDING_BEGIN 0
static inline unsigned int dip_pending_conn(struct dip_packet *p)
{
	return NF_ACCEPT;
}

static inline bool dip_pending_is_confirmed(const struct dip_packet *p)
{
	return false;
}
#endif

#endif
