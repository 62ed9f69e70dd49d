/* SPDX-License-Identifier: GPL-2.0 */
/* What newer kernels have changed in TCP. */
#ifndef SSI_COMPAT_TCP_H
#define SSI_COMPAT_TCP_H

#include <net/inet6_hashtables.h>
#include <net/inet_hashtables.h>
#include <net/tcp.h>

#ifndef TCP_ECN_OK /* "negotiated as RFC 3168 says", among others since 6.18 */
#define TCP_ECN_OK TCP_ECN_MODE_RFC3168
#endif

/*
 * What comes is judged by the furthest window that was offered.  Newer kernels keep its end; others have the present window
 * only, and know nothing of what they took back when a buffer was full.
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
 * Where it is not kept it must not be offered once more: who believes to have offered enough does not tell the peer when there is
 * room again.
 */
static inline void ssi_tcp_set_offered_end(struct tcp_sock *tp, u32 end)
{
#ifdef SSI_TCP_HAS_MWND
	if (before(end, tp->rcv_wup + tp->rcv_wnd))
		end = tp->rcv_wup + tp->rcv_wnd;
	tp->rcv_mwnd_seq = end;
#endif
}

/* Whose a segment is, by NET and its addresses and ports. Newer kernels find the table of connections themselves. */
#ifdef SSI_TCP_LOOKUP_WANTS_TABLE
#define ssi_tcp_lookup(net, ...) \
	__inet_lookup_established(net, (net)->ipv4.tcp_death_row.hashinfo, __VA_ARGS__)
#define ssi_tcp_lookup6(net, ...) \
	__inet6_lookup_established(net, (net)->ipv4.tcp_death_row.hashinfo, __VA_ARGS__)
#else
#define ssi_tcp_lookup(net, ...)  __inet_lookup_established(net, __VA_ARGS__)
#define ssi_tcp_lookup6(net, ...) __inet6_lookup_established(net, __VA_ARGS__)
#endif

/* What has come is acknowledged now, and with this time: tcp_mstamp_refresh() is not exported. */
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

/* Of CLOCK_MONOTONIC. */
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
