// SPDX-License-Identifier: GPL-2.0
/*
 * Raises the scheduling priority of frozen tasks. CRIU runs its parasite code in them hundreds of times,
 * and under load each run waits for a CPU. The threads therefore get the lowest real-time priority while
 * frozen (also in the images) and return to SCHED_OTHER when they resume. No list of boosted threads is
 * kept: they are recognised by a combination of policy and priority that no program requests.
 */
#include <dirent.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "ckpt/processes.h"

#define PAGE	   4096
#define WARM_STACK (128 << 10)
#define WARM_HEAP  (96 << 10) /* below malloc()'s trim threshold */

/* threads created before the freeze do not inherit the boost */
#define BOOST_POLICY (SCHED_RR | SCHED_RESET_ON_FORK)

static bool is_boosted(pid_t tid)
{
	struct sched_param param;

	return sched_getscheduler(tid) == BOOST_POLICY && sched_getparam(tid, &param) == 0 &&
	       param.sched_priority == CKPT_RT_PRIORITY_FROZEN;
}

static void boost_thread(pid_t tid, bool on)
{
	const struct sched_param param = {.sched_priority = on ? CKPT_RT_PRIORITY_FROZEN : 0};

	if (on ? sched_getscheduler(tid) == SCHED_OTHER : is_boosted(tid))
		sched_setscheduler(tid, on ? BOOST_POLICY : SCHED_OTHER, &param);
}

void ckpt_rt_priority(const pid_t *pids, bool on)
{
	char path[64];
	struct dirent *e;
	DIR *d;

	for (; pids && *pids; pids++) {
		snprintf(path, sizeof(path), "/proc/%d/task", *pids);
		d = opendir(path);
		while (d && (e = readdir(d)))
			if (*e->d_name != '.')
				boost_thread(atoi(e->d_name), on);
		if (d)
			closedir(d);
	}
}

static void prefault_pages(volatile char *room, size_t size)
{
	for (size_t i = 0; room && i < size; i += PAGE)
		room[i] = 0;
}

/*
 * Prefaults stack and heap. The first touch of a page often costs more than the work done with it, and a
 * freshly forked worker would pay that cost during the freeze.
 */
void ckpt_prefault(void)
{
	char stack[WARM_STACK], *heap = malloc(WARM_HEAP);

	prefault_pages(stack, sizeof(stack));
	prefault_pages(heap, WARM_HEAP);
	free(heap);
}
