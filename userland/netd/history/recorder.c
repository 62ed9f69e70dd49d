// SPDX-License-Identifier: GPL-2.0
/* Adds the events to the batches that cause them, and writes the other events in separate batches. */
#include <sys/param.h>
#include <sys/queue.h>
#include <time.h>

#include "history_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/loop/beat.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/engine/kddm_note.h"

#define TICK_MS	    500
#define WAITING_MAX 1000

struct waiting {
	STAILQ_ENTRY(waiting) link;
	uint64_t id;
	char text[EVENT_TEXT_SIZE];
};

static struct {
	struct netd *netd;
	void (*describe)(const struct table_change *c);
	struct beat tick;
	uint64_t stamp;
	STAILQ_HEAD(, waiting) waiting;
	size_t n_waiting, n_writing;
} recorder = {.waiting = STAILQ_HEAD_INITIALIZER(recorder.waiting)};

/* The stamps are unique in the cluster. They grow unless the clock is set back by more than a second. */
static uint64_t next_stamp(void)
{
	const uint64_t second = 1000000000, step = NODES_MAX + 1;
	struct timespec now;
	uint64_t ns;

	clock_gettime(CLOCK_REALTIME, &now);
	ns = ((uint64_t)now.tv_sec * second + (uint64_t)now.tv_nsec) / step * step;
	recorder.stamp = ns + second < recorder.stamp ? ns : MAX(ns, recorder.stamp + step);
	return recorder.stamp + member_own_node_number(recorder.netd->member);
}

/* Returns the ID. An event that replaces another one keeps its place in the history. */
static uint64_t encode(struct event e, char text[EVENT_TEXT_SIZE])
{
	const struct event *earlier = e.id ? history_find(e.id) : NULL;

	e.at = earlier ? earlier->at : (struct event_position){.stamp = next_stamp()};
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
		c.old = NULL;
	if (op->kind == KDDM_OP_PUT && c.old)
		obj.owner = c.old->owner;
	c.obj = op->kind == KDDM_OP_REMOVE ? NULL : &obj;
	if (c.old || c.obj)
		recorder.describe(&c);
}

static void on_submit(struct kddm_batch *b, const struct kddm_wire_request *req, json_t *note)
{
	const struct kddm_wire_op *op = NULL;

	command_event_add(b, note);
	while (req->flags & KDDM_REQUEST_ATOMIC && (op = kddm_op_next(req, op)))
		describe_op((struct table_change){recorder.netd, b, note}, op);
}

/* ---- events without a change of a table ---- */

static void forget_waiting(size_t count)
{
	for (; count; count--, recorder.n_waiting--) {
		struct waiting *w = STAILQ_FIRST(&recorder.waiting);

		STAILQ_REMOVE_HEAD(&recorder.waiting, link);
		free(w);
	}
}

static void write_waiting(void);

static void on_written(void *arg, const struct kddm_batch_result *result)
{
	forget_waiting(result->status ? 0 : recorder.n_writing);
	recorder.n_writing = 0;
	if (!result->status)
		write_waiting();
}

/* An attempt whose outcome is unknown may have succeeded, so no event replaces another one. */
static void write_waiting(void)
{
	struct kddm_batch *b;
	struct waiting *w;

	if (!recorder.describe || recorder.n_writing || !recorder.n_waiting)
		return;
	b = kddm_batch_new(recorder.netd->kddm, false);
	STAILQ_FOREACH(w, &recorder.waiting, link)
	event_store_put(b, w->id, w->text, KDDM_ABSENT);
	recorder.n_writing = recorder.n_waiting;
	kddm_batch_submit(b, on_written, NULL);
}

void history_record(const struct event *e)
{
	struct waiting *w;

	if (recorder.n_waiting >= WAITING_MAX) {
		log_warn("the history lacks an event, because too many await a quorum: %s", e->event);
		return;
	}
	w = must(malloc(sizeof(*w)));
	w->id = encode(*e, w->text);
	STAILQ_INSERT_TAIL(&recorder.waiting, w, link);
	recorder.n_waiting++;
	write_waiting();
}

static void on_tick(void *arg)
{
	const enum member_status status = member_get_own_status(recorder.netd->member);

	if (status == MEMBER_IDLE && !recorder.n_writing) /* the next cluster may be another one */
		forget_waiting(recorder.n_waiting);
	if (status != MEMBER_LIVE)
		return;
	write_waiting();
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
	command_events_start(n);
	history_query_start(n);
	return notify_start(n) ?: event_store_start(n);
}

void history_stop(void)
{
	recorder.describe = NULL;
	kddm_set_annotator(recorder.netd->kddm, NULL);
	beat_stop(&recorder.tick);
	notify_stop();
}
