// SPDX-License-Identifier: GPL-2.0
#include "ckpt/events/calls/continued_call.h"

#include <poll.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "bpf/migrate/deadline.h"
#include "ckpt/events/calls/parking.h"
#include "ckpt/events/tracee.h"
#include "ckpt/task/remote.h"
#include "userland/lib/util/clock.h"

static bool end_with(struct continued_call *c, long result)
{
	rest_end_call(c->rest.call.tid, &c->original, result, &c->regs);
	return false;
}

/* ---- time ---- */

static int64_t from_now(int64_t ns)
{
	const int64_t now = monotonic_ns();

	return ns < INT64_MAX - now ? now + ns : INT64_MAX;
}

static int64_t left_ns(const struct continued_call *c)
{
	return c->deadline_ns == INT64_MAX ? INT64_MAX : MAX(c->deadline_ns - monotonic_ns(), 0);
}

/* The timeout of recvmmsg() ends no wait. Linux tests it after each message, and only then stores the remaining time. */
static void read_messages_timeout(struct continued_call *c)
{
	struct timespec t;

	if (c->original.number == SYS_recvmmsg && c->original.args[4] &&
	    tracee_read(c->rest.call.tid, c->original.args[4], &t, sizeof(t)) && t.tv_sec >= 0 &&
	    t.tv_sec < INT32_MAX && t.tv_nsec >= 0 && t.tv_nsec < NS_PER_S && (t.tv_sec || t.tv_nsec))
		c->messages_end_ns = from_now(t.tv_sec * NS_PER_S + t.tv_nsec);
}

/* Zero would mean that the call has ended. */
static void write_messages_timeout(const struct continued_call *c)
{
	const int64_t ns = MAX(c->messages_end_ns - monotonic_ns(), 1);
	const struct timespec t = {ns / NS_PER_S, ns % NS_PER_S};

	if (c->messages_end_ns)
		tracee_write(c->rest.call.tid, c->original.args[4], &t, sizeof(t));
}

/* ---- the plan ---- */

/*
 * A step that fails before its first byte consumes the socket's error, which Linux keeps for the program's next call. So the
 * thread first waits in ppoll().
 */
static enum rest_step first_step(const struct rest_plan *p)
{
	const int needed = REST_POLLS | REST_ON_INET;

	if (p->kind == REST_LINGER)
		return STEP_IDLE;
	return p->progress && p->kind != REST_WAIT && (p->options & needed) == needed ? STEP_POLL
										      : STEP_TRANSFER;
}

/* Decides about the call as if a stop had just interrupted it with this result. */
static bool plan(struct continued_call *c, pid_t tid, long result, int64_t left)
{
	REG_RESULT(&c->regs) = (unsigned long long)result;
	blocked_syscall_read_from_stopped_thread(tid, c->regs, left, &c->rest);
	c->step = first_step(&c->rest.plan);
	return c->rest.plan.kind != REST_NONE;
}

bool continued_call_begin(struct continued_call *c, pid_t tid)
{
	int64_t left;

	if (registers_get(tid, &c->regs) < 0 || (left = parking_unpark(tid, &c->regs)) == DEADLINE_UNKNOWN)
		return false;
	c->original = (struct rest_call){rest_number_in(&c->regs), REG_ARGS(&c->regs)};
	if (!plan(c, tid, (long)REG_RESULT(&c->regs), left))
		return end_with(c, c->rest.call.result);
	c->deadline_ns = c->rest.plan.options & REST_TIMED ? from_now(c->rest.call.left_ns) : INT64_MAX;
	read_messages_timeout(c);
	if (c->step == STEP_IDLE && !closing_sockets_list(&c->closing))
		return end_with(c, c->rest.call.result);
	return true;
}

/* ---- the steps ---- */

void continued_call_prepare_step(struct continued_call *c)
{
	struct rest_call next = c->original;

	if (c->step == STEP_IDLE)
		next = (struct rest_call){parking_find_idle_call(c->rest.call.tid)};
	else if (c->step == STEP_POLL)
		next = rest_choose_poll(&c->rest);
	else
		c->step = rest_choose_transfer(&c->rest, &next);
	write_messages_timeout(c);
	rest_prepare_call(&c->rest.call, &next, c->regs);
}

static bool after_progress(struct continued_call *c, long total)
{
	const struct rest_plan *p = &c->rest.plan;

	if (!plan(c, c->rest.call.tid, total, left_ns(c)))
		return end_with(c, total);
	if (p->options & REST_TIMED && p->options & REST_RENEWS)
		c->deadline_ns = from_now(p->timeout_ns);
	return true;
}

static bool after_repetition(struct continued_call *c, long result)
{
	/* Only a repeated connect() has these two errors. */
	if (c->original.number == SYS_connect && (result == -EISCONN || result == -EALREADY))
		return end_with(c, result == -EISCONN ? 0 : -EINPROGRESS);
	return result > 0 ? after_progress(c, result) : end_with(c, result);
}

static bool take_result(struct continued_call *c, long result)
{
	const long done = c->rest.plan.progress;

	if (result == -EINTR || (result <= -ERESTARTSYS && result >= -ERESTARTNOHAND) || c->step == STEP_IDLE)
		return true;
	if (c->step == STEP_REPEAT)
		return after_repetition(c, result);
	/* As in the kernel, a count takes precedence over an error. */
	if (result <= 0 || (c->step == STEP_POLL && rest_poll_has_failed(&c->rest)))
		return end_with(c, done);
	if (c->step == STEP_POLL) {
		c->step = STEP_TRANSFER;
		return true;
	}
	if (c->step == STEP_PIECE)
		rest_count_piece(&c->rest, &c->original);
	return after_progress(c, c->step == STEP_PIECE ? done : done + result);
}

static long result_of_timeout(const struct continued_call *c)
{
	const struct rest_plan *p = &c->rest.plan;
	const long number = c->original.number;

	if (p->progress || p->kind == REST_LINGER)
		return p->progress;
	if (number == SYS_connect && p->options & REST_ON_INET)
		return -EINPROGRESS;
	return p->options & REST_ON_SOCKET || number == SYS_semtimedop || number == SYS_rt_sigtimedwait
		       ? -EAGAIN
		       : 0;
}

/* Data may have arrived during a freeze that outlasted the timeout, so a call expires only at the end of an attempt. */
bool continued_call_advance(struct continued_call *c, long result)
{
	const bool has_polled = c->step == STEP_POLL;

	if (!take_result(c, result))
		return false;
	if (left_ns(c))
		return true;
	if (has_polled)
		c->step = STEP_TRANSFER;
	return has_polled || end_with(c, result_of_timeout(c));
}

/* ---- the other ends ---- */

void continued_call_end_for_signal(struct continued_call *c)
{
	end_with(c, (long)c->rest.plan.progress ?: c->rest.call.result);
}

void continued_call_park(struct continued_call *c)
{
	struct blocked_syscall call = c->rest.call;

	call.result = (int32_t)c->rest.plan.progress ?: call.result;
	write_messages_timeout(c);
	if (!parking_park(&call, left_ns(c), c->regs))
		continued_call_end_for_signal(c);
}
