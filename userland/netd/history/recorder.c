// SPDX-License-Identifier: GPL-2.0
/* Adds the events to the batches that cause them, and gives the other events to unwritten.c. */
#include <sys/param.h>
#include <time.h>

#include "history_int.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define TICK_MS	   500
#define STAMP_STEP (NODES_MAX + 1)

static struct {
	struct netd *netd;
	void (*describe)(const struct table_change *c);
	struct beat tick;
	uint64_t stamp;
} recorder;

/* The stamps are unique in the cluster. They grow unless the clock is set back by more than a second. */
static uint64_t next_stamp(void)
{
	const uint64_t second = 1000000000, step = STAMP_STEP;
	struct timespec now;
	uint64_t ns;

	clock_gettime(CLOCK_REALTIME, &now);
	ns = ((uint64_t)now.tv_sec * second + (uint64_t)now.tv_nsec) / step * step;
	recorder.stamp = ns + second < recorder.stamp ? ns : MAX(ns, recorder.stamp + step);
	return recorder.stamp + member_own_node_number(recorder.netd->member);
}

static uint64_t stamp_of(const struct event *e)
{
	return e->time_ms ? (e->time_ms * 1000000 / STAMP_STEP + 1) * STAMP_STEP +
				    member_own_node_number(recorder.netd->member)
			  : next_stamp();
}

/* Returns the ID. An event that replaces another one keeps its place in the history. */
static uint64_t encode(struct event e, char text[EVENT_TEXT_SIZE])
{
	const struct event *earlier = e.id ? history_find(e.id) : nullptr;

	e.at = earlier ? earlier->at : (struct event_position){.stamp = stamp_of(&e)};
	event_encode(&e, text);
	return e.id ?: e.at.stamp;
}

void history_add(struct kddm_batch *b, const struct event *e)
{
	char text[EVENT_TEXT_SIZE];

	event_store_put(b, encode(*e, text), text, KDDM_ANY);
}

void history_add_once(struct kddm_batch *b, const struct event *e)
{
	char text[EVENT_TEXT_SIZE];

	if (!history_find(e->id))
		event_store_put(b, encode(*e, text), text, KDDM_ABSENT);
}

/* ---- batches ---- */

/* A write that is conditional on a version succeeds only if this node's copy is the one that it replaces. */
static void describe_op(struct table_change c, const struct kddm_wire_op *op)
{
	struct kddm_object obj = {kddm_op_key(op), op->key_len, kddm_op_value(op), op->value_len,
				  .owner = op->owner};

	c.kind = op->kind;
	c.table = op->kind < KDDM_OP_NODE_JOIN ? op->type : OBJECT_NODES;
	if (c.table != OBJECT_NODES)
		c.old = kddm_find_object(kddm_find_set_by_id(c.netd->kddm, c.table), obj.key, obj.key_len);
	if (op->kind != KDDM_OP_REMOVE && op->expect == KDDM_ABSENT)
		c.old = nullptr;
	if (op->kind == KDDM_OP_PUT && c.old)
		obj.owner = c.old->owner;
	c.obj = op->kind == KDDM_OP_REMOVE ? nullptr : &obj;
	if (c.old || c.obj)
		recorder.describe(&c);
}

static void on_submit(struct kddm_batch *b, const struct kddm_wire_request *req, json_t *note)
{
	const struct kddm_wire_op *op = nullptr;

	command_event_add(b, note);
	while (req->flags & KDDM_REQUEST_ATOMIC && (op = kddm_op_next(req, op)))
		describe_op((struct table_change){recorder.netd, b, note}, op);
}

void history_record(const struct event *e)
{
	char text[EVENT_TEXT_SIZE];

	unwritten_add(encode(*e, text), text);
}

void history_record_provisional(const struct event *e)
{
	char text[EVENT_TEXT_SIZE];

	unwritten_set_provisional(encode(*e, text), text);
}

static void on_tick(void *arg)
{
	unwritten_tick();
	if (member_get_own_status(recorder.netd->member) != MEMBER_LIVE)
		return;
	event_store_trim();
	notify_tick();
}

int history_start(struct netd *n, void (*describe)(const struct table_change *c))
{
	recorder.netd = n;
	recorder.describe = describe;
	recorder.tick = (struct beat){.every_ms = TICK_MS, .due = on_tick};
	beat_start(&recorder.tick);
	kddm_set_annotator(n->kddm, on_submit);
	unwritten_start(n);
	command_events_start(n);
	history_query_start(n);
	return notify_start(n) ?: event_store_start(n);
}

void history_stop(void)
{
	unwritten_stop();
	kddm_set_annotator(recorder.netd->kddm, nullptr);
	beat_stop(&recorder.tick);
	notify_stop();
}
