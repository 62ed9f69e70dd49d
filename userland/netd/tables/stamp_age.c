// SPDX-License-Identifier: GPL-2.0
#include "stamp_age.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#include "userland/netd/tables/records/port_ring.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/tables/records/suspended_table.h"
#include "userland/lib/util/clock.h"
#include "userland/netd/tables/records/volume_table.h"

#define SPARE_STAMPS 1024

enum table { APPS, MOVES, SERVICES, PORTS, FLOWS, VOLUMES, SUSPENDED, TABLES };

static struct {
	struct kddm_set *table[TABLES];
	bool (*is_current)(void *arg);
	void *arg;
	json_t *origins; /* {TIMESTAMP: the same moment on the monotonic clock} */
	json_t *former;	 /* the previous `origins`, during rebuild() */
	size_t limit;	 /* unused timestamps are dropped above this number */
} ages;

/* Records the timestamp if it is unknown, and returns its moment on the monotonic clock. */
static int64_t note(uint64_t stamp_ms, bool is_new)
{
	char key[24];
	json_t *known;
	int64_t origin;

	snprintf(key, sizeof(key), "%" PRIu64, stamp_ms);
	known = json_object_get(ages.origins, key);
	if (known)
		return json_integer_value(known);
	known = json_object_get(ages.former, key);
	origin = known ? json_integer_value(known) : monotonic_ms();
	if (!known && !(is_new && stamp_ms)) {
		const uint64_t now = (uint64_t)realtime_ms();

		origin -= now > stamp_ms ? (int64_t)(now - stamp_ms) : 0;
	}
	json_object_set_new(ages.origins, key, json_integer(origin));
	return origin;
}

static void note_object(enum table table, const struct kddm_object *obj, bool is_new)
{
	struct tcp_flow_exception_record flow;
	struct migration_record move;
	struct app_record app;

	if (table == APPS) {
		tables_copy_value_zero_padded(obj, &app, sizeof(app));
		note(app.since_ms, is_new);
		note(app.moved_ms, is_new);
	} else if (table == MOVES) {
		tables_copy_value_zero_padded(obj, &move, sizeof(move));
		note(move.still_ms, is_new);
	} else if (table == SERVICES && !service_object_is_definition(obj)) {
		note(((const struct service_instance_record *)obj->value)->since_ms, is_new);
	} else if (table == PORTS && port_object_is_ring(obj)) {
		note(((const struct port_ring *)obj->value)->changed_ms, is_new);
	} else if (table == FLOWS && !obj->owner) {
		tables_copy_value_zero_padded(obj, &flow, sizeof(flow));
		note(flow.since_ms, is_new);
	} else if (table == VOLUMES) {
		note(volume_record_of_object(obj)->verification.ended_ms, is_new);
	} else if (table == SUSPENDED) {
		note(((const struct suspended_record *)obj->value)->since_ms, is_new);
	}
}

/* Keeps exactly the timestamps that the tables contain. */
static void rebuild(void *arg)
{
	const struct kddm_object *obj;

	ages.former = ages.origins;
	ages.origins = json_object();
	for (enum table t = 0; t < TABLES; t++)
		kddm_for_each(ages.table[t], obj) note_object(t, obj, false);
	json_decref(ages.former);
	ages.former = nullptr;
	ages.limit = 2 * json_object_size(ages.origins) + SPARE_STAMPS;
}

static void on_insert(void *arg, const struct kddm_object *obj)
{
	note_object((enum table)((struct kddm_set **)arg - ages.table), obj, ages.is_current(ages.arg));
}

static void on_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	on_insert(arg, obj);
}

static void on_entry_done(void *arg, uint64_t index)
{
	if (json_object_size(ages.origins) > ages.limit)
		rebuild(nullptr);
}

int stamp_age_start(const struct replicated_tables *t, bool (*is_current)(void *arg), void *arg)
{
	static const struct kddm_observer_ops ops = {
		.insert = on_insert, .update = on_update, .reset = rebuild, .entry_done = on_entry_done};
	int err = 0;

	ages = (typeof(ages)){.table = {t->apps, t->moves, t->services, t->ports, t->flows, t->volumes,
					t->suspended},
			      .is_current = is_current,
			      .arg = arg};
	rebuild(nullptr);
	for (enum table i = 0; i < TABLES && !err; i++)
		err = kddm_add_observer(ages.table[i], &ops, &ages.table[i]);
	return err;
}

uint64_t stamp_age_ms(uint64_t stamp_ms)
{
	const int64_t origin = note(stamp_ms, false);

	return (uint64_t)(monotonic_ms() - origin);
}
