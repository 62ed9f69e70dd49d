// SPDX-License-Identifier: GPL-2.0
#include <net/tcp.h>
#include <net/transp_v6.h>

#include "pending_conn.h"
#include "sockets.h"

#if DIP_PENDING_BEGIN

/* Read the TCP timestamp option. Returns false if the segment has none. */
static bool read_timestamps(struct dip_packet *p, u32 *value, u32 *echo)
{
	u32 at = p->transport + sizeof(struct tcphdr), end = p->transport + dip_tcp(p)->doff * 4;
	const u8 *frame;

	if (!dip_frame_pull(p, end))
		return false;
	frame = dip_frame(p);
	while (at + TCPOLEN_TIMESTAMP <= end && frame[at] != TCPOPT_EOL) {
		if (frame[at] == TCPOPT_TIMESTAMP) {
			*value = ntohl(load_be32(frame + at + 2));
			*echo = ntohl(load_be32(frame + at + 6));
			return true;
		}
		if (frame[at] != TCPOPT_NOP && frame[at + 1] < 2)
			return false;
		at += frame[at] == TCPOPT_NOP ? 1 : frame[at + 1];
	}
	return false;
}

/* Return true if the local TCP configuration supports all options that the handshake negotiated. */
static bool options_supported(const struct sock *listener, const struct dip_pending_conn *e)
{
	const struct netns_ipv4 *tcp = &sock_net(listener)->ipv4;

	if (sk_is_mptcp(listener) || e->mss < TCP_MIN_MSS ||
	    max(e->snd_wscale, e->rcv_wscale) > TCP_MAX_WSCALE)
		return false;
	return (!(e->flags & DIP_PENDING_WSCALE) || READ_ONCE(tcp->sysctl_tcp_window_scaling)) &&
	       (!(e->flags & DIP_PENDING_SACK) || READ_ONCE(tcp->sysctl_tcp_sack)) &&
	       (!(e->flags & DIP_PENDING_TIMES) || READ_ONCE(tcp->sysctl_tcp_timestamps));
}

static void set_request_options(struct request_sock *req, const struct dip_pending_conn *e, u32 ts_value,
				u32 ts_echo)
{
	struct inet_request_sock *inet = inet_rsk(req);
	bool usec = e->flags & DIP_PENDING_USEC;

	req->mss = e->mss;
	req->ts_recent = ts_value;
	inet->snd_wscale = e->snd_wscale;
	inet->rcv_wscale = e->rcv_wscale;
	inet->wscale_ok = !!(e->flags & DIP_PENDING_WSCALE);
	inet->sack_ok = !!(e->flags & DIP_PENDING_SACK);
	inet->ecn_ok = !!(e->flags & DIP_PENDING_ECN);
	inet->tstamp_ok = !!(e->flags & DIP_PENDING_TIMES);
	tcp_rsk(req)->req_usec_ts = usec;
	tcp_rsk(req)->ts_off = inet->tstamp_ok ? ts_echo - tcp_ns_to_ts(usec, tcp_clock_ns()) : 0;
}

/*
 * Attach a request socket to the segment. The request needs no reference to the listener, which outlives
 * the RCU section in which TCP processes the segment.
 */
static unsigned int attach_request(struct dip_packet *p, struct sock *listener,
				   const struct dip_pending_conn *e)
{
	const struct proto *tcp = p->flow.family == DIP_INET ? &tcp_prot : &tcpv6_prot;
	u32 ts_value = 0, ts_echo = 0;
	struct request_sock *req;

	if (!options_supported(listener, e) ||
	    (e->flags & DIP_PENDING_TIMES && !read_timestamps(p, &ts_value, &ts_echo)))
		return NF_DROP;
	req = inet_reqsk_alloc(tcp->rsk_prot, listener, false);
	if (!req)
		return NF_DROP;
	req->rsk_listener = listener;
	req->syncookie = 1;
	set_request_options(req, e, ts_value, ts_echo);
	skb_orphan(p->skb);
	p->skb->sk = req_to_sk(req);
	p->skb->destructor = sock_pfree;
	return NF_ACCEPT;
}

static const struct dip_pending_conn *pending_of(const struct dip_packet *p, struct dip_pending_key *key)
{
	const struct dip_flow *f = &p->flow;

	*key = (struct dip_pending_key){f->raddr, f->laddr, f->rport, f->lport, f->family};
	return dip_tcp(p) ? dip_map_lookup(p->maps, SSI_DIP_A_PENDING, key) : NULL;
}

static bool acks_handshake(const struct tcphdr *th, const struct dip_pending_conn *e)
{
	return th->ack && ntohl(th->ack_seq) == e->snt_isn + 1;
}

bool dip_pending_is_confirmed(const struct dip_packet *p)
{
	struct dip_pending_key key;
	const struct dip_pending_conn *e = READ_ONCE(*p->maps->expects) ? pending_of(p, &key) : NULL;

	return e && acks_handshake(dip_tcp(p), e);
}

unsigned int dip_pending_conn(struct dip_packet *p)
{
	const struct tcphdr *th = dip_tcp(p);
	struct dip_pending_key key;
	const struct dip_pending_conn *found = pending_of(p, &key);
	unsigned int verdict = NF_DROP;
	struct dip_pending_conn e;
	struct sock *sk;
	bool counted;

	if (!found)
		return NF_ACCEPT;
	e = *found;
	if (th->syn && ntohl(th->seq) == e.rcv_isn)
		return NF_DROP; /* retransmitted SYN; the SYN-ACK is retransmitted separately */
	sk = dip_socket_get(p, &counted);
	if (th->syn || th->rst || (sk && READ_ONCE(sk->sk_state) != TCP_LISTEN)) {
		dip_map_delete(p->maps, SSI_DIP_A_PENDING, &key); /* aborted, or already established */
		verdict = NF_ACCEPT;
	} else if (sk && !counted && acks_handshake(th, &e) && ntohl(th->seq) == e.rcv_isn + 1) {
		verdict = attach_request(p, sk, &e);
	}
	dip_socket_put(sk, counted);
	return verdict;
}

#endif
