// SPDX-License-Identifier: GPL-2.0
/*
 * A return migrates one application at a time, and continues if its client disconnects. The migration itself
 * checks the rules. No netctl survives the last reboot of a rolling operation, so that node's netd begins the
 * return when "return/NUMBER" in `conf` names an earlier boot.
 */
#include "return.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/placement.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/placement/drain.h"
#include "connections.h"
#include "origins.h"
#include "partners.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/netd/ctl/ctl_note.h"

#define RETRY_MS 1000
#define RETRIES	 60	/* after transient failures, for all applications together */
#define READY_MS 900000 /* limit for the node's data path, its copies of volumes, and retries */

struct return_run {
	struct netd *netd;
	struct ctl_request *request; /* NULL after a boot */
	uint32_t node, max_pause_ms;
	loss_set accept;
	unsigned int retries;
	uint64_t since_ms;
	json_t *queue; /* names; the first is the current application */
	json_t *moved, *stayed;
	json_t *partners; /* see partners.h */
	uv_timer_t timer;
};

static uv_timer_t boot_timer;
static bool boot_return_begun;

static void return_next(uv_timer_t *timer);

static const struct node_info *info_of(struct netd *n, uint32_t node)
{
	return nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), node);
}

static bool node_serves(struct netd *n, uint32_t node)
{
	return member_node_is_alive(n->member, node) &&
	       (info_of(n, node)->flags & (NODE_SERVES | NODE_AWAY)) == NODE_SERVES;
}

/* ---- the schedule ---- */

/* The upper bits of an incarnation are derived from the boot ID. */
static uint64_t boot_of(struct netd *n, uint32_t node)
{
	return info_of(n, node)->incarnation >> 16;
}

static uint64_t scheduled_in_boot(struct netd *n, uint32_t node)
{
	char key[32], value[32];

	snprintf(key, sizeof(key), "return/%u", node);
	return strtoull(member_get_setting(n->member, key, value, sizeof(value)) ?: "0", nullptr, 16);
}

bool return_is_scheduled(struct netd *n, uint32_t node)
{
	return scheduled_in_boot(n, node);
}

static void on_scheduled(void *request, const struct member_error *error)
{
	if (request && error)
		ctl_fail(request, error->code, error->remedy, "%s", error->text);
	else if (request)
		ctl_reply_ok(request, nullptr);
}

/* A `boot` of 0 cancels the return. `request` may be NULL. */
static void schedule(struct netd *n, uint32_t node, uint64_t boot, struct ctl_request *request)
{
	char key[32], value[32];

	snprintf(key, sizeof(key), "return/%u", node);
	snprintf(value, sizeof(value), "%llx", (unsigned long long)boot);
	member_set_setting(n->member, key, value, on_scheduled, request);
}

/* ---- one return ---- */

static const char *current_app(const struct return_run *r)
{
	return json_string_value(json_array_get(r->queue, 0));
}

static void return_freed(uv_handle_t *timer)
{
	free(timer->data);
}

static void return_end(void *arg)
{
	struct return_run *r = arg;

	if (r->request && current_app(r))
		ctl_fail(r->request, CTL_FAILED, "repeat the command", "netd is shutting down");
	else if (r->request)
		ctl_reply_ok(r->request, json_pack("[{sO sO}]", "moved", r->moved, "stayed", r->stayed));
	else if (r->netd->datapath)
		schedule(r->netd, r->node, 0, nullptr);
	json_decref(r->queue);
	json_decref(r->partners);
	json_decref(r->moved);
	json_decref(r->stayed);
	uv_close((uv_handle_t *)&r->timer, return_freed);
}

static void on_tables_current(void *arg, int status)
{
	struct return_run *r = arg;

	origins_forget(r->netd, 0, return_end, r);
}

static void advance(struct return_run *r, unsigned int delay_ms)
{
	json_array_remove(r->queue, 0);
	uv_timer_start(&r->timer, return_next, delay_ms, 0);
}

static bool is_overdue(const struct return_run *r)
{
	return uv_now(r->netd->loop) - r->since_ms > READY_MS;
}

static void postpone(struct return_run *r)
{
	json_array_append(r->queue, json_array_get(r->queue, 0));
	advance(r, RETRY_MS);
}

/* Puts the partners of the current application directly behind it. */
static void bring_partners_forward(struct return_run *r)
{
	json_auto_t *partners = partners_of(r->partners, current_app(r), PARTNERS_POSSIBLE);
	const char *name;
	size_t place = 0;
	json_t *value;

	json_object_foreach(partners, name, value)
	{
		for (size_t i = place; i < json_array_size(r->queue); i++) {
			if (strcmp(json_string_value(json_array_get(r->queue, i)), name))
				continue;
			json_array_remove(r->queue, i);
			json_array_insert_new(r->queue, place++, json_string(name));
		}
	}
}

static void on_moved(void *arg, int status, json_t *answer)
{
	struct return_run *r = arg;
	const char *reason = status || field_string(answer, "error")
				     ? rpc_reply_describe_failure(status, answer)
				     : nullptr;
	json_auto_t *failure = nullptr;

	if (!reason) {
		json_array_append(r->moved, answer);
		bring_partners_forward(r);
		advance(r, 0);
		return;
	}
	failure =
		error_set_kind(json_pack("{ss ss ss}", "app", current_app(r), "reason", reason, "remedy",
					 field_string(answer, "remedy") ?: "see `netctl migrate --dry-run`"),
			       error_cause(answer));
	if ((status || field_true(answer, "busy") || field_true(failure, "transient")) &&
	    r->retries++ < RETRIES && !is_overdue(r)) {
		postpone(r);
		return;
	}
	log_notice("%s does not return to %s: %s", current_app(r), member_node_name(r->netd->member, r->node),
		   reason);
	json_array_append(r->stayed, failure);
	advance(r, 0);
}

/* A node that has just booted must first load its data path and update its copy of the volume. */
static bool awaits_node(struct return_run *r)
{
	struct netd *n = r->netd;
	const struct volume_table_record *v =
		volume_record_of_object(volume_find_by_app(&n->sets, current_app(r)));

	if (is_overdue(r) || !member_node_is_alive(n->member, r->node) ||
	    member_node_refuses_apps(n->member, r->node))
		return false;
	return !node_serves(n, r->node) ||
	       (v && v->mirror.node == r->node && v->phase != VOLUME_MIRRORED && !v->mirror.report.failed);
}

static void return_next(uv_timer_t *timer)
{
	struct return_run *r = timer->data;
	const char *app = current_app(r);
	struct netd *n = r->netd;
	json_auto_t *request = nullptr;
	struct app_record v;

	if (!n->datapath) {
		return_end(r);
	} else if (!app) {
		kddm_read_barrier(n->kddm, on_tables_current, r);
	} else if (origin_of_app(n, app) != r->node) {
		advance(r, 0);
	} else if (!tables_read_app_record(&n->sets, app, &v, nullptr)) {
		json_auto_t *error =
			answer_error("run `netctl resume NODE --return` when the application is running",
				     "the application is suspended or waits for its next start");

		on_moved(r, 0, error);
	} else if (awaits_node(r)) {
		postpone(r);
	} else if (partners_any_is_migrating(n, r->partners, app) && !is_overdue(r)) {
		uv_timer_start(&r->timer, return_next, PARTNERS_POLL_MS, 0);
	} else {
		request = ENCODE(move_run_request, .app = app, .node = r->node,
				 .max_pause_ms = r->max_pause_ms, .accept = r->accept,
				 .actor = ctl_request_actor(r->request), .cause = "the return after a drain");
		peer_call(n->peers, v.node, "move-run", request, MOVE_ROUND_MS, on_moved, r);
	}
}

static void on_connections(void *arg, json_t *connections)
{
	struct return_run *r = arg;

	if (r->netd->datapath)
		r->partners = partners_from_connections(r->netd, connections);
	json_decref(connections);
	uv_timer_start(&r->timer, return_next, 0, 0);
}

static void return_begin(struct netd *n, struct ctl_request *request, uint32_t node,
			 struct return_arguments given)
{
	struct return_run *r = must(malloc(sizeof(*r)));

	*r = (struct return_run){.netd = n,
				 .request = request,
				 .node = node,
				 .max_pause_ms = (uint32_t)given.max_pause_ms,
				 .accept = given.accept,
				 .since_ms = uv_now(n->loop),
				 .queue = origins_list_apps(n, node),
				 .moved = json_array(),
				 .stayed = json_array()};
	uv_timer_init(n->loop, &r->timer);
	uv_unref((uv_handle_t *)&r->timer);
	r->timer.data = r;
	if (json_array_size(r->queue) > 1)
		connections_list(n, 0, on_connections, r);
	else
		on_connections(r, nullptr);
}

/* The entries that are replayed at the start describe earlier boots, so the node must have its lease. */
static void on_boot_tick(uv_timer_t *timer)
{
	struct netd *n = timer->data;
	uint32_t self = member_own_node_number(n->member);

	if (boot_return_begun || !n->datapath || !return_is_scheduled(n, self))
		uv_timer_stop(timer);
	else if (member_get_own_status(n->member) == MEMBER_LIVE && node_serves(n, self) &&
		 scheduled_in_boot(n, self) != boot_of(n, self)) {
		boot_return_begun = true;
		return_begin(n, nullptr, self, (struct return_arguments){});
	}
}

static void on_entry(void *arg, uint64_t index)
{
	struct netd *n = arg;

	if (!uv_is_active((uv_handle_t *)&boot_timer) &&
	    return_is_scheduled(n, member_own_node_number(n->member)))
		uv_timer_start(&boot_timer, on_boot_tick, RETRY_MS, RETRY_MS);
}

/* ---- commands ---- */

static void ctl_return(void *arg, struct ctl_request *r, json_t *args)
{
	uint32_t node = drain_node_arg(arg, r, args);

	if (node)
		return_begin(arg, r, node, DECODE(return_arguments, args));
}

static void ctl_at_boot(void *arg, struct ctl_request *r, json_t *args)
{
	uint32_t node = drain_node_arg(arg, r, args);

	if (node)
		schedule(arg, node, DECODE(return_at_boot_arguments, args).enable ? boot_of(arg, node) : 0,
			 r);
}

static void on_forgotten(void *request)
{
	ctl_reply_ok(request, nullptr);
}

static void ctl_forget(void *arg, struct ctl_request *r, json_t *args)
{
	uint32_t node = drain_node_arg(arg, r, args);

	if (node)
		origins_forget(arg, return_is_scheduled(arg, node) ? 0 : node, on_forgotten, r);
}

int return_start(struct netd *n)
{
	static const struct kddm_observer_ops observer = {.entry_done = on_entry};
	const unsigned int flags = CTL_ROOT | CTL_MEMBER | CTL_QUORUM;

	uv_timer_init(n->loop, &boot_timer);
	uv_unref((uv_handle_t *)&boot_timer);
	boot_timer.data = n;
	ctl_register_command(n->ctl, "return", flags, ctl_return, n);
	ctl_register_command(n->ctl, "return-at-boot", flags | CTL_OFTEN, ctl_at_boot, n);
	ctl_register_command(n->ctl, "return-forget", flags | CTL_OFTEN, ctl_forget, n);
	return kddm_add_observer(n->sets.apps, &observer, n);
}
