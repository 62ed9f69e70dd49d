// SPDX-License-Identifier: GPL-2.0
/*
 * The `restart` command, which restores a checkpoint: forwards the request to the chosen node and defines
 * the order of the steps there.
 */
#include "restore_int.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/migration.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/apps/supervisor/ask.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"

struct restore_service_hooks restore_service_hooks;

/* ---- command handler, on any node ---- */

static void forward(struct netd *n, struct ctl_request *r, json_t *args, const char *call)
{
	const struct restore_arguments given = DECODE(restore_arguments, args);
	const char *dir = given.dir, *name = given.node;
	uint32_t node = name ? member_find_node_by_name(n->member, name) : member_own_node_number(n->member);

	if (!dir || *dir != '/' || strlen(dir) >= RESTORE_DIR_MAX) {
		ctl_fail(r, CTL_USAGE, "usage: netctl restore /DIR",
			 "the absolute path of a checkpoint directory is required");
		return;
	}
	if (!node || !member_node_is_alive(n->member, node) || member_node_is_witness(n->member, node)) {
		ctl_fail(r, CTL_FAILED, "`netctl nodes` lists the nodes",
			 "%s: not a live node that can run applications", name ?: "this node");
		return;
	}
	ask_node(n, r, node, call, ENCODE(restart_request, .of.dir = dir, .accept = given.accept),
		 MOVE_ROUND_MS);
}

static void ctl_restore(void *arg, struct ctl_request *r, json_t *args)
{
	forward(arg, r, args, "restart-run");
}

static void ctl_restore_service(void *arg, struct ctl_request *r, json_t *args)
{
	forward(arg, r, args, "restore-service");
}

/* ---- request handler, on the restoring node ---- */

json_t *restore_check_node_is_ready(struct netd *n)
{
	const char *why = datapath_last_error(n->datapath);

	if (!why && member_node_refuses_apps(n->member, member_own_node_number(n->member)))
		why = "this node is drained, or the cluster is shut down";
	return why ? answer_error("restore the checkpoint on another node", "%s", why) : nullptr;
}

static const struct operation_step *const steps[] = {
	/* restore_check.c: nothing is started yet. */
	&restore_catch_up, /* apply what the cluster has committed so far */
	&restore_read,	   /* validate the directory in a worker thread */
	&restore_check,	   /* check that this node has what the processes need */
	&restore_program,  /* copy missing executables and libraries to the file store */
	&restore_address,  /* wait until the VIP is configured */
	&restore_renew,	   /* take over kept connections and their ports */
	&restore_own,	   /* wait until this node has applied that */
	&restore_claim,	   /* claim the application name */
	/* restore_run.c */
	&restore_supervisor, /* spawn a supervisor */
	&restore_load,	     /* the supervisor reads and verifies the images */
	&restore_connstate,  /* create the tracking entries of kept connections */
	&restore_processes,  /* CRIU recreates the processes */
	&restore_adopt,	     /* with --service: make the application the service's instance */
	&restore_succeed,    /* end the suspension of an application with this name */
	&restore_data,	     /* make the checkpoint's data directories the current copy */
	&restore_resume,     /* resume the processes */
	&restore_release,    /* deliver packets of kept connections again */
	nullptr,
};

static const struct operation_step_sequence restore_sequence = {steps, restore_on_steps_completed,
								restore_on_step_failed};

static void begin_restore(struct netd *n, json_t *request, struct peer_call *call, bool as_service)
{
	const struct restart_request given = DECODE(restart_request, request);
	const char *dir = given.of.dir;
	struct restore_operation *r;
	json_t *refused = dir && *dir == '/' && strlen(dir) < RESTORE_DIR_MAX
				  ? restore_check_node_is_ready(n)
				  : answer_error(REMEDY_VERSIONS, "malformed request");

	if (refused) {
		peer_call_send_reply(call, refused);
		return;
	}
	r = must(calloc(1, sizeof(*r)));
	r->netd = n;
	r->call = call;
	r->as_service = as_service;
	r->accepted = given.accept;
	snprintf(r->dir.path, sizeof(r->dir.path), "%s", dir);
	for (size_t len = strlen(r->dir.path); len > 1 && r->dir.path[len - 1] == '/'; len--)
		r->dir.path[len - 1] = '\0';
	restore_add_to_active_list(r);
	r->steps = (struct step_runner){.netd = n, .app = r->app, .arg = r};
	step_runner_start_sequence(&r->steps, &restore_sequence);
}

static void peer_restore(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	begin_restore(arg, request, call, false);
}

static void peer_restore_service(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	begin_restore(arg, request, call, true);
}

int restore_start(struct netd *n)
{
	ctl_register_command(n->ctl, "restart", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_restore, n);
	ctl_register_command(n->ctl, "service-restore", CTL_ROOT | CTL_MEMBER | CTL_QUORUM,
			     ctl_restore_service, n);
	return peer_register_call_handler(n->peers, "restart-run", peer_restore, n)
		       ?: peer_register_call_handler(n->peers, "restore-service", peer_restore_service, n);
}
