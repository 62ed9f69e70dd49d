// SPDX-License-Identifier: GPL-2.0
/* This file runs inside CRIU. See thread.h. */
#include "ckpt/workers/thread.h"

#include <linux/rseq.h>
#include <stddef.h>
#include <string.h>

#include "ckpt/events/calls/blocked_calls.h"
#include "userland/lib/util/array.h"

#ifdef __x86_64__

#include <cpuid.h>

#define XSAVE_MAX	16384
#define XSAVE_SUPPORTED 464 /* the offset at which the kernel reports the components of this CPU */
#define XSAVE_HEADER	512
#define XSAVE_LEGACY	3ULL /* x87 and SSE */
#define XSAVE_DISPENSABLE \
	(3ULL << 3 | 1ULL << 9) /* MPX and the protection keys, which a worker does not use */

/* ---- registers ---- */

static struct component {
	unsigned int number, size, offset;
} components[] = {{2, 256}, {3, 64}, {4, 64}, {5, 64}, {6, 512}, {7, 1024}, {9, 8}};

static alignas(uint64_t) char xsave[XSAVE_MAX];

static uint64_t *xsave_word(size_t offset)
{
	return (uint64_t *)(xsave + offset);
}

/* Copies the components in `mask` in either direction. Returns those that this file does not know. */
static uint64_t copy_components(uint64_t mask, const char *from, char *to)
{
	size_t at = 0;
	unsigned int unused;

	for (struct component *c = components; c < components + ARRAY_SIZE(components); at += c++->size) {
		if (!(mask >> c->number & 1))
			continue;
		if (!c->offset) /* CPUID is slow in a virtual machine */
			__cpuid_count(0xd, c->number, unused, c->offset, unused, unused);
		memcpy(to ? to + at : xsave + c->offset, from ? from + at : xsave + c->offset, c->size);
		mask &= ~(1ULL << c->number);
	}
	return mask & ~XSAVE_LEGACY;
}

/* The kernel aborts an interrupted restartable sequence only when the thread resumes. */
static bool may_be_in_sequence(pid_t pid, const struct worker_thread_context *t)
{
	uint64_t sequence = 1;

	if (!t->rseq || (int64_t)t->regs.orig_rax >= 0)
		return false;
	trace(PTRACE_PEEKDATA, pid, t->rseq + offsetof(struct rseq, rseq_cs), &sequence);
	return sequence;
}

bool worker_get_thread_context(pid_t pid, struct worker_thread_context *out)
{
	struct __ptrace_rseq_configuration rseq = {0};

	if (registers_get(pid, &out->regs) < 0 || !registers_are_64_bit(&out->regs) ||
	    trace(PTRACE_GETSIGMASK, pid, sizeof(out->signal_mask), &out->signal_mask) < 0 ||
	    trace(PTRACE_GETREGSET, pid, EXTENDED_SET, &((struct iovec){xsave, sizeof(xsave)})) < 0 ||
	    syscall(SYS_get_robust_list, pid, &out->robust_list, &out->robust_size) < 0)
		return false;
	trace(PTRACE_GET_RSEQ_CONFIGURATION, pid, sizeof(rseq), &rseq);
	out->rseq = rseq.rseq_abi_pointer;
	out->rseq_size = rseq.rseq_abi_size;
	out->rseq_signature = rseq.signature;
	out->components = *xsave_word(XSAVE_HEADER);
	memcpy(out->legacy, xsave, sizeof(out->legacy));
	return !copy_components(out->components, nullptr, out->packed) && !rseq.flags &&
	       !may_be_in_sequence(pid, out);
}

static int write_extended(pid_t pid, const struct worker_thread_context *t)
{
	struct iovec all = {xsave, sizeof(xsave)};
	uint64_t supported;

	if (trace(PTRACE_GETREGSET, pid, EXTENDED_SET, &all) < 0)
		return -errno;
	supported = *xsave_word(XSAVE_SUPPORTED);
	if (t->components & ~supported & ~XSAVE_DISPENSABLE ||
	    copy_components(t->components & supported, t->packed, nullptr))
		return -EOPNOTSUPP;
	memcpy(xsave, t->legacy, sizeof(t->legacy));
	*xsave_word(XSAVE_HEADER) = t->components & supported;
	return trace(PTRACE_SETREGSET, pid, EXTENDED_SET, &all) < 0 ? -errno : 0;
}

/* As after CRIU's restore, blocked_syscall_prepare_restart() refines this state. */
static struct user_regs_struct rewound(struct user_regs_struct regs)
{
	const int64_t error = (int64_t)regs.orig_rax < 0 ? 0 : -(int64_t)regs.rax;

	if (error == ERESTART_RESTARTBLOCK) {
		regs.rax = (uint64_t)-EINTR;
	} else if (error >= ERESTARTSYS && error <= ERESTARTNOHAND) {
		regs.rax = regs.orig_rax;
		regs.rip -= SYSCALL_BYTES;
	}
	registers_cancel_syscall_restart(&regs);
	return regs;
}

int worker_set_thread_context(pid_t pid, const struct worker_thread_context *t)
{
	const struct user_regs_struct regs = rewound(t->regs);

	if (registers_set(pid, &regs) < 0 ||
	    trace(PTRACE_SETSIGMASK, pid, sizeof(t->signal_mask), &t->signal_mask) < 0)
		return -errno;
	return write_extended(pid, t);
}

/* ---- the interpreter ---- */

/* rbx points to the call, and r12 keeps its result. The code uses no stack, because the calls replace the stack. */
extern const char interpreter_code[] __attribute__((visibility("hidden")));
extern const char interpreter_end[] __attribute__((visibility("hidden")));
/* clang-format off */
__asm__(".pushsection .rodata\n"
	"interpreter_code:\n"
	"1:	mov (%rbx), %rax\n"
	"	test %rax, %rax\n"
	"	js 4f\n"
	"	mov 8(%rbx), %rdi\n"
	"	mov 16(%rbx), %rsi\n"
	"	mov 24(%rbx), %rdx\n"
	"	mov 32(%rbx), %r10\n"
	"	mov 40(%rbx), %r8\n"
	"	mov 48(%rbx), %r9\n"
	"	syscall\n"
	"	test %rax, %rax\n"
	"	js 4f\n"
	"	cmpq $0, 56(%rbx)\n"
	"	jl 3f\n"
	"	cmp 56(%rbx), %rax\n"
	"	jne 4f\n"
	"3:	add $64, %rbx\n"
	"	jmp 1b\n"
	"4:	mov %rax, %r12\n"
	"5:	mov $39, %eax\n" /* getpid */
	"	syscall\n"
	"	mov %eax, %edi\n"
	"	mov $19, %esi\n" /* SIGSTOP */
	"	mov $62, %eax\n" /* kill */
	"	syscall\n"
	"	jmp 5b\n"
	"interpreter_end:\n"
	".popsection");
/* clang-format on */

size_t syscall_interpreter_install(void *page)
{
	const size_t size = (uintptr_t)interpreter_end - (uintptr_t)interpreter_code;

	memcpy(page, interpreter_code, size);
	memcpy((char *)page + size, SYSCALL_CODE, SYSCALL_BYTES);
	return size;
}

/* sigaltstack() fails while the stack pointer is in the parent's alternate stack. */
int syscall_interpreter_start(pid_t pid, uint64_t code, uint64_t calls)
{
	struct user_regs_struct regs;

	if (registers_get(pid, &regs) < 0)
		return -errno;
	registers_cancel_syscall_restart(&regs);
	regs.rip = code;
	regs.rbx = calls;
	regs.rsp = 0;
	return registers_set(pid, &regs) < 0 || trace(PTRACE_CONT, pid, 0, 0) < 0 ? -errno : 0;
}

int syscall_interpreter_get_last_call(pid_t pid, uint64_t *call, int64_t *result)
{
	struct user_regs_struct regs;

	if (registers_get(pid, &regs) < 0)
		return -errno;
	*call = regs.rbx;
	*result = (int64_t)regs.r12;
	return 0;
}

#else /* workers_format() is 0, so no node calls these functions */

bool worker_get_thread_context(pid_t pid, struct worker_thread_context *out)
{
	return false;
}

int worker_set_thread_context(pid_t pid, const struct worker_thread_context *t)
{
	return -ENOSYS;
}

size_t syscall_interpreter_install(void *page)
{
	return 0;
}

int syscall_interpreter_start(pid_t pid, uint64_t code, uint64_t calls)
{
	return -ENOSYS;
}

int syscall_interpreter_get_last_call(pid_t pid, uint64_t *call, int64_t *result)
{
	return -ENOSYS;
}

#endif
