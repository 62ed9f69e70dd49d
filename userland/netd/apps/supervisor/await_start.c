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

#define STEP_MS 5
#define WAIT_MS 2000

struct wait {
	struct netd *netd;
	const char *app;
	bool (*is_pending)(struct netd *n, const char *app);
	uint64_t until_ms;
	void (*then)(void *arg);
	void *arg;
};

static bool is_about_to_run(struct netd *n, const char *app)
{
	struct migration_record m;
	struct app_record v;

	if (tables_read_migration_record(&n->sets, app, &m, nullptr))
		return m.step == MOVE_FLIPPED || m.step == MOVE_ABORTED;
	return tables_read_app_record(&n->sets, app, &v, nullptr) && v.state == APP_STARTING;
}

static bool lacks_supervisor_of_job(struct netd *n, const char *app)
{
	const struct kddm_object *job = app_status(n, app).queued;

	return job && job->owner == member_own_node_number(n->member) &&
	       !supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
}

static void poll_record(void *arg)
{
	struct wait *w = arg;
	struct netd *n = w->netd;

	if (!n->apps) /* netd is shutting down */
		return;
	if (w->is_pending(n, w->app) && uv_now(n->loop) < w->until_ms) {
		deferred_call_schedule(n->loop, STEP_MS, poll_record, w);
		return;
	}
	w->then(w->arg);
	free(w);
}

static void await(struct netd *n, const char *app, bool (*is_pending)(struct netd *n, const char *app),
		  void (*then)(void *arg), void *arg)
{
	struct wait *w = must(malloc(sizeof(*w)));

	*w = (struct wait){n, app, is_pending, uv_now(n->loop) + WAIT_MS, then, arg};
	poll_record(w);
}

void app_await_start(struct netd *n, const char *app, void (*then)(void *arg), void *arg)
{
	await(n, app, is_about_to_run, then, arg);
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
	await(n, field_text(request, "app"), lacks_supervisor_of_job, handle_call,
	      hold(n, from, request, call, handler));
}
