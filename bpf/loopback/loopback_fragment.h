/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The fragments of a datagram, for loopback.bpf.c. The kernel fragments the largest IPv6 datagrams even on lo. Only the first
 * fragment has the ports, so the others follow it to ssi-streams, which reassembles them.
 */
#ifndef SSI_LOOPBACK_FRAGMENT_H
#define SSI_LOOPBACK_FRAGMENT_H

#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/ip.h>
#include <linux/ipv6.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#define V4_MORE	  0x2000
#define V4_OFFSET 0x1fff
#define V6_MORE	  0x0001
#define V6_OFFSET 0xfff8

struct v6_fragment_header {
	__u8 nexthdr, reserved;
	__be16 frag_off;
	__be32 id;
};

struct fragmented_datagram {
	__u32 id;
	__be32 to; /* the last four bytes of the address */
};

struct udp_fragment {
	struct fragmented_datagram of;
	bool is_later; /* it is not the first one */
	bool has_more;
};

/* The datagrams whose first fragment has gone to ssi-streams. Each CPU sends all fragments of one in a row. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1024);
	__type(key, struct fragmented_datagram);
	__type(value, __u8);
} fragmented SEC(".maps");

/* The result is zero unless the packet is a fragment of a UDP datagram. */
static __always_inline void read_fragment(struct __sk_buff *skb, struct udp_fragment *f)
{
	void *data = (void *)(long)skb->data + ETH_HLEN, *end = (void *)(long)skb->data_end;
	struct iphdr *v4 = data;
	struct ipv6hdr *v6 = data;
	struct v6_fragment_header *head = (void *)(v6 + 1);

	if (skb->protocol == bpf_htons(ETH_P_IP) && (void *)(v4 + 1) <= end && v4->protocol == IPPROTO_UDP) {
		f->of = (struct fragmented_datagram){v4->id, v4->daddr};
		f->is_later = v4->frag_off & bpf_htons(V4_OFFSET);
		f->has_more = v4->frag_off & bpf_htons(V4_MORE);
	} else if (skb->protocol == bpf_htons(ETH_P_IPV6) && (void *)(head + 1) <= end &&
		   v6->nexthdr == IPPROTO_FRAGMENT && head->nexthdr == IPPROTO_UDP) {
		f->of = (struct fragmented_datagram){head->id, v6->daddr.in6_u.u6_addr32[3]};
		f->is_later = head->frag_off & bpf_htons(V6_OFFSET);
		f->has_more = head->frag_off & bpf_htons(V6_MORE);
	}
}

static __always_inline void note_redirected(const struct udp_fragment *first)
{
	const __u8 one = 1;

	bpf_map_update_elem(&fragmented, &first->of, &one, BPF_ANY);
}

static __always_inline bool follows_redirected(const struct udp_fragment *later)
{
	return later->has_more ? bpf_map_lookup_elem(&fragmented, &later->of) != NULL
			       : bpf_map_delete_elem(&fragmented, &later->of) == 0;
}

#endif
