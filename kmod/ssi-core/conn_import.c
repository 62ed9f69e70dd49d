// SPDX-License-Identifier: GPL-2.0
/*
 * Restore one TCP connection from the file into a new socket. This uses TCP repair mode from
 * inside the kernel: bind, connect, and then set the options, queues, FIN state and path metrics without
 * releasing the socket's lock.
 *
 * Binding and connecting take most of the time, and need only the addresses and sequence numbers. User space
 * may therefore have done both in repair mode while it waited for the file. Such a socket is "prepared".
 *
 * The file's contents are validated before the socket is touched.
 */
#include <linux/inet.h>
#include <net/inet_common.h>
#include <net/ipv6.h>
#include <net/tcp.h>

#include "../compat/sockaddr.h"
#include "../compat/tcp.h"
#include "conn.h"

#define CONN_WINDOW_MAX	    (65535u << TCP_MAX_WSCALE)
#define CONN_BUF_MIN	    2048u
#define CONN_BUF_MAX	    (1u << 30)
#define CONN_TIME_MAX	    32767u /* maximum of the keepalive options, in seconds */
#define CONN_CWND_MAX	    (1u << 20)
#define CONN_USEC_MAX	    (1u << 30)
#define CONN_REORDERING_MAX 1000u

struct bytes {
	const u8 *data;
	u32 len;
};

struct connection {
	struct ssi_conn_ident id;
	struct ssi_conn_stream stream;
	struct ssi_conn_options options;
	struct ssi_conn_path path;
	struct ssi_conn_settings settings;
	struct bytes received, sent, unsent;
};

/* ---- parsing and validation ---- */
static int parse(struct connection *c, struct conn_part outer)
{
	struct conn_part p;
	u32 seen = 0;
	int err;

	while (conn_next_nested(&outer, &p, &err)) {
		if (p.type < __SSI_CONN_TYPES)
			seen |= BIT(p.type);
		switch (p.type) {
		case SSI_CONN_IDENT:
			conn_read(&c->id, sizeof(c->id), &p);
			break;
		case SSI_CONN_STREAM:
			conn_read(&c->stream, sizeof(c->stream), &p);
			break;
		case SSI_CONN_OPTIONS:
			conn_read(&c->options, sizeof(c->options), &p);
			break;
		case SSI_CONN_PATH:
			conn_read(&c->path, sizeof(c->path), &p);
			break;
		case SSI_CONN_SETTINGS:
			conn_read(&c->settings, sizeof(c->settings), &p);
			break;
		case SSI_CONN_RECEIVED:
			c->received = (struct bytes){p.data, p.len};
			break;
		case SSI_CONN_SENT:
			c->sent = (struct bytes){p.data, p.len};
			break;
		case SSI_CONN_UNSENT:
			c->unsent = (struct bytes){p.data, p.len};
			break;
		default:
			if (p.flags & SSI_CONN_NEEDED)
				return -EPROTONOSUPPORT;
		}
	}
	if (err)
		return err;
	return seen & BIT(SSI_CONN_IDENT) && seen & BIT(SSI_CONN_STREAM) && seen & BIT(SSI_CONN_OPTIONS)
		       ? 0
		       : -EINVAL;
}

int conn_ident(struct ssi_conn_ident *id, struct conn_part outer)
{
	struct conn_part p;
	int err;

	while (conn_next_nested(&outer, &p, &err)) {
		if (p.type != SSI_CONN_IDENT)
			continue;
		conn_read(id, sizeof(*id), &p);
		return 0;
	}
	return err ?: -EINVAL;
}

static bool lies_between(u32 value, u32 min, u32 max)
{
	return value >= min && value <= max;
}

static bool fits_or_default(u32 value, u32 min, u32 max)
{
	return !value || lies_between(value, min, max);
}

static bool is_state(const struct connection *c, int states)
{
	return c->stream.state < TCP_MAX_STATES && (1 << c->stream.state) & states;
}

static bool has_local_fin(const struct connection *c)
{
	return is_state(c, TCPF_FIN_WAIT1 | TCPF_CLOSING | TCPF_LAST_ACK);
}

static bool has_peer_fin(const struct connection *c)
{
	return is_state(c, TCPF_CLOSE_WAIT | TCPF_CLOSING | TCPF_LAST_ACK);
}

/*
 * Check the sequence state for consistency. For example, no unsent data can remain once the FIN has been
 * sent.
 */
static bool stream_is_valid(const struct connection *c)
{
	const struct ssi_conn_stream *s = &c->stream;
	u32 rcv_nxt = s->rcv_seq + c->received.len;

	if (!is_state(c, TCPF_ESTABLISHED | TCPF_FIN_WAIT1 | TCPF_FIN_WAIT2 | TCPF_CLOSE_WAIT |
				 TCPF_LAST_ACK | TCPF_CLOSING))
		return false;
	if (c->received.len > SSI_CONN_QUEUE_MAX || (u64)c->sent.len + c->unsent.len > SSI_CONN_QUEUE_MAX)
		return false;
	if (is_state(c, TCPF_FIN_WAIT2) && (c->sent.len || c->unsent.len))
		return false;
	if (has_local_fin(c) && s->flags & SSI_CONN_FIN_SENT && c->unsent.len)
		return false;
	if (s->flags & SSI_CONN_EOF_READ && c->received.len)
		return false;
	if (s->snd_wnd > s->max_window || s->max_window > CONN_WINDOW_MAX || s->rcv_wnd > CONN_WINDOW_MAX)
		return false;
	/* If the FIN was read, rcv_seq already includes it. */
	rcv_nxt += has_peer_fin(c) && !(s->flags & SSI_CONN_EOF_READ);
	return !after(s->rcv_wup, rcv_nxt) && !after(rcv_nxt, s->rcv_wup + CONN_WINDOW_MAX) &&
	       !after(s->snd_wl1, rcv_nxt + CONN_WINDOW_MAX); /* the window may have closed since then */
}

static bool options_are_valid(const struct ssi_conn_options *o)
{
	return o->snd_wscale <= TCP_MAX_WSCALE && o->rcv_wscale <= TCP_MAX_WSCALE && o->mss_clamp &&
	       fits_or_default(o->user_mss, TCP_MIN_MSS, MAX_TCP_WINDOW) && o->ts_age <= S32_MAX;
}

static bool settings_are_valid(const struct ssi_conn_settings *s)
{
	return fits_or_default(s->sndbuf, CONN_BUF_MIN, INT_MAX) &&
	       fits_or_default(s->rcvbuf, CONN_BUF_MIN, INT_MAX) && s->keep_time <= CONN_TIME_MAX &&
	       s->keep_intvl <= CONN_TIME_MAX && s->keep_probes <= 127 && s->user_timeout <= S32_MAX &&
	       s->linger2 >= -1 && s->linger2 <= TCP_FIN_TIMEOUT_MAX / HZ;
}

static u32 bounded(u32 value, u32 max)
{
	return min(value, max);
}

/*
 * Clamp the measured values instead of rejecting them. The peer can influence them, so rejecting them would
 * let a peer block the migration.
 */
static void clamp_metrics(struct ssi_conn_path *p, struct ssi_conn_settings *s)
{
	p->srtt_us = bounded(p->srtt_us, CONN_USEC_MAX);
	p->mdev_us = bounded(p->mdev_us, CONN_USEC_MAX);
	p->mdev_max_us = bounded(p->mdev_max_us, CONN_USEC_MAX);
	p->rttvar_us = bounded(p->rttvar_us, CONN_USEC_MAX);
	p->rtt_min_us = bounded(p->rtt_min_us, CONN_USEC_MAX);
	p->rto_us = bounded(p->rto_us, jiffies_to_usecs(TCP_RTO_MAX));
	p->cwnd = bounded(p->cwnd, CONN_CWND_MAX);
	p->ssthresh = p->ssthresh ? clamp_t(u32, p->ssthresh, 2, TCP_INFINITE_SSTHRESH) : 0;
	p->reordering = bounded(p->reordering, CONN_REORDERING_MAX);
	p->congestion[sizeof(p->congestion) - 1] = 0;
	s->sndbuf = bounded(s->sndbuf, CONN_BUF_MAX);
	s->rcvbuf = bounded(s->rcvbuf, CONN_BUF_MAX);
	s->window_clamp = bounded(s->window_clamp, CONN_WINDOW_MAX);
	s->rcv_ssthresh = bounded(s->rcv_ssthresh, CONN_WINDOW_MAX);
	s->rcvq_space = bounded(s->rcvq_space, CONN_WINDOW_MAX);
}

static const char *validate_connection(const struct connection *c)
{
	if (!c->id.sport || !c->id.dport)
		return "the saved connection has no ports";
	if (!stream_is_valid(c))
		return "the saved state or sequence numbers are invalid";
	if (!options_are_valid(&c->options))
		return "the saved TCP options are invalid";
	if (!settings_are_valid(&c->settings))
		return "the saved socket settings are invalid";
	return NULL;
}

/* ---- addresses ---- */
static int make_addr(struct sockaddr_storage *to, const struct sock *sk, const u8 addr[16], __be16 port)
{
	struct sockaddr_in *sin = (void *)to;
	struct sockaddr_in6 *sin6 = (void *)to;
	struct in6_addr in6;

	memcpy(&in6, addr, sizeof(in6));
	memset(to, 0, sizeof(*to));
	if (sk->sk_family == AF_INET6) {
		sin6->sin6_family = AF_INET6;
		sin6->sin6_addr = in6;
		sin6->sin6_port = port;
		sin6->sin6_scope_id = sk->sk_bound_dev_if;
		return sizeof(*sin6);
	}
	sin->sin_family = AF_INET;
	sin->sin_addr.s_addr = in6.s6_addr32[3];
	sin->sin_port = port;
	return sizeof(*sin);
}

static bool family_fits(const struct sock *sk, const struct ssi_conn_ident *id)
{
	struct in6_addr saddr, daddr;

	memcpy(&saddr, id->saddr, sizeof(saddr));
	memcpy(&daddr, id->daddr, sizeof(daddr));
	return sk->sk_family == id->family && ipv6_addr_v4mapped(&saddr) == ipv6_addr_v4mapped(&daddr) &&
	       (sk->sk_family == AF_INET6 || ipv6_addr_v4mapped(&daddr));
}

/* ---- socket state, set with the socket locked ---- */
/*
 * Only a socket that was connected in repair mode is established without having exchanged a segment. An
 * earlier import has set bytes_acked.
 */
static bool is_prepared(const struct sock *sk, const struct ssi_conn_ident *id)
{
	const struct tcp_sock *tp = tcp_sk(sk);
	struct ssi_conn_ident is = *id;

	if (sk->sk_state != TCP_ESTABLISHED || !tp->repair || tp->segs_in || tp->segs_out ||
	    tp->bytes_acked || tp->write_seq != tp->snd_una || tp->rcv_nxt != tp->copied_seq)
		return false;
	conn_addresses(sk, &is);
	return !memcmp(&is, id, sizeof(is));
}

static bool starts_at(const struct sock *sk, const struct ssi_conn_stream *s)
{
	return tcp_sk(sk)->snd_una == s->snd_seq && tcp_sk(sk)->copied_seq == s->rcv_seq;
}

static const char *check_socket(const struct socket *sock, const struct ssi_conn_ident *id)
{
	const struct sock *sk = sock->sk;

	if ((sock->state != SS_UNCONNECTED || sk->sk_state != TCP_CLOSE) && !is_prepared(sk, id))
		return "the socket has a connection already";
	if (inet_csk(sk)->icsk_ulp_ops || READ_ONCE(sk->sk_user_data) || tcp_sk(sk)->fastopen_connect)
		return "the socket uses a ULP, sockmap or Fast Open";
	if (!family_fits(sk, id))
		return "the socket belongs to another family";
	return NULL;
}

static void set_ip(struct sock *sk, const struct ssi_conn_settings *s)
{
#if IS_ENABLED(CONFIG_IPV6)
	if (sk->sk_family == AF_INET6) {
		inet6_sk(sk)->tclass = s->tos & ~INET_ECN_MASK;
		if (s->ttl)
			inet6_sk(sk)->hop_limit = s->ttl;
	}
#endif
	if (sk->sk_family == AF_INET) {
		WRITE_ONCE(inet_sk(sk)->tos, s->tos & ~INET_ECN_MASK);
		if (s->ttl)
			WRITE_ONCE(inet_sk(sk)->uc_ttl, s->ttl);
	}
}

/* Enter repair mode and set the sequence numbers that connect() will start from. */
static void begin_repair(struct sock *sk, const struct connection *c)
{
	struct tcp_sock *tp = tcp_sk(sk);

	tp->repair = 1;
	tp->repair_queue = TCP_NO_QUEUE;
	WRITE_ONCE(tp->write_seq, c->stream.snd_seq);
	WRITE_ONCE(tp->rcv_nxt, c->stream.rcv_seq);
	WRITE_ONCE(tp->copied_seq, c->stream.rcv_seq);
	WRITE_ONCE(sk->sk_shutdown, 0);
	/* Set ECN before congestion control is initialized, because some algorithms require it. */
	if (c->options.flags & SSI_CONN_ECN)
		tp->ecn_flags |= TCP_ECN_OK;
	set_ip(sk, &c->settings);
}

static void end_repair(struct sock *sk)
{
	tcp_sk(sk)->repair = 0;
	tcp_sk(sk)->repair_queue = TCP_NO_QUEUE;
}

static void set_options(struct sock *sk, const struct ssi_conn_options *o)
{
	struct tcp_options_received *rx = &tcp_sk(sk)->rx_opt;
	struct inet_connection_sock *icsk = inet_csk(sk);
	const struct dst_entry *dst = __sk_dst_get(sk);
	struct tcp_sock *tp = tcp_sk(sk);

	rx->wscale_ok = !!(o->flags & SSI_CONN_WSCALE);
	rx->snd_wscale = rx->wscale_ok ? o->snd_wscale : 0;
	rx->rcv_wscale = rx->wscale_ok ? o->rcv_wscale : 0;
	rx->sack_ok = o->flags & SSI_CONN_SACK ? TCP_SACK_SEEN : 0;
	rx->tstamp_ok = !!(o->flags & SSI_CONN_TIMESTAMPS);
	tp->tcp_header_len = sizeof(struct tcphdr) + (rx->tstamp_ok ? TCPOLEN_TSTAMP_ALIGNED : 0);
	if (rx->tstamp_ok) {
		tp->tcp_usec_ts = !!(o->flags & SSI_CONN_USEC);
		WRITE_ONCE(tp->tsoffset, o->tsval - tcp_clock_ts(tp->tcp_usec_ts));
		rx->ts_recent = o->ts_recent;
		rx->ts_recent_stamp = o->ts_recent ? (u32)ktime_get_seconds() - o->ts_age : 0;
	}
	if (o->user_mss)
		rx->user_mss = o->user_mss;
	rx->mss_clamp = o->mss_clamp;
	icsk->icsk_mtup.search_high =
		o->mss_clamp + sizeof(struct tcphdr) + icsk->icsk_af_ops->net_header_len;
	tp->pred_flags = 0;
	/*
	 * Recompute the MSS. connect() did not know the peer's MSS and used the minimum. The peer's window
	 * also limits it.
	 */
	if (dst)
		icsk->icsk_sync_mss(sk, dst_mtu(dst));
}

/*
 * Return the highest advertised window edge. If the source kernel did not track it, a full buffer may have
 * closed the window after the peer had sent into it. In that case use the buffer size, which no window
 * exceeded.
 */
static u32 offered_end(const struct ssi_conn_stream *s, const struct ssi_conn_settings *settings)
{
	if (s->flags & SSI_CONN_OFFERED && !after(s->rcv_end, s->rcv_wup + CONN_WINDOW_MAX))
		return s->rcv_end;
	return s->rcv_wup + (s->rcv_wnd ?: min(settings->rcvbuf, CONN_WINDOW_MAX));
}

static void set_windows(struct sock *sk, const struct ssi_conn_stream *s,
			const struct ssi_conn_settings *settings)
{
	struct tcp_sock *tp = tcp_sk(sk);

	tp->snd_wl1 = s->snd_wl1;
	tp->snd_wnd = s->snd_wnd;
	tp->max_window = s->max_window;
	tp->bytes_acked = s->max_window; /* TCP accepts old ACKs only up to bytes_acked behind snd_una */
	tp->rcv_wnd = s->rcv_wnd;
	tp->rcv_wup = s->rcv_wup;
	ssi_tcp_set_offered_end(tp, offered_end(s, settings));
}

static void set_settings(struct sock *sk, const struct ssi_conn_settings *s)
{
	struct tcp_sock *tp = tcp_sk(sk);

	if (s->sndbuf)
		WRITE_ONCE(sk->sk_sndbuf, s->sndbuf);
	if (s->rcvbuf)
		WRITE_ONCE(sk->sk_rcvbuf, s->rcvbuf);
	sk->sk_userlocks &= ~(SOCK_SNDBUF_LOCK | SOCK_RCVBUF_LOCK);
	sk->sk_userlocks |= (s->flags & SSI_CONN_SNDBUF_LOCK ? SOCK_SNDBUF_LOCK : 0) |
			    (s->flags & SSI_CONN_RCVBUF_LOCK ? SOCK_RCVBUF_LOCK : 0);
	if (s->window_clamp)
		WRITE_ONCE(tp->window_clamp, s->window_clamp);
	if (s->rcv_ssthresh)
		tp->rcv_ssthresh = min(s->rcv_ssthresh, tp->window_clamp);
	if (s->rcvq_space)
		tp->rcvq_space.space = s->rcvq_space;
	WRITE_ONCE(tp->keepalive_time, s->keep_time * HZ);
	WRITE_ONCE(tp->keepalive_intvl, s->keep_intvl * HZ);
	WRITE_ONCE(tp->keepalive_probes, s->keep_probes);
	WRITE_ONCE(inet_csk(sk)->icsk_user_timeout, s->user_timeout);
	WRITE_ONCE(tp->linger2, s->linger2 < 0 ? -1 : s->linger2 * HZ);
	WRITE_ONCE(tp->notsent_lowat, s->notsent_lowat);
	tp->nonagle = (s->flags & SSI_CONN_NODELAY ? TCP_NAGLE_OFF : 0) |
		      (s->flags & SSI_CONN_CORK ? TCP_NAGLE_CORK : 0);
}

static void set_path(struct sock *sk, const struct ssi_conn_path *p)
{
	struct inet_connection_sock *icsk = inet_csk(sk);
	struct tcp_sock *tp = tcp_sk(sk);

	if (p->srtt_us) {
		WRITE_ONCE(tp->srtt_us, p->srtt_us);
		tp->mdev_us = p->mdev_us;
		tp->mdev_max_us = p->mdev_max_us;
		tp->rttvar_us = p->rttvar_us;
		tp->rtt_seq = tp->snd_nxt;
		if (p->rtt_min_us)
			minmax_reset(&tp->rtt_min, tcp_jiffies32, p->rtt_min_us);
	}
	if (p->rto_us)
		icsk->icsk_rto = max_t(u32, usecs_to_jiffies(p->rto_us), 1);
	if (p->cwnd)
		tcp_snd_cwnd_set(tp, p->cwnd);
	if (p->ssthresh)
		tp->snd_ssthresh = p->ssthresh;
	if (p->reordering)
		tp->reordering = p->reordering;
}

/* ---- queues ---- */
/*
 * Charge memory for `len` more bytes. tcp_mem may be exhausted here, as it may have been on the source
 * node. The kernel always grants the charge to a socket whose send buffer is full, so shrink the buffer
 * temporarily. An extra eighth covers the overhead of large segments. The small segments for a peer with a
 * small window need more; then only part of the data is queued and this function is called again.
 */
static void reserve(struct sock *sk, size_t len)
{
	WRITE_ONCE(sk->sk_sndbuf, SOCK_MIN_SNDBUF);
	sk_wmem_schedule(sk, (int)(len + len / 8 + SOCK_MIN_SNDBUF + 2 * PAGE_SIZE));
	/* restore the value from fill_queues(), which the kernel may have changed */
	WRITE_ONCE(sk->sk_sndbuf, CONN_BUF_MAX);
}

static int put_bytes(struct sock *sk, const struct bytes *bytes)
{
	struct msghdr msg = {.msg_flags = MSG_DONTWAIT};
	struct kvec vec = {.iov_base = (void *)bytes->data, .iov_len = bytes->len};
	int n;

	iov_iter_kvec(&msg.msg_iter, ITER_SOURCE, &vec, 1, bytes->len);
	while (msg_data_left(&msg)) {
		reserve(sk, msg_data_left(&msg));
		n = tcp_sendmsg_locked(sk, &msg, msg_data_left(&msg));
		if (n <= 0)
			return n ?: -ENOBUFS;
	}
	return 0;
}

static int put_queue(struct sock *sk, int queue, const struct bytes *bytes)
{
	int err;

	tcp_sk(sk)->repair_queue = queue;
	err = put_bytes(sk, bytes);
	tcp_sk(sk)->repair_queue = TCP_NO_QUEUE;
	return err;
}

static void queue_fin(struct sock *sk)
{
	WRITE_ONCE(sk->sk_shutdown, sk->sk_shutdown | SEND_SHUTDOWN);
	sk->sk_prot->shutdown(sk, SEND_SHUTDOWN);
}

/* Queue data in repair mode, so that the socket treats it as already sent. */
static int queue_sent(struct sock *sk, const struct connection *c)
{
	int err = put_queue(sk, TCP_SEND_QUEUE, &c->sent);

	if (!err && has_local_fin(c) && c->stream.flags & SSI_CONN_FIN_SENT) {
		tcp_sk(sk)->repair_queue = TCP_SEND_QUEUE;
		queue_fin(sk);
		tcp_sk(sk)->repair_queue = TCP_NO_QUEUE;
	}
	return err;
}

/* Queue data like a normal write, with a closed send window so that nothing is transmitted. */
static int queue_unsent(struct sock *sk, const struct connection *c)
{
	struct tcp_sock *tp = tcp_sk(sk);
	const u32 window_end = conn_close_window(tp);
	int err;

	tp->repair = 0;
	err = put_bytes(sk, &c->unsent);
	if (!err && has_local_fin(c) && !(c->stream.flags & SSI_CONN_FIN_SENT))
		queue_fin(sk);
	conn_open_window(tp, window_end);
	tp->repair = 1;
	return err;
}

static int fill_queues(struct sock *sk, const struct connection *c)
{
	int sndbuf = sk->sk_sndbuf, rcvbuf = sk->sk_rcvbuf, err;
	u32 lowat = tcp_sk(sk)->notsent_lowat;

	/* The data fitted on the source node, so lift the buffer limits while it is queued. */
	sk->sk_sndbuf = sk->sk_rcvbuf = CONN_BUF_MAX;
	WRITE_ONCE(tcp_sk(sk)->notsent_lowat, U32_MAX);
	err = put_queue(sk, TCP_RECV_QUEUE, &c->received) ?: queue_sent(sk, c) ?: queue_unsent(sk, c);
	WRITE_ONCE(sk->sk_sndbuf, sndbuf);
	WRITE_ONCE(sk->sk_rcvbuf, rcvbuf);
	WRITE_ONCE(tcp_sk(sk)->notsent_lowat, lowat);
	sk_mem_reclaim(sk);
	return err;
}

/* Like tcp_set_state(), which newer kernels do not export, but without notifying sockops programs. */
static void set_state(struct sock *sk, int state)
{
	if (sk->sk_state == TCP_ESTABLISHED && state != TCP_CLOSE_WAIT)
		TCP_DEC_STATS(sock_net(sk), TCP_MIB_CURRESTAB);
	inet_sk_set_state(sk, state);
}

static void half_close(struct sock *sk, const struct connection *c)
{
	struct tcp_sock *tp = tcp_sk(sk);

	if (has_peer_fin(c)) {
		if (!(c->stream.flags & SSI_CONN_EOF_READ))
			WRITE_ONCE(tp->rcv_nxt, tp->rcv_nxt + 1);
		WRITE_ONCE(sk->sk_shutdown, sk->sk_shutdown | RCV_SHUTDOWN);
		sock_set_flag(sk, SOCK_DONE);
	}
	if (c->stream.flags & SSI_CONN_READ_END)
		WRITE_ONCE(sk->sk_shutdown, sk->sk_shutdown | RCV_SHUTDOWN);
	if (is_state(c, TCPF_FIN_WAIT2))
		WRITE_ONCE(sk->sk_shutdown, sk->sk_shutdown | SEND_SHUTDOWN);
	if (sk->sk_state != c->stream.state)
		set_state(sk, c->stream.state);
}

/* ---- restoring a socket ---- */
static int establish(struct socket *sock, const struct connection *c)
{
	struct sockaddr_storage to;
	int len = make_addr(&to, sock->sk, c->id.daddr, c->id.dport);
	int err = __inet_stream_connect(sock, (struct ssi_sockaddr *)&to, len, O_NONBLOCK, 0);

	return err ?: (sock->sk->sk_state == TCP_ESTABLISHED ? 0 : -EPROTO);
}

/* This sends no packet in repair mode, and the socket stays bound. */
static void disconnect(struct socket *sock)
{
	sock->sk->sk_prot->disconnect(sock->sk, 0);
	sock->state = SS_UNCONNECTED;
}

static int restore_connection(struct socket *sock, const struct connection *c, const char **why)
{
	struct sock *sk = sock->sk;
	int err;

	sock_owned_by_me(sk);
	err = sk->sk_state == TCP_ESTABLISHED ? 0 : establish(sock, c);
	if (err) {
		*why = err == -EADDRNOTAVAIL ? "the connection already exists on this node"
					     : "cannot connect; check the route to the peer";
		return err;
	}
	set_windows(sk, &c->stream, &c->settings);
	set_options(sk, &c->options);
	set_settings(sk, &c->settings);
	err = fill_queues(sk, c);
	if (err) {
		*why = "out of memory for the queued data";
		disconnect(sock);
		return err;
	}
	half_close(sk, c);
	set_path(sk, &c->path);
	conn_silence(sk);	 /* queueing the data has started timers */
	sk->sk_state_change(sk); /* repair mode wakes nobody, and the socket may be in an epoll set */
	return 0;
}

/*
 * Call this without the socket's lock, which setsockopt() takes. Errors are ignored, because the node may
 * lack the algorithm.
 */
static void set_congestion(struct sock *sk, const char *name)
{
	if (*name && strcmp(inet_csk(sk)->icsk_ca_ops->name, name))
		sk->sk_prot->setsockopt(sk, IPPROTO_TCP, TCP_CONGESTION, KERNEL_SOCKPTR((void *)name),
					strlen(name));
}

static int bind_socket(struct socket *sock, const struct connection *c)
{
	struct sockaddr_storage to;
	int len = make_addr(&to, sock->sk, c->id.saddr, c->id.sport);

	return kernel_bind(sock, (struct ssi_sockaddr *)&to, len);
}

/*
 * The lock is dropped around setsockopt() and bind(), which take it. Another user of the socket could change it in that
 * interval, so the socket is checked again and the import fails if it is no longer suitable.
 */
static int import(struct socket *sock, const struct connection *c, const char **why)
{
	struct sock *sk = sock->sk;
	bool prepared;
	u8 reuse;
	int err;

	lock_sock(sk);
	*why = check_socket(sock, &c->id);
	if (*why) {
		release_sock(sk);
		return -EISCONN;
	}
	prepared = sk->sk_state == TCP_ESTABLISHED;
	if (prepared && !starts_at(sk, &c->stream))
		disconnect(sock);
	reuse = sk->sk_reuse;
	sk->sk_reuse = SK_FORCE_REUSE;
	begin_repair(sk, c);
	release_sock(sk);
	set_congestion(sk, c->path.congestion);
	err = prepared ? 0 : bind_socket(sock, c);
	lock_sock(sk);
	sk->sk_reuse = reuse;
	*why = err ? "cannot bind; is the address on this node?" : check_socket(sock, &c->id);
	if (!*why && (!tcp_sk(sk)->repair || (sk->sk_state == TCP_ESTABLISHED && !starts_at(sk, &c->stream))))
		*why = "the socket was modified during the import";
	if (*why)
		err = err ?: -EISCONN;
	else
		err = restore_connection(sock, c, why);
	if (err && sk->sk_state == TCP_CLOSE)
		end_repair(sk);
	release_sock(sk);
	return err;
}

int conn_import_one(struct socket *sock, const struct ssi_conn_ident *id, struct conn_part part,
		    const char **why)
{
	struct connection *c = kzalloc(sizeof(*c), GFP_KERNEL);
	int err = c ? parse(c, part) : -ENOMEM;

	if (!err) {
		*why = validate_connection(c);
		err = *why ? -EINVAL : 0;
	}
	if (!err) {
		clamp_metrics(&c->path, &c->settings);
		err = import(sock, c, why);
	}
	kfree(c);
	return err;
}

/* ---- resuming a socket ---- */
/*
 * Transmit the pending data when the lock is released, through the deferred TSQ work that TX completion
 * uses.
 */
static void send_soon(struct sock *sk)
{
	if (tcp_send_head(sk) && !test_and_set_bit(TCP_TSQ_DEFERRED, &sk->sk_tsq_flags))
		sock_hold(sk);
}

/* The keepalive() callback starts the timer only if SOCK_KEEPOPEN is not set yet. */
static void start_keepalive(struct sock *sk)
{
	if (!sock_flag(sk, SOCK_KEEPOPEN))
		return;
	inet_csk(sk)->icsk_probes_out = 0;
	sock_reset_flag(sk, SOCK_KEEPOPEN);
	sk->sk_prot->keepalive(sk, 1);
	sock_set_flag(sk, SOCK_KEEPOPEN);
}

static void start_timer(struct sock *sk)
{
	start_keepalive(sk);
	if (tcp_sk(sk)->packets_out)
		inet_csk_reset_xmit_timer(sk, ICSK_TIME_RETRANS, inet_csk(sk)->icsk_rto, TCP_RTO_MAX);
	else
		tcp_check_probe_timer(sk);
}

static void advance_clock(struct sock *sk, u32 ms)
{
	struct tcp_sock *tp = tcp_sk(sk);
	u32 ticks = tp->tcp_usec_ts ? ms * USEC_PER_MSEC : ms;

	if (tp->rx_opt.tstamp_ok)
		WRITE_ONCE(tp->tsoffset, tp->tsoffset + ticks);
}

int conn_run_one(struct sock *sk, u32 advance_ms)
{
	struct tcp_sock *tp = tcp_sk(sk);
	int was;

	lock_sock(sk);
	was = tp->repair;
	if (was) {
		advance_clock(sk, advance_ms);
		end_repair(sk);
		if (!tp->urg_data)
			conn_open_window(tp, tp->urg_seq);
		start_timer(sk);
		send_soon(sk);
	}
	release_sock(sk);
	return was;
}
