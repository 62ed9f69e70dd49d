// SPDX-License-Identifier: GPL-2.0
#include "spin.h"

#include <linux/sched/clock.h>
#include <linux/sched/signal.h>
#include <linux/sched/stat.h>
#include <net/sock.h>

#include "recent.h"

DEFINE_PER_CPU(struct spin, spins);

/* The peer may be one of the runnable tasks, in which case spinning would only delay its reply. */
static bool others_want_to_run(void)
{
	bool alone;

	preempt_disable();
	alone = single_task_running();
	preempt_enable();
	return !alone || need_resched();
}

void spin_until_data(const struct sock *sk)
{
	const u64 end = local_clock() + (u64)this_cpu_read(spins.us) * NSEC_PER_USEC;

	this_cpu_write(spins.sk, NULL);
	if (!in_task() || !preemptible())
		return;
	recent_wake();
	while (skb_queue_empty_lockless(&sk->sk_receive_queue) && !READ_ONCE(sk->sk_shutdown) &&
	       !others_want_to_run() && !signal_pending(current) && local_clock() < end)
		cpu_relax();
}
