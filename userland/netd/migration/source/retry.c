// SPDX-License-Identifier: GPL-2.0
/*
 * Retries a migration or a dry run whose obstacle is likely to pass. The client's request stays open, so it
 * sees only the result of the last attempt. The obstacles are:
 *
 * - Refusals of a transient kind, such as data that the program has yet to read.
 * - State that arose between the check and the freeze. If it lasts, the check of the next attempt names it.
 *   That attempt leaves the connections to CRIU, which unlike ssi_core also migrates a connect() in progress.
 * - A burst of changes that made the freeze exceed --max-pause. The next attempt pre-copies them.
 * - A port that the application opened between the hold and the freeze, as a proxy constantly does. The next
 *   attempt freezes the application before the hold, which adds the hold to the freeze.
 * - Any failure of an attempt that continues a shadow. At the latest, the third attempt copies everything.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/supervisor/await_start.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/loop/later.h"

#define LIMIT_NS       5000000000ull /* no retry is scheduled this long after the first failure */
#define RETRIES_MIN    2	     /* are made anyway, because one attempt can outlast the limit */
#define FIRST_DELAY_MS 20u	     /* doubles with each retry */
#define LAST_DELAY_MS  500u
#define STEP_MS	       20
#define STEPS	       (APP_AWAIT_MS / STEP_MS) /* polls for the removal of the previous attempt's record */

struct again {
	struct again *next;
	struct later *timer;
	struct netd *netd;
	struct peer_call *call;
	char app[APP_NAME_MAX];
	struct move_attempt_params order;
	int steps;
};

static struct again *waiting; /* migrations waiting to be retried */

static void again_end(struct again *a)
{
	struct again **p = &waiting;

	while (*p != a)
		p = &(*p)->next;
	*p = a->next;
	deferred_call_cancel(&a->timer);
	free(a);
}

static void again_step(void *arg)
{
	struct again *a = arg;

	a->timer = nullptr;
	if (a->netd->moves && kddm_find_object(a->netd->sets.moves, a->app, strlen(a->app)) &&
	    ++a->steps < STEPS) {
		a->timer = deferred_call_schedule(a->netd->loop, STEP_MS, again_step, a);
		return;
	}
	if (a->netd->moves)
		move_source_begin_migration(a->netd, a->app, &a->order, a->call);
	again_end(a);
}

bool move_retry_cancel(const char *app)
{
	struct again *a = waiting;
	struct peer_call *call;

	while (a && strcmp(a->app, app) != 0)
		a = a->next;
	if (!a)
		return false;
	call = a->call;
	again_end(a);
	peer_call_send_reply(
		call,
		answer_error("run the same command again to migrate it",
			     "not migrated, still running on the source node: the migration was cancelled"));
	return true;
}

bool move_retry_schedule(struct netd *n, const char *app, struct move_attempt_params order,
			 struct peer_call *call)
{
	unsigned int delay_ms = MIN(FIRST_DELAY_MS << MIN(order.retries, 8), LAST_DELAY_MS);
	struct again *a;

	if (!order.retries)
		order.until_ns = uv_hrtime() + LIMIT_NS;
	if (order.retries++ >= RETRIES_MIN && uv_hrtime() >= order.until_ns)
		return false;
	a = must(malloc(sizeof(*a)));
	*a = (struct again){.next = waiting, .netd = n, .call = call, .order = order};
	snprintf(a->app, sizeof(a->app), "%s", app);
	waiting = a;
	log_info("migration of %s: retry %u follows in %u ms", app, order.retries, delay_ms);
	a->timer = deferred_call_schedule(n->loop, delay_ms, again_step, a);
	return true;
}

bool move_source_schedule_retry_if_allowed(struct move_source *s)
{
	struct move_attempt_params order = {.dst = s->dst,
					    .how = s->how,
					    .ordered = s->ordered,
					    .max_pause_ms = s->max_pause_ms,
					    .bandwidth = s->bandwidth,
					    .accept = s->accepted,
					    .hurried = s->hurried,
					    .retries = s->retries,
					    .until_ns = s->until_ns,
					    .avoids_module = s->conns.avoided};

	if (move_onto_shadow_count_failure(s)) {
		s->again = s->again ?: AGAIN_RAN;
		order.until_ns = uv_hrtime() + LIMIT_NS;
	}
	order.shadow_failures = s->onto.failures;
	if (s->again == AGAIN_OPENED && s->how != MOVE_STILL) {
		order.how = MOVE_STILL;
		order.retries = 0; /* this attempt differs from the earlier ones, so it is always made */
	}
	if (!s->call || s->again == AGAIN_NOT || !move_retry_schedule(s->netd, s->app, order, s->call))
		return false;
	s->call = nullptr;
	return true;
}

/* ---- recognizing momentary obstacles ---- */

/* The first attempt had no lasting refusal, so one that has appeared since may also go away. */
void move_retry_schedule_if_refusals_transient(struct move_source *s)
{
	json_t *refusal;
	size_t i;

	json_array_foreach(s->refusals, i, refusal)
	{
		if ((!s->retries && !error_is_transient(refusal)) ||
		    (s->hurried && kind_is_loss(error_kind_of(refusal))))
			return;
	}
	s->again = AGAIN_MOMENTARY;
	move_source_schedule_retry_if_allowed(s);
}

/* The target waits for most of MOVE_PEER_MS before each such answer. */
void move_retry_extend_for_target_startup(struct move_source *s)
{
	if (s->retries < DATAPATH_LOAD_MS / MOVE_PEER_MS)
		s->until_ns = uv_hrtime() + LIMIT_NS;
}

enum step_failure move_retry_classify_supervisor_failure(void *arg, int status, json_t *error)
{
	const enum error_kind kind = error_kind_of(error);
	struct move_source *s = arg;

	if (kind == KIND_NEEDS_INIT)
		s->again = AGAIN_OPENED;
	else if (kind == KIND_INTERRUPTED)
		s->again = AGAIN_MOMENTARY;
	s->conns.avoided |= kind == KIND_INTERRUPTED && s->plan.conns_apart;
	return STEP_FAILS;
}
