// SPDX-License-Identifier: GPL-2.0
/* Start, completion and timeout of the running init, join or leave operation. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "member_job.h"
#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/tables/kddm_write.h"

#define NODES_MIN "nodes_min"
#define ASK_MS	  300 /* interval between leave requests to the leader */

/* ---- errors ---- */

static void fill_error(struct member_error *e, int code, const char *remedy, const char *fmt, va_list ap)
{
	e->code = code;
	snprintf(e->remedy, sizeof(e->remedy), "%s", remedy ? remedy : "");
	vsnprintf(e->text, sizeof(e->text), fmt, ap);
}

void member_call_done_with_error(member_done_fn *done, void *arg, int code, const char *remedy,
				 const char *fmt, ...)
{
	struct member_error e;
	va_list ap;

	va_start(ap, fmt);
	fill_error(&e, code, remedy, fmt, ap);
	va_end(ap);
	done(arg, &e);
}

struct member_join_leave_op *member_join_leave_op_new(struct member *m, enum job_kind kind,
						      unsigned int limit_ms, member_done_fn *done, void *arg)
{
	struct member_join_leave_op *j;

	if (m->job || member_is_stopping(m) || (m->secure && !member_consensus_is_running(m))) {
		member_call_done_with_error(done, arg, KIND_BUSY, "wait for it to finish",
					    "another init, join or leave is in progress");
		return nullptr;
	}
	j = must(calloc(1, sizeof(*j)));
	j->kind = kind;
	j->done = done;
	j->arg = arg;
	j->retry.until_ms = member_now_ms() + limit_ms;
	m->job = j;
	return j;
}

void member_join_leave_op_finish(struct member *m, const struct member_error *error)
{
	struct member_join_leave_op *j = m->job;

	m->job = nullptr;
	explicit_bzero(j->secret, sizeof(j->secret));
	j->done(j->arg, error);
	free(j);
}

void member_join_leave_op_fail(struct member *m, int code, const char *remedy, const char *fmt, ...)
{
	struct member_join_leave_op *j = m->job;
	va_list ap;

	if (j->step == JOB_FAILED)
		return;
	va_start(ap, fmt);
	fill_error(&j->failure, code, remedy, fmt, ap);
	va_end(ap);
	j->step = JOB_FAILED;
	if (j->kind != JOB_LEAVE && member_consensus_is_running(m)) {
		member_consensus_stop_and_wipe_state(
			m); /* member_join_leave_op_on_cluster_left() ends the job */
		return;
	}
	if (j->kind != JOB_LEAVE)
		member_wipe_on_disk_state(m);
	member_join_leave_op_finish(m, &m->job->failure);
}

bool member_join_is_rolling_back(const struct member *m)
{
	return m->job && m->job->step == JOB_FAILED;
}

struct member_join_leave_op *member_join_leave_op_get_running(const struct member *m, enum job_kind kind)
{
	return m->job && m->job->kind == kind && m->job->step != JOB_FAILED ? m->job : nullptr;
}

void member_join_leave_op_on_cluster_left(struct member *m)
{
	if (!m->job)
		return;
	if (m->job->step == JOB_FAILED)
		member_join_leave_op_finish(m, &m->job->failure);
	else if (m->job->kind == JOB_LEAVE && m->job->own)
		member_join_leave_op_finish(m, nullptr);
	else if (m->job->kind == JOB_LEAVE)
		member_join_leave_op_fail(m, 1, "run the command on another member",
					  "this node was itself removed from the cluster in the meantime");
}

void member_join_leave_op_fail_with_reply(struct member *m, int status, json_t *reply)
{
	const struct error_reply error = DECODE(error_reply, reply);

	member_join_leave_op_fail(m, error_cause(reply), error.remedy ?: "see netd's log on that node", "%s",
				  error.text ?: strerror(-status));
}

json_t *member_build_refusal_reply(int code, const char *remedy, const char *fmt, ...)
{
	char text[256];
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	return error_new(code, remedy, text);
}

/* ---- periodic work ---- */

struct nodes_min {
	struct member *m;
	char text[16];
};

static int fill_nodes_min(void *arg, struct kddm_batch *b)
{
	struct nodes_min *n = arg;

	if (kddm_find_object(n->m->conf, NODES_MIN, strlen(NODES_MIN)))
		return KDDM_NO_CHANGE; /* already set, possibly to another value */
	return kddm_put(b, n->m->conf, NODES_MIN, strlen(NODES_MIN), n->text, strlen(n->text), KDDM_ABSENT);
}

static void nodes_min_done(void *arg, int status, uint64_t index)
{
	if (status)
		log_warn("cannot set %s: %s; set it with `netctl set`", NODES_MIN, strerror(-status));
	free(arg);
}

static void set_nodes_min(struct member *m, unsigned int number)
{
	static const struct kddm_write_retry_ops write = {.fill = fill_nodes_min, .done = nodes_min_done};
	struct nodes_min *n;

	if (!number)
		return;
	n = must(calloc(1, sizeof(*n)));
	n->m = m;
	snprintf(n->text, sizeof(n->text), "%u", number);
	kddm_write_with_retry(m->kddm, &write, n);
}

static void job_timed_out(struct member *m)
{
	struct member_join_leave_op *j = m->job;

	if (j->kind == JOB_JOIN)
		member_join_leave_op_fail(
			m, 1, "open the cluster port in the firewalls of both machines, then try again",
			j->step == JOB_ACCEPTED ? "the cluster accepted this node but cannot reach it at %s"
						: "the cluster did not respond to this node at %s",
			m->id.tcp);
	else if (j->kind == JOB_INIT)
		member_join_leave_op_fail(m, 1, "see netd's log", "the new cluster did not start in time");
	else if (j->node == m->self && j->force)
		member_consensus_stop_and_wipe_state(m); /* the other nodes will see a node failure */
	else if (j->node != m->self)
		member_join_leave_op_fail(
			m, 3,
			"bring enough voters back online, see `netctl nodes`; if they are permanently lost, "
			"run `netctl recover`",
			"no quorum to confirm that %s has left", member_node_name(m, j->node));
	else if (member_has_left_cluster(m))
		member_join_leave_op_fail(
			m, 3,
			"it stops automatically when the other voters are back; use --force if they are lost",
			"this node has left, but the other nodes still need its vote");
	else
		member_join_leave_op_fail(m, 3,
					  "see `netctl status`; use --force if the other nodes are lost",
					  "no quorum to confirm that this node has left");
}

void member_join_leave_op_tick(struct member *m)
{
	struct member_join_leave_op *j = m->job;
	enum retry_step step;

	if (!j || j->step == JOB_FAILED)
		return;
	if (j->kind != JOB_LEAVE && member_get_own_status(m) == MEMBER_LIVE) {
		if (j->kind == JOB_INIT)
			set_nodes_min(m, j->node);
		member_join_leave_op_finish(m, nullptr);
		return;
	}
	if (j->kind == JOB_LEAVE && j->step == JOB_ACCEPTED && member_consensus_is_running(m)) {
		member_consensus_stop_and_wipe_state(m);
		return;
	}
	step = retry_step(&j->retry, ASK_MS, member_now_ms());
	if (step == RETRY_GIVE_UP)
		job_timed_out(m);
	else if (step == RETRY_TRY && j->kind == JOB_LEAVE && member_consensus_is_running(m) &&
		 !member_has_left_cluster(m))
		member_leave_request_node_removal(m);
}
