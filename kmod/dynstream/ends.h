/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The two sockets of a pair: their locks, their state and their windows.
 *
 * Nobody owns a socket here (lock_sock()), so nobody sleeps or waits for one who does.  A socket is changed under its spinlock while
 * nobody owns it, as by a segment that comes in; else the call is TCP's.  The second spinlock is only ever tried.
 */
#ifndef DYNSTREAM_ENDS_H
#define DYNSTREAM_ENDS_H

#include <net/tcp.h>
#include <net/transp_v6.h>

/* Bottom halves are off. */
static inline void ends_lock(struct sock *a, struct sock *b)
{
	bh_lock_sock(a);
	while (unlikely(!spin_trylock(&b->sk_lock.slock))) {
		bh_unlock_sock(a);
		swap(a, b);
		bh_lock_sock(a);
	}
}

/* No TLS, sockmap, user in the kernel, filter or timestamps: what a program turns on holds for its very next call, so this is asked at each. */
static inline bool end_is_bare(const struct sock *sk)
{
	const struct proto *prot = READ_ONCE(sk->sk_prot);

	return (prot == &tcp_prot || (IS_ENABLED(CONFIG_IPV6) && prot == &tcpv6_prot)) &&
	       !READ_ONCE(sk->sk_user_data) && !rcu_access_pointer(sk->sk_filter) &&
	       !READ_ONCE(sk->sk_tsflags) && !sock_flag(sk, SOCK_RCVTSTAMP);
}

/* Established both ways, without an error or urgent data, and nobody is at work on it. */
static inline bool end_is_open(const struct sock *sk)
{
	const struct tcp_sock *tp = tcp_sk(sk);

	return !sock_owned_by_user_nocheck(sk) && sk->sk_state == TCP_ESTABLISHED && !sk->sk_err &&
	       !sk->sk_shutdown && !tp->urg_data && !tp->repair;
}

/* They are each other's still, and each has got all that the other has written. */
static inline bool ends_are_level(const struct sock *a, const struct sock *b)
{
	return tcp_sk(a)->write_seq == tcp_sk(b)->rcv_nxt && tcp_sk(b)->write_seq == tcp_sk(a)->rcv_nxt &&
	       a->sk_dport == inet_sk(b)->inet_sport;
}

/* It knows that all has arrived. */
static inline bool end_is_acked(const struct sock *sk)
{
	const struct tcp_sock *tp = tcp_sk(sk);

	return tp->snd_una == tp->write_seq && inet_csk(sk)->icsk_ca_state == TCP_CA_Open;
}

/* Neither has anything to send, or to send again. */
static inline bool ends_are_quiet(const struct sock *a, const struct sock *b)
{
	return end_is_open(a) && end_is_open(b) && ends_are_level(a, b) && end_is_acked(a) && end_is_acked(b);
}

/* Little waits to be read: a window need not close, and a writer that waits for room has it. */
static inline bool end_has_little(const struct sock *sk)
{
	return atomic_read(&sk->sk_rmem_alloc) <= READ_ONCE(sk->sk_rcvbuf) >> 2;
}

/* What TCP would offer: see __tcp_select_window(). */
u32 end_free_window(const struct sock *sk);
/* The window of `sk` begins at what comes next, and is that large. Its spinlock is held. */
void end_offer(struct sock *sk, u32 window);
/* `to` hears of the window of `from`, as from a segment. Both are locked and quiet. */
void ends_tell_window(const struct sock *from, struct sock *to);

#endif
