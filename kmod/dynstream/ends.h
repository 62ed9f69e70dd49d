/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Locking, state checks and window handling for the two sockets of a bypassed connection.
 *
 * The bypass never takes socket ownership (lock_sock()), so it never sleeps or waits for an owner. Like
 * softirq input, it modifies a socket under its spinlock, and only while the socket is not owned; otherwise
 * the call falls back to TCP. The second spinlock is only taken with trylock.
 */
#ifndef DYNSTREAM_ENDS_H
#define DYNSTREAM_ENDS_H

#include <net/tcp.h>
#include <net/transp_v6.h>

/* Lock both sockets. Bottom halves must be disabled. */
static inline void ends_lock(struct sock *a, struct sock *b)
{
	bh_lock_sock(a);
	while (unlikely(!spin_trylock(&b->sk_lock.slock))) {
		bh_unlock_sock(a);
		swap(a, b);
		bh_lock_sock(a);
	}
}

/*
 * Return true if the socket has no TLS, sockmap, in-kernel user, filter or timestamping. This is checked on
 * every call, because such options must take effect immediately.
 */
static inline bool end_is_bare(const struct sock *sk)
{
	const struct proto *prot = READ_ONCE(sk->sk_prot);

	return (prot == &tcp_prot || (IS_ENABLED(CONFIG_IPV6) && prot == &tcpv6_prot)) &&
	       !READ_ONCE(sk->sk_user_data) && !rcu_access_pointer(sk->sk_filter) &&
	       !READ_ONCE(sk->sk_tsflags) && !sock_flag(sk, SOCK_RCVTSTAMP);
}

/*
 * Return true if the socket is established in both directions, is not owned, and has no error or urgent
 * data.
 */
static inline bool end_is_open(const struct sock *sk)
{
	const struct tcp_sock *tp = tcp_sk(sk);

	return !sock_owned_by_user_nocheck(sk) && sk->sk_state == TCP_ESTABLISHED && !sk->sk_err &&
	       !sk->sk_shutdown && !tp->urg_data && !tp->repair;
}

/*
 * Return true if the sockets are still connected to each other and each has received everything that the
 * other has written.
 */
static inline bool ends_are_in_sync(const struct sock *a, const struct sock *b)
{
	return tcp_sk(a)->write_seq == tcp_sk(b)->rcv_nxt && tcp_sk(b)->write_seq == tcp_sk(a)->rcv_nxt &&
	       a->sk_dport == inet_sk(b)->inet_sport;
}

/* Return true if all data written to the socket has been acknowledged. */
static inline bool end_is_acked(const struct sock *sk)
{
	const struct tcp_sock *tp = tcp_sk(sk);

	return tp->snd_una == tp->write_seq && inet_csk(sk)->icsk_ca_state == TCP_CA_Open;
}

/* Return true if neither socket has anything to send or retransmit. */
static inline bool ends_are_quiet(const struct sock *a, const struct sock *b)
{
	return end_is_open(a) && end_is_open(b) && ends_are_in_sync(a, b) && end_is_acked(a) &&
	       end_is_acked(b);
}

/*
 * Return true if the receive buffer is at most a quarter full. The window then need not shrink, and a
 * blocked writer can continue.
 */
static inline bool end_rcvbuf_is_low(const struct sock *sk)
{
	return atomic_read(&sk->sk_rmem_alloc) <= READ_ONCE(sk->sk_rcvbuf) >> 2;
}

/* Return the receive window that TCP would advertise; see __tcp_select_window(). */
u32 end_free_window(const struct sock *sk);
/* Set the receive window of `sk` to `window` bytes from rcv_nxt. The socket's spinlock must be held. */
void end_offer(struct sock *sk, u32 window);
/*
 * Update the send window of `to` as if it had received a segment from `from`. Both sockets must be locked
 * and satisfy ends_are_quiet().
 */
void ends_update_window(const struct sock *from, struct sock *to);

#endif
