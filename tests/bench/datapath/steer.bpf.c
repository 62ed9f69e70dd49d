// SPDX-License-Identifier: GPL-2.0
/*
 * BPF programs for benchmarking the steering decision. In the *_random programs, each run picks one of
 * steer_flows clients at random and writes it into the frame. The steer_floor_* programs do the same work
 * without the decision, so the difference is the cost of the decision alone.
 */
#define DIP_MAPS_DEFINE
#include "vmlinux.h"
#include "bpf/datapath/dip_xdp.h"

#define SADDR  26
#define SPORT  34
#define SADDR6 34 /* last 32-bit word of the IPv6 source address */
#define SPORT6 54

/* PRNG state. Only one CPU runs these programs at a time. */
__u64 steer_seed = 88172645463325252ULL;
const volatile __u32 steer_flows = 1; /* a power of two */
const volatile __u32 steer_first = 0; /* number of the first flow */
const volatile __u32 steer_six = 0;   /* frames are IPv6 */

/*
 * Write a random flow into the frame. Flow n has the source 11.0.0.0 + n (or fd00::b00:0 + n), port 1024 +
 * n % 32768.
 */
static __always_inline int next_flow(struct xdp_md *ctx)
{
	__u8 *data = (__u8 *)(long)ctx->data;
	__u8 *end = (__u8 *)(long)ctx->data_end;
	__u32 saddr = steer_six ? SADDR6 : SADDR, sport = steer_six ? SPORT6 : SPORT;
	__u64 x = steer_seed;
	__u32 n;

	if (data + 58 > end)
		return 0;
	x = x * 6364136223846793005ULL + 1442695040888963407ULL;
	steer_seed = x;
	n = steer_first + ((x >> 33) & (steer_flows - 1));
	*(__be32 *)(data + saddr) = bpf_htonl(0x0b000000 + n);
	*(__be16 *)(data + sport) = bpf_htons(1024 + (n & 32767));
	return 1;
}

SEC("xdp")
int steer_floor_same(struct xdp_md *ctx)
{
	return XDP_DROP;
}

SEC("xdp")
int steer_floor_random(struct xdp_md *ctx)
{
	next_flow(ctx);
	return XDP_DROP;
}

struct lookup_key {
	__u16 words[6]; /* in IPv4, the addresses and ports */
};

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, 1024);
	__type(key, struct lookup_key);
	__type(value, __u32);
} steer_map SEC(".maps");

/* The baseline: the least that a program with a conventional flow table does, one lookup that is cached. */
SEC("xdp")
int steer_lookup(struct xdp_md *ctx)
{
	__u8 *data = (__u8 *)(long)ctx->data;
	const __u32 drop = XDP_DROP, *verdict;
	struct lookup_key key;

	if (data + SADDR + sizeof(key) > (__u8 *)(long)ctx->data_end)
		return XDP_ABORTED;
	key = *(struct lookup_key *)(data + SADDR);
	verdict = bpf_map_lookup_elem(&steer_map, &key);
	if (verdict)
		return *verdict;
	bpf_map_update_elem(&steer_map, &key, &drop, BPF_ANY);
	return XDP_DROP;
}

SEC("xdp")
int steer_same(struct xdp_md *ctx)
{
	return xdp_steer(ctx);
}

SEC("xdp")
int steer_random(struct xdp_md *ctx)
{
	if (!next_flow(ctx))
		return XDP_ABORTED;
	return xdp_steer(ctx);
}

char _license[] SEC("license") = "GPL";
