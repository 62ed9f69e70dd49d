// SPDX-License-Identifier: GPL-2.0
/* Runs the steps of storage_probe.h on the two nodes. */
#include "shared_storage.h"

#include <errno.h>

#include "storage_probe.h"
#include "userland/lib/proto/messages/storage.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/system/loop/later.h"

constexpr unsigned int PROOF_MS = 20000;
constexpr unsigned int CALL_MS = 8000;
constexpr unsigned int RETRY_MS = 10;
constexpr unsigned int THREADS_MAX = 4; /* the same pool writes the Raft log */

#define HUNG "its file system does not answer"

/* ---- a step in a worker thread ---- */

struct job {
	uv_work_t work;
	struct netd *netd;
	void (*step)(json_t *paths);
	json_t *paths, *names; /* the thread owns the first, so the second has the same keys */
	uint64_t until_ms;
	void (*done)(void *arg, json_t *paths); /* `paths` is borrowed, and NULL if the step has not run */
	void *arg;
};

static struct job *running[THREADS_MAX];

static void end_job(struct job *j, json_t *result)
{
	if (j->netd->apps) /* NULL during shutdown */
		j->done(j->arg, result);
	json_decref(j->paths);
	json_decref(j->names);
	free(j);
}

static void run_step(uv_work_t *work)
{
	struct job *j = work->data;

	j->step(j->paths);
}

static void on_step_done(uv_work_t *work, int status)
{
	struct job *j = work->data;

	for (unsigned int i = 0; i < THREADS_MAX; i++)
		if (running[i] == j)
			running[i] = nullptr;
	end_job(j, j->paths);
}

static bool have_common_path(const struct job *a, const struct job *b)
{
	const char *path;
	json_t *value;

	json_object_foreach(a->names, path, value)
	{
		if (json_object_get(b->names, path))
			return true;
	}
	return false;
}

/* A job waits for one with the same path, so that repeated questions about a hung file system block only one thread. */
static void try_to_start(void *arg)
{
	struct job *j = arg, **slot = nullptr;
	bool waits = false;

	for (unsigned int i = 0; i < THREADS_MAX; i++) {
		slot = running[i] ? slot : &running[i];
		waits |= running[i] && have_common_path(j, running[i]);
	}
	if (slot && !waits) {
		*slot = j;
		uv_queue_work(j->netd->loop, &j->work, run_step, on_step_done);
	} else if (uv_now(j->netd->loop) < j->until_ms) {
		deferred_call_schedule(j->netd->loop, RETRY_MS, try_to_start, j);
	} else {
		end_job(j, nullptr);
	}
}

static void start_job(struct netd *n, void (*step)(json_t *), json_t *paths, void (*done)(void *, json_t *),
		      void *arg)
{
	struct job *j = must(malloc(sizeof(*j)));

	*j = (struct job){.work.data = j,
			  .netd = n,
			  .step = step,
			  .paths = json_deep_copy(paths) ?: json_object(),
			  .names = json_copy(paths),
			  .until_ms = uv_now(n->loop) + CALL_MS,
			  .done = done,
			  .arg = arg};
	try_to_start(j);
}

/* ---- the other node ---- */

static void reply(void *call, json_t *paths)
{
	peer_call_send_reply(call, ENCODE(storage_paths, .paths = paths));
}

static void peer_locate(void *n, uint32_t from, json_t *request, struct peer_call *call)
{
	start_job(n, storage_probe_locate, DECODE(storage_paths, request).paths, reply, call);
}

static void peer_look(void *n, uint32_t from, json_t *request, struct peer_call *call)
{
	start_job(n, storage_probe_look, DECODE(storage_paths, request).paths, reply, call);
}

int shared_storage_register_handlers(struct netd *n)
{
	return peer_register_call_handler(n->peers, storage_locate_call.name, peer_locate, n)
		       ?: peer_register_call_handler(n->peers, storage_look_call.name, peer_look, n);
}

/* ---- the node that asks ---- */

/* After the deadline, the steps still continue in order to remove the probes. */
struct proof {
	struct netd *netd;
	uint32_t node;
	json_t *verdicts, *placed;
	struct later *deadline;
	shared_storage_fn *done; /* NULL once it has been called */
	void *arg;
};

static void answer(void *arg)
{
	struct proof *p = arg;
	shared_storage_fn *done = take_ptr(p->done);

	p->deadline = nullptr;
	if (done && p->netd->apps)
		done(p->arg, p->verdicts);
}

static void finish(void *arg, json_t *unused)
{
	struct proof *p = arg;

	deferred_call_cancel(&p->deadline);
	answer(p);
	json_decref(p->verdicts);
	json_decref(p->placed);
	free(p);
}

/* Takes the verdicts in `found`, or else gives all paths the reason. */
static void judge(struct proof *p, json_t *found, const char *reason)
{
	const char *path;
	json_t *value;

	json_object_foreach(p->verdicts, path, value)
	{
		value = json_object_get(found, path);
		json_object_set_new(p->verdicts, path,
				    json_is_boolean(value) || json_is_string(value) ? json_incref(value)
										    : json_string(reason));
	}
}

static const char *reason_of(int status)
{
	return !status || status == -ETIMEDOUT ? HUNG : "the other node does not answer";
}

static void ask(struct proof *p, const struct message_call *call, json_t *paths, peer_answer_fn *done)
{
	json_auto_t *request = ENCODE(storage_paths, .paths = paths);

	peer_call(p->netd->peers, p->node, call->name, request, CALL_MS, done, p);
}

static void on_looked(void *arg, int status, json_t *reply)
{
	struct proof *p = arg;

	if (p->done)
		judge(p, DECODE(storage_paths, reply).paths, reason_of(status));
	start_job(p->netd, storage_probe_remove, p->placed, finish, p);
}

static void on_placed(void *arg, json_t *placed)
{
	struct proof *p = arg;

	p->placed = json_incref(placed);
	if (placed)
		ask(p, &storage_look_call, placed, on_looked);
	else
		finish(p, nullptr);
}

static void on_located(void *arg, int status, json_t *reply)
{
	json_t *located = DECODE(storage_paths, reply).paths;
	struct proof *p = arg;

	judge(p, nullptr, reason_of(status));
	if (located)
		start_job(p->netd, storage_probe_place, located, on_placed, p);
	else
		finish(p, nullptr);
}

static void begin(void *arg)
{
	struct proof *p = arg;

	if (!p->netd->apps)
		return;
	p->deadline = deferred_call_schedule(p->netd->loop, PROOF_MS, answer, p);
	/* COMPAT(0.6): it does not know the requests. */
	if (member_node_has_feature_level(p->netd->member, p->node, LEVEL_0_7)) {
		ask(p, &storage_locate_call, p->verdicts, on_located);
	} else {
		judge(p, nullptr, "the other node runs release 0.6");
		finish(p, nullptr);
	}
}

void shared_storage_prove(struct netd *n, uint32_t node, json_t *paths, shared_storage_fn *done, void *arg)
{
	struct proof *p = must(malloc(sizeof(*p)));
	json_t *path;
	size_t i;

	*p = (struct proof){.netd = n, .node = node, .verdicts = json_object(), .done = done, .arg = arg};
	json_array_foreach(paths, i, path)
		json_object_set_new(p->verdicts, json_string_value(path), json_false());
	deferred_call_schedule(n->loop, 0, begin, p);
}
