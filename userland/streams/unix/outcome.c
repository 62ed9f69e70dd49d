// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/outcome.h"

#include <linux/sockios.h>
#include <string.h>
#include <sys/ioctl.h>

#include "userland/streams/protocol/caller.h"
#include "userland/streams/unix/call_order.h"
#include "userland/streams/unix/frames.h"
#include "userland/streams/unix/holders.h"
#include "userland/streams/unix/route.h"

constexpr int64_t GREETING_MS = 1500; /* a peer repeats its query for this application every 500 ms */

/* ---- before the freeze ---- */

/* The local program of an endpoint is known only once it has called or migrated. A peeking peer loses nothing by a pause. */
static bool may_belong_to(const struct endpoint *h, const char *app)
{
	return h->app ? strcmp(h->app->name, app) == 0 && !endpoint_is_shared(h) : endpoint_can_peek(h);
}

bool outcome_prepare(const char *app, const char *node)
{
	struct endpoint *h;
	bool any = false;

	if (*app)
		app_set_target(app_get(app), node);
	LIST_FOREACH(h, &endpoints, of_all) {
		if (!endpoint_flows(h->state) || !h->sends || h->named || !may_belong_to(h, app) ||
		    (*node && strcmp(node, h->node)))
			continue;
		offload_take_back(h);
		frames_tell(h, FRAME_QUIESCE, 0);
		h->consumes = h->peer_paused = false;
		any = h->asked_pause = true;
	}
	return any;
}

/* A connection from the target that is still in the backlog would cause a refusal (listen/backlog.h). */
static bool may_be_unaccepted(const struct endpoint *h)
{
	return h->is_callee && !h->dgrams && !h->in.read && !flow_out_have(&h->out) &&
	       time(nullptr) - h->since <= 1;
}

/* Waiting is useless if the application has had time to read the last data and did not. */
static bool is_draining(struct endpoint *h, int64_t now_ms)
{
	if (!endpoint_flows(h->state) || !h->asked_pause || flow_in_over(&h->in))
		return false;
	if (!h->peer_paused || flow_in_have(&h->in) < h->must_read || may_be_unaccepted(h))
		return true;
	if (endpoint_can_peek(h) && h->in.read >= h->must_read)
		return false;
	return now_ms < h->pushed_ms + (h->dgrams ? DRAIN_DGRAMS_MS : DRAIN_MS) && !endpoint_drained(h);
}

bool outcome_is_draining(const char *app, int64_t now_ms)
{
	struct endpoint *h = LIST_FIRST(&endpoints);

	while (h && !(may_belong_to(h, app) && is_draining(h, now_ms)))
		h = LIST_NEXT(h, of_all);
	return h;
}

bool outcome_leaves_datagrams_unread(const char *name)
{
	const struct app *app = app_find(name);

	for (const struct endpoint *h = app ? LIST_FIRST(&app->owned) : nullptr; h;
	     h = LIST_NEXT(h, of_app)) {
		int unread = 0;

		if (!h->dgrams || !h->side)
			continue;
		ioctl(h->watch.fd, SIOCOUTQ, &unread);
		if (h->asked_pause ? unread || !h->peer_paused || h->in.base < h->must_read
				   : unread && h->dgrams->from.name.len)
			return true;
	}
	return false;
}

/* ---- afterwards ---- */

/* The application is the endpoint's remote program. A greeting from its new node may have arrived already. */
static void decide_facing(struct endpoint *h, enum streams_op op, const char *node)
{
	const enum endpoint_state was = h->state, is = was == ENDPOINT_TAKEN || was == ENDPOINT_LENT
							       ? endpoint_after(was, op)
							       : was;

	if (is == was)
		return;
	if (is == ENDPOINT_OVER) {
		endpoint_free(h);
		return;
	}
	if (was == ENDPOINT_TAKEN && !h->by)
		snprintf(h->node, sizeof(h->node), "%s", node);
	if (!h->is_saved) /* otherwise the next outcome answers that greeting */
		carrier_unbind(h);
	endpoint_become(h, h->is_saved ? ENDPOINT_STILL : is);
	h->is_saved = false;
	endpoint_claim(h);
}

/* The application is the local program. A connection that it has closed finishes on this node. */
static void decide_owned(struct endpoint *h, enum streams_op op, const char *node)
{
	const enum endpoint_state was = h->state, is = was == ENDPOINT_MADE || was == ENDPOINT_STILL
							       ? endpoint_after(was, op)
							       : was;
	const bool is_saved = was == ENDPOINT_STILL || h->is_saved;

	if (op == STREAMS_STAYS && is_saved) {
		h->epoch += 2; /* a copy from the images must not replace this endpoint */
		h->is_saved = false;
	}
	if (op == STREAMS_WENT && (is_saved || (h->dgrams && h->side))) {
		route_depart(h, is_saved ? FRAME_MOVED : FRAME_RECALL, is_saved ? node : h->app->name);
	} else if (is == ENDPOINT_OVER) {
		route_withdraw(h);
	} else if (is != was) {
		if (*h->node && !h->caller && !h->dgrams)
			h->awaits_peer_ms = loop_now() + GREETING_MS;
		carrier_unbind(h);
		endpoint_become(h, is);
		if (h->dgrams && h->side) /* bind the sender's name before the application resumes */
			endpoint_push(h);
	} else {
		endpoint_due(h);
	}
}

void outcome_ended(const char *name)
{
	struct app *app = app_find(name);

	if (app)
		app->here = false;
	for (struct endpoint *h = app ? LIST_FIRST(&app->owned) : nullptr; h; h = LIST_NEXT(h, of_app))
		endpoint_due(h);
}

void outcome_apply(const char *name, enum streams_op op, const char *node)
{
	struct app *app = app_get(name);
	struct endpoint *h;

	holders_forget();
	if (!app)
		return;
	if (op == STREAMS_RUNS || op == STREAMS_WENT)
		app->here = op == STREAMS_RUNS;
	app->leaves = false;
	app_set_target(app, "");
	if (op == STREAMS_RUNS)
		call_order_runs(app);
	LIST_FOREACH(h, &endpoints, of_all) {
		if (h->asked_pause && endpoint_flows(h->state) && may_belong_to(h, name))
			carrier_unbind(h); /* the next greeting ends the pause */
		if (op == STREAMS_UNDONE &&
		    h->nameless) { /* it may have yielded a sender's name to the restore */
			h->nameless = false;
			endpoint_due(h);
		}
	}
	for (struct endpoint *f = LIST_FIRST(&app->facing), *next; f; f = next) {
		next = LIST_NEXT(f, of_peer);
		decide_facing(f, op, node);
	}
	for (struct endpoint *o = LIST_FIRST(&app->owned), *next; o; o = next) {
		next = LIST_NEXT(o, of_app);
		decide_owned(o, op, node);
	}
	if (op == STREAMS_WENT)
		outcome_ended(name);
}
