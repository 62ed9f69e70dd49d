// SPDX-License-Identifier: GPL-2.0
#include "director_backup.h"

#include <stdlib.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/netd/datapath/datapath_int.h"
#include "director.h"
#include "director_entries.h"
#include "userland/netd/datapath/ports/group_heartbeat.h"
#include "userland/netd/datapath/reach/reach.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"

#define POLL_REQUEST "front-there"

#define POLL_MS	   100
#define MISSED_MAX 4	 /* unanswered polls in a row; counted, not timed, as this node may stall */
#define WAIT_MS	   1000	 /* timeout for one reply */
#define YIELD_MS   10000 /* keeps two partitioned nodes from taking the VIP back and forth */

struct watch {
	uint32_t director;   /* director being watched, or 0 */
	unsigned int missed; /* polls since the director's last reply */
	unsigned int silent; /* the same, but a reply to a third node counts too */
	bool has_replied;
	uint64_t since_ms;
	bool speaks; /* this node announces the VIP until the cluster has agreed on a new director */
};

struct director_backup {
	struct datapath *dp; /* NULL after director_backup_free() */
	struct beat beat;
	bool beats;
	int refs; /* held by the owner and by pending polls */
	struct watch watch[DATAPATH_VIPS];
	bool was_drained[DATAPATH_VIPS]; /* since this node last directed the VIP */
};

struct call {
	struct director_backup *backup;
	uint32_t node; /* the director */
	int index;     /* of the VIP for which a third node polls */
};

static void put(struct director_backup *d)
{
	if (!--d->refs)
		free(d);
}

static bool is_reached(const struct watch *w)
{
	return w->has_replied && w->missed <= MISSED_MAX;
}

static void note_reply(struct director_backup *d, struct watch *w)
{
	if (d->dp && !is_reached(w))
		director_schedule_selection(d->dp);
	w->missed = w->silent = 0;
	w->has_replied = true;
}

static void on_reply(void *arg, int status, json_t *answer)
{
	struct call *c = arg;

	for (int i = 0; i < DATAPATH_VIPS && !status; i++)
		if (c->backup->watch[i].director == c->node)
			note_reply(c->backup, &c->backup->watch[i]);
	put(c->backup);
	free(c);
}

static void on_third_node_reply(void *arg, int status, json_t *answer)
{
	struct call *c = arg;
	struct watch *w = &c->backup->watch[c->index];

	if (w->director == c->node && DECODE(director_poll_reply, answer).replies)
		w->silent = 0;
	put(c->backup);
	free(c);
}

/* `to` is the director of the VIP with this index, or a third node. */
static void call(struct director_backup *d, int index, uint32_t to)
{
	uint32_t node = d->watch[index].director;
	json_auto_t *request = ENCODE(director_poll_request, .node = to == node ? 0 : node);
	struct call *c = must(malloc(sizeof(*c)));

	*c = (struct call){d, node, index};
	d->refs++;
	peer_call(d->dp->netd->peers, to, POLL_REQUEST, request, WAIT_MS,
		  to == node ? on_reply : on_third_node_reply, c);
}

static void pass_on_reply(void *call, int status, json_t *answer)
{
	peer_call_send_reply(call, ENCODE(director_poll_reply, .replies = !status));
}

static void on_call(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *netd = arg;
	uint32_t node = DECODE(director_poll_request, request).node;
	json_auto_t *empty = json_object();

	if (node > 0 && node <= NODES_MAX)
		peer_call(netd->peers, node, POLL_REQUEST, empty, WAIT_MS, pass_on_reply, call);
	else
		peer_call_send_reply(call, json_incref(empty));
}

static bool has_ports(const struct datapath *dp, int index, uint32_t node)
{
	const struct kddm_object *obj;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		if (obj->owner == node && ((const struct port_claim_key *)obj->key)->vip == index)
			return true;
	}
	return false;
}

/* If the two nodes are cut off from each other, only the ports of the one that is the director work. */
static bool is_better_than_live_director(const struct director_backup *d, int index)
{
	struct datapath *dp = d->dp;

	return !reach_results_of(dp, &dp->vips[index]).has_doubt &&
	       has_ports(dp, index, datapath_own_node_number(dp)) &&
	       !has_ports(dp, index, d->watch[index].director);
}

/* The nodes take turns, because one may have failed together with the director. */
static void ask_third_node(struct director_backup *d, int index)
{
	const struct kddm_object *obj;
	uint32_t nodes[NODES_MAX];
	size_t n = 0;

	kddm_for_each(kddm_find_set_by_id(d->dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (info->number != datapath_own_node_number(d->dp) &&
		    info->number != d->watch[index].director && node_is_in_datapath(info) &&
		    !(info->flags & NODE_AWAY))
			nodes[n++] = info->number;
	}
	if (n)
		call(d, index, nodes[d->watch[index].missed % n]);
}

static bool already_polled(const struct director_backup *d, int index)
{
	for (int i = 0; i < index; i++)
		if (d->watch[i].director == d->watch[index].director)
			return true;
	return false;
}

/* A node whose netd was stopped on purpose still forwards packets. */
static bool is_away(const struct director_backup *d, uint32_t node)
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(d->dp->netd->kddm, NODES_TYPE_ID), node);

	return info && info->flags & NODE_AWAY;
}

static void count_poll(struct director_backup *d, int index)
{
	struct watch *w = &d->watch[index];

	if (++w->silent > MISSED_MAX)
		director_schedule_selection(d->dp);
	if (++w->missed > 1 && !is_better_than_live_director(d, index))
		ask_third_node(d, index);
}

static void on_beat(void *arg)
{
	struct director_backup *d = arg;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		struct watch *w = &d->watch[i];

		if (!w->director)
			continue;
		if (w->speaks)
			director_schedule_selection(d->dp);
		if (is_away(d, w->director))
			note_reply(d, w);
		else
			count_poll(d, i);
		if (!already_polled(d, i))
			call(d, i, w->director);
	}
}

static bool is_drained(const struct director_backup *d)
{
	return member_node_is_drained(d->dp->netd->member, datapath_own_node_number(d->dp));
}

static void note_drain(struct director_backup *d, int index)
{
	const struct vip *v = &d->dp->vips[index];

	if (!v->used)
		d->was_drained[index] = false;
	else if (is_drained(d))
		d->was_drained[index] = true;
	else if (director_entry_get(d->dp, v).node == datapath_own_node_number(d->dp))
		d->was_drained[index] = false;
}

/*
 * Returns true if this node lost the VIP to the current director only just, or has not reached it since. A handover to the
 * owner of the ports is no sign of a partition, and has its own delay.
 */
static bool must_yield(const struct director_backup *d, int index)
{
	const struct director_entry e = director_entry_get(d->dp, &d->dp->vips[index]);
	const struct watch *w = &d->watch[index];

	if (d->was_drained[index] && !is_drained(d)) /* the handover was no sign of a partition */
		return false;
	return e.former == datapath_own_node_number(d->dp) &&
	       (!w->has_replied ||
		(e.tie != TIE_OWNER && uv_now(d->dp->netd->loop) - w->since_ms < YIELD_MS));
}

void director_backup_set_monitored_director(struct director_backup *d, int index, uint32_t director)
{
	bool any = false;

	note_drain(d, index);
	if (d->watch[index].director != director)
		d->watch[index] = (struct watch){.director = director, .since_ms = uv_now(d->dp->netd->loop)};
	if (director && group_heartbeat_silent(d->dp, director) && !must_yield(d, index))
		d->watch[index].speaks = true;
	if (d->dp->behind) /* a lagging node would miss the takeover and steer by stale tables */
		d->watch[index].speaks = false;
	for (int i = 0; i < DATAPATH_VIPS; i++)
		any |= d->watch[i].director != 0;
	if (any && !d->beats)
		beat_start(&d->beat);
	else if (!any)
		beat_stop(&d->beat);
	d->beats = any;
}

bool director_backup_reaches_directors(const struct director_backup *d, const struct vip *v)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (d->watch[i].director && !is_reached(&d->watch[i]))
			return false;
	return d->watch[v->value.index].director;
}

bool director_backup_should_direct(const struct director_backup *d, const struct vip *v)
{
	const struct watch *w = &d->watch[v->value.index];

	return w->speaks || (w->silent > MISSED_MAX && !must_yield(d, v->value.index));
}

bool director_backup_should_announce_vip_early(const struct director_backup *d, const struct vip *v)
{
	return d->watch[v->value.index].speaks;
}

struct director_backup *director_backup_new(struct datapath *dp)
{
	struct director_backup *d = must(calloc(1, sizeof(*d)));

	peer_register_call_handler(dp->netd->peers, POLL_REQUEST, on_call, dp->netd);
	d->dp = dp;
	d->refs = 1;
	d->beat = (struct beat){.every_ms = POLL_MS, .due = on_beat, .arg = d};
	return d;
}

void director_backup_free(struct director_backup *d)
{
	beat_stop(&d->beat);
	d->dp = nullptr;
	put(d);
}
