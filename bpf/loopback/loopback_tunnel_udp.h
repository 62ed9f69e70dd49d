/* SPDX-License-Identifier: GPL-2.0 */
/* Sends and receives the datagrams of channels (loopback_channel.h), for loopback.bpf.c. */
#ifndef SSI_LOOPBACK_TUNNEL_UDP_H
#define SSI_LOOPBACK_TUNNEL_UDP_H

#include <linux/bpf.h>
#include <linux/if_ether.h>
#include <linux/in.h>
#include <linux/udp.h>
#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "loopback_channel.h"
#include "loopback_protocol.h"

#define COPIES_SIZE (512 << 10)

struct loopback_channels channels;

/* Maps a socket on another node to the slot of its outbound channel. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, LOOPBACK_CHANNELS);
	__type(key, struct loopback_socket);
	__type(value, __u32);
} channel_slots SEC(".maps");

/* Maps a socket on another node to the tunnel through which ssi-streams expects its datagrams. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 1024);
	__type(key, struct loopback_socket);
	__type(value, __u32);
} known_senders SEC(".maps");

struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, COPIES_SIZE);
} copies SEC(".maps");

/* Set the IP protocol, and the destination port and length of the UDP header at the offset `udp`. */
static __always_inline bool rewrite_datagram(struct __sk_buff *skb, __u32 udp, __u8 protocol, __be16 dest,
					     __be16 len)
{
	const __be16 fields[] = {dest, len};
	__u32 was, is;

	__builtin_memcpy(&is, fields, sizeof(is));
	return change_protocol(skb, protocol == IPPROTO_UDP ? CHANNEL_PROTOCOL : IPPROTO_UDP, protocol) &&
	       !bpf_skb_load_bytes(skb, udp + offsetof(struct udphdr, dest), &was, sizeof(was)) &&
	       !bpf_skb_store_bytes(skb, udp + offsetof(struct udphdr, dest), &is, sizeof(is), 0) &&
	       !bpf_l4_csum_replace(skb, udp + offsetof(struct udphdr, check), was, is,
				    BPF_F_MARK_MANGLED_0 | sizeof(is));
}

static __always_inline __u32 advanced(__u32 state)
{
	return (state & ~0xffffU) | (__u16)(state + 1);
}

/* Return -1 if the channel is closed, or if other CPUs are always faster. */
static __always_inline int take_number(struct loopback_outbound *c)
{
	for (int i = 0; i < 4; i++) {
		const __u32 state = *(volatile __u32 *)&c->state;

		if (!(state & LOOPBACK_CHANNEL_OPEN))
			break;
		if (__sync_val_compare_and_swap(&c->state, state, advanced(state)) == state)
			return (__u16)state;
	}
	return -1;
}

/* Number the datagram and give ssi-streams a copy. Return the number or -1. `room` must be a constant. */
static __always_inline int keep_copy(struct __sk_buff *skb, struct loopback_outbound *c, __u16 slot,
				     __u32 room)
{
	struct loopback_copy *copy = bpf_ringbuf_reserve(&copies, sizeof(*copy) + room, 0);
	__u64 len = skb->len;
	int number = -1;

	if (!copy)
		return -1;
	barrier_var(len); /* the verifier must see the bounds of this register */
	if (len >= ETH_HLEN && len <= room && !bpf_skb_load_bytes(skb, 0, copy->frame, (__u32)len))
		number = take_number(c);
	if (number < 0) {
		bpf_ringbuf_discard(copy, BPF_RB_NO_WAKEUP);
		return -1;
	}
	*copy = (struct loopback_copy){slot, (__u16)number, skb->len};
	bpf_ringbuf_submit(copy, bpf_ringbuf_query(&copies, BPF_RB_AVAIL_DATA) > COPIES_SIZE / 4
					 ? BPF_RB_FORCE_WAKEUP
					 : BPF_RB_NO_WAKEUP);
	return number;
}

static __always_inline int number_datagram(struct __sk_buff *skb, struct loopback_outbound *c, __u16 slot)
{
	if (!(c->state & LOOPBACK_CHANNEL_OPEN) || skb->len > c->room || skb->gso_size)
		return -1;
	if (skb->len <= 256)
		return keep_copy(skb, c, slot, 256);
	return skb->len <= 1536 ? keep_copy(skb, c, slot, 1536)
				: keep_copy(skb, c, slot, LOOPBACK_CHANNEL_MAX);
}

/*
 * Send a clone of the datagram through the tunnel. Return false if ssi-streams must relay it. That closes the channel, so
 * that no later datagram overtakes it.
 */
static __always_inline bool channel_send(struct __sk_buff *skb, const struct loopback_socket *to)
{
	const __u32 *found = bpf_map_lookup_elem(&channel_slots, to);
	struct loopback_outbound *c;
	__u32 slot, udp;
	int number;

	if (!found)
		return false;
	slot = *found % LOOPBACK_CHANNELS;
	c = &channels.out[slot];
	udp = plain_offset(skb, IPPROTO_UDP);
	number = udp ? number_datagram(skb, c, (__u16)slot) : -1;
	if (number < 0) {
		__sync_fetch_and_or(&c->state, LOOPBACK_CHANNEL_PASSED);
		__sync_fetch_and_and(&c->state, ~LOOPBACK_CHANNEL_OPEN);
		return false;
	}
	if (rewrite_datagram(skb, udp, CHANNEL_PROTOCOL, c->remote_slot, bpf_htons((__u16)number)))
		bpf_clone_redirect(skb, c->interface, 0);
	return true;
}

/* Restore a datagram from the tunnel. Return its channel, or NULL if it must be dropped. */
static __always_inline struct loopback_inbound *channel_receive(struct __sk_buff *skb, __u32 udp,
								struct loopback_label *label)
{
	struct loopback_inbound *c;

	if (bpf_skb_load_bytes(skb, udp + offsetof(struct udphdr, dest), label, sizeof(*label)) < 0)
		return NULL;
	c = &channels.in[bpf_ntohs(label->slot) % LOOPBACK_CHANNELS];
	if (c->interface != skb->ifindex)
		return NULL;
	return rewrite_datagram(skb, udp, IPPROTO_UDP, c->port, bpf_htons((__u16)(skb->len - udp))) ? c
												    : NULL;
}

/* Count the datagram as delivered if it is the next one and ssi-streams knows where its sender is. */
static __always_inline bool channel_admit(struct loopback_inbound *c, const struct loopback_end *from,
					  __u16 number)
{
	const struct loopback_socket sender = {*from, c->home};
	const __u32 *interface = bpf_map_lookup_elem(&known_senders, &sender);

	return interface && *interface == c->interface &&
	       __sync_val_compare_and_swap(&c->state, number, advanced(number)) == number;
}

#endif
