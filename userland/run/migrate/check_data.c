// SPDX-License-Identifier: GPL-2.0
/* Completes the reply to `check` in a worker, because the walk of a large data directory can take minutes. */
#include <fcntl.h>

#include "ckpt/check/blockers/check_data.h"
#include "userland/lib/util/cleanup.h"
#include "userland/run/migrate/migrate_int.h"

/* The worker serves the first request, and the others wait. */
static struct waiting_check {
	struct waiting_check *next;
	struct supervisor_request rq;
	json_t *reply;
} *waiting;
static struct worker walker;

static void start_walk(void);

static int walk(json_t *reply, int fd)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);

	return worker_reply(ckpt_check_data_dirs_migratable(pids, migrate_data(), reply));
}

/* `found` is NULL if the worker has failed. */
static void finish_walk(json_t *found)
{
	_free_ struct waiting_check *first = waiting;
	json_auto_t *reply = first->reply;
	const char *key;
	json_t *value;

	waiting = first->next;
	json_object_foreach(found, key, value)
	{
		if (json_is_array(value))
			json_array_extend(json_object_get(reply, key), value);
		else
			json_object_update(json_object_get(reply, key), value);
	}
	if (found)
		supervisor_ok(first->rq, json_incref(reply));
	else
		supervisor_refuse(first->rq, KIND_BUSY, "try again",
				  "the examination of the data directories has failed");
	if (waiting)
		start_walk();
}

static void on_walked(const struct worker_report *report)
{
	worker_dismiss(&walker);
	finish_walk(report->json);
}

static void on_walker_ended(void)
{
	finish_walk(nullptr);
}

static void start_walk(void)
{
	walker.on_message = on_walked;
	walker.ended = on_walker_ended;
	if (worker_fork(&walker, walk, json_incref(waiting->reply), open("/dev/null", O_RDONLY | O_CLOEXEC)) <
	    0)
		finish_walk(nullptr);
}

void migrate_finish_check(struct supervisor_request rq, json_t *reply)
{
	struct waiting_check **last = &waiting;

	if (!migrate_data() || !*migrate_data()) {
		supervisor_ok(rq, reply);
		return;
	}
	while (*last)
		last = &(*last)->next;
	*last = must(malloc(sizeof(**last)));
	**last = (struct waiting_check){.rq = rq, .reply = reply};
	if (last == &waiting)
		start_walk();
}
