// SPDX-License-Identifier: GPL-2.0
/*
 * Reports how long the system call of a stopped thread would still have waited. Sleeps, futex waits and
 * poll() keep their deadline in the thread's restart block. epoll_wait(), socket calls and others keep it
 * only in a timer on the kernel stack, so tracepoints record that timer when the thread cancels it on its way
 * to the stop.
 */
#include "vmlinux.h"

#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "deadline.h"

#define CLOCK_MONOTONIC	   1
#define CLOCK_BOOTTIME	   7
#define NS_PER_S	   1000000000LL
#define JOBCTL_TRAP_STOP   (1UL << 19)
#define JOBCTL_TRAP_FREEZE (1UL << 23)
#define STACK_MAX	   32768
#define STOPS_MAX	   2 /* a thread may stop for a signal or the freezer before it stops for its tracer */
#define THREADS		   32768

#pragma clang attribute push(__attribute__((preserve_access_index)), apply_to = record)

struct seq_file;

struct bpf_iter_meta {
	struct seq_file *seq;
};

struct bpf_iter__task {
	struct bpf_iter_meta *meta;
	struct task_struct *task;
};

struct hrtimer {
	__s64 _softexpires;
};

struct timer_list {
	unsigned long expires;
};

struct restart_block {
	long (*fn)(struct restart_block *);
	struct {
		__s64 time;
	} futex;
	struct {
		int clockid;
		__s64 expires;
	} nanosleep;
	struct {
		unsigned long tv_sec, tv_nsec;
	} poll;
};

/* Newer kernels store the deadline of poll() in this form. */
struct restart_block___timespec {
	struct {
		struct timespec64 {
			__s64 tv_sec;
			long tv_nsec;
		} end_time;
	} poll;
};

struct task_struct___waiting {
	int pid;
	void *stack;
	unsigned long jobctl, nvcsw;
	struct restart_block restart_block;
};

#pragma clang attribute pop

struct cancelled {
	__s64 deadline; /* CLOCK_MONOTONIC in ns, or jiffies */
	__u32 switches; /* the thread's voluntary context switches, which tell an earlier stop from this one */
	__u32 in_ticks;
};

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, THREADS);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __s32); /* thread ID */
	__type(value, struct cancelled);
} interrupted SEC(".maps");

static __always_inline int is_on_stopping_stack(const void *timer)
{
	struct task_struct___waiting *task = (void *)bpf_get_current_task();

	return BPF_CORE_READ(task, jobctl) & (JOBCTL_TRAP_STOP | JOBCTL_TRAP_FREEZE) &&
	       (__u64)timer - (__u64)BPF_CORE_READ(task, stack) < STACK_MAX;
}

static __always_inline void note(__s64 deadline, __u32 in_ticks)
{
	struct task_struct___waiting *task = (void *)bpf_get_current_task();
	const struct cancelled timer = {deadline, BPF_CORE_READ(task, nvcsw), in_ticks};
	const __s32 tid = BPF_CORE_READ(task, pid);

	bpf_map_update_elem(&interrupted, &tid, &timer, BPF_ANY);
}

SEC("raw_tp/hrtimer_cancel")
int note_deadline(struct bpf_raw_tracepoint_args *ctx)
{
	struct hrtimer *timer = (void *)ctx->args[0];

	if (is_on_stopping_stack(timer))
		note(BPF_CORE_READ(timer, _softexpires), 0);
	return 0;
}

SEC("raw_tp/timer_cancel")
int note_ticks(struct bpf_raw_tracepoint_args *ctx)
{
	struct timer_list *timer = (void *)ctx->args[0];

	if (is_on_stopping_stack(timer))
		note(BPF_CORE_READ(timer, expires), 1);
	return 0;
}

#ifdef __TARGET_ARCH_arm64

#define EINTR		      4
#define ERESTARTSYS	      512
#define ERESTART_RESTARTBLOCK 516

struct pt_regs___arm64 {
	__u64 sp, pc, orig_x0;
	__s32 syscallno;
} __attribute__((preserve_access_index));

struct {
	__uint(type, BPF_MAP_TYPE_HASH);
	__uint(max_entries, THREADS);
	__uint(map_flags, BPF_F_NO_PREALLOC);
	__type(key, __s32); /* thread ID */
	__type(value, struct interrupted_call);
} calls SEC(".maps");

/* The registers of a stopped arm64 thread no longer show its call. The number is negative after sigreturn(). */
SEC("raw_tp/sys_exit")
int note_call(struct bpf_raw_tracepoint_args *ctx)
{
	struct pt_regs___arm64 *regs = (void *)ctx->args[0];
	const __s32 tid = (__s32)bpf_get_current_pid_tgid();
	const __s64 error = -(__s64)ctx->args[1];
	struct interrupted_call call = {.result = -error};

	if (error != EINTR && (error < ERESTARTSYS || error > ERESTART_RESTARTBLOCK)) {
		if (bpf_map_lookup_elem(&calls, &tid))
			bpf_map_delete_elem(&calls, &tid);
		return 0;
	}
	call.ip = BPF_CORE_READ(regs, pc);
	call.sp = BPF_CORE_READ(regs, sp);
	call.argument = BPF_CORE_READ(regs, orig_x0);
	call.number = BPF_CORE_READ(regs, syscallno);
	bpf_map_update_elem(&calls, &tid, &call, BPF_ANY);
	return 0;
}

static __always_inline void add_call(struct deadline *out, __s32 tid)
{
	const struct interrupted_call *call = bpf_map_lookup_elem(&calls, &tid);

	if (call)
		out->call = *call;
}

#else
#define add_call(out, tid)
#endif

static __always_inline __s64 until(__s64 deadline, __s64 now)
{
	return deadline > now ? deadline - now : 0;
}

static __always_inline __s64 poll_deadline(struct restart_block *block)
{
	struct restart_block___timespec *newer = (void *)block;

	if (bpf_core_field_exists(newer->poll.end_time))
		return BPF_CORE_READ(newer, poll.end_time.tv_sec) * NS_PER_S +
		       BPF_CORE_READ(newer, poll.end_time.tv_nsec);
	return BPF_CORE_READ(block, poll.tv_sec) * NS_PER_S + BPF_CORE_READ(block, poll.tv_nsec);
}

SEC("iter/task")
int deadline_of(struct bpf_iter__task *ctx)
{
	struct task_struct___waiting *task = (void *)ctx->task;
	struct deadline out = {.sleep_ns = DEADLINE_UNKNOWN};
	__s64 now = bpf_ktime_get_ns();
	struct cancelled *noted;
	struct restart_block *block;
	__u64 function;
	__s32 tid;

	if (!task)
		return 0;
	block = &task->restart_block;
	function = (__u64)BPF_CORE_READ(block, fn);
	bpf_snprintf(out.restart, sizeof(out.restart), "%ps", &function, sizeof(function));
	out.sleep_clock = BPF_CORE_READ(block, nanosleep.clockid);
	if (out.sleep_clock == CLOCK_MONOTONIC)
		out.sleep_ns = until(BPF_CORE_READ(block, nanosleep.expires), now);
	else if (out.sleep_clock == CLOCK_BOOTTIME)
		out.sleep_ns = until(BPF_CORE_READ(block, nanosleep.expires), bpf_ktime_get_boot_ns());
	else if (out.sleep_clock == DEADLINE_OWN_CPU_CLOCK)
		out.sleep_ns = BPF_CORE_READ(block, nanosleep.expires);
	out.futex_ns = until(BPF_CORE_READ(block, futex.time), now);
	out.poll_ns = until(poll_deadline(block), now);
	tid = BPF_CORE_READ(task, pid);
	noted = bpf_map_lookup_elem(&interrupted, &tid);
	out.interrupted_ns = out.interrupted_ticks = DEADLINE_UNKNOWN;
	if (noted && (__u32)BPF_CORE_READ(task, nvcsw) - noted->switches <= STOPS_MAX) {
		if (noted->in_ticks)
			out.interrupted_ticks = until(noted->deadline, bpf_jiffies64());
		else
			out.interrupted_ns = until(noted->deadline, now);
	}
	add_call(&out, tid);
	bpf_seq_write(ctx->meta->seq, &out, sizeof(out));
	return 0;
}

char _license[] SEC("license") = "GPL";
