// SPDX-License-Identifier: GPL-2.0
/* From the command to the node of the application, and there the steps of a checkpoint in their order. See checkpoint.h. */
#include "checkpoint_int.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/manifest.h"
#include "userland/netd/apps/ask.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/member/member.h"

#define VERSIONS_MAX 1000

/* ---- the command, on any node ------------------------------------------------------------------- */

static void ctl_checkpoint(void *arg, struct ctl_request *r, json_t *args)
{
	struct netd *n = arg;
	bool bad = false, bad_keep = false, bad_versions = false;
	const char *app = ctl_arg_string(args, "app", NULL, &bad);
	const char *dir = ctl_arg_string(args, "dir", NULL, &bad);
	bool leave = ctl_arg_bool(args, "leave_running", &bad);
	int64_t keep_s = ctl_arg_int(args, "keep_s", 0, 1, CKPT_KEEP_S, &bad_keep);
	int64_t versions = ctl_arg_int(args, "versions", 0, 1, VERSIONS_MAX, &bad_versions);
	struct app_value v;
	json_t *request;

	if (bad_keep || bad_versions) {
		ctl_fail(r, CTL_USAGE, bad_keep ? "--keep-connections 60s" : "--keep 5",
			 bad_keep ? "connections are kept for %ds at most" : "1 to %d versions can be kept",
			 bad_keep ? CKPT_KEEP_S : VERSIONS_MAX);
		return;
	}
	if (leave && keep_s) {
		ctl_fail(r, CTL_USAGE, "take one of the two",
			 "what runs on has its connections: --keep-connections is for what ends");
		return;
	}
	if (bad || !app || !dir || *dir != '/' || strlen(dir) >= CHECKPOINT_DIR_MAX) {
		ctl_fail(r, CTL_USAGE, "usage: netctl checkpoint APP /DIR", "what is to be written where?");
		return;
	}
	if (strlen(app) >= APP_NAME_MAX || !objects_app(&n->sets, app, &v, NULL)) {
		apps_fail_unknown(n, r, app);
		return;
	}
	request = json_pack("{ss ss sb si si}", "app", app, "dir", dir, "leave", leave, "keep_s", (int)keep_s,
			    "versions", (int)versions);
	ask_node(n, r, v.node, "checkpoint-run", request, MOVE_ROUND_MS);
}

/* ---- the request, on the node of the application ------------------------------------------------ */

/* Why it cannot be written now; NULL: it can. */
static json_t *refuse(struct netd *n, const char *app)
{
	struct app_value v;
	char why[256];

	if (!objects_app(&n->sets, app, &v, NULL) || v.node != member_self(n->member))
		return answer_error("`netctl apps` tells where it is", "it does not run here any more");
	if (underway_is(n, app, UNDERWAY_MOVE))
		return answer_error("`netctl moves` tells how far it is", "it is being moved");
	if (v.share)
		return answer_error("save what it knows by its own means",
				    "it shares its ports with other nodes");
	if (v.state != APP_RUNNING)
		return answer_error("try again when it runs", "it is still starting");
	if (v.flags & APP_FROZEN)
		return answer_error("`netctl thaw` it first", "it is frozen");
	if (underway_is(n, app, UNDERWAY_CHECKPOINT))
		return answer_error("wait for its end", "another checkpoint of it is being made");
	if (claims_own_choice(n->claims, app, why, sizeof(why)))
		return answer_error(CLAIMS_OWN_CHOICE_REMEDY, "%s", why);
	return NULL;
}

static const struct step *const steps[] = {
	/* checkpoint_ahead.c: it runs. */
	&checkpoint_place,   /* its supervisor makes a place in the directory */
	&checkpoint_check,   /* its supervisor looks at its processes */
	&checkpoint_program, /* what does it run from? (checkpoint_copies.c) */
	&checkpoint_share,   /* its supervisor takes over what the version before has */
	&checkpoint_round,   /* what runs on is written while it runs */
	&checkpoint_notice,  /* its processes get ready */
	/* checkpoint_keep.c: when its connections are to be kept. */
	&checkpoint_hold, /* one entry holds its ports */
	&checkpoint_held, /* this node queues what comes for them */
	/* checkpoint_pause.c: it stands still. */
	&checkpoint_dump,   /* it is frozen and written */
	&checkpoint_resume, /* what runs on does so from here on: a step that needs it frozen comes before */
	&checkpoint_copies, /* of what it runs from (checkpoint_copies.c) */
	&checkpoint_seal,   /* all is on the disk, under its number */
	/* An older supervisor lets it run on only now. */
	&checkpoint_run_on,
	/* What does not run on ends. */
	&checkpoint_reserve,  /* one entry makes its connections nobody's (checkpoint_keep.c) */
	&checkpoint_reserved, /* all nodes know that */
	&checkpoint_tell,     /* its supervisor on another node hears why */
	&checkpoint_discard,
	NULL,
};

static const struct steps_way way = {steps, checkpoint_done, checkpoint_step_failed};

static void peer_checkpoint(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	const char *app = "", *dir = "";
	struct checkpoint *c;
	json_t *refused;
	int leave = 0, keep_s = 0, versions = 0;

	(void)from;
	if (json_unpack(request, "{ss ss sb s?i s?i}", "app", &app, "dir", &dir, "leave", &leave, "keep_s",
			&keep_s, "versions", &versions) < 0 ||
	    strlen(app) >= APP_NAME_MAX || strlen(dir) >= CHECKPOINT_DIR_MAX) {
		peer_call_answer(call, answer_error(NULL, "malformed request"));
		return;
	}
	refused = refuse(n, app);
	c = refused ? NULL : calloc(1, sizeof(*c));
	if (!c) {
		peer_call_answer(call, refused ? refused : answer_error(NULL, "out of memory"));
		return;
	}
	c->netd = n;
	c->call = call;
	c->then =
		checkpoint_then(leave, keep_s, keeper_said(keepers_find(apps_keepers(n->apps), app))->share);
	c->keep_s = (unsigned int)keep_s;
	c->versions = versions;
	snprintf(c->app, sizeof(c->app), "%s", app);
	snprintf(c->dir, sizeof(c->dir), "%s", dir);
	snprintf(c->images, sizeof(c->images), "%s/.%s", dir, app);
	underway_begin(&c->underway, UNDERWAY_CHECKPOINT, c->app);
	c->steps = (struct steps){.netd = n, .app = c->app, .arg = c};
	steps_run(&c->steps, &way);
}

int checkpoint_start(struct netd *n)
{
	ctl_register(n->ctl, "checkpoint", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, ctl_checkpoint, n);
	return peer_handle(n->peers, "checkpoint-run", peer_checkpoint, n);
}
