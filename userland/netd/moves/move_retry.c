// SPDX-License-Identifier: GPL-2.0
/*
 * Retries a migration that failed for one of three transient reasons:
 *
 * - The application opens ports continuously (a proxy, for example) and opened one between the hold
 *   and the freeze. The retry freezes it before the hold, which adds the hold to the downtime.
 * - Local programs keep making short connections to it (health checks, for example). The migration is
 *   retried for a limited time.
 * - It keeps executing programs (a shell, for example). A program that happened to be running at the
 *   freeze had not been sent, and the target has a different version of it.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "move_source.h"

#define STEP_MS		  20
#define STEPS		  250 /* polls; the previous attempt's record is removed much sooner */
#define TRANSIENT_WAIT_MS 100 /* expected duration of a short local connection */
#define TRANSIENT_LIMIT_S 3   /* how long to keep retrying */

struct again {
	struct again *next;
	uv_timer_t timer;
	struct netd *netd;
	struct peer_call *call;
	char app[APP_NAME_MAX];
	struct move_order order;
	int steps;
};

static struct again *waiting; /* migrations waiting to be retried */

static void again_free(uv_handle_t *h)
{
	free(h->data);
}

static void again_end(struct again *a)
{
	struct again **p = &waiting;

	while (*p != a)
		p = &(*p)->next;
	*p = a->next;
	uv_close((uv_handle_t *)&a->timer, again_free);
}

static void again_step(uv_timer_t *t)
{
	struct again *a = t->data;

	if (a->netd->moves && kddm_find(a->netd->sets.moves, a->app, strlen(a->app)) && ++a->steps < STEPS)
		return;
	if (a->netd->moves)
		move_source_start(a->netd, a->app, &a->order, a->call);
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
	peer_call_answer(
		call,
		answer_error("run the same command again to migrate it",
			     "not migrated, still running on the source node: the migration was cancelled"));
	return true;
}

static bool retry_may_help(struct move_source *s)
{
	switch (s->again) {
	case AGAIN_NOT:
		return false;
	case AGAIN_OPENED:
		return s->how != MOVE_STILL && supervisor_said(move_source_supervisor(s))->still;
	case AGAIN_CALLED:
	case AGAIN_RAN:
		return !s->until_ns || uv_hrtime() < s->until_ns;
	}
	return false;
}

bool move_source_again(struct move_source *s)
{
	bool passes = s->again != AGAIN_OPENED; /* the cause is transient */
	struct again *a;

	if (!s->call || !retry_may_help(s) || !(a = calloc(1, sizeof(*a))))
		return false;
	a->netd = s->netd;
	a->call = s->call;
	a->order.dst = s->dst;
	a->order.max_pause_ms = s->max_pause_ms;
	a->order.how = passes ? s->how : MOVE_STILL;
	a->order.until_ns = passes && !s->until_ns ? uv_hrtime() + TRANSIENT_LIMIT_S * 1000000000ull
						   : s->until_ns;
	snprintf(a->app, sizeof(a->app), "%s", s->app);
	s->call = NULL;
	a->next = waiting;
	waiting = a;
	uv_timer_init(a->netd->loop, &a->timer);
	a->timer.data = a;
	uv_timer_start(&a->timer, again_step, passes ? TRANSIENT_WAIT_MS : STEP_MS, STEP_MS);
	uv_unref((uv_handle_t *)&a->timer); /* the timer must not delay netd's shutdown */
	return true;
}
