/* SPDX-License-Identifier: GPL-2.0 */
/* The record that bpf/migrate/deadlines.bpf.c writes for a stopped thread. */
#ifndef SSI_BPF_DEADLINE_H
#define SSI_BPF_DEADLINE_H

#include <linux/types.h>

#define DEADLINE_UNKNOWN (-1LL)
/* The kernel's form of CLOCK_PROCESS_CPUTIME_ID. With this clock, `sleep_ns` is the CPU time at which the sleep ends. */
#define DEADLINE_OWN_CPU_CLOCK (-6)

/* The thread's last system call. The result is 0 unless that call was interrupted. */
struct interrupted_call {
	__u64 ip, sp, argument;
	__s32 number, result;
};

/* Times are the nanoseconds that remain, 0 after the deadline, or DEADLINE_UNKNOWN. */
struct deadline {
	char restart[32];     /* name of the kernel function in the thread's restart block */
	__s64 sleep_ns;	      /* the restart block, read as that of a sleep */
	__s64 futex_ns;	      /* read as that of a futex wait */
	__s64 poll_ns;	      /* read as that of a poll() */
	__s64 interrupted_ns; /* the timer that the thread cancelled in order to stop */
	__s32 sleep_clock, pad;
#if defined(__aarch64__) || defined(__TARGET_ARCH_arm64)
	struct interrupted_call call;
#endif
	/* Like interrupted_ns, for a socket's timer in jiffies. */
	__s64 interrupted_ticks;
};

#endif
