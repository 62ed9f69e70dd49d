// SPDX-License-Identifier: GPL-2.0
/*
 * `netctl drain` marks the node as drained and then migrates its applications one at a time, each to the
 * node that placement_choose_node_by_policy_or_planner() selects. The client gets an event for each. If the client disconnects, the
 * drain stops after the current migration.
 */
#include "userland/lib/util/cleanup.h"
#include "userland/netd/placement/drain.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "handover.h"
#include "origins.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/placement/place.h"
#include "resume.h"
#include "return.h"
#include "second_shadow.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/lib/util/log.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/member_applied.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/migration/move.h"
#include "userland/netd/tables/records/service_table.h"
#include "userland/netd/tables/records/shadow_table.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/netd/ctl/ctl_note.h"

#define BUSY_RETRY_MS	  100	/* retry interval during another migration or a checkpoint */
#define CLIENTS_MS	  500	/* retry interval while the clients of a backend finish */
#define SAMPLE_MS	  10000 /* how long a sample is used; migrations since then are accounted for */
#define SHARE_MS	  3000	/* how long a drained backend may still receive new clients */
#define ROUTE_REPORT_MS	  1200	/* for a node to report that it forwards packets */
#define ROUTE_WAIT_MS	  40000 /* longer than the 30 s for which BGP may delay an update */
#define ROUTE_SHUTDOWN_MS 5000
#define SHADOWS_MS	  30000 /* how long the shutdown of a node may wait for shadows */

/* ---- one drain ---- */

struct drain {
	struct netd *netd;
	struct ctl_request *request;
	uint32_t node, target, origin;
	char app[APP_NAME_MAX]; /* the application being migrated */
	json_t *busy;		/* {APP: true if postponed until the others are done} */
	json_t *told;		/* {APP: NODE}: targets already announced to the client */
	json_t *unconfirmed;	/* {APP: [origin, target]}: migrations without a report of success */
	bool changed;		/* the node was not drained before */
	bool until_boot;
	bool dry_run;		 /* the node is not marked, and `moved` has the results of dry runs */
	bool keep;		 /* an administrator has asked for the drain, which is not yet recorded */
	bool closed;		 /* the client disconnected */
	json_t *moved;		 /* results of the migrations */
	json_t *movable;	 /* {APP: true}: applications whose dry run has passed */
	json_t *stayed;		 /* {APP: {"app","reason","remedy"}} */
	json_t *tried;		 /* {"APP NODE": true}: targets that refused an application */
	json_t *refusal;	 /* {APP: {"reason","remedy"}}: the last target's refusal */
	json_t *idle;		 /* {APP: APP}: backends that stay, with no clients left */
	json_t *timed_out;	 /* {APP: APP}: backends that stay, with clients after --drain-timeout */
	json_t *awaited;	 /* {APP: true}: backends for whose clients the drain has waited */
	json_t *shadows;	 /* {APP: the last notice about its shadow} */
	json_t *second_shadows;	 /* see second_shadow.h */
	int64_t timeout_s;	 /* --drain-timeout, or -1 */
	bool is_shutdown;	 /* systemd limits the time, so the timeouts of the services do not apply */
	uint64_t share_until_ms; /* uv_now() deadline for SHARE_MS, 0 until first needed */
	uint64_t since_ms;	 /* uv_now() at the start */
	uint64_t emptied_ms;	 /* uv_now() when only the routers were left to wait for, or 0 */
	int max_pause_ms;	 /* limit for each estimated freeze, or 0 */
	uv_timer_t retry;
};

static unsigned int drains;

bool drain_in_progress(void)
{
	return drains;
}

static void drain_next(struct drain *d);

static void drain_freed(uv_handle_t *h)
{
	free(h->data);
}

static void drain_free(struct drain *d)
{
	json_decref(d->moved);
	json_decref(d->movable);
	json_decref(d->stayed);
	drains -= !d->dry_run;
	json_decref(d->tried);
	json_decref(d->refusal);
	json_decref(d->idle);
	json_decref(d->timed_out);
	json_decref(d->awaited);
	json_decref(d->shadows);
	json_decref(d->second_shadows);
	json_decref(d->busy);
	json_decref(d->told);
	json_decref(d->unconfirmed);
	uv_close((uv_handle_t *)&d->retry, drain_freed);
}

static json_t *values_of(json_t *object)
{
	json_t *list = json_array(), *value;
	const char *key;

	json_object_foreach(object, key, value) json_array_append(list, value);
	return list;
}

/* `name` is that of an application or a VIP. */
static void set_stayed(struct drain *d, const char *name, const char *reason, const char *remedy)
{
	json_object_set_new(
		d->stayed, name,
		error_set_kind(json_pack("{ss ss ss}", "app", name, "reason", reason, "remedy", remedy),
			       error_cause(json_object_get(d->refusal, name))));
}

/*
 * Tell the node's supervisors of migrated applications about the drain, so that stopping them later does not
 * terminate the applications.
 */
static void drain_hand_over(struct drain *d)
{
	json_t *request = json_object();

	peer_call(d->netd->peers, d->node, "drain-handover", request, MOVE_PEER_MS, NULL, NULL);
	json_decref(request);
}

static void drain_end(struct drain *d)
{
	if (!d->dry_run)
		drain_hand_over(d);
	ctl_reply_ok(d->request, json_pack("[{s:s s:b s:O s:o s:o s:o}]", "node",
					   member_node_name(d->netd->member, d->node), "changed",
					   d->changed || json_array_size(d->moved), "moved", d->moved,
					   "stayed", values_of(d->stayed), "idle", values_of(d->idle),
					   "timed_out", values_of(d->timed_out)));
	drain_free(d);
}

static bool is_pending(struct drain *d, const char *app, const struct app_record *v)
{
	return v->node == d->node && !json_object_get(d->stayed, app) && !json_object_get(d->idle, app) &&
	       !json_object_get(d->timed_out, app) && !json_object_get(d->movable, app);
}

static bool is_called_off(const struct drain *d)
{
	return d->closed || (!d->dry_run && !member_node_is_drained(d->netd->member, d->node));
}

/* Counts the applications that the drain has yet to handle after the current one. */
static int drain_left(struct drain *d)
{
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];
	struct app_record v;
	int count = 0;

	kddm_for_each(d->netd->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		tables_key_to_app_name(obj, app);
		count += strcmp(app, d->app) && is_pending(d, app, &v);
	}
	return count;
}

/* Find the next application that is still on the node. Stores its name in d->app and its record in *v. */
static bool drain_find(struct drain *d, struct app_record *v)
{
	const struct kddm_object *obj;

	kddm_for_each(d->netd->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, v, sizeof(*v));
		tables_key_to_app_name(obj, d->app);
		if (is_pending(d, d->app, v) && !field_true(d->busy, d->app))
			return true;
	}
	return false;
}

static const char *drain_tried_key(const struct drain *d, const char *node)
{
	static char key[APP_NAME_MAX + 64];

	snprintf(key, sizeof(key), "%s %s", d->app, node);
	return key;
}

static void drain_send_event(struct drain *d, const char *what)
{
	if (!d->closed)
		ctl_send_event_to_client(
			d->request,
			json_pack("{s:s s:s s:s s:i s:s* s:o*}", "what", what, "app", d->app, "to",
				  member_node_name(d->netd->member, d->target), "left", drain_left(d),
				  "last_refusal", field_string(json_object_get(d->refusal, d->app), "reason"),
				  "notice",
				  strcmp(what, "moving")
					  ? NULL
					  : volumes_mirror_replacement_warning(d->netd, d->app, d->target)));
}

/* Record a refusal. If no other target remains, report this one as the reason. */
static void drain_refused(struct drain *d, const char *reason, json_t *answer)
{
	const char *target = member_node_name(d->netd->member, d->target);

	if (!d->dry_run)
		log_warn("drain: cannot migrate application %s to %s: %s", d->app, target, reason);
	json_object_set_new(d->tried, drain_tried_key(d, target), json_true());
	json_object_set_new(d->refusal, d->app,
			    error_set_kind(json_pack("{ss ss*}", "reason", reason, "remedy",
						     field_string(answer, "remedy")),
					   error_cause(answer)));
}

/*
 * True if a migration is undecided. The record of an aborted one lingers briefly after the reply and does
 * not count.
 */
static bool drain_undecided(struct drain *d)
{
	struct migration_record m;

	return tables_read_migration_record(&d->netd->sets, d->app, &m, NULL) && m.step != MOVE_ABORTED;
}

static void drain_retry(uv_timer_t *t)
{
	drain_next(t->data);
}

/* The application is busy, so handle the others first. */
static void drain_postpone(struct drain *d)
{
	json_object_set_new(d->busy, d->app, json_true());
	uv_timer_start(&d->retry, drain_retry, 0, 0);
}

/* Make the postponed applications eligible again. Returns false if there were none. */
static bool drain_take_postponed(struct drain *d)
{
	const char *app;
	json_t *waits;
	bool any = false;

	json_object_foreach(d->busy, app, waits)
	{
		any |= json_is_true(waits);
		json_object_set_new(d->busy, app, json_false());
	}
	return any;
}

static void drain_recorded(void *arg, const struct member_error *error)
{
	struct drain *d = arg;

	if (error)
		log_warn("cannot record the node to which %s should return: %s", d->app, error->text);
	drain_next(d);
}

/* An application keeps an earlier origin whose maintenance has not ended. */
static uint32_t drain_origin(struct drain *d)
{
	uint32_t earlier = origin_of_app(d->netd, d->app);

	return member_node_is_drained(d->netd->member, earlier) || return_is_scheduled(d->netd, earlier)
		       ? earlier
		       : d->node;
}

/* A migration can complete after its source has failed. Returns true if the origin of such a one is being recorded. */
static bool drain_record_unconfirmed(struct drain *d)
{
	struct app_record v;
	int origin, target;
	const char *app;
	json_t *nodes;

	json_object_foreach(d->unconfirmed, app, nodes)
	{
		if (json_unpack(nodes, "[ii]", &origin, &target) < 0 ||
		    !tables_read_app_record(&d->netd->sets, app, &v, NULL) || (int)v.node != target)
			continue;
		snprintf(d->app, sizeof(d->app), "%s", app);
		json_object_del(d->unconfirmed, d->app);
		origin_record(d->netd, d->app, (uint32_t)origin, v.node, drain_recorded, d);
		return true;
	}
	return false;
}

static void drain_moved(void *arg, int status, json_t *answer)
{
	struct drain *d = arg;
	const char *error = field_string(answer, "error");
	struct app_record v;

	if (status == 0 && !error) {
		json_array_append(d->moved, answer);
		drain_send_event(d, "moved");
		origin_record(d->netd, d->app, d->origin, d->target, drain_recorded, d);
		return;
	}
	if (field_true(answer, "busy")) {
		drain_postpone(d);
		return;
	} else if (tables_read_app_record(&d->netd->sets, d->app, &v, NULL) && v.node == d->node &&
		   !drain_undecided(d)) {
		drain_refused(d, error ? error : rpc_reply_describe_failure(status, NULL), answer);
	}
	json_object_set_new(d->unconfirmed, d->app, json_pack("[ii]", d->origin, d->target));
	drain_next(d);
}

static void drain_checked(void *arg, int status, json_t *answer)
{
	json_t *blockers = json_object_get(answer, "refusals"), *first = json_array_get(blockers, 0);
	struct drain *d = arg;

	if (field_true(answer, "busy")) {
		drain_postpone(d);
		return;
	}
	if (blockers && !first) {
		json_array_append(d->moved, answer);
		json_object_set_new(d->movable, d->app, json_true());
	} else {
		drain_refused(
			d, first ? field_text(first, "reason") : rpc_reply_describe_failure(status, answer),
			first ?: answer);
	}
	drain_next(d);
}

static void drain_move(struct drain *d)
{
	json_t *request = ENCODE(move_run_request, .app = d->app, .node = d->target, .dry_run = d->dry_run,
				 .max_pause_ms = (uint32_t)d->max_pause_ms,
				 .actor = ctl_request_actor(d->request), .cause = "netctl drain");
	json_t *node = json_string(member_node_name(d->netd->member, d->target));

	if (!json_equal(json_object_get(d->told, d->app), node))
		drain_send_event(d, "moving");
	json_object_set_new(d->told, d->app, node);
	peer_call(d->netd->peers, d->node, "move-run", request, MOVE_ROUND_MS,
		  d->dry_run ? drain_checked : drain_moved, d);
	json_decref(request);
}

static void set_vip_stayed(struct drain *d, const struct ipaddr *addr, const char *handover,
			   const char *reason, const char *remedy)
{
	const char *name = ipaddr_text(addr);

	set_stayed(d, name, reason, remedy);
	json_object_set_new(json_object_get(d->stayed, name), "takeover", json_string(handover));
}

/*
 * Returns true while the node is still handing over its director role for a VIP. A VIP whose takeover
 * fails or is impossible is listed with the applications that stay.
 */
static bool drain_fronts(struct drain *d)
{
	struct ipaddr addr;
	enum datapath_handover is = datapath_get_director_handover_state(d->netd->datapath, d->node, &addr);

	if (is == HANDOVER_FAILED)
		set_vip_stayed(d, &addr, "failed", "a takeover hook fails on the new director",
			       "see `netctl status`");
	else if (is == HANDOVER_NOBODY)
		set_vip_stayed(d, &addr, "impossible", "no other node can be the director for this VIP",
			       "resume or start a node on the VIP's network");
	return is == HANDOVER_UNDER_WAY;
}

/*
 * Returns true while the routers still send the packets of a routed VIP to the node. The node can tell that only
 * once its applications have left, because it then forwards all packets.
 */
static bool drain_routes(struct drain *d)
{
	const uint64_t now = uv_now(d->netd->loop);
	struct ipaddr addr;

	if (!routed_vip_exists(d->netd->datapath))
		return false;
	d->emptied_ms = d->emptied_ms ?: now;
	if (now - d->emptied_ms < ROUTE_REPORT_MS)
		return true;
	if (!routed_node_gets_packets(d->netd->datapath, d->node, &addr))
		return false;
	if (now - d->emptied_ms < (d->is_shutdown ? ROUTE_SHUTDOWN_MS : ROUTE_WAIT_MS))
		return true;
	set_vip_stayed(d, &addr, "impossible", "the routers still send its packets to the node",
		       "check that the node's routing daemon withdraws the route, and remove static routes");
	return false;
}

static bool may_wait_for_shadows(struct drain *d)
{
	return !d->dry_run && (!d->is_shutdown || uv_now(d->netd->loop) - d->since_ms <= SHADOWS_MS);
}

/* Steals `notice`, and omits a repetition. */
static void tell_about_shadow(struct drain *d, const char *app, json_t *notice)
{
	if (!json_equal(notice, json_object_get(d->shadows, app)))
		ctl_send_event_to_client(d->request, json_pack("{ss ss sO*}", "what", "shadow", "app", app,
							       "notice", notice));
	json_object_set_new(d->shadows, app, notice);
}

/* Returns "" if the primary node can be expected to replace the shadow. */
static const char *why_shadow_stays(struct drain *d, const struct shadow_record *v)
{
	const struct node_info *primary =
		nodes_find_by_number(kddm_find_set_by_id(d->netd->kddm, NODES_TYPE_ID), v->app.node);

	if (!may_wait_for_shadows(d))
		return "the shutdown cannot wait any longer";
	if (v->state != SHADOW_FOLLOWS) /* the drain migrates the application after its takeover */
		return "";
	return primary && primary->flags & NODE_AWAY ? "netd is stopped on the application's node"
						     : v->problem;
}

/* Returns true while a shadow on the node is being replaced. One that stays does not fail the drain. */
static bool drain_shadows(struct drain *d)
{
	const struct kddm_object *obj;
	char app[APP_NAME_MAX];
	bool waits = false;

	kddm_for_each(d->netd->sets.shadows, obj)
	{
		const struct shadow_record *v = obj->value;
		const char *why = why_shadow_stays(d, v);
		json_t *notice;

		if (v->usable.node != d->node)
			continue;
		tables_key_to_app_name(obj, app);
		waits |= !*why;
		notice = *why ? json_sprintf("the shadow of %s stays, and is lost if the node stops: %s", app,
					     why)
			      : json_sprintf("waiting until %s has a shadow on another node", app);
		tell_about_shadow(d, app, notice);
	}
	return waits;
}

/* True while the drain must wait for an earlier incoming migration, a director handover, a shadow or the routers. */
static bool drain_awaits(struct drain *d)
{
	const struct kddm_object *obj;
	struct migration_record m;

	kddm_for_each(d->netd->sets.moves, obj)
	{
		tables_copy_value_zero_padded(obj, &m, sizeof(m));
		if (m.dst == d->node && m.step != MOVE_ABORTED)
			return true;
	}
	return drain_fronts(d) || drain_shadows(d) || drain_routes(d);
}

/* Leave the application on the node, and continue with the others. */
static void drain_skip(struct drain *d, const char *reason, const char *remedy)
{
	d->target = 0;
	set_stayed(d, d->app, reason, remedy && *remedy ? remedy : "see `netctl migrate --dry-run`");
	drain_send_event(d, "stays");
	uv_timer_start(&d->retry, drain_retry, 0, 0);
}

/* Returns the --drain-timeout of the command or else of the backend's service, or -1 if neither has one. */
static int64_t drain_timeout_ms(struct drain *d)
{
	const struct kddm_object *service =
		kddm_find_object(d->netd->sets.services, d->app, strcspn(d->app, "@"));
	json_auto_t *definition = service && !d->is_shutdown ? service_parse_definition(service) : NULL;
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
	json_t *count = json_object_get(answer, "connections");
	json_int_t n = json_is_integer(count) ? json_integer_value(count) : -EPROTO;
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

/*
 * A load-balanced backend need not migrate, because the other backends get its new clients. Count its
 * remaining connections.
 */
static void drain_count(struct drain *d)
{
	json_t *request = json_pack("{ss}", "app", d->app);

	peer_call(d->netd->peers, d->node, "drain-count", request, MOVE_PEER_MS, drain_counted, d);
	json_decref(request);
}

static void drain_close_tried(void *arg, struct placement_snapshot *p)
{
	struct drain *d = arg;

	for (size_t i = 0; i < p->n_nodes; i++)
		p->nodes[i].closed |= p->nodes[i].number == d->node ||
				      json_object_get(d->tried, drain_tried_key(d, p->nodes[i].name));
}

static void on_shadow_ordered(void *drain)
{
	drain_postpone(drain);
}

static void drain_chosen(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason)
{
	struct drain *d = arg;
	json_t *refusal = json_object_get(d->refusal, d->app);
	struct app_record v;

	if (!d->netd->datapath || is_called_off(d) ||
	    !tables_read_app_record(&d->netd->sets, d->app, &v, NULL) || v.node != d->node) {
		drain_next(d);
	} else if (node) {
		if (may_wait_for_shadows(d) &&
		    second_shadow_order(d->netd, d->second_shadows, d->app, node, on_shadow_ordered, d))
			return;
		d->target = node;
		d->origin = drain_origin(d);
		drain_move(d);
	} else if (refusal) {
		drain_skip(d, field_string(refusal, "reason"), field_string(refusal, "remedy"));
	} else if (v.share && d->dry_run) { /* its clients leave only during a real drain */
		json_object_set_new(d->idle, d->app, json_string(d->app));
		drain_next(d);
	} else if (v.share) {
		drain_count(d);
	} else {
		drain_skip(d, reason,
			   app_rules_strict(&v.rules) ? "change its rules with `netctl rules`, or stop it"
						      : "start another node, or add one");
	}
}

static void drain_choose(struct drain *d)
{
	uint64_t age_ms = uv_now(d->netd->loop) - d->since_ms;

	placement_choose_node_by_policy_or_planner(
		d->netd,
		&(struct placement_query){
			.app = d->app,
			.occasion = RULES_DRAIN,
			.age_ms = age_ms < SAMPLE_MS ? (unsigned int)age_ms : SAMPLE_MS,
			.adjust = drain_close_tried,
			.done = drain_chosen,
			.arg = d,
			.preferred = second_shadow_preferred_node(d->netd, d->second_shadows, d->app)});
}

static void drain_next(struct drain *d)
{
	struct app_status status;
	struct app_record v = {0};
	bool found;

	if (!d->netd->datapath) {
		ctl_fail(d->request, CTL_FAILED, REMEDY_NETD_STOPS, "netd is shutting down");
		drain_free(d);
		return;
	}
	/* The last nodes of a cluster that is shut down would wait for a quorum that does not return. */
	if (d->until_boot && member_get_own_status(d->netd->member) != MEMBER_LIVE) {
		ctl_fail(d->request, CTL_NO_QUORUM, "see `netctl status`", "this node has lost its lease");
		drain_free(d);
		return;
	}
	if (drain_record_unconfirmed(d))
		return;
	found = drain_find(d, &v);
	if (is_called_off(d) || (!found && !drain_take_postponed(d) && (d->dry_run || !drain_awaits(d)))) {
		drain_end(d);
		return;
	}
	if (!found) {
		uv_timer_start(&d->retry, drain_retry,
			       json_object_size(d->awaited) ? CLIENTS_MS : BUSY_RETRY_MS, 0);
		return;
	}
	status = app_status(d->netd, d->app);
	if (status.migration_step || status.state == APP_IS_STARTING || status.state == APP_IS_TAKING_OVER) {
		drain_postpone(d);
		return;
	}
	if (status.state == APP_IS_FROZEN) {
		drain_skip(d, "the application is frozen", "run `netctl thaw` first");
		return;
	}
	if (may_wait_for_shadows(d) && second_shadow_is_filling(d->netd, d->app)) {
		tell_about_shadow(d, d->app, json_sprintf("waiting until %s has a second shadow", d->app));
		drain_postpone(d);
		return;
	}
	drain_choose(d);
}

static void drain_closed(void *arg)
{
	struct drain *d = arg;

	d->closed = true;
}

/* A node admits new applications until it has applied its mark. */
static void drain_applied(void *drain, int status)
{
	drain_next(drain);
}

static void drain_marked(void *arg, const struct member_error *error)
{
	struct drain *d = arg;

	if (!error && d->keep) {
		d->keep = false;
		member_drain_mark_admin_requested(d->netd->member, d->node, d->until_boot, drain_marked, d);
		return;
	}
	if (!error) {
		member_await_all_applied(d->netd->member, drain_applied, d);
		return;
	}
	ctl_fail(d->request, error->code, error->remedy, "%s", error->text);
	drain_free(d);
}

static void drain_mark(void *arg)
{
	struct drain *d = arg;

	if (!member_drain_set_flag(d->netd->member, d->node, d->until_boot, ctl_request_note(d->request),
				   drain_marked, d))
		drain_marked(d, NULL);
}

/* ---- commands --------------------------------------------------------------------------------- */

uint32_t drain_node_arg(struct netd *n, struct ctl_request *r, json_t *args, const char *usage)
{
	bool bad = false;
	const char *name = ctl_arg_string(args, "node", NULL, &bad);
	uint32_t node = name ? member_find_node_by_name(n->member, name) : member_own_node_number(n->member);

	if (bad)
		ctl_fail(r, CTL_USAGE, usage, "invalid node argument");
	else if (!node)
		ctl_fail(r, CTL_FAILED, "`netctl nodes` lists the nodes", "%s: no such node", name);
	else if (member_node_is_witness(n->member, node))
		ctl_fail(r, CTL_FAILED, "a witness can be stopped without draining",
			 "%s is a witness and does not run applications", member_node_name(n->member, node));
	else
		return node;
	return 0;
}

static void drain_begin(struct netd *n, struct ctl_request *r, json_t *args, bool dry_run)
{
	bool bad = false, until_boot = ctl_arg_bool(args, "until_boot", &bad);
	uint32_t node = drain_node_arg(n, r, args, "usage: netctl drain [NODE]");
	struct drain *d;

	if (!node)
		return;
	d = must(malloc(sizeof(*d)));
	*d = (struct drain){.netd = n,
			    .request = r,
			    .node = node,
			    .changed = !member_node_is_drained(n->member, node),
			    .until_boot = until_boot,
			    .dry_run = dry_run,
			    .movable = json_object(),
			    .keep = !ctl_arg_bool(args, "rolling", &bad),
			    .moved = json_array(),
			    .stayed = json_object(),
			    .tried = json_object(),
			    .refusal = json_object(),
			    .since_ms = uv_now(n->loop),
			    .max_pause_ms = (int)ctl_arg_int(args, "max_pause_ms", 0, 1, INT32_MAX, &bad),
			    .idle = json_object(),
			    .timed_out = json_object(),
			    .awaited = json_object(),
			    .timeout_s = ctl_arg_int(args, "drain_timeout_s", -1, 0, INT32_MAX, &bad),
			    .is_shutdown = until_boot && !field_true(args, "rolling"),
			    .shadows = json_object(),
			    .second_shadows = json_object(),
			    .busy = json_object(),
			    .told = json_object(),
			    .unconfirmed = json_object()};
	drains += !dry_run;
	uv_timer_init(n->loop, &d->retry);
	uv_unref((uv_handle_t *)&d->retry); /* a drain must not delay netd's shutdown */
	d->retry.data = d;
	ctl_set_disconnect_callback(r, drain_closed, d);
	/* A rolling operation uses `return-forget`, because it may resume and drain a node in order to continue. */
	if (dry_run)
		drain_next(d);
	else if (d->changed && d->keep && !return_is_scheduled(n, node))
		origins_forget(n, node, drain_mark, d);
	else
		drain_mark(d);
}

static void ctl_drain(void *n, struct ctl_request *r, json_t *args)
{
	drain_begin(n, r, args, false);
}

static void ctl_drain_check(void *n, struct ctl_request *r, json_t *args)
{
	drain_begin(n, r, args, true);
}

static void peer_count(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const char *app = field_string(request, "app");

	peer_call_send_reply(call,
			     json_pack("{si}", "connections",
				       app && n->claims ? claims_lb_count_backend_connections(n->claims, app)
							: -EINVAL));
}

int drain_start(struct netd *n)
{
	ctl_register_command(n->ctl, "drain", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_drain, n);
	ctl_register_command(n->ctl, "drain-check", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_drain_check, n);
	resume_start(n);
	return handover_start(n) ?: peer_register_call_handler(n->peers, "drain-count", peer_count, n);
}
