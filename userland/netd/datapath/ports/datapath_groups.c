// SPDX-License-Identifier: GPL-2.0
/*
 * Writes load-balanced ports into the BPF tables. A port's ring (tables/records/port_ring.h) becomes a struct
 * dip_group. The ring assigns clients to backends, and the backends' claims give their nodes and migration
 * state.
 */
#include "datapath_groups.h"

#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/director/director.h"
#include "group_heartbeat.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/bpf/dip_groups.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/port_ring.h"

/* ---- backends ---- */

/* Returns a backend's claim, or the ring if `member` is 0. */
static const struct kddm_object *claim_at(const struct datapath *dp, const struct port_claim_key *k,
					  uint16_t member)
{
	struct port_claim_key key = *k;

	key.node = member;
	return kddm_find_object(dp->netd->sets.ports, &key, sizeof(key));
}

const struct kddm_object *datapath_find_port_claim(const struct datapath *dp, const struct port_claim_key *k,
						   const char *app)
{
	struct app_record a;
	bool shares = tables_read_app_record(&dp->netd->sets, app, &a, nullptr) && a.share;

	return (shares ? claim_at(dp, k, a.origin) : nullptr) ?: claim_at(dp, k, 0);
}

static bool is_on(const struct kddm_object *claim, uint32_t node)
{
	const struct port_claim_record *v = claim->value;

	return claim->owner == node || (v->state == PORT_HOLD && v->next == node);
}

const struct kddm_object *datapath_lb_find_backend_on_node(const struct datapath *dp,
							   const struct port_claim_key *k, uint32_t node,
							   uint32_t but)
{
	const struct kddm_object *obj;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *m = obj->key;

		if (port_object_is_backend_claim(obj) && port_keys_have_same_port(m, k) && m->node != but &&
		    is_on(obj, node))
			return obj;
	}
	return nullptr;
}

/* The source of a migration ignores the switchover for as long as the target can return the backend. */
static struct port_claim_record view_claim(struct datapath *dp, const struct kddm_object *claim)
{
	const uint32_t self = datapath_own_node_number(dp);
	struct port_claim_record v;

	tables_copy_value_zero_padded(claim, &v, sizeof(v));
	if (v.state == PORT_OWNED && datapath_hold_outlasts_switchover(dp, v.app) &&
	    !datapath_lb_find_backend_on_node(dp, claim->key, self, 0) && dp->hold &&
	    hold_is_held(dp->hold, datapath_hold_key_for_port(datapath_port_get_exposed_vip(dp, claim->key),
							      claim->key))) {
		v.state = PORT_HOLD;
		v.next = v.node;
		v.node = (uint16_t)self;
	}
	return v;
}

/*
 * Fills in the node of each backend. Returns the claim of the backend that is on this node or migrating
 * here; its state is 0 if there is none.
 */
static struct port_claim_record view_members(struct datapath *dp, const struct port_claim_key *k,
					     const struct port_ring *r, struct port_ring_local_state *view)
{
	const uint32_t self = datapath_own_node_number(dp);
	struct port_claim_record own = {};

	*view = (struct port_ring_local_state){.place = -1};
	for (int i = 0; i < RING_MEMBERS; i++) {
		const struct kddm_object *claim = r->member[i] ? claim_at(dp, k, r->member[i]) : nullptr;
		struct port_claim_record v = {};

		if (claim && claim->owner) /* a claim that is pinned to a failed node has no owner */
			v = view_claim(dp, claim);
		view->node[i] = v.state ? v.node : r->node[i];
		view->claimed |= v.state ? 1u << i : 0;
		if (!own.state && (view->node[i] == self || (v.state == PORT_HOLD && v.next == self))) {
			own = v;
			view->place = i;
		}
	}
	return own;
}

/* ---- the BPF table ---- */

bool datapath_lb_groups_are_synced_to_bpf(const struct datapath *dp)
{
	return dp->state != DATAPATH_LOADING && !datapath_is_bringing_up_vips(dp);
}

/*
 * Returns the group number in the port's slot, or -1. Reading it from the slot lets a restarted netd keep
 * the numbers.
 */
static int group_at(struct datapath *dp, const struct port_claim_key *k)
{
	const struct vip *v = datapath_port_get_exposed_vip(dp, k);
	struct dip_slot s = {};

	if (v)
		s = dip_port_slot_get(dip_bpf_get_tables(dp->bpf), v->slot, port_claim_key_is_udp(k),
				      k->port);
	return s.state == DIP_SLOT_GROUP ? s.epoch % DIP_GROUPS : -1;
}

/*
 * Returns an unused group number, or -1. Checks the BPF tables because a VIP of the previous netd may not
 * be exposed yet.
 */
static int find_free_group(struct datapath *dp)
{
	struct dip_table_pointers *mem = dip_bpf_get_tables(dp->bpf);
	const struct kddm_object *obj;
	uint64_t used = 0;

	static_assert(DIP_GROUPS == 64, "`used` has one bit per group");
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;
		const struct vip *v = port_object_is_ring(obj) ? vips_find_by_index(dp, k->vip) : nullptr;
		struct ipaddr addr = v ? vip_ip_address(v) : (struct ipaddr){};
		union dip_addr key = ipaddr_dip(&addr);
		int slot = v ? dip_vip_get_by_address(mem, addr.family, &key, nullptr) : -1;
		struct dip_slot s = slot < 0
					    ? (struct dip_slot){}
					    : dip_port_slot_get(mem, slot, port_claim_key_is_udp(k), k->port);

		if (s.state == DIP_SLOT_GROUP)
			used |= 1ull << s.epoch % DIP_GROUPS;
	}
	return ~used ? __builtin_ctzll(~used) : -1;
}

/* State of one port while its BPF table is written. */
struct group {
	const struct vip *vip;
	const struct port_claim_key *key; /* key of the ring */
	int number;			  /* group number in the BPF table */
	struct port_ring ring;
	struct port_ring_local_state view;
	struct port_claim_record own; /* claim of the local backend; state is 0 if there is none */
};

/* Returns false if the port's VIP is not exposed here or no group number is free. */
static bool group_read(struct datapath *dp, const struct kddm_object *ring, struct group *g)
{
	*g = (struct group){.vip = datapath_port_get_exposed_vip(dp, ring->key), .key = ring->key};
	if (!g->vip)
		return false;
	tables_copy_value_zero_padded(ring, &g->ring, sizeof(g->ring));
	g->own = view_members(dp, g->key, &g->ring, &g->view);
	g->number = group_at(dp, g->key);
	if (g->number >= 0)
		g->view.stood_in = dip_bpf_get_tables(dp->bpf)->groups[g->number].stood_in;
	else
		g->number = find_free_group(dp);
	if (g->number < 0)
		log_err("port %u: the limit of %d load-balanced ports is exceeded", g->key->port, DIP_GROUPS);
	return g->number >= 0;
}

/*
 * Returns true if this node exchanges heartbeats for the port. Backends do, and so do the director and its
 * backup, or all nodes of a routed VIP, if there are several backends.
 */
static bool group_needs_heartbeat(struct datapath *dp, const struct group *g)
{
	struct director_node_pair *directors = &dp->groups.directors[g->number];
	uint32_t self = datapath_own_node_number(dp);

	*directors = g->view.claimed & (g->view.claimed - 1) ? director_get_primary_and_backup(dp, g->vip)
							     : (struct director_node_pair){};
	return g->view.place >= 0 || directors->director == self || directors->backup == self ||
	       directors->all;
}

/*
 * Updates the set of backends that this node is or was the backup for. Returns true if the ring does not
 * yet record the buckets in which it gained connections that way.
 */
static bool group_update_backup(const struct datapath *dp, struct group *g)
{
	struct port_ring told = g->ring;
	uint32_t now;
	bool untold;

	g->view.stands_in = g->view.place >= 0 && g->own.state == PORT_OWNED;
	if (g->view.place < 0 || port_claim_key_is_udp(g->key)) /* UDP leaves no connections behind */
		return false;
	now = g->view.stands_in ? g->view.silent : 0;
	g->view.stood_in |= now;
	untold = port_ring_mark_backup_may_have_conns(&told, g->view.place, g->view.stood_in) ||
		 (g->view.stood_in && dp->groups.forgets);
	if (!untold)
		g->view.stood_in = now;
	return untold;
}

/* Returns true if packets for the local backend must be queued, and sets up the queue. */
static bool group_holds(struct datapath *dp, const struct group *g)
{
	struct hold_key key = datapath_hold_key_for_port(g->vip, g->key);
	struct dip_slot s = dip_port_slot_get(dip_bpf_get_tables(dp->bpf), g->vip->slot,
					      port_claim_key_is_udp(g->key), g->key->port);
	bool here = g->own.node == datapath_own_node_number(dp);
	/* A closed port stays closed until the migration releases it. */
	bool waits = g->own.state && s.state == DIP_SLOT_GROUP && (s.flags & DIP_SLOT_HELD || !s.next) &&
		     datapath_hold_is_release_deferred(dp, g->own.app);

	if (g->own.state != PORT_HOLD && !waits)
		return g->own.state && dp->hold && hold_is_held(dp->hold, key);
	if (here && datapath_hold_is_start_postponed(dp, g->own.app))
		return false;
	if (dp->hold && hold_begin(dp->hold, key, g->own.app))
		log_err("cannot queue packets for port %u: they are dropped and must be retransmitted",
			g->key->port);
	return true;
}

/*
 * Returns the node that the local backend migrates to, for forwarding in director mode (see
 * dip_group_fronted()). After the migration, forwarding continues as long as the backend stays on that
 * node.
 */
static uint16_t group_moves_to(struct datapath *dp, const struct group *g)
{
	uint16_t went = dip_bpf_get_tables(dp->bpf)->groups[g->number].moves_to;

	if (g->own.state)
		return g->own.state == PORT_HOLD && g->own.node == datapath_own_node_number(dp) ? g->own.next
												: 0;
	for (int i = 0; i < RING_MEMBERS && group_at(dp, g->key) >= 0; i++)
		if (g->view.node[i] == went)
			return went;
	return 0;
}

/*
 * In director mode, a packet visits the backends that may have its connection one after the other. It must
 * bypass those on a node that cannot serve the VIP, although their heartbeats continue.
 */
static bool is_bypassed(const struct datapath *dp, const struct vip *v, uint32_t node)
{
	return node && node != datapath_own_node_number(dp) && v->flags & DIP_VIP_FRONT &&
	       vip_mask_given_up_by_node(dp, node) & 1u << v->value.index;
}

/* If no backend would remain, one that only misses heartbeats is the better guess. */
static uint32_t list_silent(const struct datapath *dp, const struct group *g, bool pulses)
{
	uint32_t bypassed = 0, silent = 0;

	for (int i = 0; i < RING_MEMBERS; i++) {
		bypassed |= is_bypassed(dp, g->vip, g->view.node[i]) ? 1u << i : 0;
		silent |= pulses && group_heartbeat_silent(dp, g->view.node[i]) ? 1u << i : 0;
	}
	return bypassed && !(g->view.claimed & ~(bypassed | silent)) ? bypassed : bypassed | silent;
}

static void group_write(struct datapath *dp, struct group *g, bool held)
{
	struct dip_table_pointers *mem = dip_bpf_get_tables(dp->bpf);
	uint64_t bit = 1ull << g->number;
	bool pulses = group_needs_heartbeat(dp, g), untold;
	struct dip_group table;
	int place;

	g->view.silent = list_silent(dp, g, pulses);
	untold = group_update_backup(dp, g);
	place = port_ring_build_datapath_table(&g->ring, &g->view, &table);
	dp->groups.untold = (dp->groups.untold & ~bit) | (untold ? bit : 0);
	dp->groups.pulsed = (dp->groups.pulsed & ~bit) | (pulses ? bit : 0);
	table.moves_to = group_moves_to(dp, g);
	dip_lb_group_set_backends(mem, (unsigned int)g->number, &table);
	group_heartbeat_follow(dp);
	dip_port_slot_set_lb_group(
		mem, g->vip->slot, port_claim_key_is_udp(g->key), g->key->port, (unsigned int)g->number,
		place, place < 0 ? g->ring.port.node : (uint16_t)datapath_own_node_number(dp),
		(g->ring.port.flags & PORT_CLIENT ? DIP_SLOT_CLIENT : 0) | (held ? DIP_SLOT_HELD : 0));
}

/* Called when the hold queue has drained. */
static void on_queue_drained(void *arg, struct hold_key key)
{
	struct datapath *dp = arg;
	const struct vip *v = vips_find_by_address(dp, &key.addr);

	if (v)
		datapath_lb_group_write_to_bpf(dp, &(struct port_claim_key){.vip = v->value.index,
									    .proto = key.proto,
									    .port = key.port});
}

void datapath_lb_group_write_to_bpf(struct datapath *dp, const struct port_claim_key *k)
{
	const struct kddm_object *ring = claim_at(dp, k, 0);
	struct hold_key key;
	struct group g;
	bool held;

	if (!ring || !port_object_is_ring(ring) || !group_read(dp, ring, &g))
		return;
	held = group_holds(dp, &g);
	group_write(dp, &g, held);
	key = datapath_hold_key_for_port(g.vip, g.key);
	if (!g.own.state && dp->hold && hold_is_held(dp->hold, key))
		datapath_port_end_packet_hold(dp, g.vip, g.key);
	else if (held && g.own.state == PORT_OWNED && !datapath_hold_is_release_deferred(dp, g.own.app))
		hold_release(dp->hold, key, on_queue_drained, dp);
}

void datapath_lb_groups_write_to_bpf(struct datapath *dp)
{
	const struct kddm_object *obj;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		if (port_object_is_ring(obj))
			datapath_lb_group_write_to_bpf(dp, obj->key);
	}
}

void datapath_lb_group_stop_heartbeat(struct datapath *dp, const struct port_claim_key *k)
{
	int number = group_at(dp, k);

	if (number < 0)
		return;
	dp->groups.pulsed &= ~(1ull << number);
	dp->groups.untold &= ~(1ull << number);
	group_heartbeat_follow(dp);
}

void datapath_lb_groups_stop_vip_heartbeats(struct datapath *dp, const struct vip *v)
{
	const struct kddm_object *obj;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		if (port_object_is_ring(obj) &&
		    ((const struct port_claim_key *)obj->key)->vip == v->value.index)
			datapath_lb_group_stop_heartbeat(dp, obj->key);
	}
}

/* ---- buckets served as a backup backend ---- */

int datapath_lb_add_backup_buckets_to_batch(struct datapath *dp, struct kddm_batch *b)
{
	const struct kddm_object *obj;
	struct group g;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		if (!port_object_is_ring(obj) || !group_read(dp, obj, &g) || g.view.place < 0 ||
		    !port_ring_mark_backup_may_have_conns(&g.ring, g.view.place, g.view.stood_in))
			continue;
		g.ring.changed_ms = datapath_unix_time_ms();
		return kddm_put(b, dp->netd->sets.ports, g.key, sizeof(*g.key), &g.ring, sizeof(g.ring),
				obj->version);
	}
	return KDDM_NO_CHANGE;
}

bool datapath_lb_bucket_release_try_begin(struct datapath *dp, uint64_t ms)
{
	if (dp->groups.untold || group_heartbeat_missed(dp, ms))
		return false;
	dp->groups.forgets++;
	return true;
}

void datapath_lb_bucket_release_end(struct datapath *dp)
{
	dp->groups.forgets--;
	datapath_lb_groups_write_to_bpf(dp);
}
