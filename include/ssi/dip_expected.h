/* SPDX-License-Identifier: GPL-2.0 */
/*
 * TCP ports that expect a listener (DIP_SLOT_EXPECTED), and address pairs with a flow exception. The data paths drop the
 * reset with which the stack refuses a connection, so the client repeats its SYN. Unlike a check of the SYN, this cannot
 * race with the end of the listener or of the pair's old socket. A reset to the node's own address passes no hook, so the
 * SYN of a local client is checked as well, right before its delivery.
 */
#ifndef SSI_DIP_EXPECTED_H
#define SSI_DIP_EXPECTED_H

#include <ssi/dip_steer.h>

#define DIP_TCP_RST_ACK 0x14

DIP_INLINE int dip_is_whole_tcp(const struct dip_flow *f)
{
	return f->proto == DIP_PROTO_TCP && !(f->flags & (DIP_F_FRAG | DIP_F_ERROR));
}

DIP_INLINE int dip_expects_listener(const struct dip_tables *t, const struct dip_flow *f, __u32 vip)
{
	return dip_is_whole_tcp(f) &&
	       dip_slot_find(t, vip, 0, DIP_NTOH16(f->lport)).flags & DIP_SLOT_EXPECTED;
}

/* Return the reason to drop a refusal that leaves with the result `r`, or DIP_R_NONE. */
DIP_INLINE __u8 dip_refusal_reason(const struct dip_tables *t, const struct dip_flow *f, struct dip_result r)
{
	if (r.verdict != DIP_ACCEPT || !dip_is_whole_tcp(f))
		return DIP_R_NONE;
	if (dip_expects_listener(t, f, r.vip))
		return DIP_R_RESTARTING;
	return r.reason == DIP_R_FLOW_HERE || r.reason == DIP_R_GROUP_EXCEPTION ? DIP_R_FLOW_OVER
										: DIP_R_NONE;
}

/*
 * Return DIP_DROP for a marked SYN that matches no socket if the stack's refusal would be dropped on its way to a remote
 * client. `r` is the result of steering the SYN.
 */
DIP_INLINE struct dip_result dip_unmatched_syn(const struct dip_tables *t, const struct dip_flow *f,
					       struct dip_result r)
{
	__u8 unwanted;

	r = dip_outward(r);
	unwanted = dip_refusal_reason(t, f, r);
	if (unwanted) {
		r.verdict = DIP_DROP;
		r.reason = unwanted;
	}
	return r;
}

/* The reply to a SYN has the sequence number 0 (RFC 9293, 3.10.7.1). Other resets have that of their connection. */
DIP_INLINE int dip_is_refusal(const __u8 *tcp)
{
	return tcp[13] == DIP_TCP_RST_ACK && !(tcp[4] | tcp[5] | tcp[6] | tcp[7]);
}

#endif
