// SPDX-License-Identifier: GPL-2.0
/* Both sides of the peer request "move-fastpath". See fastpath_agreement.h. */
#include "fastpath_agreement.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/proto/supervisor/fastpath_probe.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/operations/steps.h"
#include "userland/netd/migration/check/criu_version.h"
#include "userland/netd/system/loop/spawn.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define ANSWER_MS     25000 /* longer than the test's own timeout */
#define FIRST_TEST_MS 3000  /* after the start, when the node has joined and CRIU has probed the kernel */

/* ---- answering ---- */

/* The CRIU executable that passed the test. A failed test is repeated, because its cause may be temporary. */
static struct stat passed;

struct test {
	struct netd *netd;
	struct peer_call *call; /* NULL if no request is waiting */
	struct stat criu;
};

static bool has_passed(const struct netd *n)
{
	struct stat now = move_criu_file(n);

	return now.st_ino && move_criu_is_same_file(&now, &passed);
}

static bool switched_off(const struct netd *n)
{
	return !n->apps || strcmp(n->conf.connections, "criu") == 0;
}

static void answer(struct peer_call *call, bool agrees)
{
	if (call)
		peer_call_send_reply(call, ENCODE(fastpath_reply, .agrees = agrees));
}

static void on_test_exit(void *arg, const struct spawn_result *result)
{
	_free_ struct test *t = arg;

	if (result->failure)
		log_warn("the fast path for TCP connections does not work on this node; see `netctl check`");
	else
		passed = t->criu;
	if (!result->failure && !t->call)
		log_info("the fast path for TCP connections works on this node");
	if (t->netd->apps) /* otherwise netd is shutting down */
		answer(t->call, !result->failure);
}

static void run_test(struct netd *n, struct peer_call *call)
{
	char *argv[] = {"ssi-run", FASTPATH_PROBE_OPTION, n->conf.criu, nullptr};
	struct test *t = must(malloc(sizeof(*t)));

	*t = (struct test){n, call, move_criu_file(n)};
	if (spawn_child_process(n->loop,
				&(struct spawn_options){argv, .output = SPAWN_SILENT, .done = on_test_exit,
							.arg = t},
				nullptr) < 0) {
		free(t);
		answer(call, false);
	}
}

static void peer_fastpath(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;

	if (switched_off(n))
		answer(call, false);
	else if (has_passed(n))
		answer(call, true);
	else
		run_test(n, call);
}

static void first_test(uv_timer_t *timer)
{
	struct netd *n = timer->data;

	if (!switched_off(n) && !member_node_is_witness(n->member, member_own_node_number(n->member)) &&
	    !has_passed(n))
		run_test(n, nullptr);
}

int move_tcp_fastpath_init(struct netd *n)
{
	static uv_timer_t timer; /* lives as long as netd */
	const char *when = getenv("NETD_FASTPATH_TEST") ?: "";

	timer.data = n;
	uv_timer_init(n->loop, &timer);
	if (strcmp(when, "on-demand") != 0)
		uv_timer_start(&timer, first_test, FIRST_TEST_MS, 0);
	uv_unref((uv_handle_t *)&timer);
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
