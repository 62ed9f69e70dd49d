/* SPDX-License-Identifier: GPL-2.0 */
/* What the programs know about the VIPs of an application. The keys of both maps are the IDs of cgroups. */
#ifndef SSI_BPF_APP_VIPS_H
#define SSI_BPF_APP_VIPS_H

#include "bpf/datapath/dip_maps.h"
#include "listen_list.h"
#include "source_map.h"

#define GROUP_LEVELS 8

/* The applications that do not have all VIPs; see app_vips_table.h. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 16384);
	__type(key, __u64);
	__type(value, struct listen_list);
} dip_app_vips __weak SEC(".maps");

/* The applications with `--source VIP`. */
struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__uint(max_entries, 16384);
	__type(key, __u64);
	__type(value, struct source_choice);
} dip_source_groups __weak SEC(".maps");

/* Looks up the calling process's application in a map of cgroups. */
static __always_inline void *find_own_group(void *map)
{
	for (int level = 1; level < GROUP_LEVELS; level++) {
		__u64 id = bpf_get_current_ancestor_cgroup_id(level);
		void *value = id ? bpf_map_lookup_elem(map, &id) : NULL;

		if (!id || value)
			return value;
	}
	return NULL;
}

#endif
