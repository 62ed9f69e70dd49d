// SPDX-License-Identifier: GPL-2.0
/*
 * Handles the "move-prepare" request on the target: checks for blockers, or provides a supervisor that
 * waits for the images.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "userland/lib/proto/supervisor/feature_flags.h"
#include "userland/lib/proto/supervisor/workers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/app_status.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/system/net/conntrack.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/estimate/estimate.h"
#include "userland/netd/migration/source/methods/connection_method.h"
#include "userland/netd/migration/check/loopback_services.h"
#include "userland/netd/migration/source/methods/worker_processes.h"
#include "userland/netd/migration/program/program_transfer.h"
#include "userland/netd/migration/other_release.h"
#include "target.h"
#include "userland/netd/migration/lane_count.h"
#include "userland/netd/migration/check/affinity.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/streams/streams.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"

#define LATER_STEP_MS 20
/* an earlier copy may have gigabytes of images to delete; the source waits MOVE_PEER_MS */
#define READY_STEPS  600
#define EXITED_STEPS 100 /* an exited application's last output may have to be read first */

bool move_target_on_supervisor_ready(struct netd *n, const char *app)
{
	struct move_target *t = move_target_find(n, app);

	if (t && t->prepare)
		move_target_answer_pending_calls(
			t, feature_flags_add_to_prepare_reply(ENCODE(
				   prepare_reply, .queues = datapath_can_restore_accept_queue(n->datapath),
				   .conntrack = conntrack_is_active())));
	return t;
}

/* An application without ports may open one at any time, and the socket must pass the data path's hooks. */
static bool datapath_is_ready(struct datapath *dp, const char *app)
{
	return (datapath_get_bpf(dp) || !datapath_is_bringing_up_vips(dp)) &&
	       datapath_are_app_vips_exposed(dp, app);
}

/* The source keeps retrying while the answer has "loading". */
static json_t *refuse_not_ready(const struct datapath *dp)
{
	json_t *answer = answer_error_of(KIND_BUSY, "try again in a moment",
					 "the VIP is not configured on the node yet");

	json_object_set_new(answer, "loading", json_boolean(datapath_load_is_pending(dp)));
	return answer;
}

/* A supervisor that waits without a migration has yet to get the first stream of its shadow. */
static bool has_shadow(struct netd *n, const char *app)
{
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);

	return supervisor_get_status(k)->shadow.keeps ||
	       (supervisor_get_lifecycle_state(k) == SUPERVISOR_WAITING && !move_target_find(n, app));
}

/*
 * Returns the ID of a shadow that a migration can continue, or 0. The source knows whether a round is complete, and may
 * know it first, because the supervisor starts CRIU before it reports the first round.
 */
static uint64_t shadow_to_continue(struct netd *n, const char *app)
{
	const struct supervisor_status *status = supervisor_get_status(
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app));
	const bool is_lost = status->shadow.problem && *status->shadow.problem;

	return status->shadow.keeps && !is_lost ? status->shadow.id : 0;
}

/* A migration that continues a shadow begins with a round, which is checked like any other. */
static bool meets_migration(struct netd *n, const struct prepare_request *request)
{
	return move_target_find(n, request->move.app) &&
	       !(request->for_round && shadow_to_continue(n, request->move.app));
}

/*
 * Only a change of the record ends a copy on the target. The source commits the record first, but this node may lag
 * behind, and a stalled source may send its request after the record is gone.
 */
static bool is_recorded(struct netd *n, const struct prepare_request *request)
{
	struct migration_record m;

	return tables_read_migration_record(&n->sets, request->move.app, &m, nullptr) &&
	       m.id == request->move.id && m.step == MOVE_PREPARED;
}

static json_t *prepare_refuse(struct netd *n, const struct prepare_request *request)
{
	const char *app = request->move.app;
	const bool meets_shadow = (request->dry_run || request->shadow_id) && has_shadow(n, app);
	struct supervisor *k = supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), app);
	const enum serve_fault fault = serve_reason_for_giving_up(
		n->datapath, member_own_node_number(n->member), vip_mask_used_by_app(n->datapath, app));
	struct app_record v;

	if (member_node_is_drained(n->member, member_own_node_number(n->member)) &&
	    !(meets_shadow && request->shadow))
		return answer_error("choose another node, or run `netctl resume` for the target node first",
				    "the node is drained");
	if (supervisor_is_too_old(k))
		return answer_error_of(KIND_TARGET_RELEASE, SUPERVISOR_TOO_OLD_REMEDY, SUPERVISOR_TOO_OLD);
	if (!request->dry_run && !is_recorded(n, request))
		return answer_error_of(KIND_BUSY, "try again in a moment",
				       "the node has no record of the migration");
	if (request->shadow_id && request->shadow_id != shadow_to_continue(n, app))
		return answer_error("try again", "the node has lost the shadow");
	if (meets_migration(n, request))
		return answer_error_of(KIND_BUSY, "try again in a moment",
				       "an earlier migration is still being cleaned up");
	if (k && !meets_shadow &&
	    (supervisor_get_lifecycle_state(k) != SUPERVISOR_MOVED ||
	     !apps_lookup_if_started_here(n, app, &v)))
		return answer_error("`netctl apps` shows its current node",
				    "a supervisor with this name already exists on the node, in state %s",
				    supervisor_state_name(supervisor_get_lifecycle_state(k)));
	if (datapath_last_error(n->datapath))
		return answer_error("see `netctl status` on the target node", "%s",
				    datapath_last_error(n->datapath));
	if (fault)
		return answer_error("choose another node, or repair the fault; see `netctl status`",
				    "%s on the node", serve_fault_text(fault));
	if (!datapath_is_ready(n->datapath, app))
		return refuse_not_ready(n->datapath);
	return nullptr;
}

struct prepare_check {
	struct netd *netd;
	struct peer_call *call;
	int workers; /* the format of the supervisor that would restore the application */
	struct memory_need memory;
	uint64_t images;	      /* memory.staged before the check */
	char shadow[APP_NAME_MAX];    /* the application whose round is checked, or "" */
	char connected[APP_NAME_MAX]; /* the application whose connections would arrive, or "" */
	uint64_t shadow_id;
	uint32_t source;
	json_t *request;
};

static void hold_program_files(const struct prepare_check *check, json_t *located)
{
	json_auto_t *paths = move_program_list_stored_files(located);
	struct netd *n = check->netd;

	if (n->apps)
		supervisor_send_request(supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps),
								     check->shadow),
					REQUEST(shadow_hold, .paths = paths), -1, SUPERVISOR_MS,
					supervisor_ignore_reply, nullptr);
}

static void prepare_checked(void *arg, json_t *refusals, json_t *notes, json_t *program)
{
	_free_ struct prepare_check *check = arg;
	const struct prepare_reply reply = {
		.refusals = json_incref(refusals),
		.notes = json_incref(notes),
		.program = json_incref(program),
		.online = move_affinity_list_online_cpus_numa(),
		.speed = move_estimate_local_speed_json(check->netd),
		.conns = move_conns_importable_format_version(check->netd),
		.memory_lanes =
			move_lanes_of_node(check->netd->conf.bulk_lanes, (struct lane_demand){UINT64_MAX}),
		.workers = move_worker_procs_target_support_json(check->workers),
		.shadow_id = check->shadow_id,
		.tmpfs_data = check->memory.staged - check->images,
	};

	if (*check->shadow)
		hold_program_files(check, program);
	if (*check->connected && check->netd->datapath)
		connstate_check_ports(check->netd, check->connected, notes);
	/* COMPAT(0.6): its netd would otherwise warn that UNIX sockets lose their peer credentials. */
	json_object_set_new(reply.online, "unix_peers", json_true());
	other_release_reply(check->netd, check->source, check->request,
			    feature_flags_add_to_prepare_reply(ENCODE_NEW(prepare_reply, reply)),
			    check->call);
}

static void prepare_check(struct netd *n, uint32_t from, const struct prepare_request *request,
			  struct peer_call *call)
{
	struct prepare_check *check = must(malloc(sizeof(*check)));
	const struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(n->apps), request->move.app);
	const struct move_requirements needs = {
		.cpu = request->cpu,
		.files = request->files,
		.desc = request->desc,
		.memory = &check->memory,
		.makes_spares = request->for_round,
		.source = member_node_name(n->member, from),
		.program = request->program,
	};

	move_omit_ssi_init_from_needed_files(request->files);
	loopback_omit_relayed_from_requirements(n, request);
	*check = (struct prepare_check){n, call, k ? supervisor_get_status(k)->can.workers : WORKERS_FORMAT,
					capacity_need(request->footprint)};
	if (has_shadow(n, request->move.app)) /* that memory is reused or freed */
		check->memory.app -= MIN(check->memory.app, app_cgroup_anonymous_bytes(request->move.app));
	check->images = check->memory.staged;
	check->source = from;
	check->request = json_incref(request->json);
	if (needs.makes_spares)
		snprintf(check->shadow, sizeof(check->shadow), "%s", request->move.app);
	if (!request->shadow)
		snprintf(check->connected, sizeof(check->connected), "%s", request->move.app);
	check->shadow_id = shadow_to_continue(n, request->move.app);
	move_check_requirements_on_target(n, &needs, prepare_checked, check);
}

static void on_supervisor_start_failed(struct netd *n, const char *app)
{
	struct move_target *t = move_target_find(n, app);

	if (t && t->prepare)
		move_copy_fail(t, "cannot start a supervisor; see `journalctl -u netd` on the target node");
}

/*
 * The source would otherwise see only a broken stream, so it learns the reason first. If the source has failed, this is
 * the last copy, which is worth the risk.
 */
static void on_memory_short(void *arg, json_t *blocker)
{
	struct move_target *t = arg;
	json_auto_t *request = ENCODE(abandon_request, .move = {t->app, t->id}, .blocker = blocker);

	if (!t->netd->moves || t->step == MOVE_FLIPPED)
		return;
	peer_call(t->netd->peers, t->src, "move-abandon", request, MOVE_PEER_MS, nullptr, nullptr);
	move_copy_fail_as(t, KIND_TARGET_MEMORY, "%s", field_text(blocker, "reason"));
}

static void prepare(struct netd *n, uint32_t from, const struct prepare_request *request,
		    struct peer_call *call)
{
	const struct memory_need need = capacity_need(request->footprint);
	const char *app = request->move.app;
	json_t *refused = json_is_object(request->desc) ? prepare_refuse(n, request)
							: answer_error(REMEDY_VERSIONS, "malformed request");
	struct move_target *t;
	int err;

	if (!refused && !request->dry_run && !request->shadow_id)
		refused =
			capacity_refuse(need); /* another migration may have been admitted since the check */
	if (refused) {
		peer_call_send_reply(call, refused);
		return;
	}
	if (request->dry_run) {
		prepare_check(n, from, request, call);
		return;
	}
	t = move_target_new(n, app, request->move.id, from, TARGET_AWAITS);
	if (node_localhost_mode(n) != STREAMS_STAY) /* the application may use another node's localhost */
		streams_wake(n);
	t->prepare = call;
	t->arrival = (struct arrival){t->app, need, on_memory_short, t};
	if (!request->shadow_id) /* otherwise the memory has arrived, and shadows/host.c watches it */
		capacity_begin_arrival(n->loop, &t->arrival);
	t->program = json_incref(request->program);
	/*
	 * However the ports come to this node, including through a source failure, packets must stay queued
	 * until the copy runs.
	 */
	datapath_hold_defer_release(n->datapath, app);
	if (move_target_find_supervisor(
		    t)) { /* the application returns to its first supervisor, or meets its shadow */
		move_target_on_supervisor_ready(n, app);
		return;
	}
	err = supervisors_spawn_for_restore(n, app, request->desc, on_supervisor_start_failed);
	if (err < 0)
		move_copy_fail(t, "cannot start a supervisor: %s", strerror(-err));
}

/*
 * A deferred prepare request. The copy from an aborted migration, or the supervisor of an exited
 * application, may still be shutting down. A node that has just started may not have configured the VIP
 * yet.
 */
struct prepare_later {
	struct netd *netd;
	uint32_t from;
	struct prepare_request request;
	struct peer_call *call;
	int ready, exited; /* polls spent waiting for this node and for the supervisor */
	bool recorded;	   /* the migration record has been seen */
	bool evicts;	   /* a shadow of the application has been told to make room */
};

/*
 * True if the request must wait for its record, an earlier migration's copy, the VIP, or a supervisor that is
 * about to exit (its application has exited, or its name is taken). Counts the polls.
 */
static bool must_wait(struct prepare_later *l)
{
	const char *app = l->request.move.app;
	struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(l->netd->apps), app);
	struct datapath *dp = l->netd->datapath;

	if (!l->request.dry_run && !is_recorded(l->netd, &l->request))
		return l->ready++ < READY_STEPS;
	if (!l->request.dry_run && !l->request.shadow_id && has_shadow(l->netd, app) &&
	    app_successor(l->netd, app) != SUCCESSOR_SHADOW) {
		if (!l->evicts)
			supervisor_send_request(k, REQUEST(discard), -1, SUPERVISOR_MS,
						supervisor_ignore_reply, nullptr);
		l->evicts = true;
		return l->ready++ < READY_STEPS;
	}
	if (meets_migration(l->netd, &l->request) || ephemeral_ports_is_first_lease_pending(dp) ||
	    (datapath_is_bringing_up_vips(dp) && !datapath_is_ready(dp, app)))
		return l->ready++ < READY_STEPS;
	return (supervisor_get_lifecycle_state(k) == SUPERVISOR_EXITED ||
		supervisor_get_lifecycle_state(k) == SUPERVISOR_STARTING) &&
	       l->exited++ < EXITED_STEPS;
}

/* True if the requesting migration was abandoned. A copy created now would never be told to terminate. */
static bool request_is_obsolete(struct prepare_later *l)
{
	const bool there = is_recorded(l->netd, &l->request);
	const struct member *m = l->netd->member;

	l->recorded |= there;
	/* A node that has just booted does not know the source yet. */
	return (l->recorded && !there) || (!member_awaits_tables(m) && !member_node_is_alive(m, l->from));
}

static void later_step(void *arg)
{
	struct prepare_later *l = arg;
	struct netd *n = l->netd;
	bool over = n->apps && request_is_obsolete(l);

	if (n->apps && !over && must_wait(l)) {
		deferred_call_schedule(n->loop, LATER_STEP_MS, later_step, l);
		return;
	}
	if (over)
		peer_call_send_reply(l->call, answer_error(REMEDY_BY_CALLER, "the migration was aborted"));
	else if (n->apps)
		prepare(n, l->from, &l->request, l->call);
	json_decref(l->request.json);
	free(l);
}

static void peer_prepare(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct prepare_request args = DECODE(prepare_request, request);
	struct prepare_later now = {.netd = n, .from = from, .request = args, .call = call}, *l;

	l = must_wait(&now) ? must(malloc(sizeof(*l))) : nullptr;
	if (!l) {
		prepare(n, from, &args, call);
		return;
	}
	*l = now;
	l->recorded = is_recorded(n, &args);
	json_incref(request);
	deferred_call_schedule(n->loop, LATER_STEP_MS, later_step, l);
}

int move_prepare_register_handler(struct netd *n)
{
	return peer_register_call_handler(n->peers, "move-prepare", peer_prepare, n)
		       ?: other_release_start(n);
}
