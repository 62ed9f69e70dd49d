// SPDX-License-Identifier: GPL-2.0
/*
 * Attach hooks to devices and detach them. Each link holds a module reference, so the module cannot be
 * unloaded while it handles traffic.
 */
#include <linux/if_arp.h>
#include <linux/module.h>
#include <linux/netdevice.h>
#include <linux/rtnetlink.h>
#include <net/netns/generic.h>
#include <ssi/dip_hook.h>

#include "hooks.h"
#include "links.h"

static unsigned int dip_net_id __read_mostly;

/* Return the namespace's list of links, which is sorted by ifindex. */
static struct list_head *links_of(struct net *net)
{
	ASSERT_RTNL();
	return net_generic(net, dip_net_id);
}

struct dip_link *dip_link_after(struct net *net, int ifindex)
{
	struct dip_link *link;

	list_for_each_entry(link, links_of(net), list)
	{
		if (dip_link_dev(link)->ifindex > ifindex)
			return link;
	}
	return NULL;
}

static struct dip_link *link_of(const struct net_device *dev)
{
	struct dip_link *link = dip_link_after(dev_net(dev), dev->ifindex - 1);

	return link && dip_link_dev(link) == dev ? link : NULL;
}

struct dip_link *dip_link_find_rcu(const struct net_device *dev)
{
	struct list_head *links = net_generic(dev_net(dev), dip_net_id);
	struct dip_link *link;

	list_for_each_entry_rcu(link, links, list)
	{
		if (dip_link_dev(link) == dev)
			return link;
	}
	return NULL;
}

bool dip_hook_view(const struct nf_hook_ops *ops, u32 abi, struct dip_view *view)
{
	const struct dip_link *link = ops->priv;
	const struct dip_maps *maps;

	if (abi != DIP_ABI || (ops->hook != dip_hook_in && ops->hook != dip_hook_out))
		return false;
	maps = rcu_dereference(link->maps);
	*view = (struct dip_view){maps->tables, maps->map[SSI_DIP_A_PORT_STATS]};
	return true;
}
EXPORT_SYMBOL_GPL(dip_hook_view);

static nf_hookfn *const hooks_of[][2] = {
	[SSI_DIP_INTERFACE] = {dip_hook_in, dip_hook_out},
	[SSI_DIP_QUEUE] = {dip_hook_queue_in, dip_hook_queue_out},
	[SSI_DIP_TUNNEL] = {dip_hook_tunnel_in},
};

static unsigned int hook_count(const struct dip_link *link)
{
	return link->hooks[DIP_OUT].hook ? 2 : 1;
}

/*
 * Use the priorities closest to the wire, like tc, so that a firewall's netdev chains see the same packets
 * as with the BPF data path.
 */
static void set_hooks(struct dip_link *link, struct net_device *dev)
{
	link->hooks[DIP_IN] = (struct nf_hook_ops){
		.hook = hooks_of[link->role][DIP_IN],
		.dev = dev,
		.priv = link,
		.pf = NFPROTO_NETDEV,
		.hooknum = NF_NETDEV_INGRESS,
		.priority = INT_MIN,
	};
	link->hooks[DIP_OUT] = (struct nf_hook_ops){
		.hook = hooks_of[link->role][DIP_OUT],
		.dev = dev,
		.priv = link,
		.pf = NFPROTO_NETDEV,
		.hooknum = NF_NETDEV_EGRESS,
		.priority = INT_MAX,
	};
}

/* A link is listed for longer than its hooks run, because a packet that they defer must find it. */
static void link_unlist(struct dip_link *link)
{
	synchronize_net();
	list_del_rcu(&link->list);
	synchronize_net();
}

static int link_create(struct net_device *dev, enum ssi_dip_role role, struct dip_maps *maps)
{
	struct dip_link *link = kzalloc(sizeof(*link), GFP_KERNEL), *next;
	int err = -ENODEV;

	if (!link)
		return -ENOMEM;
	if (!try_module_get(THIS_MODULE))
		goto free;
	link->role = role;
	RCU_INIT_POINTER(link->maps, maps);
	set_hooks(link, dev);
	next = dip_link_after(dev_net(dev), dev->ifindex);
	list_add_tail_rcu(&link->list, next ? &next->list : links_of(dev_net(dev)));
	err = nf_register_net_hooks(dev_net(dev), link->hooks, hook_count(link));
	if (!err)
		return 0;
	link_unlist(link); /* packets may have entered the first of the two hooks */
	module_put(THIS_MODULE);
free:
	kfree(link);
	return err;
}

static void link_destroy(struct dip_link *link)
{
	nf_unregister_net_hooks(dev_net(dip_link_dev(link)), link->hooks, hook_count(link));
	link_unlist(link);
	dip_maps_put(rtnl_dereference(link->maps));
	kfree(link);
	module_put(THIS_MODULE); /* safe, because dip_links_exit() waits for RTNL */
}

int dip_link_attach(struct net_device *dev, enum ssi_dip_role role, struct dip_maps *maps,
		    struct netlink_ext_ack *extack)
{
	struct dip_link *link = link_of(dev);
	int err;

	if (dev->type != ARPHRD_ETHER) {
		NL_SET_ERR_MSG(extack, "the device is not an Ethernet device");
		return -EINVAL;
	}
	if (link && link->role != role) {
		NL_SET_ERR_MSG(extack, "the device is attached in another role; detach it first");
		return -EBUSY;
	}
	if (link) {
		maps = rcu_replace_pointer(link->maps, maps, lockdep_rtnl_is_held());
		synchronize_net();
		dip_maps_put(maps);
		return 0;
	}
	/* without it, packets sent by a hook would re-enter the hook */
	if (!IS_ENABLED(CONFIG_NETFILTER_SKIP_EGRESS)) {
		NL_SET_ERR_MSG(extack, "the kernel lacks CONFIG_NETFILTER_SKIP_EGRESS");
		return -EOPNOTSUPP;
	}
	err = link_create(dev, role, maps);
	if (err == -EOPNOTSUPP)
		NL_SET_ERR_MSG(extack,
			       "the kernel lacks CONFIG_NETFILTER_INGRESS or CONFIG_NETFILTER_EGRESS");
	return err;
}

void dip_link_detach(struct net *net, int ifindex)
{
	struct dip_link *link, *next;

	list_for_each_entry_safe(link, next, links_of(net), list)
	{
		if (!ifindex || dip_link_dev(link)->ifindex == ifindex)
			link_destroy(link);
	}
}

/* NETDEV_UNREGISTER is also sent when a device changes its namespace, while it is still in the old one. */
static int on_device(struct notifier_block *nb, unsigned long event, void *info)
{
	struct net_device *dev = netdev_notifier_info_to_dev(info);

	if (event == NETDEV_UNREGISTER || event == NETDEV_POST_TYPE_CHANGE)
		dip_link_detach(dev_net(dev), dev->ifindex);
	return NOTIFY_DONE;
}

static struct notifier_block dip_notifier = {.notifier_call = on_device};

static int __net_init dip_net_init(struct net *net)
{
	INIT_LIST_HEAD((struct list_head *)net_generic(net, dip_net_id));
	return 0;
}

/* No exit handler is needed, because a namespace's devices are unregistered first. */
static struct pernet_operations dip_net_ops = {
	.init = dip_net_init,
	.id = &dip_net_id,
	.size = sizeof(struct list_head),
};

int __init dip_links_init(void)
{
	int err = register_pernet_subsys(&dip_net_ops);

	if (err)
		return err;
	err = register_netdevice_notifier(&dip_notifier);
	if (err)
		unregister_pernet_subsys(&dip_net_ops);
	return err;
}

void dip_links_exit(void)
{
	unregister_netdevice_notifier(&dip_notifier);
	unregister_pernet_subsys(&dip_net_ops);
}
