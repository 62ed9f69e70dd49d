// SPDX-License-Identifier: GPL-2.0
/*
 * Save one TCP connection to the file. All state is read under the socket's lock. The socket is then left
 * in repair mode, so closing it sends no FIN or RST.
 */
#include <linux/sockptr.h>
#include <linux/skbuff.h>
#include <net/mptcp.h>
#include <net/ipv6.h>
#include <net/tcp.h>

#include "../compat/tcp.h"
#include "conn.h"

#define EXPORTED \
	(TCPF_ESTABLISHED | TCPF_FIN_WAIT1 | TCPF_FIN_WAIT2 | TCPF_CLOSE_WAIT | TCPF_LAST_ACK | TCPF_CLOSING)
#define FIN_UNACKED  (TCPF_FIN_WAIT1 | TCPF_CLOSING | TCPF_LAST_ACK)
#define FIN_RECEIVED (TCPF_CLOSE_WAIT | TCPF_CLOSING | TCPF_LAST_ACK)

static bool in_state(const struct sock *sk, int states)
{
	return (1 << sk->sk_state) & states;
}

static bool has_signatures(const struct tcp_sock *tp)
{
	bool has = false;

#ifdef CONFIG_TCP_MD5SIG
	has |= !!rcu_access_pointer(tp->md5sig_info);
#endif
#ifdef CONFIG_TCP_AO
	has |= !!rcu_access_pointer(tp->ao_info);
#endif
	return has;
}

/* Return true if the program has unread data. A FIN also consumes a sequence number. */
static bool has_unread(const struct sock *sk)
{
	const struct tcp_sock *tp = tcp_sk(sk);

	return tp->rcv_nxt - tp->copied_seq > !!sock_flag(sk, SOCK_DONE);
}

/*
 * Return true if there is nothing to export. A socket that both sides have closed is in TCP_CLOSE but may
 * still have unread data. The data of a connection that was reset need not be preserved.
 */
static bool has_no_connection(const struct sock *sk)
{
	return in_state(sk, TCPF_LISTEN) || (in_state(sk, TCPF_CLOSE) && (sk->sk_err || !has_unread(sk)));
}

/* Return the reason why the socket cannot be exported, or NULL. */
static const char *export_blocker(const struct sock *sk)
{
	const struct tcp_sock *tp = tcp_sk(sk);

	if (in_state(sk, TCPF_CLOSE))
		return "closed, with data the program has not read";
	if (!in_state(sk, EXPORTED))
		return "the TCP handshake is in progress";
	if (tp->repair)
		return "the socket is in repair mode already";
	if (sk_is_mptcp(sk) || inet_csk(sk)->icsk_ulp_ops || has_signatures(tp))
		return "the socket uses MPTCP, a ULP, TCP MD5 or TCP-AO";
	if (READ_ONCE(sk->sk_user_data))
		return "the socket has a kernel user such as sockmap";
	if (tp->urg_data || before(tp->snd_una, tp->snd_up))
		return "the socket has urgent data pending";
	if (!skb_queue_empty_lockless(&sk->sk_error_queue))
		return "the socket's error queue is not empty";
	if (tp->fastopen_req || rcu_access_pointer(tp->fastopen_rsk))
		return "TCP Fast Open is in progress";
	return NULL;
}

/* ---- connection state ---- */
void conn_addresses(const struct sock *sk, struct ssi_conn_ident *id)
{
	struct in6_addr saddr, daddr;

	id->family = sk->sk_family;
	id->sport = inet_sk(sk)->inet_sport;
	id->dport = sk->sk_dport;
	ipv6_addr_set_v4mapped(sk->sk_rcv_saddr, &saddr);
	ipv6_addr_set_v4mapped(sk->sk_daddr, &daddr);
#if IS_ENABLED(CONFIG_IPV6)
	if (sk->sk_family == AF_INET6) {
		saddr = sk->sk_v6_rcv_saddr;
		daddr = sk->sk_v6_daddr;
	}
#endif
	memcpy(id->saddr, &saddr, sizeof(saddr));
	memcpy(id->daddr, &daddr, sizeof(daddr));
}

static int put_ident(const struct sock *sk, const struct conn_fd *fd, struct conn_file *f)
{
	struct ssi_conn_ident id = {.task = fd->task, .fd = fd->fd};

	conn_addresses(sk, &id);
	return conn_put(f, SSI_CONN_IDENT, &id, sizeof(id));
}

static int put_options(const struct sock *sk, struct conn_file *f)
{
	const struct tcp_sock *tp = tcp_sk(sk);
	const struct tcp_options_received *rx = &tp->rx_opt;
	struct ssi_conn_options o = {
		.mss_clamp = rx->mss_clamp,
		.user_mss = rx->user_mss,
	};

	if (rx->wscale_ok) {
		o.flags |= SSI_CONN_WSCALE;
		o.snd_wscale = rx->snd_wscale;
		o.rcv_wscale = rx->rcv_wscale;
	}
	if (rx->tstamp_ok) {
		o.flags |= SSI_CONN_TIMESTAMPS | (tp->tcp_usec_ts ? SSI_CONN_USEC : 0);
		o.tsval = tcp_clock_ts(tp->tcp_usec_ts) + tp->tsoffset;
		o.ts_recent = rx->ts_recent;
		o.ts_age = min_t(u64, (u32)((u32)ktime_get_seconds() - (u32)rx->ts_recent_stamp), S32_MAX);
	}
	if (rx->sack_ok)
		o.flags |= SSI_CONN_SACK;
	if (tp->ecn_flags & TCP_ECN_OK)
		o.flags |= SSI_CONN_ECN;
	return conn_put(f, SSI_CONN_OPTIONS, &o, sizeof(o));
}

static int put_path(const struct sock *sk, struct conn_file *f)
{
	const struct inet_connection_sock *icsk = inet_csk(sk);
	const struct tcp_sock *tp = tcp_sk(sk);
	struct ssi_conn_path p = {
		.srtt_us = tp->srtt_us,
		.mdev_us = tp->mdev_us,
		.mdev_max_us = tp->mdev_max_us,
		.rttvar_us = tp->rttvar_us,
		/* Exclude the backoff that built up while the peer's ACKs were held. */
		.rto_us = jiffies_to_usecs(icsk->icsk_backoff && tp->srtt_us ? __tcp_set_rto(tp)
									     : icsk->icsk_rto),
		.cwnd = tcp_snd_cwnd(tp),
		.ssthresh = tp->snd_ssthresh,
		.reordering = tp->reordering,
	};

	if (p.srtt_us)
		p.rtt_min_us = minmax_get(&tp->rtt_min);
	strscpy(p.congestion, icsk->icsk_ca_ops->name, sizeof(p.congestion));
	return conn_put(f, SSI_CONN_PATH, &p, sizeof(p));
}

static void read_ip(const struct sock *sk, struct ssi_conn_settings *s)
{
#if IS_ENABLED(CONFIG_IPV6)
	if (sk->sk_family == AF_INET6) {
		s->tos = inet6_sk(sk)->tclass;
		s->ttl = max_t(int, inet6_sk(sk)->hop_limit, 0);
		return;
	}
#endif
	s->tos = inet_sk(sk)->tos;
	s->ttl = max_t(int, inet_sk(sk)->uc_ttl, 0);
}

static int put_settings(const struct sock *sk, struct conn_file *f)
{
	const struct tcp_sock *tp = tcp_sk(sk);
	struct ssi_conn_settings s = {
		.sndbuf = sk->sk_sndbuf,
		.rcvbuf = sk->sk_rcvbuf,
		.window_clamp = tp->window_clamp,
		.rcv_ssthresh = tp->rcv_ssthresh,
		.rcvq_space = tp->rcvq_space.space,
		.keep_time = tp->keepalive_time / HZ,
		.keep_intvl = tp->keepalive_intvl / HZ,
		.keep_probes = tp->keepalive_probes,
		.user_timeout = inet_csk(sk)->icsk_user_timeout,
		.linger2 = tp->linger2 < 0 ? -1 : tp->linger2 / HZ,
		.notsent_lowat = tp->notsent_lowat,
	};

	if (sk->sk_userlocks & SOCK_SNDBUF_LOCK)
		s.flags |= SSI_CONN_SNDBUF_LOCK;
	if (sk->sk_userlocks & SOCK_RCVBUF_LOCK)
		s.flags |= SSI_CONN_RCVBUF_LOCK;
	if (tp->nonagle & TCP_NAGLE_OFF)
		s.flags |= SSI_CONN_NODELAY;
	if (tp->nonagle & TCP_NAGLE_CORK)
		s.flags |= SSI_CONN_CORK;
	if (conn_plain(sk))
		s.flags |= SSI_CONN_PLAIN;
	read_ip(sk, &s);
	return conn_put(f, SSI_CONN_SETTINGS, &s, sizeof(s));
}

/* ---- queued data ---- */
struct queue {
	u32 seq; /* sequence number of the first byte */
	u32 len;
	bool fin; /* a FIN follows the last byte */
};

/* Append the segment's bytes from q->seq + *done onwards to the buffer at `to`. */
static int copy_segment(struct sk_buff *skb, const struct queue *q, u8 *to, u32 *done)
{
	const struct tcp_skb_cb *cb = TCP_SKB_CB(skb);
	u32 from = q->seq + *done, data = cb->seq + !!(cb->tcp_flags & TCPHDR_SYN);
	u32 skip = from - data, n;

	if (after(data, from))
		return -EIO; /* gap in the sequence space */
	if (skip >= skb->len)
		return 0;
	n = min(skb->len - skip, q->len - *done);
	if (skb_zcopy(skb) || skb_copy_bits(skb, skip, to + *done, n))
		return -EOPNOTSUPP;
	*done += n;
	return 0;
}

/* Save one of the socket's skb queues. The socket must be locked. */
static int put_list(struct sk_buff_head *list, u16 type, const struct queue *q, struct conn_file *f)
{
	struct sk_buff *skb;
	u32 done = 0;
	int err = 0;
	u8 *to;

	if (!q->len)
		return 0;
	to = conn_put_room(f, type, q->len);
	if (!to)
		return -ENOMEM;
	skb_queue_walk(list, skb)
	{
		err = copy_segment(skb, q, to, &done);
		if (err || done == q->len)
			break;
	}
	return err ?: (done == q->len ? 0 : -EIO);
}

static int put_sent(struct sock *sk, const struct queue *q, struct conn_file *f)
{
	struct sk_buff *skb = tcp_rtx_queue_head(sk);
	u32 done = 0;
	int err = 0;
	u8 *to;

	if (!q->len)
		return 0;
	to = conn_put_room(f, SSI_CONN_SENT, q->len);
	if (!to)
		return -ENOMEM;
	skb_rbtree_walk_from(skb)
	{
		err = copy_segment(skb, q, to, &done);
		if (err || done == q->len)
			break;
	}
	return err ?: (done == q->len ? 0 : -EIO);
}

static bool ends_with_fin(const struct sk_buff *skb)
{
	return skb && TCP_SKB_CB(skb)->tcp_flags & TCPHDR_FIN;
}

/* Compute the range of each queue, excluding the sequence number that a FIN consumes. */
static void measure_queues(struct sock *sk, struct queue *received, struct queue *sent, struct queue *unsent)
{
	const struct tcp_sock *tp = tcp_sk(sk);

	*received = (struct queue){.seq = tp->copied_seq, .len = tp->rcv_nxt - tp->copied_seq};
	if (in_state(sk, FIN_RECEIVED) && received->len) {
		received->len--;
		received->fin = true;
	}
	*sent = (struct queue){.seq = tp->snd_una, .len = tp->snd_nxt - tp->snd_una};
	*unsent = (struct queue){.seq = tp->snd_nxt, .len = tp->write_seq - tp->snd_nxt};
	if (!in_state(sk, FIN_UNACKED))
		return;
	unsent->fin = ends_with_fin(skb_peek_tail(&sk->sk_write_queue));
	sent->fin = !unsent->fin;
	if (unsent->fin)
		unsent->len -= !!unsent->len;
	else
		sent->len -= !!sent->len;
}

static int put_stream(struct sock *sk, struct conn_file *f)
{
	const struct tcp_sock *tp = tcp_sk(sk);
	struct queue received, sent, unsent;
	struct ssi_conn_stream s;
	u64 all;

	measure_queues(sk, &received, &sent, &unsent);
	all = (u64)sent.len + unsent.len;
	if (received.len > SSI_CONN_QUEUE_MAX || all > SSI_CONN_QUEUE_MAX)
		return -EMSGSIZE;
	s = (struct ssi_conn_stream){
		.state = sk->sk_state,
		.rcv_seq = received.seq,
		.snd_seq = sent.seq,
		.snd_wl1 = tp->snd_wl1,
		.snd_wnd = tp->snd_wnd,
		.max_window = tp->max_window,
		.rcv_wnd = tp->rcv_wnd,
		.rcv_wup = tp->rcv_wup,
	};
	if (ssi_tcp_offered_end(tp, &s.rcv_end))
		s.flags |= SSI_CONN_OFFERED;
	if (sent.fin || sk->sk_state == TCP_FIN_WAIT2)
		s.flags |= SSI_CONN_FIN_SENT;
	if (in_state(sk, FIN_RECEIVED) && !received.fin)
		s.flags |= SSI_CONN_EOF_READ;
	if (!in_state(sk, FIN_RECEIVED) && sk->sk_shutdown & RCV_SHUTDOWN)
		s.flags |= SSI_CONN_READ_END;
	return conn_put(f, SSI_CONN_STREAM, &s, sizeof(s)) ?: put_list(&sk->sk_receive_queue, SSI_CONN_RECEIVED, &received, f) ?:
	       put_sent(sk, &sent, f) ?: put_list(&sk->sk_write_queue, SSI_CONN_UNSENT, &unsent, f);
}

/* ---- exporting a socket ---- */
static int put_connection(struct sock *sk, const struct conn_fd *fd, struct conn_file *f)
{
	size_t at;
	int err;

	sock_owned_by_me(sk);
	err = conn_put_begin(f, SSI_CONN_CONNECTION, &at) ?: put_ident(sk, fd, f) ?: put_options(sk, f) ?:
	      put_path(sk, f) ?: put_settings(sk, f) ?: put_stream(sk, f);
	if (!err)
		conn_put_end(f, at);
	return err;
}

static const char *export_error_text(int err)
{
	switch (err) {
	case -EMSGSIZE:
		return "the socket has too much queued data";
	case -EOPNOTSUPP:
		return "the socket has zero-copy data queued";
	case -EIO:
		return "the queues do not match the sequence numbers";
	}
	return "out of memory";
}

int conn_try_one(struct sock *sk, const char **why)
{
	int ret = 0;

	lock_sock(sk);
	if (!sock_flag(sk, SOCK_DEAD) && !has_no_connection(sk)) {
		*why = export_blocker(sk);
		ret = *why ? -EOPNOTSUPP : 1;
	}
	release_sock(sk);
	return ret;
}

/*
 * A full send window is an ordinary state of TCP, which TCP_REPAIR_WINDOW can also produce. Header prediction
 * assumes that snd_wnd is what the peer last advertised, so it is turned off until TCP has seen a segment.
 */
u32 conn_close_window(struct tcp_sock *tp)
{
	const u32 end = tcp_wnd_end(tp);

	tp->snd_wnd = min(tp->snd_wnd, tp->snd_nxt - tp->snd_una);
	tp->pred_flags = 0;
	return end;
}

/* An ACK may have opened the window further. No peer has offered more than max_window. */
void conn_open_window(struct tcp_sock *tp, u32 end)
{
	if (!after(end, tcp_wnd_end(tp)) || end - tp->snd_una > tp->max_window)
		return;
	tp->snd_wnd = end - tp->snd_una;
	tp->pred_flags = 0;
}

/*
 * The socket will receive no more ACKs. Stop its timers, or it would time out and reset the connection that
 * continues on another node. It must also not send data that the file records as unsent. Repair mode does
 * not prevent that, because TX completion and the pacing timer still trigger transmission, so close the
 * send window. Its end is kept for conn_run_one() in urg_seq, which TCP reads only if there is urgent data.
 * Such a socket is not exported.
 */
void conn_silence(struct sock *sk)
{
	struct tcp_sock *tp = tcp_sk(sk);

	tp->repair = 1;
	tp->repair_queue = TCP_NO_QUEUE;
	WRITE_ONCE(tp->urg_seq, conn_close_window(tp));
	inet_csk_clear_xmit_timer(sk, ICSK_TIME_RETRANS);
	sk->sk_prot->keepalive(sk, 0);
}

int conn_export_one(struct sock *sk, const struct conn_fd *fd, struct conn_file *f, const char **why)
{
	int ret = 0;

	lock_sock(sk);
	if (!has_no_connection(sk)) {
		*why = export_blocker(sk);
		ret = *why ? -EOPNOTSUPP : put_connection(sk, fd, f);
		if (ret && !*why)
			*why = export_error_text(ret);
		if (!ret) {
			conn_silence(sk);
			ret = 1;
		}
	}
	release_sock(sk);
	return ret;
}
