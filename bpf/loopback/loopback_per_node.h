/* SPDX-License-Identifier: GPL-2.0 */
/* The ports of per-node services. loopback.bpf.c owns the map; other objects reuse it by fd. */
#ifndef SSI_LOOPBACK_PER_NODE_H
#define SSI_LOOPBACK_PER_NODE_H

#include <bpf/bpf_endian.h>
#include <bpf/bpf_helpers.h>

#include "loopback_call.h"

/* The ports of --per-node, by loopback_declared_port(). */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, LOOPBACK_SLOTS);
	__type(key, __u32);
	__type(value, __u8);
} declared_ports SEC(".maps");

/* Is this the port of a per-node service for a program with this home? */
static __always_inline bool is_per_node(__u32 home, __be16 port, bool datagrams)
{
	const __u32 key = loopback_declared_port(home, bpf_ntohs(port), datagrams);

	return home && (loopback_is_node_service(bpf_ntohs(port), datagrams) ||
			bpf_map_lookup_elem(&declared_ports, &key));
}

#endif
