// SPDX-License-Identifier: GPL-2.0
#include "ckpt/events/calls/parking.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "bpf/migrate/deadline.h"
#include "ckpt/events/tracee.h"
#include "ckpt/task/remote.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"

#define CONTINUER_ENV "SSI_CONTINUER"

constexpr uint64_t RECORD_MARK = 0x64656b7261705353;
constexpr int RELEASE_MS = 2000; /* for a thread in uninterruptible sleep */
constexpr int RELEASE_STEP_US = 50;

/* Each of these waits for ever if its arguments are 0. */
static const int idle_calls[] = {
#ifdef __x86_64__
	SYS_pause, SYS_select,
#endif
	SYS_ppoll, SYS_pselect6};

struct record {
	uint64_t mark, ip, sp, signal_mask;
	struct rest_call call;
	int64_t result, left_ns;
};

static_assert(sizeof(struct record) <= REST_SCRATCH_BYTES);

/* ---- the thread ---- */

int parking_find_idle_call(pid_t tid)
{
	for (size_t i = 0; REST_IS_SUPPORTED && i < ARRAY_SIZE(idle_calls); i++)
		if (seccomp_always_allows(tid, idle_calls[i]))
			return idle_calls[i];
	return -1;
}

bool parking_is_idle_call(long number)
{
	for (size_t i = 0; i < ARRAY_SIZE(idle_calls); i++)
		if (number == idle_calls[i])
			return true;
	return false;
}

bool parking_park(const struct blocked_syscall *call, int64_t left_ns, struct user_regs_struct regs)
{
	struct record record = {RECORD_MARK,  call->ip, call->sp, 0, {call->number, REG_ARGS(&regs)},
				call->result, left_ns};
	const struct rest_call idle = {parking_find_idle_call(call->tid)};
	const uint64_t all = ~0ULL;

	if (idle.number < 0 || trace(PTRACE_GETSIGMASK, call->tid, sizeof(all), &record.signal_mask) < 0 ||
	    !tracee_write(call->tid, rest_scratch(call->sp), &record, sizeof(record)))
		return false;
	trace(PTRACE_SETSIGMASK, call->tid, sizeof(all), &all);
	rest_prepare_call(call, &idle, regs);
	return true;
}

/* The thread has either not yet entered its idle call, or waits in it. */
static bool read_record(pid_t tid, uint64_t ip, uint64_t sp, struct record *record)
{
	return tracee_read(tid, rest_scratch(sp), record, sizeof(*record)) && record->mark == RECORD_MARK &&
	       record->sp == sp && (ip == record->ip || ip == record->ip - SYSCALL_BYTES);
}

bool parking_has_record(pid_t tid, uint64_t ip, uint64_t sp)
{
	return read_record(tid, ip, sp, &(struct record){});
}

int64_t parking_unpark(pid_t tid, struct user_regs_struct *regs)
{
	struct record record;

	if (!parking_is_idle_call(rest_number_in(regs)) ||
	    !read_record(tid, REG_IP(regs), REG_SP(regs), &record) || record.left_ns < 0)
		return DEADLINE_UNKNOWN;
	trace(PTRACE_POKEDATA, tid, rest_scratch(record.sp), 0);
	trace(PTRACE_SETSIGMASK, tid, sizeof(record.signal_mask), &record.signal_mask);
	REG_IP(regs) = record.ip;
	rest_end_call(tid, &record.call, record.result, regs);
	return record.left_ns;
}

/* ---- the pipe ---- */

static int hold = -1;

static pid_t known_continuer;

void parking_set_continuer(pid_t pid)
{
	known_continuer = pid;
}

void parking_export_continuer(void)
{
	char pid[16];

	snprintf(pid, sizeof(pid), "%d", known_continuer);
	setenv(CONTINUER_ENV, pid, 1);
}

pid_t parking_get_continuer(void)
{
	return known_continuer ?: atoi(getenv(CONTINUER_ENV) ?: "0");
}

bool parking_is_continued(pid_t tid)
{
	return parking_get_continuer() > 0 &&
	       procfs_status(tid, "TracerPid", 0, 0) == parking_get_continuer();
}

/* The library in CRIU replaces open(). */
static int tell_continuer(pid_t message)
{
	_close_ int pipe = -1;
	char path[40];

	snprintf(path, sizeof(path), "/proc/%d/fd/%d", parking_get_continuer(), PARKING_FD);
	pipe = (int)syscall(SYS_openat, AT_FDCWD, path, O_WRONLY | O_CLOEXEC);
	return pipe >= 0 && TEMP_FAILURE_RETRY(write(pipe, &message, sizeof(message))) > 0 ? take_fd(pipe)
											   : -1;
}

/* The continuer is PID 1 of the application, and the caller is either in that namespace or in its parent. */
bool parking_pass_to_continuer(pid_t tid)
{
	const pid_t inner = parking_get_continuer() == 1 ? tid : (pid_t)procfs_status(tid, "NSpid", 1, 0);
	_close_ int pipe = inner && parking_get_continuer() > 0 ? tell_continuer(inner) : -1;

	return pipe >= 0;
}

long parking_seize(pid_t tid, long options)
{
	const int64_t end_ms = monotonic_ms() + RELEASE_MS;

	/* The continuer may detach between a refusal and the look at the tracer, so one more attempt follows. */
	for (bool may_wait = parking_get_continuer() > 0; trace(PTRACE_SEIZE, tid, 0, options) < 0;) {
		if (errno != EPERM || !may_wait)
			return -1;
		may_wait = parking_is_continued(tid) && monotonic_ms() < end_ms;
		if (hold < 0)
			hold = tell_continuer(PARKING_HOLD);
		if (may_wait)
			usleep(RELEASE_STEP_US);
	}
	return 0;
}

void parking_end_hold(void)
{
	close_fd(&hold);
}
