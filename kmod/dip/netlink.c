// SPDX-License-Identifier: GPL-2.0
#include <linux/module.h>
#include <linux/rtnetlink.h>
#include <net/genetlink.h>

#include "pending_conn.h"
#include "links.h"
#include "netlink.h"

#define IFINDEX_POLICY NLA_POLICY_FULL_RANGE(NLA_U32, &ifindex_range)

static const struct netlink_range_validation ifindex_range = {.min = 1, .max = INT_MAX};

static const struct nla_policy attach_policy[SSI_DIP_A_MAX + 1] = {
	[SSI_DIP_A_IFINDEX] = IFINDEX_POLICY,
	[SSI_DIP_A_ROLE] = NLA_POLICY_MAX(NLA_U8, SSI_DIP_TUNNEL),
	[SSI_DIP_A_EXPECTS_AT] = {.type = NLA_U32},
	[SSI_DIP_A_FIRST_MAP... SSI_DIP_A_MAX] = {.type = NLA_U32},
};
static const struct nla_policy detach_policy[SSI_DIP_A_IFINDEX + 1] = {
	[SSI_DIP_A_IFINDEX] = IFINDEX_POLICY,
};

static struct genl_family dip_family;

static int attach(struct genl_info *info)
{
	struct dip_maps *maps = dip_maps_get(info->attrs, info->extack);
	struct net_device *dev;
	int err = -ENODEV;

	if (IS_ERR(maps))
		return PTR_ERR(maps);
	rtnl_lock();
	dev = __dev_get_by_index(genl_info_net(info), nla_get_u32(info->attrs[SSI_DIP_A_IFINDEX]));
	if (dev)
		err = dip_link_attach(dev, nla_get_u8(info->attrs[SSI_DIP_A_ROLE]), maps, info->extack);
	else
		GENL_SET_ERR_MSG(info, "no such device");
	rtnl_unlock();
	if (err)
		dip_maps_put(maps);
	return err;
}

/* Build the reply first, so that a failed request has no effect. */
static int cmd_attach(struct sk_buff *skb, struct genl_info *info)
{
	struct sk_buff *msg;
	int err = -ENOMEM;
	void *hdr;

	if (GENL_REQ_ATTR_CHECK(info, SSI_DIP_A_IFINDEX) || GENL_REQ_ATTR_CHECK(info, SSI_DIP_A_ROLE) ||
	    GENL_REQ_ATTR_CHECK(info, SSI_DIP_A_EXPECTS_AT))
		return -EINVAL;
	msg = genlmsg_new(nla_total_size(0), GFP_KERNEL);
	hdr = msg ? genlmsg_iput(msg, info) : NULL;
	if (hdr && !(DIP_PENDING_BEGIN && nla_put_flag(msg, SSI_DIP_A_PENDING_BEGIN)))
		err = attach(info);
	if (err) {
		nlmsg_free(msg);
		return err;
	}
	genlmsg_end(msg, hdr);
	return genlmsg_reply(msg, info);
}

static int cmd_detach(struct sk_buff *skb, struct genl_info *info)
{
	const struct nlattr *ifindex = info->attrs[SSI_DIP_A_IFINDEX];

	rtnl_lock();
	dip_link_detach(genl_info_net(info), ifindex ? nla_get_u32(ifindex) : 0);
	rtnl_unlock();
	return 0;
}

static int put_link(struct sk_buff *msg, const struct genl_info *info, const struct dip_link *link)
{
	void *hdr = genlmsg_iput(msg, info);

	if (!hdr || nla_put_u32(msg, SSI_DIP_A_IFINDEX, dip_link_dev(link)->ifindex) ||
	    nla_put_u8(msg, SSI_DIP_A_ROLE, link->role)) {
		genlmsg_cancel(msg, hdr);
		return -EMSGSIZE;
	}
	genlmsg_end(msg, hdr);
	return 0;
}

/* cb->args[0] is the ifindex of the last device dumped. */
static int dump_links(struct sk_buff *msg, struct netlink_callback *cb)
{
	const struct genl_info *info = genl_info_dump(cb);
	struct dip_link *link;
	int err = 0;

	rtnl_lock();
	while ((link = dip_link_after(genl_info_net(info), cb->args[0])) &&
	       !(err = put_link(msg, info, link)))
		cb->args[0] = dip_link_dev(link)->ifindex;
	rtnl_unlock();
	return err;
}

void dip_netlink_trace(struct net *net, const struct dip_trace *trace)
{
	struct sk_buff *msg;
	void *hdr;

	if (!genl_has_listeners(&dip_family, net, 0))
		return;
	msg = genlmsg_new(nla_total_size(sizeof(*trace)), GFP_ATOMIC);
	hdr = msg ? genlmsg_put(msg, 0, 0, &dip_family, 0, SSI_DIP_CMD_TRACE) : NULL;
	if (!hdr || nla_put(msg, SSI_DIP_A_TRACE, sizeof(*trace), trace)) {
		nlmsg_free(msg);
		return;
	}
	genlmsg_end(msg, hdr);
	genlmsg_multicast_netns(&dip_family, net, msg, 0, 0, GFP_ATOMIC);
}

static const struct genl_split_ops dip_ops[] = {
	{
		.cmd = SSI_DIP_CMD_ATTACH,
		.flags = GENL_ADMIN_PERM | GENL_CMD_CAP_DO,
		.doit = cmd_attach,
		.policy = attach_policy,
		.maxattr = ARRAY_SIZE(attach_policy) - 1,
	},
	{
		.cmd = SSI_DIP_CMD_DETACH,
		.flags = GENL_ADMIN_PERM | GENL_CMD_CAP_DO,
		.doit = cmd_detach,
		.policy = detach_policy,
		.maxattr = ARRAY_SIZE(detach_policy) - 1,
	},
	{
		.cmd = SSI_DIP_CMD_GET,
		.flags = GENL_ADMIN_PERM | GENL_CMD_CAP_DUMP,
		.dumpit = dump_links,
	},
};

static const struct genl_multicast_group dip_mcgrps[] = {
	{.name = SSI_DIP_TRACES, .flags = GENL_MCAST_CAP_NET_ADMIN},
};

static struct genl_family dip_family __ro_after_init = {
	.name = SSI_DIP_FAMILY,
	.version = SSI_DIP_VERSION,
	.netnsok = true,
	.parallel_ops = true,
	.module = THIS_MODULE,
	.split_ops = dip_ops,
	.n_split_ops = ARRAY_SIZE(dip_ops),
	.resv_start_op = SSI_DIP_CMD_ATTACH,
	.mcgrps = dip_mcgrps,
	.n_mcgrps = ARRAY_SIZE(dip_mcgrps),
};

int __init dip_netlink_init(void)
{
	return genl_register_family(&dip_family);
}

void dip_netlink_exit(void)
{
	genl_unregister_family(&dip_family);
}
