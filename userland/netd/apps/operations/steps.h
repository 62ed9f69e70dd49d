/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Engine for long-running operations on an application (migration, checkpoint, restore). An operation is an
 * ordered table of steps, each of which issues one asynchronous request. steps.c handles the reply and then
 * advances to the next step, retries the step or fails the operation. Runs on the event loop thread.
 *
 *	static bool seal(void *arg)
 *	{
 *		struct checkpoint_operation *c = arg;
 *
 *		return step_runner_call_supervisor(&c->steps, request, SUPERVISOR_MS);
 *	}
 *	const struct operation_step checkpoint_seal = {.begin = seal, .what = "cannot complete the checkpoint"};
 *
 * Only one request is outstanding at a time. The operation's context may be freed only when the reply
 * arrives, in `end`, `fail` or `release`. Replies are ignored once netd is shutting down.
 */
#ifndef SSI_STEPS_H
#define SSI_STEPS_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct kddm_batch;
struct netd;

enum step_failure {
	STEP_FAILS,	/* fail the whole operation */
	STEP_CONTINUES, /* ignore the failure and continue */
	STEP_AGAIN,	/* retry after again_ms */
};

/* The `failed` of a step that the operation can do without. */
enum step_failure step_ignore_failure(void *arg, int status, json_t *error);

/* `arg` is the operation's context. */
struct operation_step {
	/*
	 * Issues a request with one of the step_runner_*() functions below and returns its result. Returns false
	 * to skip the step.
	 */
	bool (*begin)(void *arg);
	/*
	 * Called on success, and after an ignored failure with `answer` NULL. `answer` is borrowed. Returns
	 * false if the callback ended the operation or started another sequence.
	 */
	bool (*done)(void *arg, json_t *answer);
	/* Decides how to handle a failure. NULL means STEP_FAILS. */
	enum step_failure (*failed)(void *arg, int status, json_t *error);
	const char *what;      /* prefix of the error message */
	unsigned int again_ms; /* delay before a retry */
};

/* A sequence of steps and its completion callbacks. */
struct operation_step_sequence {
	const struct operation_step *const *steps; /* NULL-terminated */
	/* Called when all steps are done. NULL if other code decides what follows. */
	void (*end)(void *arg);
	/* Called when a step fails. `error` is borrowed, and is NULL when `status` is negative. */
	void (*fail)(void *arg, const char *what, int status, json_t *error);
	/*
	 * These are only for operations that can also end while a reply is pending, as a migration does
	 * through its record. The context must stay valid until the reply arrives.
	 *
	 * over() returns true if the operation has ended; the reply is then ignored and no further step
	 * starts. release() is called when no reply is pending any more, whatever the outcome, and drops
	 * the reference taken for step_runner_start_sequence().
	 */
	bool (*over)(void *arg);
	void (*release)(void *arg);
};

/* Engine state, embedded in the operation's context. */
struct step_runner {
	struct netd *netd;
	const char *app; /* borrowed; selects the supervisor for requests */
	void *arg;
	const struct operation_step_sequence *way;
	unsigned int at;     /* index of the current step */
	unsigned int tries;  /* previous attempts at the current step */
	uint64_t entry;	     /* Raft log index of the last submitted batch */
	struct later *timer; /* retry delay or reply timeout */
};

/*
 * Start at the first step. `netd`, `app` and `arg` must be set. A step may also call this to switch to
 * another sequence.
 */
void step_runner_start_sequence(struct step_runner *s, const struct operation_step_sequence *way);

/*
 * Requests that a step can issue. Each returns true. The reply may already have been handled by then, and
 * the context freed.
 */

/* Send a request to the supervisor. All of these functions steal the reference to `request`. */
bool step_runner_call_supervisor(struct step_runner *s, json_t *request, unsigned int ms);
/* Also passes `fd`, which the caller still owns. */
bool step_runner_call_supervisor_with_fd(struct step_runner *s, json_t *request, int fd, unsigned int ms);
bool step_runner_call_peer(struct step_runner *s, uint32_t node, const char *op, json_t *request,
			   unsigned int ms);
/*
 * Submit a batch. If `err` is negative, building the batch failed (`b` may be NULL) and `err` becomes the
 * step's result.
 */
bool step_runner_submit_table_batch(struct step_runner *s, struct kddm_batch *b, int err);
/* Wait until the given nodes, or all nodes if `n` is 0, have applied the last submitted batch. */
bool step_runner_await_batch_applied(struct step_runner *s, const uint32_t *nodes, size_t n, unsigned int ms);
/* Run fn() in a worker thread, which has exclusive use of `arg` meanwhile. fn() returns 0 or -errno. */
bool step_runner_run_in_thread(struct step_runner *s, int (*fn)(void *arg), void *arg);
/* Run the current step again after again_ms. */
bool step_runner_retry_step_later(struct step_runner *s);
/* Wait up to `ms` for a call to step_runner_deliver_reply(). */
bool step_runner_await_external_reply(struct step_runner *s, unsigned int ms);

/* Deliver the reply to a request that the step issued by other means. `ok` and `error` are borrowed. */
void step_runner_deliver_reply(struct step_runner *s, int status, json_t *ok, json_t *error);

#endif
