/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The BPF maps that the hooks of one device work on. A set never changes; netd writes into the maps without a lock, by the
 * rules of ssi/dip.h. Whatever stands there, an index is masked before it is used.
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
	const u32 *expects;			/* not 0: dip_embryos may have an entry */
	struct bpf_map *map[SSI_DIP_A_MAX + 1]; /* by attribute; each is held */
};

/* Out of the attributes of a request, whose file descriptors are those of the current task. Sleeps. */
struct dip_maps *dip_maps_get(struct nlattr **attrs, struct netlink_ext_ack *extack);
/* When no packet can see them any more. */
void dip_maps_put(struct dip_maps *m);

/* Under RCU with BH off, as a BPF program would; of a map with a value for each CPU, this CPU's. */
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

/* vip: its index, or DIP_STATS_NO_VIP */
static __always_inline void dip_count(const struct dip_maps *m, enum dip_dir dir, u32 reason, u32 vip)
{
	if (likely(vip < DIP_STATS))
		this_cpu_inc(m->stats[vip]->reason[dir][reason & (DIP_REASONS_MAX - 1)]);
}

#endif
