// SPDX-License-Identifier: GPL-2.0
/* Identifies the system call that a stop has interrupted, and its remaining time. See blocked_calls.c. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/bpf.h>
#include <linux/fs.h>
#include <linux/futex.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "bpf/migrate/deadline.h"
#include "ckpt/events/calls/blocked_calls.h"
#include "ckpt/events/preload.h"
#include "ckpt/events/calls/rest.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

static int bpf(int command, union bpf_attr *attr)
{
	return (int)syscall(SYS_bpf, command, attr, sizeof(*attr));
}

/* Asks bpf/migrate/deadlines.bpf.c. Returns false if the worker could not load it. */
static bool read_deadline(pid_t tid, struct deadline *out)
{
	const union bpf_iter_link_info of = {.task = {.tid = (__u32)tid}};
	_close_ int program = -1, link = -1, iterator = -1;
	union bpf_attr attr;

	memset(&attr, 0, sizeof(attr));
	attr.prog_id = (__u32)strtoul(getenv(EVENTS_DEADLINES_ENV) ?: "0", nullptr, 10);
	program = bpf(BPF_PROG_GET_FD_BY_ID, &attr);
	attr.link_create.prog_fd = (__u32)program;
	attr.link_create.attach_type = BPF_TRACE_ITER;
	attr.link_create.iter_info = (__u64)(uintptr_t)&of;
	attr.link_create.iter_info_len = sizeof(of);
	link = program < 0 ? -1 : bpf(BPF_LINK_CREATE, &attr);
	memset(&attr, 0, sizeof(attr));
	attr.iter_create.link_fd = (__u32)link;
	iterator = link < 0 ? -1 : bpf(BPF_ITER_CREATE, &attr);
	return iterator >= 0 && read(iterator, out, sizeof(*out)) == sizeof(*out);
}

/* The current tick has partly passed, so one is added, and no timeout ends early. */
static int64_t interrupted_ns(const struct deadline *d)
{
	struct timespec tick;

	if (d->interrupted_ticks == DEADLINE_UNKNOWN || clock_getres(CLOCK_MONOTONIC_COARSE, &tick) < 0)
		return d->interrupted_ns;
	return (d->interrupted_ticks + 1) * tick.tv_nsec;
}

/* A parked thread has brought the remaining time along, and any other has just cancelled its timer. */
static int64_t timer_left_ns(pid_t tid, int64_t parked_ns)
{
	struct deadline d;

	return parked_ns != DEADLINE_UNKNOWN ? parked_ns
	       : read_deadline(tid, &d)	     ? interrupted_ns(&d)
					     : DEADLINE_UNKNOWN;
}

/* ---- calls with a restart block ---- */

static void continue_for(struct blocked_syscall *call, int64_t left_ns)
{
	call->method = left_ns == DEADLINE_UNKNOWN ? RESUME_NOTHING : RESUME_RESTART_BLOCK;
	call->left_ns = left_ns;
}

static void repeat(struct blocked_syscall *call)
{
	call->method = RESUME_REPEAT;
	call->result = -ERESTARTNOHAND;
}

/*
 * A thread that was stopped before is in restart_syscall(). It still has the arguments of the original call,
 * and its restart block names the kind. The first argument of nanosleep() is an address, not a clock.
 */
static int original_call(const struct deadline *d, const struct user_regs_struct *regs)
{
	if (strcmp(d->restart, "do_restart_poll") == 0)
		return SYS_poll;
	if (strcmp(d->restart, "futex_wait_restart") == 0)
		return SYS_futex;
	if (strcmp(d->restart, "hrtimer_nanosleep_restart") == 0)
		return REG_ARG1(regs) < (unsigned long long)getpagesize() ? SYS_clock_nanosleep
									  : SYS_nanosleep;
	if (strcmp(d->restart, "posix_cpu_nsleep_restart") == 0)
		return SYS_clock_nanosleep;
	return SYS_restart_syscall;
}

static int64_t sleep_left_ns(pid_t tid, const struct deadline *d)
{
	struct timespec used;
	clockid_t clock;

	if (d->sleep_clock != DEADLINE_OWN_CPU_CLOCK || d->sleep_ns == DEADLINE_UNKNOWN)
		return d->sleep_ns;
	if (clock_getcpuclockid((pid_t)procfs_status(tid, "Tgid", 0, tid), &clock) ||
	    clock_gettime(clock, &used) < 0)
		return DEADLINE_UNKNOWN;
	return MAX(d->sleep_ns - (used.tv_sec * NS_PER_S + used.tv_nsec), 0);
}

static void find_restart_block(struct blocked_syscall *call, const struct user_regs_struct *regs)
{
	struct deadline d;
	bool known = read_deadline(call->tid, &d);

	if (known)
		call->number = original_call(&d, regs);
	if (call->number == SYS_poll && ((int)REG_ARG3(regs) < 0 || !known))
		repeat(call);
	else if (call->number == SYS_futex && (REG_ARG2(regs) & FUTEX_CMD_MASK) == FUTEX_WAIT_BITSET)
		repeat(call); /* the timeout is absolute */
	else if (!known || call->number == SYS_restart_syscall)
		return;
	else
		continue_for(call, call->number == SYS_poll    ? d.poll_ns
				   : call->number == SYS_futex ? d.futex_ns
							       : sleep_left_ns(call->tid, &d));
	if (known && (call->number == SYS_nanosleep || call->number == SYS_clock_nanosleep))
		call->clock = d.sleep_clock;
}

/* ---- calls that fail with EINTR after any stop; see signal(7) ---- */

unsigned long long *blocked_syscall_get_timeout_register(int number, struct user_regs_struct *regs)
{
	switch (number) {
	case SYS_epoll_wait:
	case SYS_epoll_pwait:
	case SYS_epoll_pwait2:
	case SYS_semtimedop:
		return &REG_ARG4(regs);
	case SYS_io_getevents:
	case SYS_io_pgetevents:
		return &REG_ARG5(regs);
	case SYS_rt_sigtimedwait:
		return &REG_ARG3(regs);
	default:
		return nullptr;
	}
}

static bool is_libc(const char *path)
{
	return strstr(path, "/libc.so") || strstr(path, "/ld-musl-") || strstr(path, "/libaio.so");
}

/*
 * The kernel preserves argument registers, and code with an inline system call may use them again. The C
 * library's wrappers make one call and return, so only their timeout register can be changed.
 */
static bool called_by_libc(pid_t tid, uint64_t ip)
{
	char path[PATH_MAX];
	struct procmap_query query = {.size = sizeof(query),
				      .query_addr = ip,
				      .vma_name_size = sizeof(path),
				      .vma_name_addr = (__u64)(uintptr_t)path};
	_procfs_ struct procfs maps = procfs_open(tid, "maps");
	struct procfs_map map;

	if (maps.file && ioctl(fileno(maps.file), PROCMAP_QUERY, &query) == 0)
		return query.vma_name_size && is_libc(path);
	while (procfs_next_map(&maps, &map)) /* before Linux 6.11 */
		if (ip < map.end)
			return is_libc(map.path);
	return false;
}

/* A call whose timer is unknown had not begun to wait, or its process was stopped before. Its timeout starts again. */
static void find_timed_call(struct call_rest *rest, struct user_regs_struct regs, int64_t parked_ns)
{
	struct blocked_syscall *call = &rest->call;
	const unsigned long long *timeout = blocked_syscall_get_timeout_register(call->number, &regs);
	bool in_ms = call->number == SYS_epoll_wait || call->number == SYS_epoll_pwait;
	struct deadline d;

	repeat(call);
	if (in_ms ? (int)*timeout < 0 : !*timeout)
		return;
	call->method = RESUME_NOTHING; /* EINTR is better than a timeout that each round starts again */
	if (parked_ns == DEADLINE_UNKNOWN && !read_deadline(call->tid, &d))
		return;
	call->left_ns = parked_ns == DEADLINE_UNKNOWN ? interrupted_ns(&d) : parked_ns;
	if (call->left_ns == DEADLINE_UNKNOWN)
		call->method = RESUME_REPEAT;
	else if (called_by_libc(call->tid, call->ip))
		call->method = RESUME_SHORTER;
	else
		rest_plan_timeout(rest, &regs);
}

/* A transfer that has failed with EINTR has had no effect. */
static void find_transfer(struct call_rest *rest, const struct user_regs_struct *regs, int64_t parked_ns)
{
	struct blocked_syscall *call = &rest->call;
	int64_t left_ns;

	if (call->result == -EINTR)
		repeat(call);
	else if (call->result < 0)
		call->method = RESUME_REPEAT;
	rest_plan_transfer(rest, regs);
	if (rest->plan.kind == REST_NONE || !rest->plan.timeout_ns)
		return;
	left_ns = timer_left_ns(call->tid, parked_ns);
	call->left_ns = left_ns == DEADLINE_UNKNOWN || left_ns == INT64_MAX ? rest->plan.timeout_ns : left_ns;
}

/* The kernel restarts a transfer that has only waited, unless its socket has a timeout. Two other timeouts start again then. */
static bool may_have_rest(const struct blocked_syscall *call)
{
	return rest_is_transfer(call->number) &&
	       (call->result > 0 || call->result == -EINTR || call->result == -ERESTARTNOHAND ||
		(call->result == -ERESTARTSYS &&
		 (call->number == SYS_recvmmsg || call->number == SYS_read || call->number == SYS_readv)));
}

/* ---- calls that only return early ---- */

/* If the timer is unknown, the timeout has ended the call. */
static void find_events(struct call_rest *rest, const struct user_regs_struct *regs, int64_t parked_ns)
{
	rest_plan_events(rest, regs);
	if (rest->plan.options & REST_TIMED &&
	    (rest->call.left_ns = timer_left_ns(rest->call.tid, parked_ns)) == DEADLINE_UNKNOWN)
		rest->plan.kind = REST_NONE;
}

bool blocked_syscall_closes(long number)
{
	return number == SYS_close || number == SYS_close_range || number == SYS_dup2 || number == SYS_dup3;
}

static void find_linger(struct call_rest *rest, int64_t parked_ns)
{
	rest->call.left_ns = timer_left_ns(rest->call.tid, parked_ns);
	if (rest->call.left_ns > 0)
		rest->plan =
			(struct rest_plan){REST_LINGER, REST_TIMED, .progress = (uint32_t)rest->call.result};
}

/*
 * The check refuses a wait with a relative timeout (fragile_calls.c). One that has begun since then starts again, which
 * delays it by less than the migration takes. The two calls that are excepted cannot be repeated.
 */
static void find_32_bit_call(struct blocked_syscall *call)
{
	enum { I386_RESTART_SYSCALL = 0, I386_CLOSE = 6 };

	if ((call->result == -EINTR || call->result == -ERESTART_RESTARTBLOCK) &&
	    call->number != I386_RESTART_SYSCALL && call->number != I386_CLOSE)
		repeat(call);
}

/* ---- the interrupted call ---- */

/* interrupted_call() sets the call's number, which is negative if there is no call, and returns its result. */
#ifdef __x86_64__

static long long interrupted_call(struct blocked_syscall *call, struct user_regs_struct *regs)
{
	call->number = (int32_t)regs->orig_rax;
	return (long long)regs->rax;
}

#else

/*
 * Before an arm64 thread stops, the kernel forgets its call, and rewinds it if it is to be restarted. A tracepoint has
 * recorded the call. The record does not apply if the thread has entered a signal handler since.
 */
static long long interrupted_call(struct blocked_syscall *call, struct user_regs_struct *regs)
{
	struct deadline d;

	call->number = -1;
	if (!read_deadline(call->tid, &d) || !d.call.result || d.call.sp != regs->sp ||
	    d.call.ip != regs->pc + (d.call.result == -EINTR ? 0 : SYSCALL_BYTES))
		return 0;
	call->number = d.call.number;
	call->ip = d.call.ip;
	call->argument = REG_ARG1(regs) = d.call.argument;
	return d.call.result;
}

#endif

void blocked_syscall_read_from_stopped_thread(pid_t tid, struct user_regs_struct regs, int64_t parked_ns,
					      struct call_rest *out)
{
	struct blocked_syscall *call = &out->call;
	long long result;

	*out = (struct call_rest){.call = {.tid = tid, .ip = REG_IP(&regs), .sp = REG_SP(&regs)}};
	result = interrupted_call(call, &regs);
	call->result = (int32_t)result;
	if (call->number < 0)
		return;
	if (!registers_are_64_bit(&regs))
		find_32_bit_call(call);
	else if (result == -ERESTART_RESTARTBLOCK)
		find_restart_block(call, &regs);
	else if ((result == -EINTR || result == -ERESTARTNOHAND) &&
		 blocked_syscall_get_timeout_register(call->number, &regs))
		find_timed_call(out, regs, parked_ns);
	else if (may_have_rest(call))
		find_transfer(out, &regs, parked_ns);
	else if (result > 0 && (call->number == SYS_io_getevents || call->number == SYS_io_pgetevents))
		find_events(out, &regs, parked_ns);
	else if (result >= 0 && blocked_syscall_closes(call->number))
		find_linger(out, parked_ns);
	else if (result == -EINTR && !blocked_syscall_closes(call->number))
		repeat(call); /* such as semop(), tcdrain() and fallocate() */
	else if (result <= -ERESTARTSYS && result >= -ERESTARTNOHAND)
		call->method = RESUME_REPEAT;
}
