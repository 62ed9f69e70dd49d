// SPDX-License-Identifier: GPL-2.0
/* Evaluates a stopped thread's seccomp filters, which could kill it for a call that the program itself never makes. */
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>

#include "ckpt/events/calls/rest.h"
#include "userland/lib/kernel/procfs.h"

#ifdef __x86_64__
#define ARCHITECTURE AUDIT_ARCH_X86_64
#else
#define ARCHITECTURE AUDIT_ARCH_AARCH64
#endif

/* Any other instruction than these examines the arguments, or is too unusual to be worth evaluating. */
static bool filter_allows(const struct sock_filter *code, long length, int number)
{
	uint32_t a = 0;

	for (const struct sock_filter *i = code; i < code + length; i++) {
		switch (i->code) {
		case BPF_LD | BPF_W | BPF_ABS:
			if (i->k > offsetof(struct seccomp_data, arch))
				return false;
			a = i->k == offsetof(struct seccomp_data, nr) ? (uint32_t)number : ARCHITECTURE;
			break;
		case BPF_ALU | BPF_AND | BPF_K:
			a &= i->k;
			break;
		case BPF_JMP | BPF_JA:
			i += i->k;
			break;
		case BPF_JMP | BPF_JEQ | BPF_K:
			i += a == i->k ? i->jt : i->jf;
			break;
		case BPF_JMP | BPF_JGT | BPF_K:
			i += a > i->k ? i->jt : i->jf;
			break;
		case BPF_JMP | BPF_JGE | BPF_K:
			i += a >= i->k ? i->jt : i->jf;
			break;
		case BPF_JMP | BPF_JSET | BPF_K:
			i += a & i->k ? i->jt : i->jf;
			break;
		case BPF_RET | BPF_K:
			return i->k == SECCOMP_RET_ALLOW || i->k == SECCOMP_RET_LOG;
		default:
			return false;
		}
	}
	return false;
}

bool seccomp_always_allows(pid_t tid, int number)
{
	static struct sock_filter code[BPF_MAXINSNS];
	long length, n = 0;

	while ((length = trace(PTRACE_SECCOMP_GET_FILTER, tid, n++, code)) > 0)
		if (!filter_allows(code, length, number))
			return false;
	/* The kernel answers ENOENT after the last filter, and EINVAL both without seccomp and in its strict mode. */
	return errno == ENOENT || procfs_status(tid, "Seccomp", 0, 1) == SECCOMP_MODE_DISABLED;
}
