// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the pre-copy iterations one after another, and throttles the application if they do not shrink. The parts
 * of an iteration run in parallel. The images have a new stream each time, over which the local supervisor sends
 * while the target's supervisor receives. The caller decides how to handle a failure.
 */
#include "precopy.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "convergence.h"
#include "source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/source/methods/memory_stream.h"

#define NS_PER_MS    1000000
#define IMAGES_SLACK (64ULL << 20)

struct move_rounds {
	struct move_source *source;
	uint64_t memory;
	uint64_t sent[ROUNDS_THROTTLED_MAX];
	uint64_t images_sent;		 /* in all iterations */
	uint64_t memory_sent, data_sent; /* the shares of the two streams in the last iteration */
	uint64_t memory_left;		 /* what the freeze would send of the memory after it */
	uint64_t memory_fixed;		 /* the part of that which does not depend on the changes */
	bool comparison_due;		 /* as in the last memory_round_reply */
	uint64_t began, ms;		 /* of the last iteration: uv_hrtime(), and its duration */
	uint64_t previous_ms;		 /* the time in which the application made the changes that it sent */
	uint64_t rate;			 /* in bytes a second, or 0 if unknown */
	unsigned int n, pending;
	bool only_data;		    /* the last iteration has omitted the memory */
	unsigned int asked;	    /* the throttle that was last requested */
	bool unthrottled;	    /* the application cannot be throttled */
	bool momentary;		    /* see struct move_precopy_stats */
	char here[400], there[200]; /* error messages from the source and the target */
	enum error_kind kind;
	move_rounds_done_fn *done;
};

static void rounds_next(struct move_rounds *r);

/* The tracker measures its part. For the images, the last iteration predicts the next. */
static uint64_t expected_rest(const struct move_rounds *r)
{
	const uint64_t left = move_precopy_predict_next_bytes(r->sent, r->n);

	return (left ? left - r->memory_sent - r->data_sent : 0) + r->memory_left;
}

static void rounds_end(struct move_rounds *r, enum enough end)
{
	struct move_precopy_stats sent = {.rounds = r->n,
					  .left = expected_rest(r),
					  .rate = r->rate,
					  .end = move_precopy_stop_reason_name(end),
					  .momentary = r->momentary,
					  .kind = r->kind};
	char error[sizeof(r->here) + sizeof(r->there) + 64] = "";

	for (unsigned int i = 0; i < r->n; i++)
		sent.bytes += r->sent[i];
	if (*r->here || *r->there)
		snprintf(error, sizeof(error), "%s%s%s%s%s", r->here, *r->here && *r->there ? "; " : "",
			 *r->there ? move_source_target_name(r->source) : "", *r->there ? ": " : "",
			 r->there);
	r->done(r->source, &sent, *error ? error : nullptr);
	free(r);
}

/* Steals `request`. */
static void ask(struct move_rounds *r, json_t *request, int fd, supervisor_done_fn *done)
{
	supervisor_send_request(move_source_find_supervisor(r->source), request, fd, MOVE_ROUND_MS, done, r);
}

/* ---- publishing progress in the migration record ---- */

/* Returns NULL if the migration was aborted. */
static const struct kddm_object *record_of(const struct move_rounds *r, struct migration_record *m)
{
	const struct move_source *s = r->source;
	const struct kddm_object *obj;

	return tables_read_migration_record(&s->netd->sets, s->app, m, &obj) && m->id == s->id &&
			       m->step == MOVE_PREPARED
		       ? obj
		       : nullptr;
}

/* The result does not matter: rounds_next() and the caller act on the current record. */
static void on_progress_published(void *arg, const struct kddm_batch_result *result)
{
	rounds_next(arg);
}

static void publish_progress(struct move_rounds *r)
{
	const struct move_source *s = r->source;
	struct kddm_batch *b = kddm_batch_new(s->netd->kddm, true);
	uint64_t mib = (r->sent[r->n - 1] + (1 << 20) - 1) >> 20;
	struct migration_record m;
	const struct kddm_object *obj = record_of(r, &m);

	if (obj) {
		m.round = (uint8_t)r->n;
		m.round_mib = mib < UINT16_MAX ? (uint16_t)mib : UINT16_MAX;
		if (kddm_put(b, s->netd->sets.moves, s->app, strlen(s->app), &m, sizeof(m), obj->version) ==
		    0) {
			kddm_batch_submit(b, on_progress_published, r);
			return;
		}
	}
	kddm_batch_free(b);
	rounds_next(r);
}

/* ---- one iteration ---- */

static void rounds_answered(struct move_rounds *r)
{
	struct move_progress *progress = &r->source->progress;

	if (--r->pending)
		return;
	if (*r->here || *r->there) {
		rounds_end(r, ENOUGH_NOT);
		return;
	}
	r->previous_ms = r->ms;
	r->ms = (uv_hrtime() - r->began) / NS_PER_MS ?: 1;
	progress->left[PART_IMAGES] = 0;
	if (!r->only_data)
		r->rate = r->sent[r->n] > CONVERGED_MAX && !r->source->bandwidth
				  ? r->sent[r->n] * 1000 / r->ms
				  : 0;
	progress->dirty_known = r->n > 0 && !r->only_data;
	if (progress->dirty_known)
		progress->dirty_rate = (r->sent[r->n] - r->data_sent) * 1000 / r->previous_ms;
	r->images_sent += r->sent[r->n] - r->memory_sent - r->data_sent;
	r->n++;
	r->source->plan.rounds += r->memory > 0;
	publish_progress(r);
}

static void rounds_sent(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_rounds *r = arg;

	r->sent[r->n] += DECODE(bytes_reply, ok).bytes;
	r->momentary |= field_int(error, "code") == SUPERVISOR_CALLED;
	if (error && r->kind <= KIND_FAILED)
		r->kind = error_cause(error);
	if ((status < 0 || error) && !*r->here)
		snprintf(r->here, sizeof(r->here), "%s", rpc_reply_describe_failure(status, error));
	rounds_answered(r);
}

static void memory_sent(void *arg, int status, json_t *ok, json_t *error)
{
	const struct memory_round_reply reply = DECODE(memory_round_reply, ok);
	struct move_rounds *r = arg;

	r->memory_sent = reply.bytes;
	r->memory_fixed = reply.untracked;
	r->comparison_due = reply.comparison_due;
	r->memory_left = reply.left + reply.untracked;
	r->source->progress.left[PART_MEMORY] = reply.left;
	if (ok && !r->n)
		move_memory_record_lanes(r->source, reply.lanes);
	rounds_sent(r, status, ok, error);
}

static void data_sent(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_rounds *r = arg;

	r->data_sent = DECODE(data_round_reply, ok).bytes;
	rounds_sent(r, status, ok, error);
}

static void rounds_received(void *arg, int status, json_t *answer)
{
	struct move_rounds *r = arg;

	if (r->kind <= KIND_FAILED)
		r->kind = error_cause(answer);
	if (status < 0 || json_object_get(answer, "error"))
		snprintf(r->there, sizeof(r->there), "%s", rpc_reply_describe_failure(status, answer));
	rounds_answered(r);
}

static json_t *round_hello(const struct move_rounds *r)
{
	return ENCODE(move_stream, .move = {r->source->app, r->source->id}, .round = r->n + 1);
}

static void rounds_stream(void *arg, int status, int fd)
{
	struct move_rounds *r = arg;
	struct move_source *s = r->source;
	json_t *request;
	_close_ int stream = fd;

	if (status < 0 || !move_source_find_supervisor(s)) {
		snprintf(r->here, sizeof(r->here), "cannot open a stream to the target node: %s",
			 rpc_reply_describe_failure(status < 0 ? status : -ENOTCONN, nullptr));
		rounds_answered(r);
		return;
	}
	r->pending++;
	request = round_hello(r);
	peer_call(s->netd->peers, s->dst, "move-round", request, MOVE_ROUND_MS, rounds_received, r);
	json_decref(request);
	request = REQUEST(round, .plan = s->plan, .memory = r->memory,
			  .limit_ms = pause_watchdog_timeout_ms(s->netd));
	ask(r, request, stream, rounds_sent);
}

/*
 * `changes` are those of the data and the images. With --max-pause, even a small gain can decide whether the
 * application migrates.
 */
static bool is_at_floor(const struct move_rounds *r, uint64_t changes)
{
	return r->source->plan.workers && !r->source->max_pause_ms && !r->comparison_due &&
	       move_precopy_is_at_floor(r->memory_left - r->memory_fixed + changes, r->memory_fixed, r->rate);
}

/* The first copy of the data does not show how fast they change. That alone is no reason to compare the workers again. */
static bool needs_only_data(const struct move_rounds *r)
{
	return r->n == 1 && r->source->plan.data_stream && r->data_sent < r->memory_sent && is_at_floor(r, 0);
}

static void rounds_begin(struct move_rounds *r)
{
	struct move_source *s = r->source;
	const bool has_memory = s->plan.memory_stream && !needs_only_data(r);
	json_t *hello = round_hello(r);

	r->began = uv_hrtime();
	r->only_data = s->plan.memory_stream && !has_memory;
	r->memory_sent = 0;
	r->pending = 1U + has_memory + s->plan.data_stream + (r->memory > 0);
	if (has_memory)
		ask(r, REQUEST(memory_round), -1, memory_sent);
	if (s->plan.data_stream)
		ask(r, REQUEST(data_round), -1, data_sent);
	if (r->memory)
		move_bulk_open_stream(s->netd, &s->bulk, s->dst, "move-image", hello, rounds_stream, r);
	json_decref(hello);
	rounds_answered(r);
}

/* ---- throttling ---- */

static void on_throttled(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_rounds *r = arg;
	struct move_source *s = r->source;
	char reason[300];
	struct migration_record m;

	r->unthrottled = status < 0 || error;
	if (r->unthrottled || !record_of(r, &m)) {
		snprintf(reason, sizeof(reason),
			 "pre-copy did not converge, and the application could not be throttled: %.200s",
			 rpc_reply_describe_failure(status, error));
		move_check_add(s->checked.notes, KIND_DURATION, "",
			       field_string(error, "remedy") ?: "migrate it when it is less busy", reason);
		rounds_next(r);
		return;
	}
	s->progress.throttle = r->asked;
	log_notice("%s: pre-copy does not converge; throttling the application to %u %% of its CPU time",
		   s->app, r->asked);
	rounds_begin(r);
}

/* Returns true if another iteration follows under a stronger throttle. */
static bool throttle(struct move_rounds *r)
{
	struct move_source *s = r->source;

	if (r->unthrottled)
		return false;
	/* The target keeps every pre-dump in RAM. */
	if (r->images_sent > r->memory + MAX(r->memory / 2, IMAGES_SLACK))
		return false;
	r->asked = move_precopy_next_cpu_throttle(s->progress.throttle, r->n, r->ms, s->max_pause_ms);
	if (!r->asked)
		return false;
	ask(r, REQUEST(throttle, .percent = r->asked), -1, on_throttled);
	return true;
}

static void rounds_next(struct move_rounds *r)
{
	const struct move_source *s = r->source;
	const enum enough e = move_precopy_check_convergence(
		s->plan.memory_stream || s->plan.data_stream ? UINT64_MAX : r->memory, r->sent, r->n);
	struct migration_record m;

	if (!record_of(r, &m)) {
		snprintf(r->here, sizeof(r->here), "the migration was aborted");
		rounds_end(r, ENOUGH_LIMIT);
	} else if (s->onto.id && r->n) { /* the shadow's node would only stage further iterations */
		rounds_end(r, ENOUGH_LIMIT);
	} else if (e != ENOUGH_SMALL && r->n && is_at_floor(r, r->sent[r->n - 1] - r->memory_sent)) {
		rounds_end(r, ENOUGH_STEADY);
	} else if (e == ENOUGH_NOT) {
		rounds_begin(r);
	} else if (e == ENOUGH_SMALL || !throttle(r)) {
		rounds_end(r, e);
	}
}

void move_precopy_run_rounds(struct move_source *s, uint64_t memory, move_rounds_done_fn *done)
{
	struct move_rounds *r = must(malloc(sizeof(*r)));

	*r = (struct move_rounds){.source = s, .memory = memory, .done = done};
	rounds_next(r);
}
