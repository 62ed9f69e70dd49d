/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The BPF maps used by the hooks of one device. A struct dip_maps is immutable. netd writes to the maps
 * without locks, following the rules in ssi/dip.h. Their contents are not trusted: every index is masked
 * before use.
 */
#ifndef DIP_MAPS_H
#define DIP_MAPS_H

#include <linux/bpf.h>
#include <linux/netlink.h>

#include <ssi/dip_netfilter.h>
#include <ssi/dip_steer.h>

struct dip_maps {
	struct dip_tables tables;
	struct dip_stats __percpu *stats[DIP_STATS];
	const struct dip_wants *wants;
	const u32 *expects;			/* non-zero if dip_pending may have entries */
	struct bpf_map *map[SSI_DIP_A_MAX + 1]; /* indexed by attribute; a reference to each is held */
};

/* Get the maps from a request's attributes, which are file descriptors of the current task. May sleep. */
struct dip_maps *dip_maps_get(struct nlattr **attrs, struct netlink_ext_ack *extack);
/* Release the maps. Call this only when no packet can still be using them. */
void dip_maps_put(struct dip_maps *m);

/*
 * Call under RCU with BH disabled, like a BPF program. For a per-CPU map, this returns the current CPU's
 * value.
 */
static inline void *dip_map_lookup(const struct dip_maps *m, enum ssi_dip_attr which, void *key)
{
	return m->map[which]->ops->map_lookup_elem(m->map[which], key);
}

static inline void dip_map_update(const struct dip_maps *m, enum ssi_dip_attr which, void *key, void *value)
{
	m->map[which]->ops->map_update_elem(m->map[which], key, value, BPF_ANY);
}

static inline void dip_map_delete(const struct dip_maps *m, enum ssi_dip_attr which, void *key)
{
	m->map[which]->ops->map_delete_elem(m->map[which], key);
}

/* `vip` is the index of the VIP, or DIP_STATS_NO_VIP. */
static __always_inline void dip_count(const struct dip_maps *m, enum dip_dir dir, u32 reason, u32 vip)
{
	if (likely(vip < DIP_STATS))
		this_cpu_inc(m->stats[vip]->reason[dir][reason & (DIP_REASONS_MAX - 1)]);
}

#endif
