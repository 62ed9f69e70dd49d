// SPDX-License-Identifier: GPL-2.0
/*
 * The `checkpoint` command: forwards the request to the application's node and defines the order of the
 * steps there.
 */
#include "checkpoint_int.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/migration.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/formats/manifest.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/apps/supervisor/await_start.h"
#include "userland/netd/apps/options/constraints.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/fastpath_agreement.h"
#include "userland/netd/migration/loss_rule.h"

#define VERSIONS_MAX 1000

/* ---- command handler, on any node ---- */

static void ctl_checkpoint(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	const struct checkpoint_arguments given = DECODE(checkpoint_arguments, args);
	const char *app = given.app, *dir = given.dir;
	const int64_t keep_s = given.keep_s.value, versions = given.versions.value;
	const bool bad_keep = given.keep_s.given && (keep_s < 1 || keep_s > CKPT_KEEP_S);
	struct app_record v;
	json_t *request;

	if (bad_keep || (given.versions.given && (versions < 1 || versions > VERSIONS_MAX))) {
		ctl_fail(r, CTL_USAGE, bad_keep ? "--keep-connections 60s" : "--keep 5",
			 bad_keep ? "connections can be kept for at most %ds"
				  : "1 to %d versions can be kept",
			 bad_keep ? CKPT_KEEP_S : VERSIONS_MAX);
		return;
	}
	if (given.leave && keep_s) {
		ctl_fail(r, CTL_USAGE, "use only one of the two options",
			 "--keep-connections cannot be combined with --leave-running: a running application "
			 "keeps its connections anyway");
		return;
	}
	if (!app || !dir || *dir != '/' || strlen(dir) >= CHECKPOINT_DIR_MAX) {
		ctl_fail(r, CTL_USAGE, "usage: netctl checkpoint APP /DIR",
			 "an application and an absolute directory path are required");
		return;
	}
	if (strlen(app) >= APP_NAME_MAX || !tables_read_app_record(&n->sets, app, &v, nullptr)) {
		apps_reply_unknown_app_error(n, r, app);
		return;
	}
	if (v.flags & APP_SERVICE && !given.leave) {
		ctl_fail(r, CTL_FAILED,
			 "add --leave-running, and then use `netctl service stop` if it must stop",
			 "%s is a service, so the cluster would start it again at once", app);
		return;
	}
	request = ENCODE(checkpoint_request, .app = app, .dir = dir, .leave = given.leave,
			 .keep_s = (uint32_t)keep_s, .accept = given.accept, .versions = (uint32_t)versions);
	ask_node(n, r, v.node, "checkpoint-run", request, MOVE_ROUND_MS);
}

/* ---- request handler, on the application's node ---- */

/* Returns an error if the application cannot be checkpointed now, otherwise NULL. The caller ends `*op` in both cases. */
static json_t *admit(struct netd *n, const char *app, struct app_operation **op)
{
	struct app_record v;
	json_t *conflict;
	char why[256];

	if (!tables_read_app_record(&n->sets, app, &v, nullptr) ||
	    v.node != member_own_node_number(n->member))
		return answer_error("`netctl apps` shows its current node",
				    "the application is no longer running on this node");
	if (v.share && !app_operation_is_running(n, app, APP_OP_MIGRATION))
		return answer_error(
			"use the application's own mechanism to save its state",
			"the application is a load-balanced backend and shares its ports with other nodes");
	conflict = app_operation_begin(n, app, APP_OP_CHECKPOINT, op);
	if (conflict)
		return conflict;
	if (claims_app_has_reuseport_bpf_prog(n->claims, app, why, sizeof(why)))
		return answer_error(CLAIMS_REUSEPORT_PROG_REMEDY, "%s", why);
	return placement_verdict_to_error_reply(app,
						app_rules_check(&v.rules, RULES_CHECKPOINT, nullptr, false));
}

static bool agree_on_fastpath(void *arg)
{
	struct checkpoint_operation *c = arg;

	c->plan.fastpath = !c->plan.closed && c->checked.fastpath;
	return move_tcp_fastpath_negotiate(&c->steps, &c->plan.fastpath, MOVE_FASTPATH_ANY_NODE);
}

static const struct operation_step checkpoint_fastpath = {.begin = agree_on_fastpath};

static const struct operation_step *const steps[] = {
	/* checkpoint_ahead.c: while the application is running. */
	&checkpoint_place,	  /* the supervisor validates the directory */
	&checkpoint_check,	  /* the supervisor checks the processes for blockers */
	&checkpoint_shared_paths, /* probe which paths are on shared storage */
	&checkpoint_program,	  /* list executables and libraries (checkpoint_copies.c) */
	&checkpoint_share,	  /* the supervisor reuses data from the previous version */
	&checkpoint_round,	  /* pre-dump, if the application will keep running */
	&checkpoint_fastpath,	  /* with many kept connections: all nodes agree to the fast path */
	&checkpoint_notice,	  /* notify the processes so that they can prepare */
	/* checkpoint_keep.c: only if connections are kept. */
	&checkpoint_hold, /* put the ports on hold in one log entry */
	&checkpoint_held, /* wait until this node queues their packets */
	/* checkpoint_freeze.c: while the application is frozen. */
	&checkpoint_dump,	/* freeze and dump */
	&checkpoint_resume,	/* may thaw the application; steps that need it frozen must come earlier */
	&checkpoint_late_paths, /* repeat the probe for what is new since the check (late_files.h) */
	&checkpoint_late_digests,
	&checkpoint_copies, /* copy executables and libraries (checkpoint_copies.c) */
	&checkpoint_seal,   /* sync to disk and assign the version number */
	/* The remaining steps terminate an application that is not left running. */
	&checkpoint_reserve,	   /* mark its connections as ownerless (checkpoint_keep.c) */
	&checkpoint_reserved,	   /* wait until all nodes have applied that */
	&checkpoint_notify_origin, /* tell the original supervisor on another node why */
	&checkpoint_discard,
	nullptr,
};

static const struct operation_step_sequence checkpoint_sequence = {steps, checkpoint_on_steps_completed,
								   checkpoint_on_step_failed};

static void begin_checkpoint(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const struct checkpoint_request args = DECODE(checkpoint_request, request);
	struct app_operation *op = nullptr;
	json_t *refused = args.dir && strlen(args.dir) < CHECKPOINT_DIR_MAX
				  ? admit(n, args.app, &op)
				  : answer_error(REMEDY_VERSIONS, "malformed request");
	struct checkpoint_operation *c;

	if (refused) {
		app_operation_end(&op);
		peer_call_send_reply(call, refused);
		return;
	}
	c = must(calloc(1, sizeof(*c)));
	c->netd = n;
	c->call = call;
	c->operation = op;
	c->then = args.leave ? THEN_RUNS : args.keep_s ? THEN_KEEPS : THEN_ENDS;
	c->keep_s = args.keep_s;
	c->versions = args.versions;
	c->accepted = args.accept | loss_rule_accepted_by_app(n, args.app);
	snprintf(c->app, sizeof(c->app), "%s", args.app);
	snprintf(c->dir, sizeof(c->dir), "%s", args.dir);
	snprintf(c->images, sizeof(c->images), "%s/.%s", args.dir, args.app);
	c->plan = (struct migration_plan){
		.dir = c->images, .criu = n->conf.criu, .checkpoint = true, .closed = c->then != THEN_KEEPS};
	c->plan.queues = !c->plan.closed && datapath_can_restore_accept_queue(n->datapath);
	app_state_losses_begin_collecting(c->app);
	c->steps = (struct step_runner){.netd = n, .app = c->app, .arg = c};
	step_runner_start_sequence(&c->steps, &checkpoint_sequence);
}

static void peer_checkpoint(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	app_await_start_then_handle_peer_request(arg, from, request, call, begin_checkpoint);
}

int checkpoint_start(struct netd *n)
{
	ctl_register_command(n->ctl, "checkpoint", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_checkpoint, n);
	return peer_register_call_handler(n->peers, "checkpoint-run", peer_checkpoint, n);
}
