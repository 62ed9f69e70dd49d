// SPDX-License-Identifier: GPL-2.0
/* Get BPF maps by file descriptor and check that they have the type and layout that the hooks expect. */
#include <linux/log2.h>
#include <linux/slab.h>
#include <net/netlink.h>

#include "maps.h"

#define ANY 0

struct shape {
	const char *name;
	enum bpf_map_type type;
	u32 key_size, value_size, entries;
};

#define TABLE(name, size) {name, BPF_MAP_TYPE_ARRAY, sizeof(u32), size, 1}

static const struct shape shapes[SSI_DIP_A_MAX + 1] = {
	[SSI_DIP_A_CONF] = TABLE("dip_conf", sizeof(struct dip_conf)),
	[SSI_DIP_A_PORTS] = TABLE("dip_ports", sizeof(struct dip_ports)),
	[SSI_DIP_A_FLOWS] = TABLE("dip_flows", ANY),
	[SSI_DIP_A_GROUPS] = TABLE("dip_groups", sizeof(struct dip_groups)),
	[SSI_DIP_A_WANTS] = TABLE("dip_wants", sizeof(struct dip_wants)),
	[SSI_DIP_A_STATS] = {"dip_stats", BPF_MAP_TYPE_PERCPU_ARRAY, sizeof(u32), sizeof(struct dip_stats),
			     DIP_STATS},
	[SSI_DIP_A_PORT_STATS] = {"dip_port_stats", BPF_MAP_TYPE_PERCPU_HASH, sizeof(u32),
				  sizeof(struct dip_port_stats), ANY},
	[SSI_DIP_A_ASKED] = {"dip_asked", BPF_MAP_TYPE_LRU_HASH, sizeof(u64), sizeof(u64), ANY},
	[SSI_DIP_A_PENDING] = {"dip_pending", BPF_MAP_TYPE_HASH, sizeof(struct dip_pending_key),
			       sizeof(struct dip_pending_conn), ANY},
	[SSI_DIP_A_EXPECTS] = TABLE("the dip_pending flag", ANY),
};

/*
 * The map must be plain host memory: its values contain no locks, timers or pointers, and BPF programs do
 * not rely on them being constant.
 */
static bool is_plain(const struct bpf_map *map)
{
	return IS_ERR_OR_NULL(map->record) && !(map->map_flags & BPF_F_RDONLY_PROG) &&
	       map->ops->map_lookup_elem; /* a map offloaded to a NIC has no lookup function */
}

static bool matches_shape(const struct bpf_map *map, const struct shape *s)
{
	return map->map_type == s->type && map->key_size == s->key_size &&
	       (s->value_size == ANY || map->value_size == s->value_size) &&
	       (s->entries == ANY || map->max_entries == s->entries) && is_plain(map);
}

static int report_mismatch(struct netlink_ext_ack *extack, enum ssi_dip_attr which)
{
	NL_SET_ERR_MSG_FMT(extack, "%s does not match table version %d", shapes[which].name, DIP_ABI);
	return -EPROTO;
}

static int get_map(struct dip_maps *m, enum ssi_dip_attr which, struct nlattr **attrs,
		   struct netlink_ext_ack *extack)
{
	struct bpf_map *map;

	if (!attrs[which]) {
		NL_SET_ERR_MSG_FMT(extack, "%s is missing", shapes[which].name);
		return -EINVAL;
	}
	map = bpf_map_get(nla_get_u32(attrs[which]));
	if (IS_ERR(map)) {
		NL_SET_ERR_MSG_FMT(extack, "%s is not a BPF map file descriptor", shapes[which].name);
		return PTR_ERR(map);
	}
	m->map[which] = map;
	return matches_shape(map, &shapes[which]) ? 0 : report_mismatch(extack, which);
}

/* The values of an array map never change their address, so pointers to them can be cached. */
static struct bpf_array *array_of(const struct dip_maps *m, enum ssi_dip_attr which)
{
	return container_of(m->map[which], struct bpf_array, map);
}

static void *table_of(const struct dip_maps *m, enum ssi_dip_attr which)
{
	return array_of(m, which)->value;
}

static int find_tables(struct dip_maps *m, u32 expects_at, struct netlink_ext_ack *extack)
{
	u32 flows = m->map[SSI_DIP_A_FLOWS]->value_size;

	m->tables.conf = table_of(m, SSI_DIP_A_CONF);
	if (READ_ONCE(m->tables.conf->abi) != DIP_ABI)
		return report_mismatch(extack, SSI_DIP_A_CONF);
	if (flows < sizeof(struct dip_bucket) || !is_power_of_2(flows))
		return report_mismatch(extack, SSI_DIP_A_FLOWS);
	if (expects_at % sizeof(u32) || (u64)expects_at + sizeof(u32) > m->map[SSI_DIP_A_EXPECTS]->value_size)
		return report_mismatch(extack, SSI_DIP_A_EXPECTS);
	m->tables.ports = table_of(m, SSI_DIP_A_PORTS);
	m->tables.flows = table_of(m, SSI_DIP_A_FLOWS);
	m->tables.flow_mask = flows / sizeof(struct dip_bucket) - 1;
	m->tables.groups = table_of(m, SSI_DIP_A_GROUPS);
	m->wants = table_of(m, SSI_DIP_A_WANTS);
	m->expects = table_of(m, SSI_DIP_A_EXPECTS) + expects_at;
	for (int i = 0; i < DIP_STATS; i++)
		m->stats[i] = array_of(m, SSI_DIP_A_STATS)->pptrs[i];
	return 0;
}

struct dip_maps *dip_maps_get(struct nlattr **attrs, struct netlink_ext_ack *extack)
{
	struct dip_maps *m = kzalloc(sizeof(*m), GFP_KERNEL);
	int err = 0;

	if (!m)
		return ERR_PTR(-ENOMEM);
	for (int which = SSI_DIP_A_FIRST_MAP; which <= SSI_DIP_A_MAX && !err; which++)
		err = get_map(m, which, attrs, extack);
	if (!err)
		err = find_tables(m, nla_get_u32(attrs[SSI_DIP_A_EXPECTS_AT]), extack);
	if (!err)
		return m;
	dip_maps_put(m);
	return ERR_PTR(err);
}

void dip_maps_put(struct dip_maps *m)
{
	for (int which = SSI_DIP_A_FIRST_MAP; which <= SSI_DIP_A_MAX; which++)
		if (m->map[which])
			bpf_map_put(m->map[which]);
	kfree(m);
}
