/* SPDX-License-Identifier: GPL-2.0 */
/*
 * TCP ports that expect a listener (DIP_SLOT_EXPECTED). The data paths drop the reset with which the stack refuses a
 * connection, so the client repeats its SYN. Unlike a check of the SYN, this cannot race with the listener's close.
 * A reset to the node's own address passes no hook, so the SYN of a local client is checked as well.
 */
#ifndef SSI_DIP_EXPECTED_H
#define SSI_DIP_EXPECTED_H

#include <ssi/dip_steer.h>

#define DIP_TCP_RST_ACK 0x14

DIP_INLINE int dip_expects_listener(const struct dip_tables *t, const struct dip_flow *f, __u32 vip)
{
	return f->proto == DIP_PROTO_TCP && !(f->flags & (DIP_F_FRAG | DIP_F_ERROR)) &&
	       dip_slot_find(t, vip, 0, DIP_NTOH16(f->lport)).flags & DIP_SLOT_EXPECTED;
}

/* The reply to a SYN has the sequence number 0 (RFC 9293, 3.10.7.1). Other resets have that of their connection. */
DIP_INLINE int dip_is_refusal(const __u8 *tcp)
{
	return tcp[13] == DIP_TCP_RST_ACK && !(tcp[4] | tcp[5] | tcp[6] | tcp[7]);
}

#endif
