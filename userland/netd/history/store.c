// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the events in the table `conf`, and a decoded copy in their order. A value of that table is short, so the text of
 * an event is split among the keys "~event/ID/0", "~event/ID/1" and so on.
 */
#include <inttypes.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "history_int.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/member.h"

#define PREFIX	   "~event/"
#define KEY_LEN	   (sizeof(PREFIX) - 1 + 16 + 2)
#define PART_LEN   255U
#define PARTS	   (EVENT_TEXT_SIZE / PART_LEN)
#define CLASS_KEEP 1000
#define TRIM_MIN   100 /* the excess from which a removal is worth a log entry */
#define TRIM_MAX   2000
#define FAIR_SHARE 50  /* an object with more events in a class loses them first */
#define TYPE_SHARE 300 /* likewise for a type of objects, because each job or application has a new name */

static_assert(TRIM_MAX * PARTS <= KDDM_BATCH_MAX);

struct entry {
	struct event event;
	TAILQ_ENTRY(entry) link;
	bool is_chosen; /* during event_store_trim() */
	char text[];
};

static struct {
	struct netd *netd;
	struct kddm_set *table;
	TAILQ_HEAD(entries, entry) all; /* oldest first */
	size_t count[EVENT_CLASSES];
	bool is_trimming;
} store = {.all = TAILQ_HEAD_INITIALIZER(store.all)};

static const char *key_of(char key[KEY_LEN + 1], uint64_t id, unsigned int part)
{
	snprintf(key, KEY_LEN + 1, PREFIX "%016" PRIx64 "/%c", id, '0' + part);
	return key;
}

static const struct kddm_object *find_part(uint64_t id, unsigned int part)
{
	char key[KEY_LEN + 1];

	return part < PARTS ? kddm_find_object(store.table, key_of(key, id, part), KEY_LEN) : nullptr;
}

/* Returns 0 unless the object is the first part of an event. */
static uint64_t id_of(const struct kddm_object *obj)
{
	const char *key = obj->key;

	if (obj->key_len != KEY_LEN || memcmp(key, PREFIX, strlen(PREFIX)) ||
	    memcmp(key + KEY_LEN - 2, "/0", 2))
		return 0;
	return strtoull(key + strlen(PREFIX), nullptr, 16);
}

/* The first part is written last, because it makes the event visible. */
void event_store_put(struct kddm_batch *b, uint64_t id, const char *text, uint64_t expect)
{
	char key[KEY_LEN + 1];

	for (unsigned int part = howmany(strlen(text), PART_LEN); part--;) {
		const char *from = text + (size_t)part * PART_LEN;

		if (kddm_put(b, store.table, key_of(key, id, part), KEY_LEN, from, strnlen(from, PART_LEN),
			     expect)) {
			log_warn("the history lacks an event, because its log entry is full");
			return;
		}
	}
}

/* ---- the decoded copy ---- */

const struct event *history_newest(void)
{
	return (const struct event *)TAILQ_LAST(&store.all, entries);
}

const struct event *history_older(const struct event *e)
{
	return (const struct event *)TAILQ_PREV((const struct entry *)e, entries, link);
}

const struct event *history_find(uint64_t id)
{
	const struct event *e = find_part(id, 0) ? history_newest() : nullptr;

	while (e && e->id != id)
		e = history_older(e);
	return e;
}

static struct entry *load(const struct kddm_object *first)
{
	const uint64_t id = id_of(first);
	char text[EVENT_TEXT_SIZE];
	const struct kddm_object *obj;
	struct entry *e;
	size_t len = 0;

	if (!id)
		return nullptr;
	for (unsigned int part = 0; (obj = find_part(id, part)); part++, len += obj->value_len)
		memcpy(text + len, obj->value, obj->value_len);
	e = must(calloc(1, sizeof(*e) + len + 1));
	if (!event_decode(memcpy(e->text, text, len), &e->event)) {
		free(e);
		return nullptr;
	}
	e->event.id = id;
	e->event.at.index = e->event.at.index ?: first->version;
	return e;
}

static void insert(struct entry *e)
{
	struct entry *before = TAILQ_LAST(&store.all, entries);

	while (before && event_position_before(e->event.at, before->event.at))
		before = TAILQ_PREV(before, entries, link);
	if (before)
		TAILQ_INSERT_AFTER(&store.all, before, e, link);
	else
		TAILQ_INSERT_HEAD(&store.all, e, link);
	store.count[e->event.group]++;
	if (e->event.important)
		notify_wake();
}

static void drop(struct entry *e)
{
	TAILQ_REMOVE(&store.all, e, link);
	store.count[e->event.group]--;
	free(e);
}

static void on_inserted(void *arg, const struct kddm_object *obj)
{
	struct entry *e = load(obj);

	if (e)
		insert(e);
}

static void on_removed(void *arg, const struct kddm_object *old)
{
	const uint64_t id = id_of(old);
	struct entry *e = id ? TAILQ_FIRST(&store.all) : nullptr;

	while (e && e->event.id != id)
		e = TAILQ_NEXT(e, link);
	if (e)
		drop(e);
}

static void on_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	on_removed(arg, old);
	on_inserted(arg, obj);
}

static int by_position(const void *left, const void *right)
{
	const struct event *a = *(const struct event *const *)left, *b = *(const struct event *const *)right;

	return event_position_before(b->at, a->at) - event_position_before(a->at, b->at);
}

static void on_reset(void *arg)
{
	_free_ struct entry **loaded = must(calloc(kddm_count_objects(store.table) + 1, sizeof(*loaded)));
	const struct kddm_object *obj;
	size_t count = 0;

	for (struct entry *e = TAILQ_FIRST(&store.all), *next; e; e = next) {
		next = TAILQ_NEXT(e, link);
		drop(e);
	}
	kddm_for_each(store.table, obj)
	{
		if ((loaded[count] = load(obj)))
			count++;
	}
	qsort(loaded, count, sizeof(*loaded), by_position);
	for (size_t i = 0; i < count; i++)
		insert(loaded[i]);
}

/* ---- limits ---- */

/* Each pass removes the oldest events first. */
enum pass { PASS_FREQUENT_OBJECT, PASS_FREQUENT_TYPE, PASS_DELIVERED, PASS_ANY };

static bool may_be_undelivered(const struct event *e)
{
	return e->important && e->time_ms + DAY_MS > (uint64_t)realtime_ms();
}

static json_int_t add_to_count(json_t *counts, const char *key, int more)
{
	const json_int_t count = field_int(counts, key) + more;

	json_object_set_new_nocheck(counts, key, json_integer(count));
	return count;
}

/* Returns the name under which a pass counts the event, or NULL. */
static const char *counted_as(const struct event *e, enum pass pass)
{
	return pass == PASS_FREQUENT_OBJECT ? e->object : pass == PASS_FREQUENT_TYPE ? e->type : nullptr;
}

/* Returns the remaining excess. */
static size_t remove_in_pass(struct kddm_batch *b, enum event_class group, enum pass pass, size_t excess)
{
	const json_int_t share = pass == PASS_FREQUENT_OBJECT ? FAIR_SHARE : TYPE_SHARE;
	json_auto_t *counts = json_object();
	char key[KEY_LEN + 1];
	struct entry *e;

	TAILQ_FOREACH(e, &store.all, link)
		if (e->event.group == group && !e->is_chosen && counted_as(&e->event, pass))
			add_to_count(counts, counted_as(&e->event, pass), 1);
	for (e = TAILQ_FIRST(&store.all); e && excess; e = TAILQ_NEXT(e, link)) {
		const char *name = counted_as(&e->event, pass);

		if (e->event.group != group || e->is_chosen ||
		    (name && add_to_count(counts, name, -1) < share) ||
		    (pass != PASS_ANY && group != EVENTS_RARE && may_be_undelivered(&e->event)))
			continue;
		for (unsigned int part = 0; find_part(e->event.id, part); part++)
			kddm_require(b, kddm_remove(b, store.table, key_of(key, e->event.id, part), KEY_LEN,
						    KDDM_ANY));
		e->is_chosen = true;
		excess--;
	}
	return excess;
}

static void remove_excess(struct kddm_batch *b, enum event_class group, size_t excess)
{
	struct entry *e;

	TAILQ_FOREACH(e, &store.all, link)
		e->is_chosen = false;
	for (enum pass pass = PASS_FREQUENT_OBJECT; pass <= PASS_ANY; pass++)
		excess = remove_in_pass(b, group, pass, excess);
}

static void on_trimmed(void *arg, const struct kddm_batch_result *result)
{
	store.is_trimming = false;
}

/* COMPAT(0.6): it expects the live node with the lowest number to trim, so the leader cannot have this task. */
static bool is_responsible(struct member *m)
{
	for (uint32_t node = 1; node < member_own_node_number(m); node++)
		if (member_node_is_alive(m, node))
			return false;
	return true;
}

void event_store_trim(void)
{
	for (enum event_class group = 0; group < EVENT_CLASSES && !store.is_trimming; group++) {
		struct kddm_batch *b;

		if (store.count[group] < CLASS_KEEP + TRIM_MIN || !is_responsible(store.netd->member))
			continue;
		b = kddm_batch_new(store.netd->kddm, false);
		remove_excess(b, group, MIN(store.count[group] - CLASS_KEEP, TRIM_MAX));
		store.is_trimming = true;
		kddm_batch_submit(b, on_trimmed, nullptr);
	}
}

int event_store_start(struct netd *n)
{
	static const struct kddm_observer_ops observer = {
		.insert = on_inserted, .update = on_updated, .remove = on_removed, .reset = on_reset};

	store.netd = n;
	store.table = kddm_find_set_by_id(n->kddm, OBJECT_CONF);
	return kddm_add_observer(store.table, &observer, nullptr);
}
