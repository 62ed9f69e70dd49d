// SPDX-License-Identifier: GPL-2.0
#include "front_deputy.h"

#include <stdlib.h>

#include "datapath_int.h"
#include "front.h"
#include "front_entries.h"
#include "group_pulse.h"
#include "userland/lib/log.h"

#define CALL_MS 100
#define SILENT \
	4 /* calls in a row without an answer; counted, for while this node stood still it heard nobody */
#define WAIT_MS	 1000  /* for one answer */
#define YIELD_MS 10000 /* two that do not hear each other are not to take the address in turns */

struct watch {
	uint32_t front; /* 0: none */
	unsigned int missed;
	uint64_t since_ms;
	bool speaks; /* until the cluster has agreed on another front: neighbours know this node now */
};

struct front_deputy {
	struct datapath *dp; /* NULL: freed */
	struct beat beat;
	bool beats;
	int refs; /* its owner, calls */
	struct watch watch[DATAPATH_VIPS];
};

struct call {
	struct front_deputy *deputy;
	uint32_t node;
};

static void put(struct front_deputy *d)
{
	if (!--d->refs)
		free(d);
}

static void answered(void *arg, int status, json_t *answer)
{
	struct call *c = arg;

	for (int i = 0; i < DATAPATH_VIPS && !status; i++)
		if (c->deputy->watch[i].front == c->node)
			c->deputy->watch[i].missed = 0;
	put(c->deputy);
	free(c);
}

static void call(struct front_deputy *d, uint32_t node)
{
	struct call *c = malloc(sizeof(*c));
	json_t *request = json_object();

	if (c) {
		*c = (struct call){d, node};
		d->refs++;
		peer_call(d->dp->netd->peers, node, "front-there", request, WAIT_MS, answered, c);
	}
	json_decref(request);
}

static void on_call(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	peer_call_answer(call, json_object());
}

static bool is_called_before(const struct front_deputy *d, int index)
{
	for (int i = 0; i < index; i++)
		if (d->watch[i].front == d->watch[index].front)
			return true;
	return false;
}

/* A netd that was stopped on purpose leaves a node that serves. */
static bool is_away(const struct front_deputy *d, uint32_t node)
{
	const struct node_info *info = nodes_get(kddm_set_by_id(d->dp->netd->kddm, NODES_TYPE_ID), node);

	return info && info->flags & NODE_AWAY;
}

static void on_beat(void *arg)
{
	struct front_deputy *d = arg;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		struct watch *w = &d->watch[i];

		if (!w->front)
			continue;
		if (w->speaks)
			front_look_soon(d->dp);
		if (is_away(d, w->front))
			w->missed = 0;
		else if (++w->missed > SILENT)
			front_look_soon(d->dp);
		if (!is_called_before(d, i))
			call(d, w->front);
	}
}

/* This node has lost the address to the front only just now. */
static bool yields(const struct front_deputy *d, int index)
{
	return front_entry_get(d->dp, &d->dp->vips[index]).former == datapath_self(d->dp) &&
	       uv_now(d->dp->netd->loop) - d->watch[index].since_ms < YIELD_MS;
}

void front_deputy_watch(struct front_deputy *d, int index, uint32_t front)
{
	bool any = false;

	if (d->watch[index].front != front)
		d->watch[index] = (struct watch){.front = front, .since_ms = uv_now(d->dp->netd->loop)};
	if (front && group_pulse_silent(d->dp, front) && !yields(d, index))
		d->watch[index].speaks = true;
	if (d->dp->behind) /* it would never hear that it has the address, and steer by the past */
		d->watch[index].speaks = false;
	for (int i = 0; i < DATAPATH_VIPS; i++)
		any |= d->watch[i].front != 0;
	if (any && !d->beats)
		beat_start(&d->beat);
	else if (!any)
		beat_stop(&d->beat);
	d->beats = any;
}

bool front_deputy_takes(const struct front_deputy *d, const struct vip *v)
{
	const struct watch *w = &d->watch[v->value.index];

	return w->speaks || (w->missed > SILENT && !yields(d, v->value.index));
}

bool front_deputy_speaks(const struct front_deputy *d, const struct vip *v)
{
	return d->watch[v->value.index].speaks;
}

struct front_deputy *front_deputy_new(struct datapath *dp)
{
	struct front_deputy *d = calloc(1, sizeof(*d));

	if (!d || peer_handle(dp->netd->peers, "front-there", on_call, NULL)) {
		free(d);
		return NULL;
	}
	d->dp = dp;
	d->refs = 1;
	d->beat = (struct beat){.every_ms = CALL_MS, .due = on_beat, .arg = d};
	return d;
}

void front_deputy_free(struct front_deputy *d)
{
	if (!d)
		return;
	beat_stop(&d->beat);
	d->dp = NULL;
	put(d);
}
