// SPDX-License-Identifier: GPL-2.0
/* The `migrate` command, and dispatch of changes in the `moves` table. */
#include "migration.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "migration_int.h"
#include "image_dirs.h"
#include "list_cmd.h"
#include "userland/lib/proto/messages/migration.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/supervisor/await_start.h"
#include "userland/netd/migration/check/criu_version.h"
#include "userland/netd/migration/check/criu_trial.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/migration/program/program_sweep.h"
#include "userland/netd/migration/fastpath_agreement.h"
#include "userland/netd/migration/program/warmup.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/tables/records/port_ring.h"
#include "userland/netd/volumes/volumes.h"
#include "userland/netd/ctl/ctl_note.h"

#define PROGRESS_MS 1000

/* ---- changes to the `moves` table ---- */

struct move_watch {
	struct move_watch *next;
	struct netd *netd;
	struct ctl_request *request; /* NULL once it is answered */
	char app[APP_NAME_MAX];
};

/* Build a progress event for clients that wait for the migration. */
static json_t *step_event(struct netd *n, const char *app, const struct migration_record *m)
{
	const struct volume_table_record *v = volume_record_of_object(volume_find_by_app(&n->sets, app));
	char round[16];

	if (m->step == MOVE_PREPARED && v && (v->mirror.node != m->dst || v->phase != VOLUME_MIRRORED))
		return json_pack("{ss ss so*}", "what", "move", "step", "volume", "notice",
				 volumes_mirror_replacement_warning(n, app, m->dst));
	if (m->step != MOVE_PREPARED || !m->round)
		return json_pack("{ss ss ss*}", "what", "move", "step", move_step_name(m->step), "reason",
				 m->step == MOVE_ABORTED && *m->reason ? m->reason : nullptr);
	snprintf(round, sizeof(round), "round %u", m->round);
	return json_pack("{ss ss sI}", "what", "move", "step", round, "bytes",
			 (json_int_t)m->round_mib << 20);
}

static void move_changed(void *arg, const struct kddm_object *obj)
{
	struct netd *n = arg;
	uint32_t self = member_own_node_number(n->member);
	char app[APP_NAME_MAX];
	struct migration_record m;

	tables_key_to_app_name(obj, app);
	tables_copy_value_zero_padded(obj, &m, sizeof(m));
	ctl_publish_event_to_watchers(n->ctl, "move", move_list_record_to_json(n, app, &m));
	for (struct move_watch *w = n->moves->watches; w; w = w->next)
		if (strcmp(w->app, app) == 0)
			ctl_send_event_to_client(w->request, step_event(n, app, &m));
	if (m.src == self)
		move_source_on_record_changed(n, app, &m);
	if (m.dst == self)
		move_target_on_record_changed(n, app, &m);
}

static void move_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	move_changed(arg, obj);
}

/*
 * True if no application with this name is running on this node, even if its last output has yet to be
 * read.
 */
static bool ended_here(struct netd *n, const char *app)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);

	return k ? supervisor_get_lifecycle_state(k) == SUPERVISOR_EXITED
		 : supervisors_connect_by_app_name(apps_get_supervisor_connections(n->apps), app) < 0;
}

/*
 * Release the name of an application that exited during its migration, which deferred that decision. Skip a
 * name in state APP_STARTING: another application has claimed it since, and may have no socket yet.
 */
static void release_ended(struct netd *n, const char *app)
{
	struct app_record v;

	if (!apps_initial_reconcile_is_done(n) || !ended_here(n, app))
		return;
	/* Release the hold set by moves_defer_packet_release(), or it would block the next application with this name. */
	datapath_hold_release_packets(n->datapath, app);
	if (tables_read_app_record(&n->sets, app, &v, nullptr) &&
	    v.node == member_own_node_number(n->member) && v.state != APP_STARTING)
		apps_release_name_claim(n, app);
}

static void move_removed(void *arg, const struct kddm_object *old)
{
	struct netd *n = arg;
	uint32_t self = member_own_node_number(n->member);
	char app[APP_NAME_MAX];
	struct migration_record m;

	tables_key_to_app_name(old, app);
	tables_copy_value_zero_padded(old, &m, sizeof(m));
	if (m.src == self)
		move_source_on_record_removed(n, app, &m);
	if (m.dst == self)
		move_target_on_record_removed(n, app, &m);
	if (m.src == self || m.dst == self)
		release_ended(n, app);
}

static void resync_after_snapshot(void *arg)
{
	struct netd *n = arg;
	const struct kddm_object *obj;

	if (!apps_initial_reconcile_is_done(n))
		return;
	kddm_for_each(n->sets.moves, obj) move_changed(n, obj);
	move_source_finish_all_with_removed_record(n);
	move_target_finish_all_with_removed_record(n);
}

/*
 * This node fell behind and installed a Raft snapshot, so it missed the notifications for migration steps
 * and removals. Catch up from a timer, because that submits changes, which this callback must not do.
 */
static void moves_reset(void *arg)
{
	struct netd *n = arg;

	deferred_call_schedule(n->loop, 0, resync_after_snapshot, n);
}

static const struct kddm_observer_ops move_linker = {
	.insert = move_changed,
	.update = move_updated,
	.remove = move_removed,
	.reset = moves_reset,
};

/* ---- commands ---------------------------------------------------------------------- */

/*
 * Find an application by the PID of its first process (as in `netctl apps`) or of a listener (as in `netctl
 * ports`).
 */
static bool app_by_pid(struct netd *n, uint32_t node, uint32_t pid, char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record port;
	struct app_record v;

	kddm_for_each(n->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.node != node || v.pid != pid)
			continue;
		tables_key_to_app_name(obj, app);
		return true;
	}
	kddm_for_each(n->sets.ports, obj)
	{
		tables_copy_value_zero_padded(obj, &port, sizeof(port));
		if (port.node != node || port.pid != pid || !*port.app)
			continue;
		snprintf(app, APP_NAME_MAX, "%s", port.app);
		return true;
	}
	return false;
}

static int vip_index(struct netd *n, const char *addr)
{
	const struct kddm_object *obj;
	struct vip_key k = {.family = strchr(addr, ':') ? 6 : 4};
	struct vip_record v;

	if (inet_pton(k.family == 6 ? AF_INET6 : AF_INET, addr, k.addr) != 1)
		return -1;
	obj = kddm_find_object(n->sets.vips, &k, sizeof(k));
	if (!obj)
		return -1;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return v.index;
}

/*
 * Find an application by port. A NULL `vip` matches any VIP. Also returns false if several applications
 * serve the port.
 */
static bool app_by_port(struct netd *n, const char *vip, uint8_t proto, uint16_t port, char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record v;
	int index = vip ? vip_index(n, vip) : -1;

	if (vip && index < 0)
		return false;
	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (k->port != port || k->proto != proto || !*v.app ||
		    (vip ? k->vip != index : k->vip == PORT_VIP_LOCAL))
			continue;
		if (*app && strcmp(app, v.app)) {
			*app = '\0';
			return false;
		}
		snprintf(app, APP_NAME_MAX, "%s", v.app);
		if (!port_object_is_backend_claim(obj))
			return true;
	}
	return *app;
}

bool moves_resolve_app_name(struct netd *n, const struct migrate_arguments *given, char *app)
{
	if (given->app)
		return snprintf(app, APP_NAME_MAX, "%s", given->app) < APP_NAME_MAX &&
		       kddm_find_object(n->sets.apps, app, strlen(app));
	if (given->port)
		return app_by_port(n, given->vip,
				   strcmp(given->proto ?: "", "udp") ? IPPROTO_TCP : IPPROTO_UDP,
				   (uint16_t)given->port, app);
	return given->pid && app_by_pid(n,
					given->pid_node ? member_find_node_by_name(n->member, given->pid_node)
							: member_own_node_number(n->member),
					(uint32_t)given->pid, app);
}

/* ---- progress for the client that waits; this cycle frees its struct move_watch ---- */

static void ask_progress(void *arg);

static void on_progress(void *arg, int status, json_t *answer)
{
	struct move_watch *w = arg;
	json_t *event = json_copy(json_object_get(DECODE(checks_reply, answer).progress, w->app));

	if (event && w->request && w->netd->moves) {
		json_object_update_new(event, json_pack("{ss ss}", "what", "move", "step", "copying"));
		ctl_send_event_to_client(w->request, json_incref(event));
	}
	json_decref(event);
	if (w->netd->moves)
		deferred_call_schedule(w->netd->loop, PROGRESS_MS, ask_progress, w);
}

static void ask_progress(void *arg)
{
	struct move_watch *w = arg;
	struct netd *n = w->netd;
	json_t *request = json_object();
	struct migration_record m;

	if (!w->request)
		free(w);
	else if (n->moves && tables_read_migration_record(&n->sets, w->app, &m, nullptr) &&
		 m.step == MOVE_PREPARED)
		peer_call(n->peers, m.src, "move-checks", request, MOVE_PEER_MS, on_progress, w);
	else
		on_progress(w, 0, nullptr);
	json_decref(request);
}

/* ---- migrate ---- */

static void migrate_done(void *arg, int status, json_t *answer)
{
	struct move_watch *w = arg, **p = &w->netd->moves->watches;
	const struct error_reply error = DECODE(error_reply, answer);

	while (*p != w)
		p = &(*p)->next;
	*p = w->next;
	if (status < 0)
		ctl_fail(w->request, CTL_FAILED, "`netctl moves` and `netctl apps` show where it is",
			 "%s: the node that runs the application did not respond: %s", w->app,
			 rpc_reply_describe_failure(status, nullptr));
	else if (error.text)
		ctl_fail(w->request, error_cause(answer),
			 error.remedy && *error.remedy ? error.remedy
						       : "see `journalctl -u netd` on both nodes",
			 "%s: %s", w->app, error.text);
	else
		ctl_reply_ok(w->request, json_pack("[O]", answer));
	w->request = nullptr;
}

void moves_on_migrate_command(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	char app[APP_NAME_MAX] = "";
	const struct migrate_arguments given = DECODE(migrate_arguments, args);
	const bool found = moves_resolve_app_name(n, &given, app);
	const char *node = given.node;
	struct move_watch *w;
	struct app_record v;
	json_t *request;

	if (!node || !(given.app || given.port || given.pid)) {
		ctl_fail(r, CTL_USAGE, "usage: netctl migrate APP NODE",
			 "an application and a target node are required");
		return;
	}
	if (!found || !tables_read_app_record(&n->sets, app, &v, nullptr)) {
		if (*app)
			apps_reply_unknown_app_error(n, r, app);
		else
			ctl_fail(
				r, CTL_FAILED,
				"`netctl apps` and `netctl ports` list the applications that can be migrated",
				"no application has this port or PID, or several share the port");
		return;
	}
	if (!placement_find_eligible_node_or_reply_error(n, r, node))
		return;
	if (v.node != member_find_node_by_name(n->member, node) &&
	    member_node_is_drained(n->member, member_find_node_by_name(n->member, node))) {
		ctl_fail(r, CTL_FAILED,
			 "choose another node, or run `netctl resume` for the target node first",
			 "%s is drained", node);
		return;
	}
	if (v.node == member_find_node_by_name(n->member, node) && v.state == APP_RUNNING) {
		ctl_reply_ok(r, json_pack("[{ss ss sb}]", "app", app, "node", node, "changed", 0));
		return;
	}
	w = must(calloc(1, sizeof(*w)));
	w->netd = n;
	w->request = r;
	snprintf(w->app, sizeof(w->app), "%s", app);
	w->next = n->moves->watches;
	n->moves->watches = w;
	request = ENCODE(move_run_request, .app = app, .node = member_find_node_by_name(n->member, node),
			 .dry_run = given.dry_run, .max_pause_ms = (uint32_t)given.max_pause_ms,
			 .bandwidth = (uint64_t)given.bandwidth, .accept = given.accept,
			 .actor = ctl_request_actor(r), .cause = given.cause ?: "netctl migrate");
	deferred_call_schedule(n->loop, PROGRESS_MS, ask_progress, w);
	peer_call(n->peers, v.node, "move-run", request, MOVE_ROUND_MS, migrate_done, w);
	json_decref(request);
}

struct move_run {
	struct netd *netd;
	struct move_run_request request;
	struct peer_call *call;
};

static void move_run(void *arg)
{
	struct move_run *r = arg;
	struct move_attempt_params order = {.dst = r->request.node,
					    .how = r->request.dry_run ? MOVE_DRY_RUN : MOVE_RUNNING,
					    .max_pause_ms = r->request.max_pause_ms,
					    .bandwidth = r->request.bandwidth,
					    .accept = r->request.accept,
					    .hurried = r->request.hurried};

	snprintf(order.ordered.actor, sizeof(order.ordered.actor), "%s", r->request.actor ?: "");
	snprintf(order.ordered.cause, sizeof(order.ordered.cause), "%s", r->request.cause ?: "");
	move_source_begin_migration(r->netd, r->request.app, &order, r->call);
	json_decref(r->request.json);
	free(r);
}

static void move_run_after_start(void *arg)
{
	struct move_run *r = arg;

	app_await_start(r->netd, r->request.app, move_run, r);
}

/*
 * Wait until the data path has loaded. Before that, netd cannot steer the ports to another node, and this
 * node would refuse their clients.
 */
static void peer_move_run(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct move_run *r = must(calloc(1, sizeof(*r)));
	struct netd *n = arg;

	*r = (struct move_run){n, DECODE(move_run_request, json_incref(request)), call};
	if (!datapath_defer_call_if_loading(n->datapath, move_run_after_start, r))
		move_run_after_start(r);
}

/* ---- startup and shutdown ---- */

int moves_subsystem_start(struct netd *n)
{
	struct move_manager *m = must(calloc(1, sizeof(*m)));
	int err;

	m->netd = n;
	n->moves = m;
	ctl_register_command(n->ctl, "migrate", CTL_ROOT | CTL_QUORUM, moves_on_migrate_command, n);
	err = peer_register_call_handler(n->peers, "move-run", peer_move_run, n);
	if (!err)
		err = move_target_register_handlers(n);
	if (!err)
		err = move_stdio_register_handlers(n);
	if (!err)
		err = move_cancel_register_handlers(n) ?: move_tcp_fastpath_init(n);
	if (!err)
		err = move_list_register_command(n);
	if (!err)
		err = kddm_add_observer(n->sets.moves, &move_linker, n);
	move_images_mount_tmpfs();
	criu_warm_up_feature_cache(n);
	move_criu_watch(n);
	criu_trial_watch(n);
	program_sweep_start(n);
	return err;
}

void moves_subsystem_stop(struct netd *n)
{
	free(n->moves);
	n->moves = nullptr;
}
