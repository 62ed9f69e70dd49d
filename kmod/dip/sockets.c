// SPDX-License-Identifier: GPL-2.0
#include <net/tcp.h>

#include <ssi/dip_socket.h>

#include "../compat/lookup.h"
#include "pending_conn.h"
#include "sockets.h"

#define ASK_NS NSEC_PER_SEC

static const struct in6_addr *addr6(const union dip_addr *a)
{
	return (const struct in6_addr *)a;
}

struct sock *dip_socket_get(const struct dip_packet *p, bool *counted)
{
	const struct dip_flow *f = &p->flow;
	struct net *net = dev_net(p->skb->dev);
	int ifindex = p->skb->dev->ifindex;

	if (f->family == DIP_INET)
		return ssi_tcp_lookup_any(net, NULL, 0, f->raddr.a4, f->rport, f->laddr.a4, f->lport, ifindex,
					  0, counted);
	return ssi_tcp_lookup_any6(net, NULL, 0, addr6(&f->raddr), f->rport, addr6(&f->laddr),
				   ntohs(f->lport), ifindex, 0, counted);
}

void dip_socket_put(struct sock *sk, bool counted)
{
	if (sk && counted)
		sock_gen_put(sk);
}

static bool is_syn(const struct tcphdr *th)
{
	return th && th->syn && !th->ack;
}

bool dip_is_unmatched_syn(const struct dip_packet *p)
{
	struct sock *sk;
	bool counted;

	if (!is_syn(dip_tcp(p)))
		return false;
	sk = dip_socket_get(p, &counted);
	dip_socket_put(sk, counted);
	return !sk;
}

/* Return true if the segment acknowledges a SYN cookie from this listener. */
static bool acks_syncookie(const struct dip_flow *f, const struct tcphdr *th, const struct sock *listener)
{
#ifdef CONFIG_SYN_COOKIES
	struct iphdr ip = {.saddr = f->raddr.a4, .daddr = f->laddr.a4};
	struct ipv6hdr ip6 = {.saddr = *addr6(&f->raddr), .daddr = *addr6(&f->laddr)};

	if (!th->ack || th->rst || th->syn || !READ_ONCE(sock_net(listener)->ipv4.sysctl_tcp_syncookies) ||
	    tcp_synq_no_recent_overflow(listener))
		return false;
	return (f->family == DIP_INET ? __cookie_v4_check(&ip, th) : __cookie_v6_check(&ip6, th)) > 0;
#else
	return false;
#endif
}

/* The socket is not locked. A segment cannot acknowledge data that is queued after the segment has arrived. */
static struct dip_socket read_socket(struct sock *sk, int state)
{
	const struct tcp_sock *tp;

	if (state == TCP_TIME_WAIT)
		return dip_socket_minimal(DIP_SOCKET_TIME_WAIT, READ_ONCE(tcp_twsk(sk)->tw_snd_nxt),
					  READ_ONCE(tcp_twsk(sk)->tw_rcv_nxt));
	if (state == TCP_NEW_SYN_RECV)
		return dip_socket_minimal(DIP_SOCKET_REQUEST, tcp_rsk(inet_reqsk(sk))->snt_isn + 1,
					  tcp_rsk(inet_reqsk(sk))->rcv_nxt);
	tp = tcp_sk(sk);
	return dip_socket_full(READ_ONCE(tp->snd_una), READ_ONCE(tp->max_window), READ_ONCE(tp->write_seq),
			       READ_ONCE(tp->rcv_wup), READ_ONCE(tp->rcv_nxt), READ_ONCE(tp->rcv_wnd));
}

/* Return true if the segment belongs to the socket. `th` is NULL for a fragment. */
static bool socket_matches(const struct dip_flow *f, const struct tcphdr *th, struct sock *sk)
{
	int state = READ_ONCE(sk->sk_state);

	if (state == TCP_LISTEN)
		return th && acks_syncookie(f, th, sk);
	if (!th || state == TCP_SYN_SENT)
		return state != TCP_TIME_WAIT;
	return dip_socket_matches(read_socket(sk, state), tcp_flag_byte(th), ntohl(th->seq),
				  ntohl(th->ack_seq));
}

struct dip_result dip_look_own(const struct dip_packet *p, struct dip_result r)
{
	const struct tcphdr *th = dip_tcp(p);
	bool counted;
	struct sock *sk = dip_socket_get(p, &counted);
	enum dip_found found = sk && socket_matches(&p->flow, th, sk) ? DIP_FOUND_CONN : DIP_FOUND_NONE;

	dip_socket_put(sk, counted);
	if (found == DIP_FOUND_NONE && dip_pending_is_confirmed(p))
		found = DIP_FOUND_CONN;
	return dip_group_found(r, is_syn(th), found);
}

/*
 * Rate-limit forwarding to once a second per flow. All candidate backends received the packet too, so
 * forwarding only serves to find out that none has the connection.
 */
static bool may_forward_lookup(const struct dip_packet *p, u32 vip)
{
	const struct dip_flow *f = &p->flow;
	u64 flow = dip_flow_addr(f->family, &f->raddr, 0) * 0x9e3779b97f4a7c15ULL ^
		   dip_flow_word(f->rport, f->lport, vip);
	u64 now = ktime_get_mono_fast_ns(), *at = dip_map_lookup(p->maps, SSI_DIP_A_ASKED, &flow);

	if (at && now - READ_ONCE(*at) < ASK_NS)
		return false;
	dip_map_update(p->maps, SSI_DIP_A_ASKED, &flow, &now);
	return true;
}

struct dip_result dip_look(const struct dip_packet *p, struct dip_result r)
{
	const struct dip_conf *c = dip_conf_of(p);
	bool flooded = p->flow.dmac != dip_mac(dip_peer_of(dip_net_of(c, r.vip), c->self).word);
	bool first = r.reason == DIP_R_GROUP_FIRST;

	r = dip_look_own(p, r);
	if (r.verdict == DIP_FORWARD && first && flooded && !may_forward_lookup(p, r.vip)) {
		r.verdict = DIP_DROP;
		r.reason = DIP_R_GROUP_ELSEWHERE;
		r.also = DIP_NOBODY;
	}
	return r;
}
