// SPDX-License-Identifier: GPL-2.0
/* Runs a table of asynchronous steps. */
#include "steps.h"

#include <errno.h>
#include <stdlib.h>

#include "apps.h"
#include "supervisors.h"
#include "userland/netd/host/behind.h"
#include "userland/netd/host/later.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

/* Start the current step, skipping steps that have nothing to do. Returns false when all steps are done. */
static bool begin(struct steps *s)
{
	const struct step *step;

	for (; (step = s->way->steps[s->at]); s->at++, s->tries = 0)
		if (step->begin(s->arg))
			return true; /* the reply may already have been handled and `s` freed */
	if (s->way->end)
		s->way->end(s->arg);
	return false;
}

static bool is_over(const struct steps *s)
{
	return s->way->over && s->way->over(s->arg);
}

/*
 * Called when no reply is pending. The caller saved `way` and `arg` beforehand, because a context without
 * release() has been freed by now.
 */
static void release(const struct steps_sequence *way, void *arg)
{
	if (way->release)
		way->release(arg);
}

static void run_current_step(struct steps *s)
{
	const struct steps_sequence *way = s->way;
	void *arg = s->arg;

	if (is_over(s) || !begin(s))
		release(way, arg);
}

void steps_run(struct steps *s, const struct steps_sequence *way)
{
	s->way = way;
	s->at = s->tries = 0;
	run_current_step(s);
}

/* ---- timers ---- */

static void on_retry_timer(void *arg)
{
	struct steps *s = arg;

	s->timer = NULL;
	if (!s->netd->apps)
		return; /* netd is shutting down */
	s->tries++;
	run_current_step(s);
}

static void on_reply_timeout(void *arg)
{
	struct steps *s = arg;

	s->timer = NULL;
	steps_resume_with_answer(s, -ETIMEDOUT, NULL, NULL);
}

/* ---- replies ---- */

/* Returns false if this reply ends the sequence. */
static bool handle_reply(struct steps *s, int status, json_t *ok, json_t *error)
{
	const struct step *step = s->way->steps[s->at];
	enum step_failure then = STEP_CONTINUES;

	if (status < 0 || error)
		then = step->failed ? step->failed(s->arg, status, error) : STEP_FAILS;
	if (then == STEP_AGAIN)
		return steps_resume_later(s);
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

void steps_resume_with_answer(struct steps *s, int status, json_t *ok, json_t *error)
{
	const struct steps_sequence *way = s->way;
	void *arg = s->arg;

	deferred_call_cancel(&s->timer);
	if (!s->netd->apps)
		return; /* netd is shutting down */
	if (is_over(s) || !handle_reply(s, status, ok, error))
		release(way, arg);
}

static void supervisor_answered(void *arg, int status, json_t *ok, json_t *error)
{
	steps_resume_with_answer(arg, status, ok, error);
}

bool steps_call_supervisor_with_fd(struct steps *s, json_t *request, int fd, unsigned int ms)
{
	struct supervisor *k = supervisors_find(apps_supervisors(s->netd->apps), s->app);

	if (k) {
		supervisor_call(k, request, fd, ms, supervisor_answered, s);
	} else {
		json_decref(request);
		steps_resume_with_answer(s, -ENOTCONN, NULL, NULL);
	}
	return true;
}

bool steps_call_supervisor(struct steps *s, json_t *request, unsigned int ms)
{
	return steps_call_supervisor_with_fd(s, request, -1, ms);
}

static void peer_answered(void *arg, int status, json_t *answer)
{
	bool failed = json_object_get(answer, "error");

	steps_resume_with_answer(arg, status, failed ? NULL : answer, failed ? answer : NULL);
}

bool steps_call_peer(struct steps *s, uint32_t node, const char *op, json_t *request, unsigned int ms)
{
	peer_call(s->netd->peers, node, op, request, ms, peer_answered, s);
	json_decref(request);
	return true;
}

static void submitted(void *arg, const struct kddm_result *result)
{
	struct steps *s = arg;

	s->entry = result->index;
	steps_resume_with_answer(s, kddm_result_error(result), NULL, NULL);
}

bool steps_submit_batch(struct steps *s, struct kddm_batch *b, int err)
{
	if (err >= 0) {
		kddm_submit(b, submitted, s);
		return true;
	}
	if (b)
		kddm_batch_free(b);
	steps_resume_with_answer(s, err, NULL, NULL);
	return true;
}

static void applied(void *arg, int status)
{
	steps_resume_with_answer(arg, status, NULL, NULL);
}

bool steps_await_applied(struct steps *s, const uint32_t *nodes, size_t n, unsigned int ms)
{
	kddm_wait_applied(s->netd->kddm, s->entry, nodes, n, ms, applied, s);
	return true;
}

struct steps_job {
	uv_work_t work;
	struct steps *steps;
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
	struct steps *s = job->steps;
	int err = status < 0 ? status : job->err;

	free(job);
	steps_resume_with_answer(s, err, NULL, NULL);
}

bool steps_run_in_thread(struct steps *s, int (*fn)(void *arg), void *arg)
{
	struct steps_job *job = malloc(sizeof(*job));

	if (!job) {
		steps_resume_with_answer(s, -ENOMEM, NULL, NULL);
		return true;
	}
	*job = (struct steps_job){.work.data = job, .steps = s, .fn = fn, .arg = arg};
	if (uv_queue_work(s->netd->loop, &job->work, work, on_work_done) < 0)
		on_work_done(&job->work, -EAGAIN);
	return true;
}

bool steps_resume_later(struct steps *s)
{
	s->timer = deferred_call_schedule(s->netd->loop, s->way->steps[s->at]->again_ms, on_retry_timer, s);
	return true;
}

bool steps_await(struct steps *s, unsigned int ms)
{
	s->timer = deferred_call_schedule(s->netd->loop, ms, on_reply_timeout, s);
	return true;
}
