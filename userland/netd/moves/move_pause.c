// SPDX-License-Identifier: GPL-2.0
/* The steps of a move while its clients wait: hold, dump, send. See move_steps.c. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "move_images.h"
#include "move_source.h"
#include "userland/lib/cleanup.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/host/sockdiag.h"
#include "userland/netd/member/member.h"

#define HOLDS_MAX     100
#define HOLD_AGAIN_MS 50

/* ---- it stands still already, when it may not open any more ports ----------------------------------- */

static bool still(void *arg)
{
	struct move_source *s = arg;

	if (s->how != MOVE_STILL)
		return false;
	s->t_freeze = uv_hrtime();
	pause_becomes(s->pause, PAUSE_MOVE);
	pause_until(s->pause, 0, "all of it stands still");
	return steps_keeper(&s->steps, json_pack("{ss}", "op", "still"), KEEPER_MS);
}

const struct step source_still = {.begin = still, .what = "it does not stand still"};

/* ---- its ports are held, by the record -------------------------------------------------------------- */

static bool hold(void *arg)
{
	struct move_source *s = arg;
	struct netd *n = s->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);
	int err = b ? 0 : -ENOMEM;
	struct claims_rival rival;

	if (claims_group_rival(n->claims, s->app, s->dst, &rival)) {
		snprintf(s->why, sizeof(s->why), "%s has begun to serve port %u there", rival.name,
			 rival.port);
		err = -EADDRINUSE;
	}
	pause_becomes(s->pause, PAUSE_MOVE);
	pause_until(s->pause, 0, "its ports are held");
	/* Whoever ends the hold by an abort: nothing is released to a frozen program. And what comes between the two
	 * nodes' holds is accepted here and queued there; the other way round it would be queued here alone. */
	datapath_hold_late(n->datapath, s->app);
	/* The record in the same entry: a batch is never empty, and an abort by
	 * the target's death makes it fail as a whole. */
	if (!err)
		err = move_record_step(b, n, s->app, MOVE_PREPARED, NULL);
	if (!err)
		err = move_ports_hold(b, n, s->app, s->dst);
	if (!err) /* an abort writes it: what can be held can be undone in one entry, too */
		err = move_app_state(b, n, s->app, member_self(n->member), APP_MOVING, 0);
	if (!err)
		err = claims_outgoing_hold(n->claims, b, s->app, s->dst, s->why, sizeof(s->why));
	if (err == -EAGAIN) /* which would mean that there is no quorum */
		err = -EBUSY;
	if (!err)
		err = datapath_flows_stay(n->datapath, b, s->app);
	return steps_submit(&s->steps, b, err);
}

/* Another application that calls from the same port moves, too, or a port changed just now: tried again in a moment. */
static enum step_failure not_held(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;
	struct move_value m;

	(void)error;
	if ((status != -EBUSY && status != -EEXIST && status != -ENOENT && status != -ESTALE) ||
	    s->steps.tries >= HOLDS_MAX || !objects_move(&s->netd->sets, s->app, &m, NULL) || m.id != s->id ||
	    m.step != MOVE_PREPARED)
		return STEP_FAILS;
	*s->why = '\0';
	return STEP_AGAIN;
}

const struct step source_hold = {
	.begin = hold,
	.failed = not_held,
	.what = "its ports could not be held",
	.again_ms = HOLD_AGAIN_MS,
};

/* Before the freeze: what comes then is queued on both nodes. */
static bool held(void *arg)
{
	struct move_source *s = arg;
	uint32_t nodes[] = {member_self(s->netd->member), s->dst};

	return steps_applied(&s->steps, nodes, 2, MOVE_APPLIED_MS);
}

/* Two servers of a port may have set out for one node at the same moment. */
static bool held_alone(void *arg, json_t *answer)
{
	struct move_source *s = arg;
	struct claims_rival rival;

	(void)answer;
	if (!claims_group_rival(s->netd->claims, s->app, s->dst, &rival))
		return true;
	move_source_fail(s, "%s has begun to serve port %u there", rival.name, rival.port);
	return false;
}

const struct step source_held = {.begin = held, .done = held_alone, .what = "its ports could not be held"};

/* ---- it is frozen and written ------------------------------------------------------------------------- */

static bool dump(void *arg)
{
	struct move_source *s = arg;
	_close_ int stream = -1;

	datapath_hold_now(s->netd->datapath, s->app);
	if (s->how != MOVE_STILL)
		s->t_freeze = uv_hrtime();
	if (s->queues) /* no confirmation reaches this node any more */
		move_images_half_open(s->netd->datapath, s->app);
	pause_until(s->pause, move_source_reads(s), "CRIU has written it");
	if (keeper_said(move_source_keeper(s))->early)
		stream = take_fd(s->stream);
	return steps_keeper_fd(&s->steps, move_source_images(s, "dump"), stream, MOVE_ROUND_MS);
}

/* All stands still: stay(), which comes at once, needs no other look at the connections. */
static bool dumped(void *arg, json_t *answer)
{
	struct move_source *s = arg;
	struct sockdiag *diag = datapath_diag(s->netd->datapath);

	sockdiag_note_closing(diag, true);
	if (claims_outgoing_unheld(s->netd->claims, s->app) || move_ports_unheld(s->netd, s->app)) {
		sockdiag_note_closing(diag, false);
		s->again = AGAIN_OPENED;
		move_source_fail(s, "it opened a connection or a port while it was being frozen; try again");
		return false;
	}
	s->dumped = json_copy(answer);
	json_object_del(s->dumped, "state");
	return true;
}

static enum step_failure not_dumped(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	json_int_t code = json_integer_value(json_object_get(error, "code"));

	(void)status;
	if (code == KEEPER_NOT_ALONE)
		s->again = AGAIN_OPENED;
	else if (code == KEEPER_CALLED)
		s->again = AGAIN_CALLED;
	return STEP_FAILS;
}

const struct step source_dump = {
	.begin = dump,
	.done = dumped,
	.failed = not_dumped,
	.what = "it could not be frozen",
};

/* ---- what ends here --------------------------------------------------------------------------------------- */

/*
 * What it closed between hold and freeze stays here, too, and what others called then from its ports: every node knows before
 * these are the target's.
 */
static bool stay(void *arg)
{
	struct move_source *s = arg;
	struct kddm_batch *b = kddm_batch_new(s->netd->kddm, false);
	int n = datapath_flows_stay(s->netd->datapath, b, s->app);
	int others = n < 0 ? 0 : claims_outgoing_stay(s->netd->claims, b, s->app);

	sockdiag_note_closing(datapath_diag(s->netd->datapath), false);
	n = others < 0 ? others : n + others;
	if (n)
		return steps_submit(&s->steps, b, n < 0 ? n : 0);
	kddm_batch_free(b);
	return false;
}

const struct step source_stay = {.begin = stay, .what = "what it closed lately could not be told"};

/* ---- off with it --------------------------------------------------------------------------------------------- */

static bool send_images(void *arg)
{
	struct move_source *s = arg;
	_close_ int stream = take_fd(s->stream);

	pause_until(s->pause, 0, "%s has its images", move_source_target(s));
	move_source_ask_target(s);
	return steps_keeper_fd(&s->steps, move_image_request("send", s->app), stream, MOVE_ROUND_MS);
}

const struct step source_send = {.begin = send_images, .what = "the image could not be sent"};
