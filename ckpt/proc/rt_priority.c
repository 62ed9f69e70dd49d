// SPDX-License-Identifier: GPL-2.0
/*
 * Raises the scheduling priority of frozen tasks. CRIU runs its parasite code in them hundreds of times,
 * and under load each run waits for a CPU. The threads therefore get the lowest real-time priority while
 * frozen (also in the images) and return to SCHED_OTHER when they resume. No list of boosted threads is
 * kept: they are recognised by a combination of policy and priority that no program requests.
 */
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>

#include "ckpt/processes.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"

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

void ckpt_set_frozen_app_rt_priority_boost(const pid_t *pids, bool on)
{
	for (; pids && *pids; pids++)
		proc_each_thread(e, *pids)
			boost_thread(e.number, on);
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
void ckpt_prefault_own_stack_and_heap(void)
{
	char stack[WARM_STACK], *heap = must(malloc(WARM_HEAP));

	prefault_pages(stack, sizeof(stack));
	prefault_pages(heap, WARM_HEAP);
	free(heap);
}
