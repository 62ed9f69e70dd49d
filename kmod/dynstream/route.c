// SPDX-License-Identifier: GPL-2.0
#include <linux/netdevice.h>
#include <linux/netfilter.h>
#include <net/addrconf.h>
#include <net/netfilter/nf_tables.h>
#include <net/route.h>
#include <net/tcx.h>
#include <net/xfrm.h>
#include <ssi/dip_hook.h>

#include "route.h"
#include "security.h"
#include "vip.h"

/*
 * netssi's own hooks do not affect a connection whose two ends are local and running, apart from the cases
 * that vip_way() checks. They are recognized by name, which only root can set.
 */
#define OWN_TABLE      "netssi"	      /* nftables table that drops unencrypted TIPC */
#define OWN_LOOPBACK   "loopback_out" /* on lo; intercepts segments for migrated sockets */
#define OWN_STEERS_IN  "dip_tc_in"
#define OWN_STEERS_OUT "dip_tc_out"

/* ---- netfilter ---- */
#ifdef CONFIG_NETFILTER
static bool is_own_table(const struct nf_hook_ops *ops)
{
	const struct nft_table *table;

	if (ops->hook_ops_type != NF_HOOK_OP_NF_TABLES)
		return false;
	table = ((const struct nft_chain *)ops->priv)->table;
	return table->family == NFPROTO_NETDEV && !strcmp(table->name, OWN_TABLE);
}

static bool device_has_rules(const struct nf_hook_entries *e, struct dip_view *view)
{
	for (int i = 0; e && i < e->num_hook_entries; i++) {
		const struct nf_hook_ops *ops = nf_hook_entries_get_hook_ops(e)[i];

		if (!is_own_table(ops) && !vip_view_of_hook(ops, view))
			return true;
	}
	return false;
}

static bool stack_has_rules(const struct nf_hook_entries *e)
{
	for (int i = 0; e && i < e->num_hook_entries; i++)
		if (!security_owns_hook(e, i))
			return true;
	return false;
}

/* Fills in *view if the dip module steers the device. */
static bool is_filtered(const struct net_device *dev, bool ipv4, struct dip_view *view)
{
	static const u8 on_the_way[] = {NF_INET_LOCAL_OUT, NF_INET_POST_ROUTING, NF_INET_PRE_ROUTING,
					NF_INET_LOCAL_IN};
	const struct net *net = dev_net(dev);
	struct nf_hook_entries __rcu *const *hooks = ipv4 ? net->nf.hooks_ipv4 : net->nf.hooks_ipv6;

	for (int i = 0; i < ARRAY_SIZE(on_the_way); i++)
		if (stack_has_rules(rcu_dereference(hooks[on_the_way[i]])))
			return true;
#ifdef CONFIG_NETFILTER_INGRESS
	if (device_has_rules(rcu_dereference(dev->nf_hooks_ingress), view))
		return true;
#endif
#ifdef CONFIG_NETFILTER_EGRESS
	if (device_has_rules(rcu_dereference(dev->nf_hooks_egress), view))
		return true;
#endif
	return false;
}
#else
static bool is_filtered(const struct net_device *dev, bool ipv4, struct dip_view *view)
{
	return false;
}
#endif

/* ---- tc ---- */
struct programs {
	const struct bpf_prog *own; /* netssi's own program, or NULL */
	bool foreign;
};

#ifdef CONFIG_NET_XGRESS
static struct programs programs_of(const struct net_device *dev, bool ingress, const char *own)
{
	struct bpf_mprog_entry *entry = rcu_dereference(*(ingress ? &dev->tcx_ingress : &dev->tcx_egress));
	struct programs found = {};
	const struct bpf_mprog_fp *fp;
	const struct bpf_prog *prog;

	if (!entry)
		return found;
	found.foreign = rcu_access_pointer(tcx_entry(entry)->miniq);
	bpf_mprog_foreach_prog(entry, fp, prog)
	{
		if (own && !strcmp(prog->aux->name, own))
			found.own = prog;
		else
			found.foreign = true;
	}
	return found;
}
#else
static struct programs programs_of(const struct net_device *dev, bool ingress, const char *own)
{
	return (struct programs){};
}
#endif

/* ---- device ---- */
/*
 * Return true if a packet socket would see IP packets. Handlers for other protocols do not count, such as
 * TIPC on lo or netd's ARP socket.
 */
static bool is_captured(const struct net_device *dev, bool ipv4)
{
	const struct packet_type *pt;

	list_for_each_entry_rcu(pt, &dev->ptype_specific,
				list) if (pt->type == htons(ipv4 ? ETH_P_IP : ETH_P_IPV6)) return true;
	return dev_nit_active((struct net_device *)dev);
}

static enum ssi_dynstream_way loopback_way(const struct net_device *dev)
{
	/* A qdisc with an enqueue function may delay or shape packets. The default, noqueue, has none. */
	if (rcu_dereference(netdev_get_tx_queue(dev, 0)->qdisc)->enqueue ||
	    rcu_access_pointer(dev->xdp_prog) || programs_of(dev, true, NULL).foreign ||
	    programs_of(dev, false, OWN_LOOPBACK).foreign)
		return SSI_DYNSTREAM_WATCHED;
	return SSI_DYNSTREAM_SHORT;
}

/*
 * Packets to a VIP are looped back at egress, by the dip module or the tc program, so they pass neither the
 * qdisc nor XDP. `view` has the dip module's tables, if it steers the device.
 */
static enum ssi_dynstream_way interface_way(const struct sock *sk, const struct net_device *dev,
					    struct dip_view *view, struct vip_ports *ports)
{
	const struct programs out = programs_of(dev, false, OWN_STEERS_OUT);

	if (!view->port_stats && !(out.own && vip_view_of_program(out.own, view)))
		return SSI_DYNSTREAM_ROUTE;
	if (out.foreign || programs_of(dev, true, OWN_STEERS_IN).foreign)
		return SSI_DYNSTREAM_WATCHED;
	return vip_way(sk, view, ports);
}

enum ssi_dynstream_way route_way(const struct sock *sk, const struct net_device *dev, struct vip_ports *ports)
{
	const bool ipv4 = route_is_ipv4(sk);
	struct dip_view view = {};

	if (is_captured(dev, ipv4) || is_filtered(dev, ipv4, &view))
		return SSI_DYNSTREAM_WATCHED;
	return dev->flags & IFF_LOOPBACK ? loopback_way(dev) : interface_way(sk, dev, &view, ports);
}

/* The socket is not locked, so leave a stale route in place. TCP drops it when it sends the next segment. */
struct net_device *route_device(struct sock *sk)
{
	struct dst_entry *dst = rcu_dereference(sk->sk_dst_cache);
	struct net_device *dev;
	u32 cookie = 0;

#if IS_ENABLED(CONFIG_IPV6)
	if (!route_is_ipv4(sk))
		cookie = READ_ONCE(inet6_sk(sk)->dst_cookie);
#endif
	if (!dst || !dst_check(dst, cookie) || dst_xfrm(dst) || dst->lwtstate)
		return NULL;
	dev = READ_ONCE(dst->dev);
	return dev->flags & IFF_UP ? dev : NULL;
}

bool route_may_be_here(const struct sock *sk)
{
#if IS_ENABLED(CONFIG_IPV6)
	if (!route_is_ipv4(sk))
		return ipv6_chk_addr(sock_net(sk), &sk->sk_v6_daddr, NULL, 0);
#endif
	return ipv4_is_loopback(sk->sk_daddr) || inet_addr_type(sock_net(sk), sk->sk_daddr) == RTN_LOCAL;
}
