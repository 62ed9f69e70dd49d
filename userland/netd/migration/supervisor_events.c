// SPDX-License-Identifier: GPL-2.0
/*
 * Routes supervisor events to the source or target side of a migration. Also reconciles supervisors that
 * belong to no operation in progress, after netd restarts or the node rejoins the cluster.
 */
#include <string.h>

#include "migration_int.h"
#include "state_machine.h"
#include "image_dirs.h"
#include "migration.h"
#include "userland/netd/apps/failure/suspension.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/data/data.h"
#include "userland/netd/migration/source/progress.h"
#include "userland/netd/apps/commands/freeze_cmd.h"
#include "userland/netd/apps/operations/freeze_watch.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"

/* ---- reconciling one supervisor ---- */

/* Reconcile a migration record that involves this node, whether or not a local supervisor exists. */
static void settle_record(struct netd *n, const char *app, const struct migration_record *m)
{
	if (m->src == member_own_node_number(n->member))
		move_source_reconcile_with_record(n, app, m);
	if (m->dst == member_own_node_number(n->member))
		move_target_reconcile_with_record(n, app, m);
}

/* Reconcile an application that this node owns. */
static void settle_ours(struct netd *n, struct supervisor *k)
{
	const char *app = supervisor_get_app_name(k);

	if (supervisor_get_lifecycle_state(k) == SUPERVISOR_RUNNING) {
		apps_mark_running(n, app, supervisor_get_status(k)->pid);
		/* Release the hold set by moves_defer_packet_release(); the record may have been removed since. */
		datapath_hold_release_packets(n->datapath, app);
	}
	/* The supervisor is waiting for its output to be read, which may never happen. */
	if (supervisor_get_lifecycle_state(k) == SUPERVISOR_EXITED)
		apps_release_name_claim_after_exit(n, app);
}

static void settle_ask(struct netd *n, struct supervisor *k, json_t *request, bool ours)
{
	const char *app = supervisor_get_app_name(k);

	if (supervisor_get_lifecycle_state(k) != SUPERVISOR_MOVED)
		log_notice("application %s is %s on this node and is assigned %s; sending '%s' to its "
			   "supervisor",
			   app, supervisor_state_name(supervisor_get_lifecycle_state(k)),
			   ours ? "here" : "elsewhere or nowhere", field_text(request, "op"));
	datapath_expect_fenced_sockets(n->datapath);
	supervisor_send_request(k, request, -1, SUPERVISOR_MS, supervisor_ignore_reply, nullptr);
}

static void settle(struct netd *n, struct supervisor *k)
{
	const char *app = supervisor_get_app_name(k);
	struct app_record v = {0};
	struct migration_record m;
	bool ours;

	if (app_operation_is_running(n, app, APP_OP_CHECKPOINT) || app_is_being_restored(app))
		return; /* leave it to that operation */
	if (supervisor_get_status(k)->shadow.keeps)
		return; /* see shadows/host.c */
	/* A migration between two other nodes must not preserve an old copy on this one. */
	if (tables_read_migration_record(&n->sets, app, &m, nullptr) &&
	    (m.src == member_own_node_number(n->member) || m.dst == member_own_node_number(n->member) ||
	     supervisor_get_lifecycle_state(k) == SUPERVISOR_MOVED)) {
		settle_record(n, app, &m);
		return;
	}
	ours = tables_read_app_record(&n->sets, app, &v, nullptr) &&
	       v.node == member_own_node_number(n->member);
	if (ours)
		settle_ours(n, k);
	switch (move_decide_idle_supervisor_action(supervisor_get_lifecycle_state(k),
						   supervisor_get_status(k)->undecided, ours,
						   v.state == APP_STARTING)) {
	case SUPERVISOR_CONTINUES:
		freeze_sync_state_from_supervisor(n, app);
		if (ours)
			move_stdio_on_stream_lost(
				n, app, nullptr); /* its stream closed when the previous netd exited */
		break;
	case SUPERVISOR_RUNS:
		move_target_reconcile_with_record(n, app, &(struct migration_record){.step = MOVE_FLIPPED});
		break;
	case SUPERVISOR_THAWS:
		settle_ask(n, k, REQUEST(thaw), ours);
		break;
	case SUPERVISOR_DISCARDS:
		if (data_dirs_are_local(n, app, supervisor_get_status_json(k)))
			v.node = 0;
		settle_ask(n, k,
			   REQUEST(discard, .node = v.node ? member_node_name(n->member, v.node) : nullptr),
			   ours);
		break;
	}
}

static void settle_by_name(struct netd *n, const char *name)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), name);

	if (k)
		settle(n, k);
}

/* ---- supervisor events ---- */

/*
 * A supervisor that is still requesting its name (and will learn that it is taken) is not part of a
 * migration.
 */
static bool is_starting(const struct supervisor *k)
{
	return supervisor_get_lifecycle_state(k) == SUPERVISOR_STARTING;
}

void moves_on_supervisor_hello(struct netd *n, struct supervisor *k)
{
	bool away = supervisor_get_lifecycle_state(k) == SUPERVISOR_MOVED, other = is_starting(k);

	if (away)
		move_stdio_connect_to_app_node(n, supervisor_get_app_name(k));
	if ((away || other || !move_target_on_supervisor_ready(n, supervisor_get_app_name(k))) &&
	    apps_initial_reconcile_is_done(n))
		settle(n, k);
}

void moves_on_supervisor_event(struct netd *n, struct supervisor *k, enum supervisor_event what,
			       json_t *event)
{
	const char *app = supervisor_get_app_name(k);

	switch (what) {
	case SUPERVISOR_EVENT_EXITED:
		move_source_on_app_exited(n, app);
		move_target_on_app_exited(n, app);
		break;
	case SUPERVISOR_EVENT_SIGNAL:
		suspension_release(n, app, nullptr, nullptr);
		break;
	case SUPERVISOR_EVENT_STDIO_LOST:
		move_stdio_on_stream_lost(n, app, DECODE(stdio_loss, event).node);
		break;
	case SUPERVISOR_EVENT_PROGRESS:
		if (!DECODE(transfer_progress, event).stalled)
			pause_watchdog_note_progress(app);
		move_progress_update_from_supervisor_event(n, app, &DECODE(transfer_progress, event));
		break;
	case SUPERVISOR_EVENT_SEIZED:
		move_source_on_processes_seized(n, app);
		break;
	case SUPERVISOR_EVENT_RESTORER:
		move_target_on_criu_awaiting_images(n, app);
		break;
	case SUPERVISOR_EVENT_UNRESTORED:
		move_target_on_app_died_before_resume(n, app, DECODE(restore_failure, event).cause);
		break;
	case SUPERVISOR_EVENT_LOSS:
		app_state_losses_add_from_message(app, event);
		break;
	case SUPERVISOR_EVENT_SHADOW:
	case SUPERVISOR_EVENT_STAGE:
	case SUPERVISOR_EVENT_WRITTEN:
	case SUPERVISOR_EVENT_HEALTH:
	case SUPERVISOR_EVENT_UNPAUSED:
	case SUPERVISOR_EVENT_UNKNOWN:
		break;
	}
}

void moves_on_supervisor_gone(struct netd *n, struct supervisor *k)
{
	move_source_on_supervisor_gone(n, supervisor_get_app_name(k));
	if (!is_starting(k))
		move_target_on_supervisor_gone(n, supervisor_get_app_name(k));
	move_images_remove_leftovers(n->loop, supervisor_get_app_name(k));
}

void moves_on_supervisor_early_exit(struct netd *n, const char *name)
{
	struct migration_record m;

	if (tables_read_migration_record(&n->sets, name, &m, nullptr))
		settle_record(n, name, &m);
}

/* ---- reconciling all migrations ---- */

/*
 * On both sides of every migration, keep packets queued so that none are released to an application that is
 * not running.
 */
void moves_defer_packet_release(struct netd *n)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.moves, obj)
	{
		char app[APP_NAME_MAX];
		struct migration_record m;

		tables_key_to_app_name(obj, app);
		tables_copy_value_zero_padded(obj, &m, sizeof(m));
		if (m.src == member_own_node_number(n->member) || m.dst == member_own_node_number(n->member))
			datapath_hold_defer_release(n->datapath, app);
	}
}

void moves_reconcile_with_records(struct netd *n)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.moves, obj)
	{
		char app[APP_NAME_MAX];
		struct migration_record m;

		tables_key_to_app_name(obj, app);
		tables_copy_value_zero_padded(obj, &m, sizeof(m));
		settle_record(n, app, &m);
	}
	supervisors_for_each_app_name(apps_get_supervisor_connections(n->apps), n, settle_by_name);
	move_target_remove_stale_resume_tokens(n);
	move_images_remove_orphans(n);
}
