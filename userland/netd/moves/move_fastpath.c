// SPDX-License-Identifier: GPL-2.0
/* Both sides of the peer request "move-fastpath". See move_fastpath.h. */
#include "move_fastpath.h"

#include <stdlib.h>
#include <string.h>

#include "userland/lib/proto/fastpath_probe.h"
#include "userland/lib/util/log.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/steps.h"
#include "userland/netd/apps/supervisors.h"
#include "userland/netd/member/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define ANSWER_MS 25000 /* longer than the test's own timeout */

/* ---- answering ---- */

static bool test_passed; /* a failed test is repeated, because its cause may be temporary */

struct test {
	uv_process_t process; /* must be first */
	struct netd *netd;
	struct peer_call *call;
};

static void answer(struct peer_call *call, bool agrees)
{
	peer_call_answer(call, json_pack("{sb}", "fastpath", agrees));
}

static void free_test(uv_handle_t *h)
{
	free(h);
}

static void on_test_exit(uv_process_t *p, int64_t status, int sig)
{
	struct test *t = (struct test *)p;

	if (status || sig)
		log_warn("the fast path for TCP connections does not work on this node; see `netctl check`");
	else
		test_passed = true;
	if (t->netd->apps) /* otherwise netd is shutting down */
		answer(t->call, test_passed);
	uv_close((uv_handle_t *)p, free_test);
}

static void run_test(struct netd *n, struct peer_call *call)
{
	char *args[] = {"ssi-run", FASTPATH_PROBE_OPTION, n->conf.criu, NULL};
	uv_process_options_t o = {.file = args[0], .args = args, .exit_cb = on_test_exit};
	struct test *t = calloc(1, sizeof(*t));

	if (t && uv_spawn(n->loop, &t->process, &o) == 0) {
		t->netd = n;
		t->call = call;
		uv_unref((uv_handle_t *)&t->process);
		return;
	}
	if (t)
		uv_close((uv_handle_t *)&t->process, free_test);
	answer(call, false);
}

/* An application that returns to its home node finds its first supervisor there, which may be older. */
static bool has_old_supervisor(struct netd *n, const char *app)
{
	struct supervisor *k = app ? supervisors_find(apps_supervisors(n->apps), app) : NULL;

	return k && !json_is_true(json_object_get(supervisor_hello(k), "fastpath"));
}

static void peer_fastpath(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;

	(void)from;
	if (!n->apps || strcmp(n->conf.connections, "criu") == 0 ||
	    has_old_supervisor(n, json_string_value(json_object_get(request, "app"))))
		answer(call, false);
	else if (test_passed)
		answer(call, true);
	else
		run_test(n, call);
}

int move_fastpath_start(struct netd *n)
{
	return peer_handle(n->peers, "move-fastpath", peer_fastpath, n);
}

/* ---- asking ---- */

struct question {
	struct steps *steps;
	json_t *checked;
	uint32_t target;
	unsigned int pending;
};

static void finish_one(struct question *q)
{
	struct steps *s = q->steps;

	if (--q->pending)
		return;
	json_decref(q->checked);
	free(q);
	steps_answer(s, 0, NULL, NULL);
}

static void on_answer(void *arg, int status, json_t *reply)
{
	struct question *q = arg;

	if (status || !json_is_true(json_object_get(reply, "fastpath")))
		json_object_set_new(q->checked, "fastpath", json_false());
	finish_one(q);
}

static void ask_node(void *arg, const struct member_node *node)
{
	struct question *q = arg;
	struct netd *n = q->steps->netd;
	uint32_t id = node->info->number;
	json_t *request;

	if (member_witness(n->member, id) ||
	    (q->target != MOVE_FASTPATH_ANY_NODE && id != q->target && id != member_self(n->member)))
		return;
	q->pending++;
	if (!member_alive(n->member, id)) {
		on_answer(q, -1, NULL);
		return;
	}
	request = json_pack("{ss}", "app", q->steps->app);
	peer_call(n->peers, id, "move-fastpath", request, ANSWER_MS, on_answer, q);
	json_decref(request);
}

bool move_fastpath_agree(struct steps *s, json_t *checked, uint32_t target)
{
	bool wanted = json_is_true(json_object_get(checked, "fastpath"));
	struct question *q = wanted ? malloc(sizeof(*q)) : NULL;

	if (!q) {
		json_object_del(checked, "fastpath");
		return false;
	}
	*q = (struct question){.steps = s, .checked = json_incref(checked), .target = target, .pending = 1};
	member_each(s->netd->member, ask_node, q);
	finish_one(q);
	return true;
}
