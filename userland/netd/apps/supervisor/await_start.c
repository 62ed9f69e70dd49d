// SPDX-License-Identifier: GPL-2.0
#include "await_start.h"

#include "supervisors.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/netd.h"

#define STEP_MS	 5
#define BRIEF_MS 2000 /* for something that may not be due at all */

/* Returns how long it is worth waiting in total, or 0 if nothing is pending. */
typedef unsigned int patience_fn(struct netd *n, const char *app);

struct wait {
	struct netd *netd;
	const char *app;
	patience_fn *patience_ms;
	uint64_t since_ms;
	void (*then)(void *arg);
	void *arg;
};

static struct supervisor *supervisor_of(struct netd *n, const char *app)
{
	return supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
}

static unsigned int for_end_of_migration(struct netd *n, const char *app)
{
	const enum move_step step = app_status(n, app).migration_step;

	return step == MOVE_FLIPPED || step == MOVE_ABORTED ? APP_AWAIT_MS : 0;
}

static unsigned int for_start(struct netd *n, const char *app)
{
	struct app_record v;

	if (app_status(n, app).migration_step || !tables_read_app_record(&n->sets, app, &v, nullptr) ||
	    v.state != APP_STARTING)
		return for_end_of_migration(n, app);
	return supervisor_runs_app(supervisor_of(n, app)) ? APP_AWAIT_MS : BRIEF_MS;
}

static unsigned int for_release(struct netd *n, const char *app)
{
	const struct supervisor *k = supervisor_of(n, app);
	struct app_record v;

	if (!tables_read_app_record(&n->sets, app, &v, nullptr) || v.state == APP_STARTING ||
	    v.node != member_own_node_number(n->member) || supervisor_runs_app(k))
		return 0;
	return k ? BRIEF_MS : APP_AWAIT_MS;
}

static unsigned int for_supervisor_of_job(struct netd *n, const char *app)
{
	const struct kddm_object *job = app_status(n, app).queued;

	return job && job->owner == member_own_node_number(n->member) && !supervisor_of(n, app) ? BRIEF_MS
												: 0;
}

static void poll_record(void *arg)
{
	struct wait *w = arg;
	struct netd *n = w->netd;

	if (!n->apps) /* netd is shutting down */
		return;
	if (uv_now(n->loop) - w->since_ms < w->patience_ms(n, w->app)) {
		deferred_call_schedule(n->loop, STEP_MS, poll_record, w);
		return;
	}
	w->then(w->arg);
	free(w);
}

static void await(struct netd *n, const char *app, patience_fn *patience_ms, void (*then)(void *arg),
		  void *arg)
{
	struct wait *w = must(malloc(sizeof(*w)));

	*w = (struct wait){n, app, patience_ms, uv_now(n->loop), then, arg};
	poll_record(w);
}

void app_await_start(struct netd *n, const char *app, void (*then)(void *arg), void *arg)
{
	await(n, app, for_start, then, arg);
}

void app_await_end_of_migration(struct netd *n, const char *app, void (*then)(void *arg), void *arg)
{
	await(n, app, for_end_of_migration, then, arg);
}

void app_await_release(struct netd *n, const char *app, void (*then)(void *arg), void *arg)
{
	await(n, app, for_release, then, arg);
}

struct held_call {
	struct netd *netd;
	uint32_t from;
	json_t *request;
	struct peer_call *call;
	peer_handler_fn *handler;
};

static void handle_call(void *arg)
{
	struct held_call *h = arg;

	h->handler(h->netd, h->from, h->request, h->call);
	json_decref(h->request);
	free(h);
}

static struct held_call *hold(struct netd *n, uint32_t from, json_t *request, struct peer_call *call,
			      peer_handler_fn *handler)
{
	struct held_call *h = must(malloc(sizeof(*h)));

	*h = (struct held_call){n, from, json_incref(request), call, handler};
	return h;
}

void app_await_start_then_handle_peer_request(struct netd *n, uint32_t from, json_t *request,
					      struct peer_call *call, peer_handler_fn *handler)
{
	app_await_start(n, field_text(request, "app"), handle_call, hold(n, from, request, call, handler));
}

void job_await_supervisor_then_handle_peer_request(struct netd *n, uint32_t from, json_t *request,
						   struct peer_call *call, peer_handler_fn *handler)
{
	await(n, field_text(request, "app"), for_supervisor_of_job, handle_call,
	      hold(n, from, request, call, handler));
}
