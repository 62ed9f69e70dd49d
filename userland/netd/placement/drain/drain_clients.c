// SPDX-License-Identifier: GPL-2.0
/* A load-balanced backend need not migrate, because the other backends get its new clients. The drain awaits the rest. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "drain_int.h"
#include "userland/lib/proto/messages/placement.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/tables/records/service_table.h"

static constexpr unsigned int SHARE_MS = 3000; /* how long a drained backend may still receive new clients */

/* Returns the --drain-timeout of the command or else of the backend's service, or -1 if neither has one. */
static int64_t drain_timeout_ms(struct drain *d)
{
	const struct kddm_object *service =
		kddm_find_object(d->netd->sets.services, d->app, strcspn(d->app, "@"));
	json_auto_t *definition = service && !d->is_shutdown ? service_parse_definition(service) : nullptr;
	json_t *ms = json_object_get(definition, "drain_timeout_ms");

	return d->timeout_s >= 0 ? d->timeout_s * 1000 : ms ? json_integer_value(ms) : -1;
}

static void drain_await_clients(struct drain *d)
{
	d->target = 0;
	if ((int64_t)(uv_now(d->netd->loop) - d->since_ms) >= drain_timeout_ms(d)) {
		json_object_set_new(d->timed_out, d->app, json_string(d->app));
		drain_send_event(d, "stays with clients");
		drain_next(d);
		return;
	}
	if (!field_true(d->awaited, d->app))
		drain_send_event(d, "waits for its clients");
	json_object_set_new(d->awaited, d->app, json_true());
	drain_postpone(d);
}

static void drain_counted(void *arg, int status, json_t *answer)
{
	struct drain *d = arg;
	const int64_t n = given_or(DECODE(connection_count, answer).connections, -EPROTO);
	char reason[128];

	if (!d->share_until_ms)
		d->share_until_ms = uv_now(d->netd->loop) + SHARE_MS;
	if (n == -EBUSY && uv_now(d->netd->loop) < d->share_until_ms) {
		drain_postpone(d);
	} else if (n == -EBUSY) {
		drain_skip(
			d,
			"no other node can take the application, and no other backend can take its clients",
			"start another backend with ssi-run --share or a service's --instances, or give one "
			"a non-zero weight");
	} else if (n < 0) {
		drain_skip(d, "no other node can take the application, and its connection count is unknown",
			   "see `netctl status` on that node");
	} else if (n && drain_timeout_ms(d) >= 0) {
		drain_await_clients(d);
	} else if (n) {
		snprintf(reason, sizeof(reason),
			 "no other node can take the application; it gets no new clients and has %d %s",
			 (int)n, n == 1 ? "connection" : "connections");
		drain_skip(d, reason, "wait until its clients are done, or stop it, or use --drain-timeout");
	} else {
		json_object_set_new(d->idle, d->app, json_string(d->app));
		drain_next(d);
	}
}

void drain_count(struct drain *d)
{
	json_t *request = ENCODE(app_request, .app = d->app);

	peer_call(d->netd->peers, d->node, "drain-count", request, MOVE_PEER_MS, drain_counted, d);
	json_decref(request);
}

static void peer_count(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const int count =
		n->claims ? claims_lb_count_backend_connections(n->claims, DECODE(app_request, request).app)
			  : -EINVAL;

	peer_call_send_reply(call, ENCODE(connection_count, .connections = {true, count}));
}

int drain_clients_start(struct netd *n)
{
	return peer_register_call_handler(n->peers, "drain-count", peer_count, n);
}
