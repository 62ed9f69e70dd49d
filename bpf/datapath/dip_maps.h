/* SPDX-License-Identifier: GPL-2.0 */
/*
 * BPF-side definitions of the maps in <ssi/dip.h>, shared by all objects that are linked into the data path
 * skeleton.
 */
#ifndef SSI_BPF_DIP_MAPS_H
#define SSI_BPF_DIP_MAPS_H

#include <linux/bpf.h>
#include <bpf/bpf_helpers.h>
#include <bpf/bpf_endian.h>

#include <ssi/dip.h>
#include <ssi/dip_steer.h>

/*
 * The tables are global data: libbpf turns each section into a single-element ARRAY map, which the programs
 * access directly, without a lookup. Exactly one of the linked objects defines them (DIP_MAPS_DEFINE).
 */
#ifdef DIP_MAPS_DEFINE
struct dip_conf dip_conf SEC(".bss.conf");
struct dip_ports dip_ports SEC(".bss.ports");
struct dip_bucket dip_flows[1] SEC(".bss.flows"); /* the loader sets the real size */
struct dip_wants dip_wants SEC(".bss.wants");
struct dip_groups dip_groups SEC(".bss.groups");
const volatile __u32 dip_flow_mask = 0; /* set by the loader to match dip_flows */
#else
extern struct dip_conf dip_conf SEC(".bss.conf");
extern struct dip_ports dip_ports SEC(".bss.ports");
extern struct dip_bucket dip_flows[1] SEC(".bss.flows");
extern struct dip_wants dip_wants SEC(".bss.wants");
extern struct dip_groups dip_groups SEC(".bss.groups");
extern const volatile __u32 dip_flow_mask;
#endif

struct {
	__uint(type, BPF_MAP_TYPE_PERCPU_ARRAY);
	__uint(max_entries, DIP_STATS);
	__type(key, __u32);
	__type(value, struct dip_stats);
} dip_stats __weak SEC(".maps");

/*
 * Maps each UDP port from which an application has sent datagrams to the cookie of the socket. See
 * source_ports.bpf.c.
 */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 65536);
	__type(key, __u16);
	__type(value, __u64);
} dip_udp_sources __weak SEC(".maps");

/*
 * The VIP to which a program of this node sent a datagram from the node's own address. The route back is
 * local, so the kernel would choose the node's address as the source of the reply. With several VIPs, the same
 * is recorded for clients that send from a VIP. See source_ports.bpf.c.
 */
struct own_client {
	union dip_addr addr;
	__be16 port;
	__u16 server_port;
	__u32 pad;
};

struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 4096);
	__type(key, struct own_client);
	__type(value, union dip_addr);
} dip_own_clients __weak SEC(".maps");

static __always_inline struct dip_tables dip_tables(void)
{
	const struct dip_bucket *flows = dip_flows;
	struct dip_tables t = {
		.conf = &dip_conf,
		.ports = dip_ports.slot,
		.flow_mask = dip_flow_mask,
		.groups = dip_groups.group,
	};

	/* Keep the compiler from assuming that the array has only one bucket. */
	asm volatile("" : "+r"(flows));
	t.flows = flows;
	return t;
}

static __always_inline int dip_has_several_vips(void)
{
	__u32 used = dip_conf.vip_used & ((1U << DIP_VIPS_MAX) - 1);

	return !!(used & (used - 1));
}

/* A steering result packed into a scalar, so that non-inlined functions can take and return it. */
union dip_result_word {
	struct dip_result r;
	__u64 word;
};

static __always_inline __u64 word_of(struct dip_result r)
{
	return (union dip_result_word){.r = r}.word;
}

static __always_inline struct dip_result result_of(__u64 word)
{
	return (union dip_result_word){.word = word}.r;
}

/* vip is the index of the VIP, or DIP_STATS_NO_VIP. */
static __always_inline void dip_count(enum dip_dir dir, __u32 reason, __u32 vip)
{
	struct dip_stats *s = bpf_map_lookup_elem(&dip_stats, &vip);

	if (s)
		s->reason[dir][reason & (DIP_REASONS_MAX - 1)]++;
}

static __always_inline void dip_count_result(enum dip_dir dir, const struct dip_result *r)
{
	dip_count(dir, r->reason, r->verdict == DIP_PASS ? DIP_STATS_NO_VIP : r->vip);
}

_Static_assert(DIP_REASON_COUNT <= DIP_REASONS_MAX, "more reasons than counters: increase DIP_REASONS_MAX");

#endif /* SSI_BPF_DIP_MAPS_H */
