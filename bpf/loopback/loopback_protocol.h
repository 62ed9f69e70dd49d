/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The IP protocols of datagrams and SYNs in the tunnel, for loopback.bpf.c. Any program can send TCP and UDP through the
 * tunnel's interface, but these need a raw socket.
 */
#ifndef SSI_LOOPBACK_PROTOCOL_H
#define SSI_LOOPBACK_PROTOCOL_H

#include "loopback_fragment.h"

#define CHANNEL_PROTOCOL 253
#define SYN_PROTOCOL	 254

/* Return the offset of the transport header, or 0 for another protocol, a fragment or a packet with options. */
static __always_inline __u32 plain_offset(struct __sk_buff *skb, __u8 protocol)
{
	void *data = (void *)(long)skb->data + ETH_HLEN, *end = (void *)(long)skb->data_end;
	struct iphdr *v4 = data;
	struct ipv6hdr *v6 = data;

	if (skb->protocol == bpf_htons(ETH_P_IP) && (void *)(v4 + 1) <= end && v4->protocol == protocol &&
	    v4->ihl == sizeof(*v4) / 4 && !(v4->frag_off & bpf_htons(V4_MORE | V4_OFFSET)))
		return ETH_HLEN + sizeof(*v4);
	if (skb->protocol == bpf_htons(ETH_P_IPV6) && (void *)(v6 + 1) <= end && v6->nexthdr == protocol)
		return ETH_HLEN + sizeof(*v6);
	return 0;
}

/* The packet must have a plain_offset(). The checksum of the transport header remains that for its real protocol. */
static __always_inline bool change_protocol(struct __sk_buff *skb, __u8 from, __u8 to)
{
	const bool four = skb->protocol == bpf_htons(ETH_P_IP);
	const __u32 at = four ? offsetof(struct iphdr, protocol) : offsetof(struct ipv6hdr, nexthdr);

	if (four && bpf_l3_csum_replace(skb, ETH_HLEN + offsetof(struct iphdr, check), bpf_htons(from),
					bpf_htons(to), sizeof(__be16)))
		return false;
	return !bpf_skb_store_bytes(skb, ETH_HLEN + at, &to, sizeof(to), 0);
}

#endif
