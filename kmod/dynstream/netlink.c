// SPDX-License-Identifier: GPL-2.0
#include <linux/module.h>
#include <net/genetlink.h>

#include "groups.h"
#include "netlink.h"
#include "recent.h"

static const struct nla_policy add_policy[SSI_DYNSTREAM_A_SPIN + 1] = {
	[SSI_DYNSTREAM_A_GROUP] = NLA_POLICY_MIN(NLA_U64, 1),
	[SSI_DYNSTREAM_A_SPIN] = NLA_POLICY_MAX(NLA_U32, SSI_DYNSTREAM_SPIN_MAX),
};
static const struct nla_policy remove_policy[SSI_DYNSTREAM_A_GROUP + 1] = {
	[SSI_DYNSTREAM_A_GROUP] = NLA_POLICY_MIN(NLA_U64, 1),
};
static const struct nla_policy empty_policy[SSI_DYNSTREAM_A_PAD + 1];

static struct genl_family dynstream_family;

/* Return the cgroup ID of a request, or 0 if the attribute is missing. */
static u64 group_of(struct genl_info *info)
{
	if (!GENL_REQ_ATTR_CHECK(info, SSI_DYNSTREAM_A_GROUP))
		return nla_get_u64(info->attrs[SSI_DYNSTREAM_A_GROUP]);
	GENL_SET_ERR_MSG(info, "the GROUP attribute (a cgroup ID) is missing");
	return 0;
}

static int cmd_add(struct sk_buff *skb, struct genl_info *info)
{
	const struct nlattr *spin = info->attrs[SSI_DYNSTREAM_A_SPIN];
	const u64 id = group_of(info);
	int err;

	if (!id)
		return -EINVAL;
	err = groups_add(genl_info_net(info), id, spin ? nla_get_u32(spin) : 0);
	if (err == -ENOENT)
		GENL_SET_ERR_MSG(info, "no such cgroup");
	if (!err)
		recent_flush();
	return err;
}

static int cmd_remove(struct sk_buff *skb, struct genl_info *info)
{
	const u64 id = group_of(info);

	if (!id)
		return -EINVAL;
	groups_remove(genl_info_net(info), id);
	recent_flush();
	return 0;
}

static int put_counts(struct sk_buff *msg, const u64 *counts)
{
	struct nlattr *nest = nla_nest_start(msg, SSI_DYNSTREAM_A_COUNTS);
	int way;

	if (!nest)
		return -EMSGSIZE;
	for (way = 0; way < SSI_DYNSTREAM_WAYS; way++)
		if (nla_put_u64_64bit(msg, way + 1, counts[way], SSI_DYNSTREAM_WAYS + 1))
			return -EMSGSIZE;
	nla_nest_end(msg, nest);
	return 0;
}

static int cmd_get(struct sk_buff *skb, struct genl_info *info)
{
	struct sk_buff *msg = genlmsg_new(GENLMSG_DEFAULT_SIZE, GFP_KERNEL);
	void *hdr = msg ? genlmsg_put_reply(msg, info, &dynstream_family, 0, SSI_DYNSTREAM_CMD_GET) : NULL;
	u64 counts[SSI_DYNSTREAM_WAYS];

	groups_counts(genl_info_net(info), counts);
	if (!hdr || put_counts(msg, counts)) {
		nlmsg_free(msg);
		return -ENOMEM;
	}
	genlmsg_end(msg, hdr);
	return genlmsg_reply(msg, info);
}

#define DYNSTREAM_OP(name, does, takes)              \
	{.cmd = SSI_DYNSTREAM_CMD_##name,            \
	 .flags = GENL_ADMIN_PERM | GENL_CMD_CAP_DO, \
	 .doit = does,                               \
	 .policy = takes,                            \
	 .maxattr = ARRAY_SIZE(takes) - 1}

static const struct genl_split_ops dynstream_ops[] = {
	DYNSTREAM_OP(ADD, cmd_add, add_policy),
	DYNSTREAM_OP(REMOVE, cmd_remove, remove_policy),
	DYNSTREAM_OP(GET, cmd_get, empty_policy),
};

static struct genl_family dynstream_family __ro_after_init = {
	.name = SSI_DYNSTREAM_FAMILY,
	.version = SSI_DYNSTREAM_VERSION,
	.maxattr = SSI_DYNSTREAM_A_MAX,
	.netnsok = true,
	.parallel_ops = true,
	.module = THIS_MODULE,
	.split_ops = dynstream_ops,
	.n_split_ops = ARRAY_SIZE(dynstream_ops),
	.resv_start_op = SSI_DYNSTREAM_CMD_ADD,
};

int __init dynstream_netlink_init(void)
{
	return genl_register_family(&dynstream_family);
}

void dynstream_netlink_exit(void)
{
	genl_unregister_family(&dynstream_family);
}

MODULE_ALIAS_GENL_FAMILY(SSI_DYNSTREAM_FAMILY);
