/* SPDX-License-Identifier: GPL-2.0 */
/* Compatibility wrappers for TCP internals that differ between kernel versions. */
#ifndef SSI_COMPAT_TCP_H
#define SSI_COMPAT_TCP_H

#include <net/inet6_hashtables.h>
#include <net/inet_hashtables.h>
#include <net/tcp.h>

#ifndef TCP_ECN_OK /* replaced in 6.18 by ECN modes, of which RFC 3168 is one */
#define TCP_ECN_OK TCP_ECN_MODE_RFC3168
#endif

/*
 * Get the highest right edge of the receive window ever advertised, against which incoming segments are
 * checked. Returns false on older kernels, which track only the current window and forget how far they
 * shrank it when the buffer was full.
 */
static inline bool ssi_tcp_offered_end(const struct tcp_sock *tp, u32 *end)
{
#ifdef SSI_TCP_HAS_MWND
	*end = tp->rcv_mwnd_seq;
	return true;
#else
	return false;
#endif
}

/*
 * Set the highest advertised window edge. On kernels that do not track it, the current window must not be
 * enlarged instead: TCP would assume that it had advertised enough, and would send no window update when
 * space becomes free.
 */
static inline void ssi_tcp_set_offered_end(struct tcp_sock *tp, u32 end)
{
#ifdef SSI_TCP_HAS_MWND
	if (before(end, tp->rcv_wup + tp->rcv_wnd))
		end = tp->rcv_wup + tp->rcv_wnd;
	tp->rcv_mwnd_seq = end;
#endif
}

/*
 * Look up an established socket by namespace, addresses and ports. Newer kernels do not take the hashinfo
 * argument.
 */
#ifdef SSI_TCP_LOOKUP_WANTS_TABLE
#define ssi_tcp_lookup(net, ...) \
	__inet_lookup_established(net, (net)->ipv4.tcp_death_row.hashinfo, __VA_ARGS__)
#define ssi_tcp_lookup6(net, ...) \
	__inet6_lookup_established(net, (net)->ipv4.tcp_death_row.hashinfo, __VA_ARGS__)
#else
#define ssi_tcp_lookup(net, ...)  __inet_lookup_established(net, __VA_ARGS__)
#define ssi_tcp_lookup6(net, ...) __inet6_lookup_established(net, __VA_ARGS__)
#endif

/* Send an ACK now. Refresh the socket's clock by hand first, because tcp_mstamp_refresh() is not exported. */
static inline void ssi_tcp_send_ack(struct sock *sk)
{
	tcp_sk(sk)->tcp_clock_cache = tcp_clock_ns();
	tcp_sk(sk)->tcp_mstamp = div_u64(tcp_sk(sk)->tcp_clock_cache, NSEC_PER_USEC);
#ifdef SSI_TCP_ACK_HAS_FLAGS
	__tcp_send_ack(sk, tcp_sk(sk)->rcv_nxt, 0);
#else
	__tcp_send_ack(sk, tcp_sk(sk)->rcv_nxt);
#endif
}

/* Ask TCP to wake the writer when space becomes free. Since 7.4, TCP tests its own copy of the flag. */
static inline void ssi_set_nospace(struct sock *sk)
{
#ifdef SSI_HAS_SET_NOSPACE
	sk_set_nospace(sk);
#else
	set_bit(SOCK_NOSPACE, &sk->sk_socket->flags);
#endif
}

/* Initialize an hrtimer on CLOCK_MONOTONIC. */
static inline void ssi_hrtimer_setup(struct hrtimer *timer,
				     enum hrtimer_restart (*function)(struct hrtimer *),
				     enum hrtimer_mode mode)
{
#ifdef SSI_HAS_HRTIMER_SETUP
	hrtimer_setup(timer, function, CLOCK_MONOTONIC, mode);
#else
	hrtimer_init(timer, CLOCK_MONOTONIC, mode);
	timer->function = function;
#endif
}

#endif
