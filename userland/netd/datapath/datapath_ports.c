// SPDX-License-Identifier: GPL-2.0
/*
 * The sets `ports` and `blocks` in the tables: a port is whose claim it is, else who leased its block, else
 * nobody's. A slot follows its object at once, with three exceptions: a queue is ready before the slot says HOLD; a
 * port that came to this node opens only after its queue was written back, and not before a move lets it
 * (datapath_hold.c); and a new claim of this node opens only when the port's home knows of it (datapath_opening.c).
 */
#include "datapath_int.h"

#include <stdlib.h>
#include <string.h>

#include "datapath_opening.h"
#include "userland/lib/log.h"
#include "userland/netd/host/conntrack.h"
#include "userland/netd/sets/port_ring.h"

const struct vip *datapath_ports_vip(struct datapath *dp, const struct port_key *k)
{
	const struct vip *v = k->vip < DATAPATH_VIPS ? &dp->vips[k->vip] : NULL;

	return v && v->exposed && dp->bpf && dp->synced ? v : NULL;
}

/* Where a TCP connection left from that moved, nobody listens. */
void datapath_ports_own(struct datapath *dp, const struct vip *v, const struct port_key *k,
			const struct port_value *pv, uint16_t epoch, bool releasing)
{
	if (pv->flags & PORT_SOURCE && !port_is_udp(k) && !releasing)
		dip_slot_lease(dip_bpf_mem(dp->bpf), v->slot, false, k->port, pv->node);
	else
		dip_slot_own(dip_bpf_mem(dp->bpf), v->slot, port_is_udp(k), k->port, pv->node, epoch,
			     releasing);
}

/* The queue is empty: the table entry opens, if the port is still ours. */
static void opened(void *arg, struct hold_key key)
{
	struct datapath *dp = arg;
	const struct vip *v = vips_find(dp, &key.addr);
	struct port_key k = {.proto = key.proto, .port = key.port};
	const struct kddm_object *obj;
	struct port_value pv;

	if (!v)
		return;
	k.vip = v->value.index;
	obj = kddm_find(dp->netd->sets.ports, &k, sizeof(k));
	if (!obj || obj->owner != datapath_self(dp) || !datapath_ports_vip(dp, &k))
		return;
	object_read(obj, &pv, sizeof(pv));
	datapath_ports_own(dp, v, &k, &pv, obj->epoch, false);
}

/* Ours: open at once, or write back what was held; or go on holding. */
static void apply_own(struct datapath *dp, const struct vip *v, const struct port_key *k,
		      const struct port_value *pv, uint16_t epoch)
{
	if (datapath_opening_pending(dp, k) || datapath_hold_is_deferred(dp, pv->app))
		return;
	if (!dp->hold || !hold_is_held(dp->hold, datapath_hold_key(v, k))) {
		datapath_ports_own(dp, v, k, pv, epoch, false);
		return;
	}
	datapath_ports_own(dp, v, k, pv, epoch, true);
	hold_release(dp->hold, datapath_hold_key(v, k), opened, dp);
}

/* ---- connections that come here ------------------------------------------------ */
struct comer {
	struct datapath *dp;
	const struct vip *v;
};

static bool comes_here(void *arg, uint8_t proto, uint16_t port)
{
	const struct comer *c = arg;
	struct port_key k = {.vip = c->v->value.index, .proto = proto, .port = port};
	const struct kddm_object *obj = kddm_find(c->dp->netd->sets.ports, &k, sizeof(k));
	struct port_value pv;

	if (obj && port_is_ring(obj))
		obj = datapath_group_member_on(c->dp, &k, datapath_self(c->dp), 0);
	if (!obj)
		return false;
	object_read(obj, &pv, sizeof(pv));
	return pv.state == PORT_HOLD && pv.next == datapath_self(c->dp);
}

/* All that one entry of the log says at once. */
static void forget_tracked(void *arg, uint64_t index)
{
	struct datapath *dp = arg;

	for (int i = 0; i < DATAPATH_VIPS && dp->comers; i++) {
		struct comer c = {dp, &dp->vips[i]};
		struct ipaddr addr = ipaddr_of(c.v->key.family, c.v->key.addr);
		int n = c.v->exposed ? conntrack_forget(&addr, comes_here, &c) : 0;

		if (n < 0)
			log_warn("connections that move here may be invalid to a firewall: %s", strerror(-n));
	}
	dp->comers = false;
}

static void apply_hold(struct datapath *dp, const struct vip *v, const struct port_key *k,
		       const struct port_value *pv, uint16_t epoch)
{
	struct dip_mem *mem = dip_bpf_mem(dp->bpf);
	uint32_t self = datapath_self(dp);

	if (pv->node == self && datapath_hold_is_late(dp, pv->app)) {
		/* The port had moved away with another program that called from it: until the hold begins, this one's packets leave from here. */
		if (pv->flags & PORT_SOURCE &&
		    dip_slot_get(mem, v->slot, port_is_udp(k), k->port).owner != self)
			dip_slot_lease(mem, v->slot, port_is_udp(k), k->port, (uint16_t)self);
		return;
	}
	dp->comers |= pv->next == self && pv->node != self;
	if (dp->hold && (pv->node == self || pv->next == self)) {
		if (hold_begin(dp->hold, datapath_hold_key(v, k), pv->app))
			log_err("cannot hold port %u: what comes for it is lost, and sent again", k->port);
	} else if (dp->hold) {
		hold_discard(dp->hold, datapath_hold_key(v, k));
	}
	dip_slot_hold(mem, v->slot, port_is_udp(k), k->port, pv->node, pv->next, epoch);
}

/* Without a claim. */
static void slot_rest(struct datapath *dp, const struct vip *v, bool udp, uint16_t port)
{
	uint16_t lessee = dp->lessee[port / BLOCK_PORTS];

	if (lessee && dp->gives[port / BLOCK_PORTS])
		dip_slot_spare(dip_bpf_mem(dp->bpf), v->slot, udp, port, lessee);
	else if (lessee)
		dip_slot_lease(dip_bpf_mem(dp->bpf), v->slot, udp, port, lessee);
	else
		dip_slot_free(dip_bpf_mem(dp->bpf), v->slot, udp, port);
}

/* Of a port that several nodes serve: a claim or the ring came, changed or went. */
static void shared_changed(struct datapath *dp, const struct vip *v, const struct port_key *k)
{
	dip_bpf_port_count(dp->bpf, v->slot, port_is_udp(k), k->port,
			   datapath_group_member_on(dp, k, datapath_self(dp), 0));
	datapath_group_look(dp, k);
}

static void port_freed(struct datapath *dp, const struct port_key *k)
{
	const struct vip *v = datapath_ports_vip(dp, k);

	if (!v)
		return;
	if (k->node) {
		shared_changed(dp, v, k);
		return;
	}
	datapath_group_ended(dp, k);
	slot_rest(dp, v, port_is_udp(k), k->port);
	dip_bpf_port_count(dp->bpf, v->slot, port_is_udp(k), k->port, false);
	if (dp->hold)
		hold_discard(dp->hold, datapath_hold_key(v, k));
}

static void passed_on(void *arg, struct hold_key key)
{
}

/*
 * What came for connections that stay here is among what was held: all is passed on, and what the
 * stack says to the rest does not leave this node.
 */
void datapath_ports_hold_over(struct datapath *dp, const struct vip *v, const struct port_key *k)
{
	if (dp->hold && datapath_flows_here(dp, k))
		hold_release(dp->hold, datapath_hold_key(v, k), passed_on, dp);
	else if (dp->hold)
		hold_discard(dp->hold, datapath_hold_key(v, k));
}

static void apply(struct datapath *dp, const struct kddm_object *obj)
{
	const struct port_key *k = obj->key;
	const struct vip *v = datapath_ports_vip(dp, k);
	struct port_value pv;

	if (!v)
		return;
	if (port_is_shared(obj)) {
		shared_changed(dp, v, k);
		return;
	}
	if (!obj->owner) { /* pinned to a node that is dead */
		port_freed(dp, k);
		return;
	}
	object_read(obj, &pv, sizeof(pv));
	if (pv.node == datapath_self(dp))
		dip_bpf_port_count(dp->bpf, v->slot, port_is_udp(k), k->port, true);
	if (pv.state == PORT_HOLD) {
		apply_hold(dp, v, k, &pv, obj->epoch);
	} else if (pv.node == datapath_self(dp)) {
		apply_own(dp, v, k, &pv, obj->epoch);
	} else {
		datapath_ports_own(dp, v, k, &pv, obj->epoch, false);
		datapath_ports_hold_over(dp, v, k);
	}
}

void datapath_ports_look(struct datapath *dp, const struct port_key *k)
{
	const struct kddm_object *obj = kddm_find(dp->netd->sets.ports, k, sizeof(*k));

	if (obj)
		apply(dp, obj);
	else
		port_freed(dp, k);
}

static void changed_insert(void *arg, const struct kddm_object *obj)
{
	if (port_is_shared(obj) || !datapath_opening_claimed(arg, obj))
		apply(arg, obj);
}

static void changed_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct port_value pv;

	object_read(obj, &pv, sizeof(pv));
	if (pv.state != PORT_OWNED || obj->owner != old->owner)
		datapath_opening_end(arg, obj->key); /* a move decides now */
	apply(arg, obj);
}

static void changed_remove(void *arg, const struct kddm_object *old)
{
	datapath_opening_end(arg, old->key);
	port_freed(arg, old->key);
}

/* Is the slot as it is without a claim? */
static bool at_rest(const struct datapath *dp, const struct vip *v, bool udp, uint16_t port)
{
	struct dip_slot s = dip_slot_get(dip_bpf_mem(dp->bpf), v->slot, udp, port);
	uint16_t lessee = dp->lessee[port / BLOCK_PORTS];

	return lessee ? s.flags & DIP_SLOT_LEASED && s.owner == lessee &&
				!(s.flags & DIP_SLOT_SPARE) == !dp->gives[port / BLOCK_PORTS]
		      : s.state == DIP_SLOT_FREE;
}

/* Slots of ports from `first` on that no object of `ports` stands behind. */
static void rest_others(struct datapath *dp, const struct vip *v, uint32_t first, uint32_t n)
{
	struct port_key k = {.vip = v->value.index};

	for (uint32_t i = 0; i < 2 * n; i++) {
		bool udp = i >= n;

		k.proto = udp ? IPPROTO_UDP : IPPROTO_TCP;
		k.port = (uint16_t)(first + i % n);
		if (at_rest(dp, v, udp, k.port))
			continue;
		if (!kddm_find(dp->netd->sets.ports, &k, sizeof(k)) && !datapath_opening_pending(dp, &k))
			slot_rest(dp, v, udp, k.port);
	}
}

void datapath_ports_apply(struct datapath *dp, const struct vip *only)
{
	const struct kddm_object *obj;

	if (!dp->synced || !dp->bpf)
		return;
	datapath_flows_apply(dp, only);
	if (!only)
		dp->groups.pulsed = dp->groups.untold = 0;
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_key *k = obj->key;

		if (!only || k->vip == only->value.index)
			apply(dp, obj);
	}
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && (!only || only == &dp->vips[i]))
			rest_others(dp, &dp->vips[i], 0, 65536);
}

static void changed_reset(void *arg)
{
	struct datapath *dp = arg;

	datapath_opening_stop(dp);
	datapath_ports_apply(dp, NULL);
}

static const struct kddm_linker linker = {
	.insert = changed_insert,
	.update = changed_update,
	.remove = changed_remove,
	.reset = changed_reset,
	.entry_done = forget_tracked,
};

/* ---- blocks of source ports ----------------------------------------------------- */
static void lease_is(struct datapath *dp, const struct kddm_object *obj, uint32_t node)
{
	const struct block_key *k = obj->key;
	struct block_value v;

	object_read(obj, &v, sizeof(v));
	dp->lessee[k->number] = (uint16_t)node;
	dp->gives[k->number] = node && v.flags & BLOCK_GIVES;
}

static void block_is(struct datapath *dp, const struct kddm_object *obj, uint32_t node)
{
	const struct block_key *k = obj->key;

	lease_is(dp, obj, node);
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && dp->bpf && dp->synced)
			rest_others(dp, &dp->vips[i], k->number * BLOCK_PORTS, BLOCK_PORTS);
}

static void block_insert(void *arg, const struct kddm_object *obj)
{
	block_is(arg, obj, obj->owner);
}

static void block_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	block_is(arg, obj, obj->owner);
}

static void block_remove(void *arg, const struct kddm_object *old)
{
	block_is(arg, old, 0);
}

static void block_reset(void *arg)
{
	struct datapath *dp = arg;
	const struct kddm_object *obj;

	memset(dp->lessee, 0, sizeof(dp->lessee));
	kddm_for_each(dp->netd->sets.blocks, obj) lease_is(dp, obj, obj->owner);
	datapath_ports_apply(dp, NULL);
}

static const struct kddm_linker block_linker = {
	.insert = block_insert,
	.update = block_update,
	.remove = block_remove,
	.reset = block_reset,
};

void datapath_ports_start(struct datapath *dp)
{
	if (kddm_link(dp->netd->sets.ports, &linker, dp) ||
	    kddm_link(dp->netd->sets.blocks, &block_linker, dp))
		datapath_set_error(dp, "cannot follow the ports of the cluster");
}

bool datapath_serves(struct datapath *dp, const char *app)
{
	const struct kddm_object *obj;
	struct port_value pv;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_key *k = obj->key;

		object_read(obj, &pv, sizeof(pv));
		if (k->vip != PORT_VIP_LOCAL && !strcmp(pv.app, app) && !datapath_ports_vip(dp, k))
			return false;
	}
	return true;
}

void datapath_sweep(struct datapath *dp, const char *app)
{
	const struct kddm_object *obj;
	struct port_value pv;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_key *k = obj->key;
		const struct vip *v = datapath_ports_vip(dp, k);
		struct ipaddr addr;
		int n;

		object_read(obj, &pv, sizeof(pv));
		if (!v || strcmp(pv.app, app) || pv.node == datapath_self(dp) ||
		    (k->node && datapath_group_member_on(dp, k, datapath_self(dp), k->node)))
			continue;
		addr = vips_addr(v);
		n = sockdiag_destroy_addr(dp->diag, &addr, k->port, datapath_flows_stays, dp);
		if (n < 0)
			log_err("cannot end what is left of %s: %s", app, strerror(-n));
	}
}
