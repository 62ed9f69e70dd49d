// SPDX-License-Identifier: GPL-2.0
#include <linux/bpf-cgroup.h>
#include <net/tcp.h>

#include "../compat/tcp.h"
#include "ends.h"
#include "groups.h"
#include "pair.h"
#include "route.h"
#include "security.h"

/*
 * ---- socket features that prevent the bypass ----
 * The kernel keeps an empty container after a program has cleared its keys or options, so the content counts.
 */
static bool has_keys(const struct tcp_sock *tp)
{
#ifdef CONFIG_TCP_MD5SIG
	const struct tcp_md5sig_info *md5 = rcu_dereference(tp->md5sig_info);

	if (md5 && !hlist_empty(&md5->head))
		return true;
#endif
#ifdef CONFIG_TCP_AO
	if (rcu_access_pointer(tp->ao_info))
		return true;
#endif
	return false;
}

/* netssi's own program passes all segments of an established connection. */
static bool has_foreign_ingress(struct sock *sk)
{
	struct cgroup *cgroup = sock_cgroup_ptr(&sk->sk_cgrp_data);
	const struct bpf_prog_array *array = rcu_dereference(cgroup->bpf.effective[CGROUP_INET_INGRESS]);
	const struct bpf_prog *prog;

	for (int i = 0; (prog = READ_ONCE(array->items[i].prog)); i++)
		if (prog->aux && strcmp(prog->aux->name, "dip_app_ingress")) /* a removed entry has no aux */
			return true;
	return false;
}

/*
 * Return true if BPF programs would see the socket's packets. sockops programs that only watch state
 * changes see no data and are allowed.
 */
static bool has_programs(struct sock *sk)
{
#ifdef CONFIG_BPF
	if (tcp_sk(sk)->bpf_sock_ops_cb_flags & ~BPF_SOCK_OPS_STATE_CB_FLAG)
		return true;
#endif
	return (cgroup_bpf_enabled(CGROUP_INET_INGRESS) && has_foreign_ingress(sk)) ||
	       (cgroup_bpf_enabled(CGROUP_INET_EGRESS) && cgroup_bpf_sock_enabled(sk, CGROUP_INET_EGRESS));
}

/* A restore sets empty IP options on each connection, so that TCP computes the MSS again. */
static bool has_options(const struct sock *sk)
{
	const struct ip_options_rcu *options = rcu_dereference(inet_sk(sk)->inet_opt);

	if ((options && options->opt.optlen) || READ_ONCE(inet_sk(sk)->min_ttl))
		return true;
#if IS_ENABLED(CONFIG_IPV6)
	if (sk->sk_family == AF_INET6) {
		const struct ipv6_pinfo *np = inet6_sk(sk);
		const struct ipv6_txoptions *headers = rcu_dereference(np->opt);

		return np->rxopt.all || READ_ONCE(np->min_hopcount) ||
		       (headers && (headers->opt_flen || headers->opt_nflen));
	}
#endif
	return false;
}

static bool has_policy(const struct sock *sk)
{
#ifdef CONFIG_XFRM
	return rcu_access_pointer(sk->sk_policy[0]) || rcu_access_pointer(sk->sk_policy[1]);
#else
	return false;
#endif
}

/* Return true if the socket has no feature that depends on real segments being sent. */
static bool is_simple(struct sock *sk)
{
	return end_is_bare(sk) && !READ_ONCE(sk->sk_bound_dev_if) &&
	       READ_ONCE(sk->sk_max_pacing_rate) == ~0UL && !has_keys(tcp_sk(sk)) && !has_options(sk) &&
	       !has_policy(sk) && !has_programs(sk);
}

/* ---- peer lookup ---- */
/* Return the socket that would receive this socket's segments, with a reference held. */
static struct sock *other_end(const struct sock *sk, int ifindex)
{
	const struct inet_sock *inet = inet_sk(sk);
	struct net *net = sock_net(sk);

#if IS_ENABLED(CONFIG_IPV6)
	if (!route_is_ipv4(sk))
		return ssi_tcp_lookup6(net, &sk->sk_v6_rcv_saddr, inet->inet_sport, &sk->sk_v6_daddr,
				       ntohs(inet->inet_dport), ifindex, 0);
#endif
	return ssi_tcp_lookup(net, inet->inet_saddr, inet->inet_sport, inet->inet_daddr,
			      ntohs(inet->inet_dport), ifindex, 0);
}

static enum ssi_dynstream_way choose_path(struct pair *p, struct sock *peer, struct net_device *dev)
{
	const struct group *group = groups_find(p->sk);
	enum ssi_dynstream_way way;

	if (!sk_fullsock(peer) || peer == p->sk || !group || !groups_find(peer))
		return SSI_DYNSTREAM_PEER;
	if (!is_simple(p->sk) || !is_simple(peer))
		return SSI_DYNSTREAM_SOCKET;
	p->spin_us = group->spin_us;
	way = route_way(p->sk, dev, &p->ports);
	if (way == SSI_DYNSTREAM_SHORT && !security_allows_segment(p->sk, peer, dev))
		return SSI_DYNSTREAM_WATCHED;
	return way;
}

static enum ssi_dynstream_way resolve_pair(struct pair *p)
{
	struct net_device *dev = route_device(p->sk);
	enum ssi_dynstream_way way;
	struct sock *peer;

	if (!dev)
		return SSI_DYNSTREAM_ROUTE;
	peer = other_end(p->sk, dev->ifindex);
	if (!peer)
		return SSI_DYNSTREAM_PEER;
	way = choose_path(p, peer, dev);
	if (way == SSI_DYNSTREAM_SHORT)
		p->peer = peer;
	else
		sock_gen_put(peer);
	return way;
}

void pair_find(struct pair *p, struct sock *sk)
{
	*p = (struct pair){.sk = sk, .tick = tcp_jiffies32};
	sock_hold(sk);
	rcu_read_lock();
	p->way = resolve_pair(p);
	rcu_read_unlock();
}

/* The receive path leaves memory charged to the socket for the next message. */
bool pair_idle(struct pair *p)
{
	struct sock *sk = p->sk;
	bool owned;

	if (!p->peer || READ_ONCE(sk->sk_forward_alloc) < (int)PAGE_SIZE)
		return true;
	bh_lock_sock(sk);
	owned = sock_owned_by_user_nocheck(sk);
	if (!owned)
		sk_mem_reclaim(sk);
	bh_unlock_sock(sk);
	return !owned;
}

void pair_put(struct pair *p)
{
	vip_ports_put(&p->ports);
	if (p->peer)
		sock_put(p->peer);
	sock_put(p->sk);
	p->sk = NULL;
}
