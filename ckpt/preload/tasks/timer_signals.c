// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU during a dump. CRIU saves a process's pending signals first, then its memory, and then
 * its timers. A timer that expires in between appears in neither image, so alarm() would never fire. This
 * file records the timer signals that arrive late, and ckpt/events/timers.c makes their timers expire again.
 */
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>

#include "ckpt/events/preload.h"
#include "ckpt/preload/tasks/tracee.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/procfs.h"

#define BATCH 32

static void *seen; /* tree of struct expired_timer_signal */

static int compare(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct expired_timer_signal));
}

/* Returns true if a timer sent the signal and this is the first call for that timer. */
static bool is_new(pid_t tid, const siginfo_t *info, struct expired_timer_signal *out)
{
	struct expired_timer_signal *copy;

	if (info->si_code != SI_TIMER && (info->si_code != SI_KERNEL || info->si_signo != SIGALRM))
		return false;
	out->pid = nested_pid_inner((pid_t)procfs_status(tid, "Tgid", 0, tid));
	out->timer = info->si_code == SI_TIMER ? info->si_timerid : TIMER_SIGNAL_ALARM;
	if (tfind(out, &seen, compare) || !(copy = malloc(sizeof(*copy))))
		return false;
	*copy = *out;
	tsearch(copy, &seen, compare);
	return true;
}

void timer_signals_mark_dumped(pid_t tid, const siginfo_t *list, long n)
{
	struct expired_timer_signal timer;

	for (long i = 0; i < n; i++)
		is_new(tid, &list[i], &timer);
}

static void note_queue(pid_t tid, uint32_t flags)
{
	struct __ptrace_peeksiginfo_args at = {.flags = flags, .nr = BATCH};
	struct expired_timer_signal timer;
	siginfo_t list[BATCH];
	long n;

	for (; (n = trace(PTRACE_PEEKSIGINFO, tid, &at, list)) > 0; at.off += (uint64_t)n)
		for (long i = 0; i < n; i++)
			if (is_new(tid, &list[i], &timer))
				tracee_append_image_record_if_dumping(TIMER_SIGNALS_FILE, &timer,
								      sizeof(timer));
}

/* CRIU reads the registers of every thread once more after it has saved the timers. */
void timer_signals_save_late_arrivals(pid_t tid)
{
	if (!getenv(EVENTS_SAVE_ENV))
		return;
	note_queue(tid, 0);
	note_queue(tid, PTRACE_PEEKSIGINFO_SHARED);
}
