// SPDX-License-Identifier: GPL-2.0
/*
 * This code is copied into the application, and migrates with its memory; see injected.h. It must refer to nothing outside
 * its section, and must leave the vector registers alone, so ckpt/build.mk compiles it with special options.
 *
 * The assembly code makes one system call at a time, and step() chooses the next. Waiting is left to ppoll(), which
 * keeps its remaining time in the frame across any stop. Like a partial transfer or a timed socket call, ppoll() ends
 * after a signal handler even with SA_RESTART.
 */
#include <stddef.h>

#include "ckpt/events/calls/injected.h"

#ifdef __x86_64__

#define COPIED static __attribute__((section("ssi_rest")))

/* The functions that return bool return true if `next` is a system call, and false to return to the program. */

static inline __attribute__((always_inline)) bool call(struct rest_frame *f, enum rest_state state,
						       long number, unsigned long first, const void *second,
						       unsigned long third, unsigned long fourth,
						       unsigned long fifth)
{
	f->state = state;
	f->next.number = number;
	f->next.args[0] = first;
	f->next.args[1] = (unsigned long)second;
	f->next.args[2] = third;
	f->next.args[3] = fourth;
	f->next.args[4] = fifth;
	f->next.args[5] = 0;
	return true;
}

COPIED unsigned long *call_original(struct rest_frame *f)
{
	f->state = REST_CALLING;
	f->next.number = f->original.number;
	for (int i = 0; i < 6; i++)
		f->next.args[i] = f->original.args[i];
	return f->next.args;
}

/* As in the kernel, a count takes precedence over an error. */
COPIED bool finish(struct rest_frame *f, long result)
{
	call_original(f);
	f->next.number = f->done ?: result;
	return false;
}

/* ---- transfers ---- */

COPIED struct mmsghdr *next_message(const struct rest_frame *f)
{
	return (struct mmsghdr *)f->original.args[1] + f->done;
}

COPIED bool is_in_message(const struct rest_frame *f)
{
	const struct mmsghdr *last = next_message(f) - 1;
	size_t size = 0;

	if (f->original.number != SYS_sendmmsg || !f->done)
		return false;
	for (size_t i = 0; i < last->msg_hdr.msg_iovlen; i++)
		size += last->msg_hdr.msg_iov[i].iov_len;
	return last->msg_len < size;
}

COPIED void count(struct rest_frame *f, long progress)
{
	if (f->in_message)
		next_message(f)[-1].msg_len += (unsigned int)progress;
	else
		f->done += (uint32_t)progress;
	f->in_message = is_in_message(f);
}

/* The program's vector is never changed, so a buffer that has been started is transferred on its own. */
COPIED bool transfer_buffers(struct rest_frame *f, struct iovec *vector, size_t n, size_t skip)
{
	const struct rest_plan *p = &f->plan;
	const unsigned long flags = (unsigned int)p->flags |
				    (p->options & REST_NONBLOCKING ? MSG_DONTWAIT : 0) |
				    (f->done && p->events == POLLOUT ? MSG_NOSIGNAL : 0);

	for (; n > 1 && skip >= vector->iov_len; n--)
		skip -= vector++->iov_len;
	if (skip) {
		f->piece.iov_base = (char *)vector->iov_base + skip;
		f->piece.iov_len = vector->iov_len - skip;
		vector = &f->piece;
		n = 1;
	}
	if (p->number == SYS_sendmsg || p->number == SYS_recvmsg) {
		f->message.msg_name = f->message.msg_control = nullptr;
		f->message.msg_controllen = f->message.msg_namelen = 0;
		f->message.msg_iov = vector;
		f->message.msg_iovlen = n;
		return call(f, REST_CALLING, p->number, p->fd, &f->message, flags, 0, 0);
	}
	if (!p->buffers)
		return call(f, REST_CALLING, p->number, p->fd, vector->iov_base, vector->iov_len, flags, 0);
	call_original(f);
	f->next.args[1] = (unsigned long)vector;
	f->next.args[2] = n;
	return true;
}

COPIED bool transfer(struct rest_frame *f)
{
	const struct rest_plan *p = &f->plan;
	struct mmsghdr *message = next_message(f);
	unsigned long *args;

	f->piece.iov_len = 0;
	if (f->in_message)
		return transfer_buffers(f, message[-1].msg_hdr.msg_iov, message[-1].msg_hdr.msg_iovlen,
					message[-1].msg_len);
	if (p->kind == REST_BYTES && p->buffers)
		return transfer_buffers(f, (struct iovec *)p->vector, p->buffers, f->done);
	if (p->kind == REST_BYTES) {
		f->piece.iov_base = (void *)f->original.args[1];
		f->piece.iov_len = p->total;
		return transfer_buffers(f, &f->piece, 1, f->done);
	}
	args = call_original(f);
	args[p->argument] = p->total - f->done;
	if (p->kind == REST_MESSAGES)
		args[1] = (unsigned long)message;
	else if (f->original.number == SYS_getrandom)
		args[0] += f->done;
	else if (f->original.number == SYS_splice)
		args[5] |= (unsigned int)p->flags;
	return true;
}

COPIED bool await_readiness(struct rest_frame *f)
{
	f->poll.fd = f->plan.fd;
	f->poll.events = f->plan.events;
	return call(f, REST_POLLING, SYS_ppoll, (unsigned long)&f->poll, (void *)1,
		    f->plan.options & REST_TIMED ? (unsigned long)&f->left : 0, 0, 0);
}

COPIED bool go_on(struct rest_frame *f)
{
	if (f->done >= f->plan.enough && !f->in_message)
		return finish(f, 0);
	return f->plan.options & REST_POLLS ? await_readiness(f) : transfer(f);
}

COPIED bool after_poll(struct rest_frame *f, long result)
{
	const struct rest_plan *p = &f->plan;
	const int failed = p->events == POLLOUT ? POLLERR | POLLHUP : POLLERR;

	if (result == 0 && p->options & REST_NONBLOCKING && p->events == POLLIN) {
		transfer(f); /* less than SO_RCVLOWAT may have arrived */
		f->state = REST_LAST_CALL;
		return true;
	}
	if (result <= 0)
		return finish(f, result ?: -EAGAIN);
	if (p->kind == REST_READINESS) {
		f->ip -= SYSCALL_BYTES;
		return finish(f, f->original.number);
	}
	/* The socket keeps its error for the program's next call. */
	if (f->done && p->options & REST_ON_SOCKET && f->poll.revents & failed)
		return finish(f, 0);
	/* An entry in the error queue would end each further ppoll() at once. */
	if (f->poll.revents & POLLERR)
		f->plan.options &= (uint8_t)~REST_NONBLOCKING;
	return transfer(f);
}

/* A blocking transfer is short only for a reason that would have ended the program's call too. */
COPIED bool after_transfer(struct rest_frame *f, long result)
{
	const bool may_be_short = f->plan.options & REST_NONBLOCKING && f->state != REST_LAST_CALL;

	if (result == -EAGAIN && may_be_short)
		return await_readiness(f);
	if (result <= 0)
		return finish(f, result);
	count(f, result);
	if (f->state == REST_LAST_CALL || (!may_be_short && (size_t)result != f->piece.iov_len))
		return finish(f, 0);
	if (f->plan.options & REST_RENEWS) {
		f->left.tv_sec = f->plan.timeout_ns / NS_PER_S;
		f->left.tv_nsec = f->plan.timeout_ns % NS_PER_S;
	}
	return go_on(f);
}

/* ---- timeouts ---- */

COPIED bool set_send_timeout(struct rest_frame *f, enum rest_state state, long seconds, long ns)
{
	f->option.timeout.tv_sec = seconds;
	f->option.timeout.tv_usec = ns / 1000 ?: !seconds; /* zero would disable the timeout */
	return call(f, state, SYS_setsockopt, f->plan.fd, (void *)SOL_SOCKET, SO_SNDTIMEO,
		    (unsigned long)&f->option.timeout, sizeof(f->option.timeout));
}

COPIED bool step_with_socket_timeout(struct rest_frame *f, long result)
{
	if (f->state == REST_RESUMED && !result)
		return set_send_timeout(f, REST_SHORTENING, f->left.tv_sec, f->left.tv_nsec);
	if (f->state == REST_SHORTENING)
		return call_original(f);
	if (f->state == REST_RESETTING)
		return finish(f, f->option.result);
	/* Only a repeated connect() has these two errors. */
	f->option.result = result == -EISCONN ? 0 : result == -EALREADY ? -EINPROGRESS : result;
	return set_send_timeout(f, REST_RESETTING, f->plan.timeout_ns / NS_PER_S,
				f->plan.timeout_ns % NS_PER_S);
}

COPIED bool step_with_argument(struct rest_frame *f, long result)
{
	const bool in_ms = f->original.number == SYS_epoll_wait || f->original.number == SYS_epoll_pwait;

	if (f->state != REST_RESUMED || result)
		return finish(f, result);
	call_original(f)[f->plan.argument] =
		in_ms ? (unsigned long)(f->left.tv_sec * 1000 + (f->left.tv_nsec + 999999) / 1000000)
		      : (unsigned long)&f->left;
	return true;
}

/* ---- the loop ---- */

/* In the state REST_RESUMED, the result is -EINTR if a signal handler has run, and otherwise 0. */
COPIED __attribute__((used)) bool step(struct rest_frame *f, long result)
{
	if (f->plan.kind == REST_ARGUMENT)
		return step_with_argument(f, result);
	if (f->plan.kind == REST_SOCKET_TIMEOUT)
		return step_with_socket_timeout(f, result);
	if (f->state == REST_POLLING)
		return after_poll(f, result);
	if (f->state != REST_RESUMED)
		return after_transfer(f, result);
	count(f, f->plan.progress);
	return result ? finish(f, result) : go_on(f);
}

static_assert(offsetof(struct rest_frame, ip) == 56 && offsetof(struct rest_frame, cpu_flags) == 72,
	      "the assembly code has these offsets");

/*
 * The stack pointer points to the frame. A thread starts at rest_code_resumed, as if a call had been interrupted there.
 * Unless a handler runs, the kernel restarts that call by going back two bytes, where the result is cleared instead.
 * As after a system call, rcx and r11 finally hold the address and the flags.
 */
/* clang-format off */
__asm__(".pushsection ssi_rest, \"ax\", @progbits\n"
	".globl rest_code_resumed, rest_code_called\n"
	".hidden rest_code_resumed, rest_code_called\n"
	"	xor %eax, %eax\n"
	"rest_code_resumed:\n"
	"	jmp 2f\n"
	"1:	syscall\n"
	"rest_code_called:\n"
	"2:	mov %rsp, %rdi\n"
	"	mov %rax, %rsi\n"
	"	call step\n"
	"	test %al, %al\n"
	"	mov (%rsp), %rax\n"
	"	mov 8(%rsp), %rdi\n"
	"	mov 16(%rsp), %rsi\n"
	"	mov 24(%rsp), %rdx\n"
	"	mov 32(%rsp), %r10\n"
	"	mov 40(%rsp), %r8\n"
	"	mov 48(%rsp), %r9\n"
	"	jnz 1b\n"
	"	mov 56(%rsp), %rcx\n"
	"	mov 72(%rsp), %r11\n"
	"	push %r11\n"
	"	popf\n"
	"	mov 64(%rsp), %rsp\n"
	"	jmp *%rcx\n"
	".popsection");
/* clang-format on */

#endif
