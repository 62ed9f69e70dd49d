// SPDX-License-Identifier: GPL-2.0
#define pr_fmt(fmt) KBUILD_MODNAME ": " fmt

#include <linux/if_vlan.h>
#include <linux/module.h>
#include <linux/netfilter/x_tables.h>
#include <linux/netfilter_ipv4.h>
#include <net/netns/generic.h>

#include "hooks.h"
#include "links.h"
#include "target.h"

#if IS_ENABLED(CONFIG_NETFILTER_XTABLES)

/*
 * A deferred packet has this value in skb->tc_index. Traffic control has finished with the field by then,
 * and unlike the mark or the packet type, no netfilter rule can change it.
 */
#define DEFERRED 0xd1b5

/* The state of one address family in one namespace. */
struct dip_rules {
	unsigned int count; /* protected by rules_lock */
	bool defer;	    /* written under rules_lock; true only while the fallback hook is registered */
};

DEFINE_STATIC_KEY_FALSE(dip_target_used);
static DEFINE_MUTEX(rules_lock);
static unsigned int rules_net_id __read_mostly;

static struct dip_rules *rules_of(const struct net *net, u8 family)
{
	struct dip_rules *both = net_generic(net, rules_net_id);

	return &both[family == NFPROTO_IPV6];
}

/* ---- packet path ---- */

static bool may_miss_prerouting(const struct sk_buff *skb)
{
#if IS_ENABLED(CONFIG_BRIDGE_NETFILTER)
	/* br_netfilter has run PREROUTING already, and prevents a second pass. */
	if (skb_ext_exist(skb, SKB_EXT_BRIDGE_NF))
		return true;
#endif
	/* A VLAN, bridge or macvlan device could take the frame to another host or namespace. */
	return skb_vlan_tag_present(skb) || rcu_access_pointer(skb->dev->rx_handler);
}

bool dip_target_defer(struct sk_buff *skb)
{
	u8 family = skb->protocol == htons(ETH_P_IP) ? NFPROTO_IPV4 : NFPROTO_IPV6;

	if (skb->protocol != htons(ETH_P_IP) && skb->protocol != htons(ETH_P_IPV6))
		return false;
	if (may_miss_prerouting(skb))
		return false;
	/* Pairs with start_deferring(). */
	if (!smp_load_acquire(&rules_of(dev_net(skb->dev), family)->defer))
		return false;
	skb->pkt_type = PACKET_HOST; /* IP would drop a frame to the shared MAC before PREROUTING */
	skb->tc_index = DEFERRED;
	return true;
}

/* Bottom halves are enabled here if the packet returns from NFQUEUE. */
static unsigned int steer_if_deferred(struct sk_buff *skb, bool in_rule)
{
	const struct dip_link *link;
	unsigned int verdict;

	if (skb->tc_index != DEFERRED)
		return NF_ACCEPT;
	link = dip_link_find_rcu(skb->dev);
	if (!link)
		return NF_DROP;
	skb->tc_index = 0;
	local_bh_disable();
	verdict = dip_steer_deferred(link, skb, in_rule);
	local_bh_enable();
	if (verdict != NF_REPEAT)
		return verdict;
	skb->tc_index = DEFERRED;
	return NF_ACCEPT;
}

static unsigned int dip_tg(struct sk_buff *skb, const struct xt_action_param *par)
{
	unsigned int verdict = steer_if_deferred(skb, true);

	return verdict == NF_ACCEPT ? XT_CONTINUE : verdict;
}

static unsigned int fallback_hook(void *priv, struct sk_buff *skb, const struct nf_hook_state *state)
{
	return steer_if_deferred(skb, false);
}

/* ---- rules ---- */

/* The decision needs the original addresses, so it precedes destination NAT. IPv6 has the same priorities. */
#define FALLBACK(family)                 \
	{.hook = fallback_hook,          \
	 .pf = family,                   \
	 .hooknum = NF_INET_PRE_ROUTING, \
	 .priority = NF_IP_PRI_NAT_DST - 1}

static const struct nf_hook_ops *fallback_of(u8 family)
{
	static const struct nf_hook_ops ops[] = {FALLBACK(NFPROTO_IPV4), FALLBACK(NFPROTO_IPV6)};

	return &ops[family == NFPROTO_IPV6];
}

static int start_deferring(struct net *net, u8 family)
{
	int err = nf_register_net_hook(net, fallback_of(family));

	lockdep_assert_held(&rules_lock);
	if (err)
		return err;
	static_branch_inc(&dip_target_used);
	/* A packet that sees the flag must also see the hook. */
	smp_store_release(&rules_of(net, family)->defer, true);
	return 0;
}

static void stop_deferring(struct net *net, u8 family)
{
	lockdep_assert_held(&rules_lock);
	WRITE_ONCE(rules_of(net, family)->defer, false);
	static_branch_dec(&dip_target_used);
	/* Wait for deferred packets to pass the hook. Unregistering it drops those that are in NFQUEUE. */
	synchronize_net();
	nf_unregister_net_hook(net, fallback_of(family));
}

static int dip_tg_check(const struct xt_tgchk_param *par)
{
	struct dip_rules *rules = rules_of(par->net, par->target->family);
	int err = 0;

	if (strcmp(par->table, "raw") && strcmp(par->table, "mangle")) {
		pr_info_ratelimited("DIP target: only valid in the raw and mangle tables, not %s\n",
				    par->table);
		return -EINVAL;
	}
	mutex_lock(&rules_lock);
	if (!rules->count)
		err = start_deferring(par->net, par->target->family);
	if (!err)
		rules->count++;
	mutex_unlock(&rules_lock);
	return err;
}

static void dip_tg_destroy(const struct xt_tgdtor_param *par)
{
	mutex_lock(&rules_lock);
	if (!--rules_of(par->net, par->target->family)->count)
		stop_deferring(par->net, par->target->family);
	mutex_unlock(&rules_lock);
}

#define TARGET(proto)                       \
	{.name = "DIP",                     \
	 .family = proto,                   \
	 .hooks = 1 << NF_INET_PRE_ROUTING, \
	 .target = dip_tg,                  \
	 .checkentry = dip_tg_check,        \
	 .destroy = dip_tg_destroy,         \
	 .me = THIS_MODULE}

static struct xt_target dip_targets[] __read_mostly = {
	TARGET(NFPROTO_IPV4),
#if IS_ENABLED(CONFIG_IPV6)
	TARGET(NFPROTO_IPV6),
#endif
};

/* No exit handler is needed, because a namespace's rules are destroyed before its memory is freed. */
static struct pernet_operations rules_net_ops = {
	.id = &rules_net_id,
	.size = 2 * sizeof(struct dip_rules),
};

int __init dip_target_init(void)
{
	int err = register_pernet_subsys(&rules_net_ops);

	if (err)
		return err;
	err = xt_register_targets(dip_targets, ARRAY_SIZE(dip_targets));
	if (err)
		unregister_pernet_subsys(&rules_net_ops);
	return err;
}

void dip_target_exit(void)
{
	xt_unregister_targets(dip_targets, ARRAY_SIZE(dip_targets));
	unregister_pernet_subsys(&rules_net_ops);
	synchronize_net(); /* packets may still be in a fallback hook that was unregistered */
}

MODULE_ALIAS("ipt_DIP");
MODULE_ALIAS("ip6t_DIP");

#endif
