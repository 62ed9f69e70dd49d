// SPDX-License-Identifier: GPL-2.0
/* See localhost_relay.h. */
#include "localhost_relay.h"

#include <string.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/source/source.h"
#include "userland/netd/streams/ready.h"
#include "userland/netd/streams/served.h"
#include "userland/netd/streams/streams.h"

bool move_localhost_leaves_home(const struct move_source *s)
{
	struct app_record v;

	return tables_read_app_record(&s->netd->sets, s->app, &v, nullptr) &&
	       !strcmp(app_home_node(s->netd, &v), member_own_node_name(s->netd->member));
}

static bool ask_target(void *arg)
{
	struct move_source *s = arg;

	return node_localhost_mode(s->netd) != STREAMS_STAY &&
	       step_runner_call_peer(&s->steps, s->dst, SERVED_REQUEST, json_object(), SERVED_MS);
}

static bool on_target_reply(void *arg, json_t *answer)
{
	((struct move_source *)arg)->can_relay = localhost_reply_has_relay_enabled(answer);
	return true;
}

const struct operation_step source_localhost_target = {.begin = ask_target, .done = on_target_reply};

/* ---- starting ssi-streams ---- */

/* Each try lasts READY_MS / 2. */
#define READY_TRIES   4
#define LOADING_TRIES 19

static bool await_streams(struct move_source *s, uint32_t node)
{
	return s->plan.streams &&
	       step_runner_call_peer(&s->steps, node, READY_REQUEST, json_object(), READY_MS);
}

/* The target goes first, so that both nodes start ssi-streams at the same time. */
static bool await_there(void *arg)
{
	struct move_source *s = arg;

	if (s->plan.streams)
		streams_wake(s->netd);
	return await_streams(s, s->dst);
}

static bool await_here(void *arg)
{
	struct move_source *s = arg;

	return await_streams(s, member_own_node_number(s->netd->member));
}

/* Even an application without local connections needs ssi-streams, or its next one would reach the target's server. */
static enum step_failure on_streams_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	if (status < 0)
		return STEP_FAILS;
	if (field_true(error, "loading") && s->steps.tries < LOADING_TRIES)
		return STEP_AGAIN;
	return s->steps.tries < READY_TRIES ? STEP_AGAIN : STEP_FAILS;
}

static bool on_ready_there(void *arg, json_t *answer)
{
	const struct streams_ready ready = DECODE(streams_ready, answer);
	struct move_source *s = arg;

	s->plan.pending = ready.pending;
	s->plan.fast_relayed = ready.fast_relayed;
	return true;
}

/* The source recreates the connections after a rollback. */
static bool on_ready_here(void *arg, json_t *answer)
{
	((struct move_source *)arg)->plan.pending &= DECODE(streams_ready, answer).pending;
	return true;
}

const struct operation_step source_streams_there = {.begin = await_there,
						    .done = on_ready_there,
						    .failed = on_streams_failed,
						    .what = "cannot relay local connections on the target"};
const struct operation_step source_streams_here = {.begin = await_here,
						   .done = on_ready_here,
						   .failed = on_streams_failed,
						   .what = "cannot relay local connections"};
