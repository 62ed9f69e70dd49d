/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Busy polling, for control groups that ask for it.  Who has sent and then would wait on that socket, in a read or in poll(), select()
 * or level-triggered epoll, looks for the answer for a while first: once for each time that it has sent.
 */
#ifndef DYNSTREAM_SPIN_H
#define DYNSTREAM_SPIN_H

#include <linux/percpu.h>

struct sock;

struct spin {
	const struct sock *sk; /* that this processor has sent on last; only compared */
	unsigned int us;
};

DECLARE_PER_CPU(struct spin, spins);

/* Bottom halves are off. */
static inline void spin_expect(const struct sock *sk, unsigned int us)
{
	*this_cpu_ptr(&spins) = (struct spin){sk, us};
}

void spin_until_data(const struct sock *sk);

/* Returns when there is something to read, the time is over or another task wants the processor. */
static inline void spin_if_expected(const struct sock *sk)
{
	if (unlikely(this_cpu_read(spins.sk) == sk))
		spin_until_data(sk);
}

#endif
