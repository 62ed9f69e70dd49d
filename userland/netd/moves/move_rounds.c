// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the pre-copy iterations one after another. Each opens a stream, over which the local supervisor
 * sends while the target's supervisor receives, and waits for both to reply. The caller decides how to
 * handle a failure.
 */
#include "move_rounds.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "move.h"
#include "move_converge.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/netd/apps/freeze_watch.h"
#include "userland/netd/member/member.h"

struct move_rounds {
	struct netd *netd;
	char app[APP_NAME_MAX];
	uint64_t id, memory;
	uint32_t dst;
	struct move_bulk *bulk;
	uint64_t sent[ROUNDS_MAX];
	unsigned int n, pending;
	bool memory_stream;   /* each iteration includes a round of the tracker */
	uint64_t memory_left; /* what the freeze would send of the memory after that round */
	uint64_t memory_sent;
	bool data;		    /* the application has --data directories, whose size is unknown */
	bool momentary;		    /* see struct move_sent */
	char here[200], there[200]; /* error messages from the source and the target */
	move_rounds_done_fn *done;
	void *arg;
};

static void rounds_next(struct move_rounds *r);

static bool has_images(const struct move_rounds *r)
{
	return r->memory || r->data;
}

/* The tracker measures its part. For the images, the last iteration predicts the next. */
static uint64_t expected_rest(const struct move_rounds *r)
{
	const uint64_t left = move_converge_left(r->sent, r->n);

	return (left ? left - r->memory_sent : 0) + r->memory_left;
}

static void rounds_end(struct move_rounds *r, enum enough end)
{
	struct move_sent sent = {.rounds = r->n,
				 .image_rounds = has_images(r) ? r->n : 0,
				 .left = expected_rest(r),
				 .end = move_converge_name(end),
				 .momentary = r->momentary};
	char error[sizeof(r->here) + sizeof(r->there) + 64] = "";

	for (unsigned int i = 0; i < r->n; i++)
		sent.bytes += r->sent[i];
	if (*r->here || *r->there)
		snprintf(error, sizeof(error), "%s%s%s%s%s", r->here, *r->here && *r->there ? "; " : "",
			 *r->there ? member_name(r->netd->member, r->dst) : "", *r->there ? ": " : "",
			 r->there);
	r->done(r->arg, &sent, *error ? error : NULL);
	free(r);
}

/* ---- publishing progress in the migration record ---- */

/* The result does not matter: rounds_next() and the caller act on the current record. */
static void on_progress_published(void *arg, const struct kddm_result *result)
{
	rounds_next(arg);
}

static void publish_progress(struct move_rounds *r)
{
	struct netd *n = r->netd;
	struct kddm_batch *b = kddm_batch_new(n->kddm, true);
	const struct kddm_object *obj;
	uint64_t mib = (r->sent[r->n - 1] + (1 << 20) - 1) >> 20;
	struct move_value m;

	if (b && objects_move(&n->sets, r->app, &m, &obj) && m.id == r->id && m.step == MOVE_PREPARED) {
		m.round = (uint8_t)r->n;
		m.round_mib = mib < UINT16_MAX ? (uint16_t)mib : UINT16_MAX;
		if (kddm_put(b, n->sets.moves, r->app, strlen(r->app), &m, sizeof(m), obj->version) == 0) {
			kddm_submit(b, on_progress_published, r);
			return;
		}
	}
	if (b)
		kddm_batch_free(b);
	rounds_next(r);
}

/* ---- one iteration ---- */

static void rounds_answered(struct move_rounds *r)
{
	if (--r->pending)
		return;
	if (*r->here || *r->there) {
		rounds_end(r, ENOUGH_NOT);
		return;
	}
	r->n++;
	publish_progress(r);
}

static void rounds_sent(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_rounds *r = arg;

	r->sent[r->n] += (uint64_t)field_int(ok, "bytes");
	r->momentary |= field_int(error, "code") == SUPERVISOR_CALLED;
	if ((status < 0 || error) && !*r->here)
		snprintf(r->here, sizeof(r->here), "%s", answer_why(status, error));
	rounds_answered(r);
}

static void memory_sent(void *arg, int status, json_t *ok, json_t *error)
{
	struct move_rounds *r = arg;

	r->memory_sent = (uint64_t)field_int(ok, "bytes");
	r->memory_left = (uint64_t)(field_int(ok, "left") + field_int(ok, "untracked"));
	rounds_sent(r, status, ok, error);
}

static void memory_round(struct move_rounds *r)
{
	struct supervisor *k = supervisors_find(apps_supervisors(r->netd->apps), r->app);

	r->pending++;
	if (k)
		supervisor_call(k, json_pack("{ss}", "op", "memory-round"), -1, MOVE_ROUND_MS, memory_sent,
				r);
	else
		memory_sent(r, -ENOTCONN, NULL, NULL);
}

static void rounds_received(void *arg, int status, json_t *answer)
{
	struct move_rounds *r = arg;

	if (status < 0 || json_object_get(answer, "error"))
		snprintf(r->there, sizeof(r->there), "%s", answer_why(status, answer));
	rounds_answered(r);
}

static void rounds_stream(void *arg, int status, int fd)
{
	struct move_rounds *r = arg;
	struct supervisor *k = supervisors_find(apps_supervisors(r->netd->apps), r->app);
	json_t *request;
	_close_ int stream = fd;

	if (status < 0 || !k) {
		snprintf(r->here, sizeof(r->here), "cannot open a stream to the target node: %s",
			 answer_why(status < 0 ? status : -ENOTCONN, NULL));
		rounds_answered(r);
		return;
	}
	r->pending++;
	request = json_pack("{ss sI si}", "app", r->app, "id", (json_int_t)r->id, "round", (int)r->n + 1);
	peer_call(r->netd->peers, r->dst, "move-round", request, MOVE_ROUND_MS, rounds_received, r);
	json_decref(request);
	request = move_image_request("round", r->app);
	json_object_set_new(request, "criu", json_string(r->netd->conf.criu));
	json_object_set_new(request, "rounds", json_integer(r->n));
	json_object_set_new(request, "memory", json_boolean(r->memory));
	json_object_set_new(request, "limit_ms", json_integer(freeze_watch_limit_ms(r->netd)));
	supervisor_call(k, request, stream, MOVE_ROUND_MS, rounds_sent, r);
}

static void rounds_next(struct move_rounds *r)
{
	enum enough e = move_converge(r->data || r->memory_stream ? UINT64_MAX : r->memory, r->sent, r->n);
	struct move_value m;
	json_t *hello;

	if (!objects_move(&r->netd->sets, r->app, &m, NULL) || m.id != r->id || m.step != MOVE_PREPARED) {
		snprintf(r->here, sizeof(r->here), "the migration was aborted");
		e = ENOUGH_LIMIT;
	}
	if (e != ENOUGH_NOT) {
		rounds_end(r, e);
		return;
	}
	r->pending = 1;
	if (r->memory_stream)
		memory_round(r);
	if (!has_images(r)) {
		rounds_answered(r);
		return;
	}
	hello = json_pack("{ss sI si}", "app", r->app, "id", (json_int_t)r->id, "round", (int)r->n + 1);
	move_bulk_open(r->netd, r->bulk, r->dst, "move-image", hello, rounds_stream, r);
	json_decref(hello);
}

void move_rounds_run(struct netd *n, const char *app, uint64_t id, uint32_t dst, struct move_bulk *bulk,
		     uint64_t memory, bool memory_stream, bool data, move_rounds_done_fn *done, void *arg)
{
	struct move_rounds *r = calloc(1, sizeof(*r));
	struct move_sent none = {.end = ""};

	if (!r) {
		done(arg, &none, "out of memory");
		return;
	}
	r->netd = n;
	r->id = id;
	r->dst = dst;
	r->bulk = bulk;
	r->memory = memory;
	r->memory_stream = memory_stream;
	r->data = data;
	r->done = done;
	r->arg = arg;
	snprintf(r->app, sizeof(r->app), "%s", app);
	rounds_next(r);
}
