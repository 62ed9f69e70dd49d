/* SPDX-License-Identifier: GPL-2.0 */
/*
 * MSS clamping. A node behind a tunnel advertises a smaller MSS in its SYNs, so that the clients' segments
 * fit into the tunnel.
 */
#ifndef SSI_BPF_MSS_H
#define SSI_BPF_MSS_H

#include "dip_maps.h"
#include <ssi/dip_parse.h>

#define MSS_SYN	   0x02
#define MSS_OPTION 0x0204 /* option kind 2, length 4 */

/*
 * Clamp the MSS of a locally generated SYN. Linux always writes the MSS as the first option. This is a
 * global function.
 */
__noinline int mss_lower(struct __sk_buff *skb, __u32 most)
{
	const __u8 *ip = (const __u8 *)(long)skb->data + ETH_HLEN_, *end = (const __u8 *)(long)skb->data_end;
	__be16 was, is = bpf_htons(most);
	const __u8 *th;
	__u32 at;

	if (ip + 20 > end)
		return 0;
	at = ip[0] >> 4 == 4 ? (ip[0] & 15) * 4 : 40;
	th = ip + at;
	if (th + 24 > end || (ip[0] >> 4 == 6 && ip[6] != DIP_PROTO_TCP))
		return 0;
	if (!(th[13] & MSS_SYN) || th[12] >> 4 < 6 || load_u16(th + 20) != MSS_OPTION ||
	    load_u16(th + 22) <= most)
		return 0;
	was = bpf_htons(load_u16(th + 22));
	at += ETH_HLEN_;
	return bpf_skb_store_bytes(skb, at + 22, &is, sizeof(is), 0)
		       ?: bpf_l4_csum_replace(skb, at + 16, was, is, sizeof(is));
}

#endif
