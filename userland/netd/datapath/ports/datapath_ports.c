// SPDX-License-Identifier: GPL-2.0
/*
 * Mirrors the replicated tables `ports` and `blocks` into the port slots. A port belongs to the node that
 * claimed it, otherwise to the node that leased its block, otherwise to no node. Slots are updated
 * immediately, with four exceptions:
 *
 * - The queue is set up before a slot changes to HOLD.
 * - A port that migrated here opens only when the migration allows it (datapath_hold.c) and
 *   its queue has been reinjected.
 * - A port that migrated away stays on hold until the application runs on the target.
 * - A new local claim opens only when the default responder has applied it (datapath_opening.c).
 */
#include "userland/netd/datapath/datapath_int.h"

#include <stdlib.h>
#include <string.h>

#include "datapath_expected.h"
#include "datapath_opening.h"
#include "userland/lib/util/log.h"
#include "userland/netd/tables/records/port_ring.h"
#include "userland/netd/tables/records/suspended_table.h"

const struct vip *datapath_port_get_exposed_vip(struct datapath *dp, const struct port_claim_key *k)
{
	const struct vip *v = k->vip < DATAPATH_VIPS ? &dp->vips[k->vip] : nullptr;

	return v && v->exposed && dp->bpf && dp->synced ? v : nullptr;
}

/* A migrated TCP source port has no listener, so its slot is marked as leased. */
void datapath_port_write_owner_to_bpf(struct datapath *dp, const struct vip *v,
				      const struct port_claim_key *k, const struct port_claim_record *pv,
				      uint16_t epoch, bool releasing)
{
	if (pv->flags & PORT_SOURCE && !port_claim_key_is_udp(k) && !releasing)
		dip_port_slot_set_leased(dip_bpf_get_tables(dp->bpf), v->slot, false, k->port, pv->node);
	else
		dip_port_slot_set_owner(dip_bpf_get_tables(dp->bpf), v->slot, port_claim_key_is_udp(k),
					k->port, pv->node, epoch, releasing);
}

/* Called when the hold queue has drained. Opens the slot if this node still owns the port. */
static void on_queue_drained(void *arg, struct hold_key key)
{
	struct datapath *dp = arg;
	const struct vip *v = vips_find_by_address(dp, &key.addr);
	struct port_claim_key k = {.proto = key.proto, .port = key.port};
	const struct kddm_object *obj;
	struct port_claim_record pv;

	if (!v)
		return;
	k.vip = v->value.index;
	obj = kddm_find_object(dp->netd->sets.ports, &k, sizeof(k));
	if (!obj || obj->owner != datapath_own_node_number(dp) || !datapath_port_get_exposed_vip(dp, &k))
		return;
	tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
	datapath_port_write_owner_to_bpf(dp, v, &k, &pv, obj->epoch, false);
}

/* For a port owned by this node: opens it, reinjects its queued packets first, or keeps queueing. */
static void apply_own(struct datapath *dp, const struct vip *v, const struct port_claim_key *k,
		      const struct port_claim_record *pv, uint16_t epoch)
{
	if (datapath_port_open_is_pending(dp, k) || datapath_hold_is_release_deferred(dp, pv->app))
		return;
	if (!dp->hold || !hold_is_held(dp->hold, datapath_hold_key_for_port(v, k))) {
		datapath_port_write_owner_to_bpf(dp, v, k, pv, epoch, false);
		return;
	}
	datapath_port_write_owner_to_bpf(dp, v, k, pv, epoch, true);
	hold_release(dp->hold, datapath_hold_key_for_port(v, k), on_queue_drained, dp);
}

static void apply_hold(struct datapath *dp, const struct vip *v, const struct port_claim_key *k,
		       const struct port_claim_record *pv, uint16_t epoch)
{
	struct dip_table_pointers *mem = dip_bpf_get_tables(dp->bpf);
	uint32_t self = datapath_own_node_number(dp);

	if (pv->node == self && datapath_hold_is_start_postponed(dp, pv->app)) {
		/*
		 * The port had migrated away with another application that shared it. Until the hold
		 * begins, this application's packets are sent from here.
		 */
		if (pv->flags & PORT_SOURCE &&
		    dip_port_slot_get(mem, v->slot, port_claim_key_is_udp(k), k->port).owner != self)
			dip_port_slot_set_leased(mem, v->slot, port_claim_key_is_udp(k), k->port,
						 (uint16_t)self);
		return;
	}
	if (dp->hold && (pv->node == self || pv->next == self)) {
		if (hold_begin(dp->hold, datapath_hold_key_for_port(v, k), pv->app))
			log_err("cannot queue packets for port %u: they are dropped and must be "
				"retransmitted",
				k->port);
	} else if (dp->hold) {
		hold_discard(dp->hold, datapath_hold_key_for_port(v, k));
	}
	dip_port_slot_set_packet_hold(mem, v->slot, port_claim_key_is_udp(k), k->port, pv->node, pv->next,
				      epoch);
}

/*
 * Returns the node that gets the packets of an unclaimed port, or 0. Those of a suspended application go to its dead node, so
 * that no other node refuses them.
 */
static uint16_t unclaimed_port_node(const struct datapath *dp, const struct vip *v, bool udp, uint16_t port)
{
	const struct port_claim_key k = {
		.vip = v->value.index, .proto = udp ? IPPROTO_UDP : IPPROTO_TCP, .port = port};
	const struct ephemeral_port_block_key block = {port / BLOCK_PORTS};
	const struct replicated_tables *sets = &dp->netd->sets;
	const uint32_t dead = suspended_node(sets, OBJECT_PORTS, &k, sizeof(k))
				      ?: suspended_node(sets, OBJECT_BLOCKS, &block, sizeof(block));

	return (uint16_t)dead ?: dp->lessee[block.number];
}

/* Writes the slot of an unclaimed port. */
static void slot_set_unclaimed(struct datapath *dp, const struct vip *v, bool udp, uint16_t port)
{
	uint16_t lessee = unclaimed_port_node(dp, v, udp, port);

	if (lessee)
		dip_port_slot_set_leased_releasable(dip_bpf_get_tables(dp->bpf), v->slot, udp, port, lessee);
	else
		dip_port_slot_set_free(dip_bpf_get_tables(dp->bpf), v->slot, udp, port);
}

/* A claim or the ring of a load-balanced port was added, changed or removed. */
static void shared_changed(struct datapath *dp, const struct vip *v, const struct port_claim_key *k)
{
	dip_bpf_set_port_stats_enabled(dp->bpf, v->slot, port_claim_key_is_udp(k), k->port,
				       datapath_lb_find_backend_on_node(dp, k, datapath_own_node_number(dp),
									0));
	datapath_lb_group_write_to_bpf(dp, k);
}

static void port_freed(struct datapath *dp, const struct port_claim_key *k)
{
	const struct vip *v = datapath_port_get_exposed_vip(dp, k);

	if (!v)
		return;
	if (k->node) {
		shared_changed(dp, v, k);
		return;
	}
	datapath_lb_group_stop_heartbeat(dp, k);
	slot_set_unclaimed(dp, v, port_claim_key_is_udp(k), k->port);
	dip_bpf_set_port_stats_enabled(dp->bpf, v->slot, port_claim_key_is_udp(k), k->port, false);
	if (dp->hold)
		hold_discard(dp->hold, datapath_hold_key_for_port(v, k));
}

static void on_reinjected(void *arg, struct hold_key key)
{
}

/*
 * If connections of the port stay on this node, the queue may contain their packets. Reinject everything in
 * that case; the stack's replies to the other packets are not sent.
 */
void datapath_port_end_packet_hold(struct datapath *dp, const struct vip *v, const struct port_claim_key *k)
{
	if (dp->hold && datapath_port_has_local_flow_exceptions(dp, k))
		hold_release(dp->hold, datapath_hold_key_for_port(v, k), on_reinjected, dp);
	else if (dp->hold)
		hold_discard(dp->hold, datapath_hold_key_for_port(v, k));
}

static void apply(struct datapath *dp, const struct kddm_object *obj)
{
	const struct port_claim_key *k = obj->key;
	const struct vip *v = datapath_port_get_exposed_vip(dp, k);
	struct port_claim_record pv;

	if (!v)
		return;
	if (port_object_is_load_balanced(obj)) {
		shared_changed(dp, v, k);
		return;
	}
	if (!obj->owner) { /* pinned to a failed node */
		port_freed(dp, k);
		return;
	}
	tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
	if (pv.node == datapath_own_node_number(dp))
		dip_bpf_set_port_stats_enabled(dp->bpf, v->slot, port_claim_key_is_udp(k), k->port, true);
	if (pv.state == PORT_HOLD) {
		apply_hold(dp, v, k, &pv, obj->epoch);
	} else if (pv.node == datapath_own_node_number(dp)) {
		apply_own(dp, v, k, &pv, obj->epoch);
	} else if (!dp->hold || !hold_is_held(dp->hold, datapath_hold_key_for_port(v, k)) ||
		   !datapath_hold_outlasts_switchover(dp, pv.app)) {
		datapath_port_write_owner_to_bpf(dp, v, k, &pv, obj->epoch, false);
		datapath_port_end_packet_hold(dp, v, k);
	}
}

void datapath_port_write_to_bpf(struct datapath *dp, const struct port_claim_key *k)
{
	const struct kddm_object *obj = kddm_find_object(dp->netd->sets.ports, k, sizeof(*k));

	if (obj)
		apply(dp, obj);
	else
		port_freed(dp, k);
}

static void changed_insert(void *arg, const struct kddm_object *obj)
{
	if (port_object_is_load_balanced(obj) || !datapath_port_delay_open_on_claim_commit(arg, obj))
		apply(arg, obj);
}

static void changed_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct port_claim_record pv;

	tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
	if (pv.state != PORT_OWNED || obj->owner != old->owner)
		datapath_port_cancel_delayed_open(arg, obj->key); /* the migration controls the port now */
	apply(arg, obj);
}

static void changed_remove(void *arg, const struct kddm_object *old)
{
	datapath_port_cancel_delayed_open(arg, old->key);
	port_freed(arg, old->key);
}

/* Returns true if the slot already has the value for an unclaimed port. */
static bool slot_is_unclaimed(const struct datapath *dp, const struct vip *v, bool udp, uint16_t port)
{
	struct dip_slot s = dip_port_slot_get(dip_bpf_get_tables(dp->bpf), v->slot, udp, port);
	uint16_t lessee = unclaimed_port_node(dp, v, udp, port);

	return lessee ? s.flags & DIP_SLOT_LEASED && s.flags & DIP_SLOT_SPARE && s.owner == lessee
		      : s.state == DIP_SLOT_FREE;
}

/* Resets the slots of the unclaimed ports among the `n` ports starting at `first`. */
static void reset_unclaimed_slots(struct datapath *dp, const struct vip *v, uint32_t first, uint32_t n)
{
	struct port_claim_key k = {.vip = v->value.index};

	for (uint32_t i = 0; i < 2 * n; i++) {
		bool udp = i >= n;

		k.proto = udp ? IPPROTO_UDP : IPPROTO_TCP;
		k.port = (uint16_t)(first + i % n);
		if (slot_is_unclaimed(dp, v, udp, k.port))
			continue;
		if (!kddm_find_object(dp->netd->sets.ports, &k, sizeof(k)) &&
		    !datapath_port_open_is_pending(dp, &k))
			slot_set_unclaimed(dp, v, udp, k.port);
	}
}

void datapath_ports_write_to_bpf(struct datapath *dp, const struct vip *only)
{
	const struct kddm_object *obj;

	if (!dp->synced || !dp->bpf)
		return;
	datapath_flow_exceptions_write_to_bpf(dp, only);
	if (!only)
		dp->groups.pulsed = dp->groups.untold = 0;
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		if (!only || k->vip == only->value.index)
			apply(dp, obj);
	}
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		if (!dp->vips[i].exposed || (only && only != &dp->vips[i]))
			continue;
		reset_unclaimed_slots(dp, &dp->vips[i], 0, 65536);
		datapath_expected_write_to_bpf(dp, &dp->vips[i]);
	}
}

static void changed_reset(void *arg)
{
	struct datapath *dp = arg;

	datapath_ports_cancel_delayed_opens(dp);
	datapath_ports_write_to_bpf(dp, nullptr);
}

static const struct kddm_observer_ops linker = {
	.insert = changed_insert,
	.update = changed_update,
	.remove = changed_remove,
	.reset = changed_reset,
};

/* ---- blocks of ephemeral ports ---- */
static void reset_on_all_vips(struct datapath *dp, uint32_t first, uint32_t n)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && dp->bpf && dp->synced)
			reset_unclaimed_slots(dp, &dp->vips[i], first, n);
}

static void apply_block(struct datapath *dp, const struct kddm_object *obj, uint32_t node)
{
	const struct ephemeral_port_block_key *k = obj->key;

	dp->lessee[k->number] = (uint16_t)node;
	reset_on_all_vips(dp, k->number * BLOCK_PORTS, BLOCK_PORTS);
}

static void block_insert(void *arg, const struct kddm_object *obj)
{
	apply_block(arg, obj, obj->owner);
}

static void block_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	apply_block(arg, obj, obj->owner);
}

static void block_remove(void *arg, const struct kddm_object *old)
{
	apply_block(arg, old, 0);
}

static void block_reset(void *arg)
{
	struct datapath *dp = arg;
	const struct kddm_object *obj;

	memset(dp->lessee, 0, sizeof(dp->lessee));
	kddm_for_each(dp->netd->sets.blocks, obj)
	{
		const struct ephemeral_port_block_key *k = obj->key;

		dp->lessee[k->number] = (uint16_t)obj->owner;
	}
	datapath_ports_write_to_bpf(dp, nullptr);
}

static const struct kddm_observer_ops block_linker = {
	.insert = block_insert,
	.update = block_update,
	.remove = block_remove,
	.reset = block_reset,
};

/* ---- the ports of suspended applications ---- */

/* A block that returns to its node keeps its slots until block_insert(), so that none is free for a moment. */
static void reservation_ended(void *arg, const struct kddm_object *old)
{
	const struct kddm_object original = suspended_original(old);
	struct ephemeral_port_block_key block;
	struct port_claim_key port;
	struct datapath *dp = arg;

	if (suspended_port(old, &port)) {
		reset_on_all_vips(dp, port.port, 1);
	} else if (suspended_origin(old) == OBJECT_BLOCKS && original.key_len == sizeof(block)) {
		memcpy(&block, original.key, sizeof(block));
		if (!kddm_find_object(dp->netd->sets.blocks, &block, sizeof(block)))
			reset_on_all_vips(dp, block.number * BLOCK_PORTS, BLOCK_PORTS);
	}
}

static const struct kddm_observer_ops reservation_linker = {.remove = reservation_ended};

void datapath_ports_observe_replicated_tables(struct datapath *dp)
{
	if (kddm_add_observer(dp->netd->sets.ports, &linker, dp) ||
	    kddm_add_observer(dp->netd->sets.blocks, &block_linker, dp) ||
	    kddm_add_observer(dp->netd->sets.suspended, &reservation_linker, dp))
		datapath_set_error(dp, "cannot track the cluster's port claims");
}

bool datapath_are_app_vips_exposed(struct datapath *dp, const char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record pv;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
		if (k->vip != PORT_VIP_LOCAL && !strcmp(pv.app, app) && !datapath_port_get_exposed_vip(dp, k))
			return false;
	}
	return true;
}

bool datapath_is_holding_packets(struct datapath *dp)
{
	const struct kddm_object *obj;
	struct port_claim_record pv;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct vip *v = datapath_port_get_exposed_vip(dp, obj->key);

		if (!v || port_object_is_ring(obj))
			continue;
		tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
		if ((pv.state == PORT_HOLD && pv.node == datapath_own_node_number(dp)) ||
		    (dp->hold && hold_is_held(dp->hold, datapath_hold_key_for_port(v, obj->key))))
			return true;
	}
	return false;
}

/* Destroying a socket sends a reset even in repair mode. The processes of a killed supervisor may still be exiting. */
static bool is_open_or_stays(void *dp, const struct sockdiag_sock *s)
{
	if (s->proto != IPPROTO_TCP || !s->inode || !s->rport)
		return datapath_socket_has_flow_exception(dp, s);
	datapath_expect_fenced_sockets(dp);
	return true;
}

void datapath_destroy_migrated_app_connections(struct datapath *dp, const char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record pv;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;
		const struct vip *v = datapath_port_get_exposed_vip(dp, k);
		struct ipaddr addr;
		int n;

		tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
		if (!v || strcmp(pv.app, app) || pv.node == datapath_own_node_number(dp) ||
		    (k->node &&
		     datapath_lb_find_backend_on_node(dp, k, datapath_own_node_number(dp), k->node)))
			continue;
		addr = vip_ip_address(v);
		n = sockdiag_destroy_addr(dp->diag, k->proto, &addr, k->port, is_open_or_stays, dp);
		if (n < 0)
			log_err("cannot destroy the leftover sockets of %s: %s", app, strerror(-n));
	}
}
