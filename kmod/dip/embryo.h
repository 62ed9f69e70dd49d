/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Connections of a listener that came to this node before its program had accepted them, or before the peer had confirmed
 * them (struct dip_embryo). The peer's next segment carries a request to the listener, as if it answered a SYN cookie.
 */
#ifndef DIP_EMBRYO_H
#define DIP_EMBRYO_H

#include "packet.h"

#if defined(SSI_TCP_TAKES_REQUESTS) && defined(CONFIG_SYN_COOKIES)
#define DIP_EMBRYOS_BEGIN 1
/* A packet that was accepted for this node, and read. NF_DROP: it comes again when its connection is there. */
unsigned int dip_embryo(struct dip_packet *p);
/* Does the packet acknowledge the handshake of one? */
bool dip_embryo_is_confirmed(const struct dip_packet *p);
#else
#define DIP_EMBRYOS_BEGIN 0
static inline unsigned int dip_embryo(struct dip_packet *p)
{
	return NF_ACCEPT;
}

static inline bool dip_embryo_is_confirmed(const struct dip_packet *p)
{
	return false;
}
#endif

#endif
