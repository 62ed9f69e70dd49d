// SPDX-License-Identifier: GPL-2.0
/* Both sides of the peer request "move-fastpath". See fastpath_agreement.h. */
#include "fastpath_agreement.h"

#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/operations/steps.h"
#include "userland/netd/migration/check/criu_trial.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define ANSWER_MS 25000 /* longer than the trial's own timeout */

/* ---- answering ---- */

static void answer(void *call, bool agrees)
{
	peer_call_send_reply(call, ENCODE(fastpath_reply, .agrees = agrees));
}

static void peer_fastpath(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;

	if (!n->apps || strcmp(n->conf.connections, "criu") == 0)
		answer(call, false);
	else
		criu_trial_request(n, answer, call);
}

int move_tcp_fastpath_init(struct netd *n)
{
	return peer_register_call_handler(n->peers, "move-fastpath", peer_fastpath, n);
}

/* ---- asking ---- */

struct question {
	struct step_runner *steps;
	bool *allowed;
	uint32_t target;
	unsigned int pending;
};

static void finish_one(struct question *q)
{
	struct step_runner *s = q->steps;

	if (--q->pending)
		return;
	free(q);
	step_runner_deliver_reply(s, 0, nullptr, nullptr);
}

static void on_answer(void *arg, int status, json_t *reply)
{
	struct question *q = arg;

	*q->allowed &= !status && DECODE(fastpath_reply, reply).agrees;
	finish_one(q);
}

static void ask_node(void *arg, const struct member_node_status *node)
{
	struct question *q = arg;
	struct netd *n = q->steps->netd;
	uint32_t id = node->info->number;
	json_t *request;

	if (member_node_is_witness(n->member, id) ||
	    (q->target != MOVE_FASTPATH_ANY_NODE && id != q->target &&
	     id != member_own_node_number(n->member)))
		return;
	q->pending++;
	if (!member_node_is_alive(n->member, id)) {
		on_answer(q, -1, nullptr);
		return;
	}
	/* COMPAT(0.6): its netd requires the name of the application. */
	request = ENCODE(app_request, .app = q->steps->app);
	peer_call(n->peers, id, "move-fastpath", request, ANSWER_MS, on_answer, q);
	json_decref(request);
}

bool move_tcp_fastpath_negotiate(struct step_runner *s, bool *allowed, uint32_t target)
{
	struct question *q;

	if (!*allowed)
		return false;
	q = must(malloc(sizeof(*q)));
	*q = (struct question){.steps = s, .allowed = allowed, .target = target, .pending = 1};
	member_for_each_node(s->netd->member, ask_node, q);
	finish_one(q);
	return true;
}
