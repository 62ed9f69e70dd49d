/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Optional busy polling, enabled per cgroup. A task that has sent on a socket and would then block on it,
 * in a read, poll(), select() or level-triggered epoll, first spins briefly for the reply. It spins at most
 * once per send.
 */
#ifndef DYNSTREAM_SPIN_H
#define DYNSTREAM_SPIN_H

#include <linux/percpu.h>

struct sock;

struct spin {
	const struct sock *sk; /* socket of this CPU's last send; compared, never dereferenced */
	unsigned int us;
};

DECLARE_PER_CPU(struct spin, spins);

/* Arm busy polling for this socket. Bottom halves must be disabled. */
static inline void spin_expect(const struct sock *sk, unsigned int us)
{
	*this_cpu_ptr(&spins) = (struct spin){sk, us};
}

void spin_until_data(const struct sock *sk);

/* If armed, spin until the socket is readable, the time is up or another task needs the CPU. */
static inline void spin_if_expected(const struct sock *sk)
{
	if (unlikely(this_cpu_read(spins.sk) == sk))
		spin_until_data(sk);
}

#endif
