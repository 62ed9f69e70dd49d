/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Retries a change to the replicated tables until it has taken effect. An attempt can fail because there is
 * no quorum, the outcome is unknown, or another node changed the same object. A batch is therefore never
 * resent; a callback rebuilds it from the current state:
 *
 *	static int fill(void *arg, struct kddm_batch *b)
 *	{
 *		const struct kddm_object *obj = kddm_find_object(lamps, ...);
 *
 *		if (!obj || ((const struct lamp *)obj->value)->on)
 *			return KDDM_NO_CHANGE;
 *		return kddm_put(b, lamps, ..., obj->version);
 *	}
 *	static const struct kddm_write_retry_ops light = {.fill = fill, .done = on_done};
 *	...
 *	kddm_write_with_retry(k, &light, arg);
 */
#ifndef SSI_KDDM_WRITE_H
#define SSI_KDDM_WRITE_H

#include "userland/netd/tables/engine/kddm.h"

#define KDDM_NO_CHANGE 1

struct kddm_write_retry_ops {
	/*
	 * Add the remaining changes to an atomic batch. Return 0 to submit it, KDDM_NO_CHANGE if nothing is
	 * left to change or the change is no longer wanted, or a negative errno to fail. It is called again
	 * after a successful batch; only KDDM_NO_CHANGE completes the write.
	 */
	int (*fill)(void *arg, struct kddm_batch *b);
	/*
	 * Called exactly once, possibly before kddm_write_with_retry() returns. `status` is 0 on success,
	 * -ENOTCONN if this node is not a member, -ETIMEDOUT or -EAGAIN if there was no quorum within the
	 * limit, or the error of a rejected operation. `index` is the entry that made the change, for
	 * kddm_wait_applied_on_nodes(), or 0 if no change was needed.
	 */
	void (*done)(void *arg, int status, uint64_t index);
	unsigned int limit_ms; /* 0: no time limit */
};

/* `write` must stay valid until `done` is called. */
void kddm_write_with_retry(struct kddm *k, const struct kddm_write_retry_ops *write, void *arg);

/*
 * Calls `done` once this node has applied every change that was committed before this call, at the cost of one log entry.
 * `status` is 0, -EAGAIN without a quorum, or -ENOTCONN.
 */
void kddm_read_barrier(struct kddm *k, void (*done)(void *arg, int status), void *arg);

#endif
