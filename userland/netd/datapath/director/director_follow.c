// SPDX-License-Identifier: GPL-2.0
#include "director_follow.h"

#include <stdlib.h>

#include "director_follow_pace.h"
#include "director_hooks.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/ports/sole_owner.h"
#include "userland/netd/datapath/reach/reach.h"
#include "userland/netd/membership/state/member_level.h"

constexpr unsigned int TICK_MS = 200;

struct followed_vip {
	uint64_t since_ms; /* identifies the VIP */
	struct follow_pace pace;
	enum follow_step step; /* at the last tick */
	uint16_t owner;	       /* likewise */
};

struct director_follow {
	struct beat tick;
	struct sole_owner owners[DATAPATH_VIPS];
	bool are_owners_current;
	struct followed_vip vips[DATAPATH_VIPS];
};

/* COMPAT(0.6): the plan of such a node would balance the role away again. */
static bool all_nodes_follow(const struct datapath *dp)
{
	return member_all_have_feature_level(dp->netd->member, LEVEL_0_7);
}

static bool can_follow(const struct datapath *dp, const struct vip *v)
{
	return v->used && director_is_used_by_vip(dp, v) && v->value.mode != VIP_TUNNEL;
}

/* The end of a migration changes no table, so the search is repeated until then. */
static void update_owners(struct datapath *dp)
{
	struct director_follow *f = dp->follow;

	if (f->are_owners_current)
		return;
	sole_owners_find(dp, f->owners);
	f->are_owners_current = true;
	for (int i = 0; i < DATAPATH_VIPS; i++)
		f->are_owners_current &= !f->owners[i].is_moving;
}

/* Only the owner gets FOLLOW_TIES. Call update_owners() first. */
static enum follow_step step_of(struct datapath *dp, const struct vip *v)
{
	const struct sole_owner *o = &dp->follow->owners[v->value.index];
	struct followed_vip *known = &dp->follow->vips[v->value.index];
	const struct director_entry e = director_entry_get(dp, v);
	const struct follow_view view = {o->is_moving ? 0 : o->node, (uint16_t)e.node, o->has_ports,
					 e.tie == TIE_OWNER};
	enum follow_step step;

	if (known->since_ms != v->value.since_ms)
		*known = (struct followed_vip){v->value.since_ms};
	step = follow_pace_step(&known->pace, view, uv_now(dp->netd->loop));
	if (step != FOLLOW_TIES)
		return step;
	if (view.owner != datapath_own_node_number(dp) || e.tie == TIE_HOOKS || dp->behind ||
	    !all_nodes_follow(dp))
		return FOLLOW_STAYS;
	return FOLLOW_TIES;
}

bool director_follow_is_tied(const struct datapath *dp, const struct vip *v)
{
	return director_entry_get(dp, v).tie == TIE_OWNER && all_nodes_follow(dp);
}

/* A director whose netd is stopped could not stop answering ARP. */
bool director_follow_should_direct(struct datapath *dp, const struct vip *v, const struct director_seat *seat)
{
	const uint32_t self = datapath_own_node_number(dp);

	if (!can_follow(dp, v))
		return false;
	update_owners(dp);
	return step_of(dp, v) == FOLLOW_TIES && seat->fit[self] == FIT_GOOD &&
	       seat->role[self] == SERVE_ALL && seat->fit[seat->holder] != FIT_AWAY &&
	       !reach_results_of(dp, v).has_doubt && !director_hooks_exist();
}

enum director_tie director_follow_own_tie(struct datapath *dp, const struct vip *v)
{
	const struct director_entry e = director_entry_get(dp, v);
	enum follow_step step;

	if (!can_follow(dp, v))
		return TIE_NONE;
	if (director_hooks_exist())
		return TIE_HOOKS;
	update_owners(dp);
	step = step_of(dp, v);
	if (step != FOLLOW_STAYS)
		return step == FOLLOW_TIES ? TIE_OWNER : TIE_NONE;
	return e.node == datapath_own_node_number(dp) && e.tie == TIE_OWNER ? TIE_OWNER : TIE_NONE;
}

/* A director that sees a new owner has that owner's delay to publish hooks that were installed since its last update. */
static void watch_vip(struct datapath *dp, const struct vip *v)
{
	struct followed_vip *known = &dp->follow->vips[v->value.index];
	const enum follow_step step = step_of(dp, v);
	const struct follow_view *is = &known->pace.seen;
	const bool has_new_owner = is->owner && is->owner != known->owner;

	if (step != known->step || (has_new_owner && is->director == datapath_own_node_number(dp)))
		director_schedule_selection(dp);
	known->step = step;
	known->owner = is->owner;
}

static void on_tick(void *arg)
{
	struct datapath *dp = arg;

	if (!dp->synced)
		return;
	update_owners(dp);
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (can_follow(dp, &dp->vips[i]))
			watch_vip(dp, &dp->vips[i]);
}

/* ---- apply callbacks; they run during a migration's freeze, and therefore leave the work to the tick ---- */

static void ports_reset(void *arg)
{
	struct datapath *dp = arg;

	if (dp->follow)
		dp->follow->are_owners_current = false;
}

static void port_changed(void *arg, const struct kddm_object *obj)
{
	ports_reset(arg);
}

static void port_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct port_claim_key *key = obj->key;
	struct datapath *dp = arg;

	ports_reset(dp);
	if (dp->follow && old->owner && old->owner != obj->owner && sole_owner_counts_port(obj))
		follow_pace_note_migration(&dp->follow->vips[key->vip].pace, uv_now(dp->netd->loop));
}

int director_follow_start(struct datapath *dp)
{
	static const struct kddm_observer_ops linker = {
		.insert = port_changed, .update = port_updated, .remove = port_changed, .reset = ports_reset};

	dp->follow = must(calloc(1, sizeof(*dp->follow)));
	dp->follow->tick = (struct beat){.every_ms = TICK_MS, .due = on_tick, .arg = dp};
	beat_start(&dp->follow->tick);
	return kddm_add_observer(dp->netd->sets.ports, &linker, dp);
}

void director_follow_stop(struct datapath *dp)
{
	if (dp->follow)
		beat_stop(&dp->follow->tick);
	free(dp->follow);
	dp->follow = nullptr;
}
