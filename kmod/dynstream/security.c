// SPDX-License-Identifier: GPL-2.0
#include <linux/security.h>
#include <net/ip.h>
#include <net/tcp.h>

#include "route.h"
#include "security.h"

#define SEGMENT_LEN (sizeof(struct tcphdr) + 1) /* with one byte, so that it counts as data */

static void put_ip_header(struct sk_buff *skb, const struct sock *sk)
{
	struct iphdr *ip;

#if IS_ENABLED(CONFIG_IPV6)
	if (!route_is_ipv4(sk)) {
		struct ipv6hdr *ip6 = skb_put_zero(skb, sizeof(*ip6));

		ip6->version = 6;
		ip6->payload_len = htons(SEGMENT_LEN);
		ip6->nexthdr = IPPROTO_TCP;
		ip6->hop_limit = IPV6_DEFAULT_HOPLIMIT;
		ip6->saddr = sk->sk_v6_rcv_saddr;
		ip6->daddr = sk->sk_v6_daddr;
		skb->protocol = htons(ETH_P_IPV6);
		return;
	}
#endif
	ip = skb_put_zero(skb, sizeof(*ip));
	ip->version = 4;
	ip->ihl = sizeof(*ip) / 4;
	ip->tot_len = htons(sizeof(*ip) + SEGMENT_LEN);
	ip->ttl = IPDEFTTL;
	ip->protocol = IPPROTO_TCP;
	ip->saddr = inet_sk(sk)->inet_saddr;
	ip->daddr = sk->sk_daddr;
	skb->protocol = htons(ETH_P_IP);
}

static struct sk_buff *sample_segment(const struct sock *sk, struct net_device *dev)
{
	struct sk_buff *skb = alloc_skb(sizeof(struct ipv6hdr) + SEGMENT_LEN, GFP_ATOMIC | __GFP_NOWARN);
	struct tcphdr *th;

	if (!skb)
		return NULL;
	skb_reset_network_header(skb);
	put_ip_header(skb, sk);
	skb_set_transport_header(skb, skb->len);
	th = skb_put_zero(skb, SEGMENT_LEN);
	th->source = inet_sk(sk)->inet_sport;
	th->dest = sk->sk_dport;
	th->doff = sizeof(*th) / 4;
	th->ack = 1;
	skb->dev = dev;
	skb->mark = READ_ONCE(sk->sk_mark);
	return skb;
}

/* Call only the security modules' hooks, so that a firewall that was just added never sees the sample. */
static bool may_send(struct sock *sk, struct sk_buff *skb)
{
	bool allowed = true;
#ifdef CONFIG_NETFILTER
	const bool ipv4 = skb->protocol == htons(ETH_P_IP);
	struct net *net = sock_net(sk);
	struct nf_hook_entries __rcu **hooks = ipv4 ? net->nf.hooks_ipv4 : net->nf.hooks_ipv6;
	const struct nf_hook_entries *e = rcu_dereference(hooks[NF_INET_POST_ROUTING]);
	struct nf_hook_state state;

	nf_hook_state_init(&state, NF_INET_POST_ROUTING, ipv4 ? NFPROTO_IPV4 : NFPROTO_IPV6, NULL, skb->dev,
			   sk, net, NULL);
	skb->sk = sk;
	for (unsigned int i = 0; allowed && e && i < e->num_hook_entries; i++)
		allowed = security_owns_hook(e, i) &&
			  nf_hook_entry_hookfn(&e->hooks[i], skb, &state) == NF_ACCEPT;
	skb->sk = NULL;
#endif
	return allowed;
}

/* The skb is in the state in which tcp_filter() would see it. */
static bool may_receive(struct sock *peer, struct sk_buff *skb)
{
	skb->skb_iif = skb->dev->ifindex;
	__skb_pull(skb, skb_transport_offset(skb));
	return !security_sock_rcv_skb(peer, skb);
}

bool security_allows_segment(struct sock *sk, struct sock *peer, struct net_device *dev)
{
	struct sk_buff *skb;
	bool allowed;

	if (!IS_ENABLED(CONFIG_SECURITY_NETWORK))
		return true;
	skb = sample_segment(sk, dev);
	if (!skb)
		return false;
	local_bh_disable();
	allowed = may_send(sk, skb) && may_receive(peer, skb);
	local_bh_enable();
	consume_skb(skb);
	return allowed;
}
