// SPDX-License-Identifier: GPL-2.0
/* Makes a stopped thread perform one step of a rest at the program's own system call instruction. See rest.h. */
#include <limits.h>
#include <linux/aio_abi.h>
#include <poll.h>
#include <stddef.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "ckpt/events/calls/rest.h"
#include "ckpt/events/tracee.h"
#include "ckpt/task/remote.h"

/* The program's own structures are never changed, so a step uses these copies on the thread's stack. */
struct scratch {
	struct mmsghdr message;
	struct iovec piece;
	struct pollfd poll;
};

static_assert(sizeof(struct scratch) <= REST_SCRATCH_BYTES);

#define IN_SCRATCH(call, member) (rest_scratch((call)->sp) + offsetof(struct scratch, member))

/* ---- registers ---- */

static void set_arguments(const struct rest_call *call, struct user_regs_struct *regs)
{
	REG_ARG1(regs) = call->args[0];
	REG_ARG2(regs) = call->args[1];
	REG_ARG3(regs) = call->args[2];
	REG_ARG4(regs) = call->args[3];
	REG_ARG5(regs) = call->args[4];
	REG_ARG6(regs) = call->args[5];
}

void rest_prepare_call(const struct blocked_syscall *at, const struct rest_call *next,
		       struct user_regs_struct regs)
{
	set_arguments(next, &regs);
	registers_cancel_syscall_restart(&regs);
	REG_IP(&regs) = at->ip - SYSCALL_BYTES;
	REG_NUMBER(&regs) = (unsigned long long)next->number;
	registers_set(at->tid, &regs);
}

void rest_end_call(pid_t tid, const struct rest_call *original, long result, struct user_regs_struct *regs)
{
	set_arguments(original, regs);
#ifdef __x86_64__
	regs->orig_rax = (unsigned long long)original->number;
#endif
	REG_RESULT(regs) = (unsigned long long)result;
	registers_set(tid, regs);
}

long rest_number_in(const struct user_regs_struct *regs)
{
#ifdef __x86_64__
	return (long)((long long)regs->orig_rax >= 0 ? regs->orig_rax : regs->rax);
#else
	return -1;
#endif
}

/* ---- buffers ---- */

/* Returns what is left of the first buffer that reaches beyond `skip` bytes. */
static struct iovec next_piece(pid_t tid, uint64_t vector, size_t n, size_t skip, bool *is_last)
{
	struct iovec buffers[IOV_MAX];
	size_t i = 0;

	if (!n || n > IOV_MAX || !tracee_read(tid, vector, buffers, n * sizeof(*buffers)))
		return (struct iovec){};
	while (n > 1 && !buffers[n - 1].iov_len)
		n--;
	for (; i < n && skip >= buffers[i].iov_len; i++)
		skip -= buffers[i].iov_len;
	*is_last = i + 1 >= n;
	return i < n ? (struct iovec){(char *)buffers[i].iov_base + skip, buffers[i].iov_len - skip}
		     : (struct iovec){};
}

static void write_scratch(const struct blocked_syscall *call, struct iovec piece)
{
	const struct msghdr message = {.msg_iov = (void *)IN_SCRATCH(call, piece), .msg_iovlen = 1};
	const struct scratch scratch = {.message.msg_hdr = message, .piece = piece};

	tracee_write(call->tid, rest_scratch(call->sp), &scratch, offsetof(struct scratch, poll));
}

/* Only the last byte of the program's call is urgent, and a send that has transferred anything raises no SIGPIPE. */
static unsigned long flags_of_piece(const struct rest_plan *p, bool is_last)
{
	const int flags = p->events == POLLOUT ? p->flags | MSG_NOSIGNAL : p->flags;

	return (unsigned int)(is_last ? flags : flags & ~MSG_OOB);
}

static void continue_bytes(const struct call_rest *rest, struct rest_call *next)
{
	const struct rest_plan *p = &rest->plan;
	struct iovec piece = {(char *)next->args[1] + p->progress, SIZE_MAX};
	bool is_last = true;

	if (p->buffers)
		piece = next_piece(rest->call.tid, p->vector, p->buffers, p->progress, &is_last);
	piece.iov_len = MIN(piece.iov_len, p->enough - p->progress);
	if (p->buffers)
		write_scratch(&rest->call, piece);
	if (next->number == SYS_sendmsg || next->number == SYS_recvmsg) {
		next->args[1] = IN_SCRATCH(&rest->call, message);
		next->args[2] = flags_of_piece(p, is_last);
		return;
	}
	next->args[1] = p->buffers ? IN_SCRATCH(&rest->call, piece) : (uintptr_t)piece.iov_base;
	next->args[2] = p->buffers ? 1 : piece.iov_len;
	if (next->number == SYS_sendto || next->number == SYS_recvfrom) {
		next->args[3] = flags_of_piece(p, true);
		next->args[4] = next->args[5] = 0;
	}
}

/* ---- messages ---- */

static uint64_t message_at(const struct rest_call *original, uint32_t index)
{
	return original->args[1] + index * sizeof(struct mmsghdr);
}

/* sendmmsg() also counts a message of which it has sent only a part. Returns true if the step continues that message. */
static bool continue_messages(const struct call_rest *rest, struct rest_call *next)
{
	const struct rest_plan *p = &rest->plan;
	struct iovec piece = {};
	struct mmsghdr last;
	bool is_last = true;

	if (p->events == POLLOUT &&
	    tracee_read(rest->call.tid, message_at(next, p->progress - 1), &last, sizeof(last)))
		piece = next_piece(rest->call.tid, (uintptr_t)last.msg_hdr.msg_iov, last.msg_hdr.msg_iovlen,
				   last.msg_len, &is_last);
	if (piece.iov_len)
		write_scratch(&rest->call, piece);
	next->args[1] = piece.iov_len ? IN_SCRATCH(&rest->call, message) : message_at(next, p->progress);
	next->args[2] = piece.iov_len ? 1 : p->total - p->progress;
	next->args[3] = flags_of_piece(p, is_last);
	return piece.iov_len;
}

void rest_count_piece(const struct call_rest *rest, const struct rest_call *original)
{
	const uint64_t at = message_at(original, rest->plan.progress - 1);
	struct mmsghdr last, piece;

	if (!tracee_read(rest->call.tid, at, &last, sizeof(last)) ||
	    !tracee_read(rest->call.tid, IN_SCRATCH(&rest->call, message), &piece, sizeof(piece)))
		return;
	last.msg_len += piece.msg_len;
	tracee_write(rest->call.tid, at, &last, sizeof(last));
}

/* ---- the steps ---- */

static void continue_count(const struct rest_plan *p, struct rest_call *next)
{
	next->args[p->argument] = p->total - p->progress;
	if (next->number == SYS_getrandom)
		next->args[0] += p->progress;
	else if (next->number == SYS_splice)
		next->args[5] |= (unsigned int)p->flags;
}

static void continue_events(const struct rest_plan *p, struct rest_call *next)
{
	next->args[1] -= p->progress;
	next->args[2] -= p->progress;
	next->args[3] += p->progress * sizeof(struct io_event);
}

enum rest_step rest_choose_transfer(const struct call_rest *rest, struct rest_call *call)
{
	const struct rest_plan *p = &rest->plan;

	if (!p->progress || p->kind == REST_WAIT)
		return STEP_REPEAT;
	if (p->kind == REST_MESSAGES)
		return continue_messages(rest, call) ? STEP_PIECE : STEP_TRANSFER;
	if (p->kind == REST_BYTES)
		continue_bytes(rest, call);
	else if (p->kind == REST_EVENTS)
		continue_events(p, call);
	else
		continue_count(p, call);
	return STEP_TRANSFER;
}

struct rest_call rest_choose_poll(const struct call_rest *rest)
{
	const struct pollfd poll = {rest->plan.fd, rest->plan.events};

	tracee_write(rest->call.tid, IN_SCRATCH(&rest->call, poll), &poll, sizeof(poll));
	return (struct rest_call){SYS_ppoll, {IN_SCRATCH(&rest->call, poll), 1}};
}

/* On a stream, POLLERR alone only announces an entry of the error queue. */
bool rest_poll_has_failed(const struct call_rest *rest)
{
	const struct rest_plan *p = &rest->plan;
	const int failed = p->events == POLLOUT	      ? POLLHUP
			   : p->kind == REST_MESSAGES ? POLLERR
						      : POLLERR | POLLHUP;
	struct pollfd poll = {};

	tracee_read(rest->call.tid, IN_SCRATCH(&rest->call, poll), &poll, sizeof(poll));
	return (poll.revents & failed) == failed;
}
