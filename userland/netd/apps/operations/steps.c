// SPDX-License-Identifier: GPL-2.0
/* Runs a table of asynchronous steps. */
#include "steps.h"

#include <errno.h>
#include <stdlib.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/netd/system/loop/behind.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

/* Start the current step, skipping steps that have nothing to do. Returns false when all steps are done. */
static bool begin(struct step_runner *s)
{
	const struct operation_step *step;

	for (; (step = s->way->steps[s->at]); s->at++, s->tries = 0)
		if (step->begin(s->arg))
			return true; /* the reply may already have been handled and `s` freed */
	if (s->way->end)
		s->way->end(s->arg);
	return false;
}

static bool is_over(const struct step_runner *s)
{
	return s->way->over && s->way->over(s->arg);
}

/*
 * Called when no reply is pending. The caller saved `way` and `arg` beforehand, because a context without
 * release() has been freed by now.
 */
static void release(const struct operation_step_sequence *way, void *arg)
{
	if (way->release)
		way->release(arg);
}

static void run_current_step(struct step_runner *s)
{
	const struct operation_step_sequence *way = s->way;
	void *arg = s->arg;

	if (is_over(s) || !begin(s))
		release(way, arg);
}

void step_runner_start_sequence(struct step_runner *s, const struct operation_step_sequence *way)
{
	s->way = way;
	s->at = s->tries = 0;
	run_current_step(s);
}

/* ---- timers ---- */

static void on_retry_timer(void *arg)
{
	struct step_runner *s = arg;

	s->timer = nullptr;
	if (!s->netd->apps)
		return; /* netd is shutting down */
	s->tries++;
	run_current_step(s);
}

static void on_reply_timeout(void *arg)
{
	struct step_runner *s = arg;

	s->timer = nullptr;
	step_runner_deliver_reply(s, -ETIMEDOUT, nullptr, nullptr);
}

/* ---- replies ---- */

/* Returns false if this reply ends the sequence. */
static bool handle_reply(struct step_runner *s, int status, json_t *ok, json_t *error)
{
	const struct operation_step *step = s->way->steps[s->at];
	enum step_failure then = STEP_CONTINUES;

	if (status < 0 || error)
		then = step->failed ? step->failed(s->arg, status, error) : STEP_FAILS;
	if (then == STEP_AGAIN)
		return step_runner_retry_step_later(s);
	if (then != STEP_CONTINUES) {
		s->way->fail(s->arg, step->what, status, error);
		return false;
	}
	if (step->done && !step->done(s->arg, ok))
		return false;
	s->at++;
	s->tries = 0;
	return begin(s);
}

void step_runner_deliver_reply(struct step_runner *s, int status, json_t *ok, json_t *error)
{
	const struct operation_step_sequence *way = s->way;
	void *arg = s->arg;

	deferred_call_cancel(&s->timer);
	if (!s->netd->apps)
		return; /* netd is shutting down */
	if (is_over(s) || !handle_reply(s, status, ok, error))
		release(way, arg);
}

static void supervisor_answered(void *arg, int status, json_t *ok, json_t *error)
{
	step_runner_deliver_reply(arg, status, ok, error);
}

bool step_runner_call_supervisor_with_fd(struct step_runner *s, json_t *request, int fd, unsigned int ms)
{
	struct supervisor *k =
		supervisors_find_by_app_name(apps_get_supervisor_connections(s->netd->apps), s->app);

	if (k) {
		supervisor_send_request(k, request, fd, ms, supervisor_answered, s);
	} else {
		json_decref(request);
		step_runner_deliver_reply(s, -ENOTCONN, nullptr, nullptr);
	}
	return true;
}

bool step_runner_call_supervisor(struct step_runner *s, json_t *request, unsigned int ms)
{
	return step_runner_call_supervisor_with_fd(s, request, -1, ms);
}

static void peer_answered(void *arg, int status, json_t *answer)
{
	bool failed = DECODE(error_reply, answer).text;

	step_runner_deliver_reply(arg, status, failed ? nullptr : answer, failed ? answer : nullptr);
}

bool step_runner_call_peer(struct step_runner *s, uint32_t node, const char *op, json_t *request,
			   unsigned int ms)
{
	peer_call(s->netd->peers, node, op, request, ms, peer_answered, s);
	json_decref(request);
	return true;
}

static void submitted(void *arg, const struct kddm_batch_result *result)
{
	struct step_runner *s = arg;

	s->entry = result->index;
	step_runner_deliver_reply(s, kddm_result_error(result), nullptr, nullptr);
}

bool step_runner_submit_table_batch(struct step_runner *s, struct kddm_batch *b, int err)
{
	if (err >= 0) {
		kddm_batch_submit(b, submitted, s);
		return true;
	}
	if (b)
		kddm_batch_free(b);
	step_runner_deliver_reply(s, err, nullptr, nullptr);
	return true;
}

static void applied(void *arg, int status)
{
	step_runner_deliver_reply(arg, status, nullptr, nullptr);
}

bool step_runner_await_batch_applied(struct step_runner *s, const uint32_t *nodes, size_t n, unsigned int ms)
{
	kddm_wait_applied_on_nodes(s->netd->kddm, s->entry, nodes, n, ms, applied, s);
	return true;
}

struct steps_job {
	uv_work_t work;
	struct step_runner *steps;
	int (*fn)(void *arg);
	void *arg;
	int err;
};

static void work(uv_work_t *work)
{
	_low_priority_ struct low_priority behind = low_priority_begin();
	struct steps_job *job = work->data;

	job->err = job->fn(job->arg);
}

static void on_work_done(uv_work_t *work, int status)
{
	struct steps_job *job = work->data;
	struct step_runner *s = job->steps;
	int err = status < 0 ? status : job->err;

	free(job);
	step_runner_deliver_reply(s, err, nullptr, nullptr);
}

bool step_runner_run_in_thread(struct step_runner *s, int (*fn)(void *arg), void *arg)
{
	struct steps_job *job = must(malloc(sizeof(*job)));

	*job = (struct steps_job){.work.data = job, .steps = s, .fn = fn, .arg = arg};
	if (uv_queue_work(s->netd->loop, &job->work, work, on_work_done) < 0)
		on_work_done(&job->work, -EAGAIN);
	return true;
}

bool step_runner_retry_step_later(struct step_runner *s)
{
	s->timer = deferred_call_schedule(s->netd->loop, s->way->steps[s->at]->again_ms, on_retry_timer, s);
	return true;
}

bool step_runner_await_external_reply(struct step_runner *s, unsigned int ms)
{
	s->timer = deferred_call_schedule(s->netd->loop, ms, on_reply_timeout, s);
	return true;
}

enum step_failure step_ignore_failure(void *arg, int status, json_t *error)
{
	return STEP_CONTINUES;
}
