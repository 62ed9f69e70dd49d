// SPDX-License-Identifier: GPL-2.0
/* Ports that several nodes serve, in the tables: the ring of one (sets/port_ring.h) is a group of dip.h there. */
#include "datapath_int.h"

#include <string.h>

#include "userland/lib/log.h"
#include "userland/netd/host/dip_groups.h"
#include "userland/netd/sets/port_ring.h"

/* The group that the slot of a port names, -1: none. So a netd that was started again finds the groups as they are. */
static int group_at(struct datapath *dp, const struct port_key *k)
{
	const struct vip *v = datapath_ports_vip(dp, k);
	struct dip_slot s = {};

	if (v)
		s = dip_slot_get(dip_bpf_mem(dp->bpf), v->slot, port_is_udp(k), k->port);
	return s.state == DIP_SLOT_GROUP ? s.epoch % DIP_GROUPS : -1;
}

/* One that no port has; -1: all are in use. */
static int group_free(struct datapath *dp)
{
	const struct kddm_object *obj;
	uint64_t used = 0;
	int group;

	static_assert(DIP_GROUPS == 64, "a bit for each");
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		group = port_is_ring(obj) ? group_at(dp, obj->key) : -1;
		if (group >= 0)
			used |= 1ull << group;
	}
	return ~used ? __builtin_ctzll(~used) : -1;
}

static void group_fill(struct dip_group *g, const struct port_ring *r)
{
	memset(g, 0, sizeof(*g));
	g->seed = r->seed;
	memcpy(g->node, r->node, sizeof(g->node));
	for (int i = 0; i < RING_SHARES; i++) {
		g->share[i].may = r->may[i];
		g->share[i].first = r->first[i];
		g->share[i].also = r->also[i];
	}
}

static void ring_apply(struct datapath *dp, const struct vip *v, const struct kddm_object *obj)
{
	const struct port_key *k = obj->key;
	struct dip_mem *mem = dip_bpf_mem(dp->bpf);
	int group = group_at(dp, k), place;
	struct port_ring r;
	struct dip_group g;

	object_read(obj, &r, sizeof(r));
	if (group < 0)
		group = group_free(dp);
	if (group < 0) {
		log_err("port %u: more than %d ports that several nodes serve are too many", k->port,
			DIP_GROUPS);
		return;
	}
	group_fill(&g, &r);
	dip_group_set(mem, (unsigned int)group, &g);
	place = ring_place(&r, datapath_self(dp));
	dip_slot_group(mem, v->slot, port_is_udp(k), k->port, (unsigned int)group, place,
		       place < 0 ? r.port.node : (uint16_t)datapath_self(dp), r.port.flags & PORT_CLIENT ? DIP_SLOT_CLIENT : 0);
}

bool datapath_group_apply(struct datapath *dp, const struct kddm_object *obj)
{
	const struct port_key *k = obj->key;
	const struct vip *v = datapath_ports_vip(dp, k);

	if (!port_is_shared(obj))
		return false;
	if (v && port_is_ring(obj))
		ring_apply(dp, v, obj);
	else if (v && obj->owner == datapath_self(dp))
		dip_bpf_port_count(dp->bpf, v->slot, port_is_udp(k), k->port, true);
	return true;
}
