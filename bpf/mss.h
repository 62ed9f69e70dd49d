/* SPDX-License-Identifier: GPL-2.0 */
/* What clients send to a node behind a tunnel must fit into it: the SYNs of such a node name a smaller MSS. */
#ifndef SSI_BPF_MSS_H
#define SSI_BPF_MSS_H

#include "dip_maps.h"
#include <ssi/dip_parse.h>

#define MSS_SYN	   0x02
#define MSS_OPTION 0x0204 /* kind and length */

/* Of a TCP segment of this node's stack, which writes the MSS as the first option. A global function. */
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
