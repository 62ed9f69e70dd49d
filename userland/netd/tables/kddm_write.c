// SPDX-License-Identifier: GPL-2.0
/* Retries a change to the replicated tables until it has taken effect; see kddm_write.h. */
#include <errno.h>
#include <stdlib.h>

#include "userland/netd/tables/engine/kddm_core.h"
#include "userland/netd/tables/engine/kddm_retry.h"
#include "kddm_write.h"
#include "userland/netd/tables/records/objects.h"
#include "userland/lib/util/cleanup.h"

struct writing {
	struct kddm *k;
	const struct kddm_write_retry_ops *write;
	void *arg;
	struct retry retry;
	uint64_t index; /* index of the last entry that made a change */
};

static void finish_write(struct writing *w, int status)
{
	w->write->done(w->arg, status, w->index);
	free(w);
}

/* Returns true for errors that a retry with the current state may resolve. All others are final. */
static bool is_retryable(int status)
{
	return status == -ESTALE || status == -ENOENT || status == -EEXIST || status == -EAGAIN ||
	       status == -ETIMEDOUT;
}

static void submit(struct writing *w);

static void on_result(void *arg, const struct kddm_batch_result *result)
{
	int status = kddm_result_error(result);
	struct writing *w = arg;

	if (!status)
		w->index = result->index;
	/*
	 * No delay is needed between attempts, because an attempt without a quorum has already waited for
	 * its timeout.
	 */
	if (!status || (is_retryable(status) && retry_step(&w->retry, 0, kddm_now_ms(w->k)) == RETRY_TRY))
		submit(w);
	else
		finish_write(w, status);
}

static void submit(struct writing *w)
{
	struct kddm_batch *b = kddm_batch_new(w->k, true);
	int r = w->write->fill(w->arg, b);

	if (!r) {
		kddm_batch_submit(b, on_result, w);
		return;
	}
	kddm_batch_free(b);
	finish_write(w, r == KDDM_NO_CHANGE ? 0 : r);
}

void kddm_write_with_retry(struct kddm *k, const struct kddm_write_retry_ops *write, void *arg)
{
	struct writing *w = must(calloc(1, sizeof(*w)));

	*w = (struct writing){.k = k, .write = write, .arg = arg};
	if (write->limit_ms)
		w->retry.until_ms = kddm_now_ms(k) + write->limit_ms;
	submit(w);
}

/* ---- catching up ---- */

#define CATCH_UP_MS 15000

struct catch_up {
	struct kddm *k;
	void (*done)(void *arg, int status);
	void *arg;
	uint64_t until_ms;
};

static void on_caught_up(void *arg, const struct kddm_batch_result *result);

/* The entry removes a setting that never exists. */
static void submit_nothing(struct catch_up *c)
{
	struct kddm_batch *b = kddm_batch_new(c->k, true);

	kddm_require(b, kddm_remove(b, kddm_find_set_by_id(c->k, OBJECT_CONF), "/", 1, KDDM_ANY));
	kddm_batch_submit(b, on_caught_up, c);
}

static void on_caught_up(void *arg, const struct kddm_batch_result *result)
{
	struct catch_up *c = arg;

	if (is_retryable(result->status) && kddm_now_ms(c->k) < c->until_ms) {
		submit_nothing(c);
		return;
	}
	c->done(c->arg, is_retryable(result->status) ? -EAGAIN : result->status);
	free(c);
}

void kddm_read_barrier(struct kddm *k, void (*done)(void *arg, int status), void *arg)
{
	struct catch_up *c = must(malloc(sizeof(*c)));

	*c = (struct catch_up){k, done, arg, kddm_now_ms(k) + CATCH_UP_MS};
	submit_nothing(c);
}
