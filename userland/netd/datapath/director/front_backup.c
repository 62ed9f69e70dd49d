// SPDX-License-Identifier: GPL-2.0
#include "front_backup.h"

#include <stdlib.h>

#include "userland/netd/datapath/datapath_int.h"
#include "front.h"
#include "front_entries.h"
#include "userland/netd/datapath/group_heartbeat.h"
#include "userland/lib/util/log.h"

#define POLL_MS	   100
#define MISSED_MAX 4	 /* unanswered polls in a row; counted, not timed, as this node may stall */
#define WAIT_MS	   1000	 /* timeout for one reply */
#define YIELD_MS   10000 /* keeps two partitioned nodes from taking the VIP back and forth */

struct watch {
	uint32_t front; /* director being watched, or 0 */
	unsigned int missed;
	uint64_t since_ms;
	bool speaks; /* this node announces the VIP until the cluster has agreed on a new director */
};

struct front_backup {
	struct datapath *dp; /* NULL after director_backup_free() */
	struct beat beat;
	bool beats;
	int refs; /* held by the owner and by pending polls */
	struct watch watch[DATAPATH_VIPS];
};

struct call {
	struct front_backup *deputy;
	uint32_t node;
};

static void put(struct front_backup *d)
{
	if (!--d->refs)
		free(d);
}

static void on_reply(void *arg, int status, json_t *answer)
{
	struct call *c = arg;

	for (int i = 0; i < DATAPATH_VIPS && !status; i++)
		if (c->deputy->watch[i].front == c->node)
			c->deputy->watch[i].missed = 0;
	put(c->deputy);
	free(c);
}

static void call(struct front_backup *d, uint32_t node)
{
	struct call *c = malloc(sizeof(*c));
	json_t *request = json_object();

	if (c) {
		*c = (struct call){d, node};
		d->refs++;
		peer_call(d->dp->netd->peers, node, "front-there", request, WAIT_MS, on_reply, c);
	}
	json_decref(request);
}

static void on_call(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	peer_call_send_reply(call, json_object());
}

static bool already_polled(const struct front_backup *d, int index)
{
	for (int i = 0; i < index; i++)
		if (d->watch[i].front == d->watch[index].front)
			return true;
	return false;
}

/* A node whose netd was stopped on purpose still forwards packets. */
static bool is_away(const struct front_backup *d, uint32_t node)
{
	const struct node_info *info =
		nodes_find_by_number(kddm_find_set_by_id(d->dp->netd->kddm, NODES_TYPE_ID), node);

	return info && info->flags & NODE_AWAY;
}

static void on_beat(void *arg)
{
	struct front_backup *d = arg;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		struct watch *w = &d->watch[i];

		if (!w->front)
			continue;
		if (w->speaks)
			director_schedule_selection(d->dp);
		if (is_away(d, w->front))
			w->missed = 0;
		else if (++w->missed > MISSED_MAX)
			director_schedule_selection(d->dp);
		if (!already_polled(d, i))
			call(d, w->front);
	}
}

/* Returns true if this node only just lost the VIP to the current director. */
static bool recently_replaced(const struct front_backup *d, int index)
{
	return front_entry_get(d->dp, &d->dp->vips[index]).former == datapath_own_node_number(d->dp) &&
	       uv_now(d->dp->netd->loop) - d->watch[index].since_ms < YIELD_MS;
}

void director_backup_set_monitored_director(struct front_backup *d, int index, uint32_t front)
{
	bool any = false;

	if (d->watch[index].front != front)
		d->watch[index] = (struct watch){.front = front, .since_ms = uv_now(d->dp->netd->loop)};
	if (front && group_heartbeat_silent(d->dp, front) && !recently_replaced(d, index))
		d->watch[index].speaks = true;
	if (d->dp->behind) /* a lagging node would miss the takeover and steer by stale tables */
		d->watch[index].speaks = false;
	for (int i = 0; i < DATAPATH_VIPS; i++)
		any |= d->watch[i].front != 0;
	if (any && !d->beats)
		beat_start(&d->beat);
	else if (!any)
		beat_stop(&d->beat);
	d->beats = any;
}

bool director_backup_should_take_over(const struct front_backup *d, const struct vip *v)
{
	const struct watch *w = &d->watch[v->value.index];

	return w->speaks || (w->missed > MISSED_MAX && !recently_replaced(d, v->value.index));
}

bool director_backup_should_announce_vip_early(const struct front_backup *d, const struct vip *v)
{
	return d->watch[v->value.index].speaks;
}

struct front_backup *director_backup_new(struct datapath *dp)
{
	struct front_backup *d = calloc(1, sizeof(*d));

	if (!d || peer_register_call_handler(dp->netd->peers, "front-there", on_call, NULL)) {
		free(d);
		return NULL;
	}
	d->dp = dp;
	d->refs = 1;
	d->beat = (struct beat){.every_ms = POLL_MS, .due = on_beat, .arg = d};
	return d;
}

void director_backup_free(struct front_backup *d)
{
	if (!d)
		return;
	beat_stop(&d->beat);
	d->dp = NULL;
	put(d);
}
