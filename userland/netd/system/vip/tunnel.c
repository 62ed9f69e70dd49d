// SPDX-License-Identifier: GPL-2.0
#include "tunnel.h"

#include <errno.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>

#include "userland/lib/kernel/net/ipsec.h"
#include "userland/lib/kernel/net/plaintext_filter.h"
#include "userland/netd/system/net/rtnl_int.h"

#define VNI 7946
#define MTU 65000 /* large, so that only the outer packet is fragmented */

static int add(struct rtnl *r)
{
	char buf[MNL_NLMSG_HDRLEN + 256];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL);
	struct ifinfomsg *ifi = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifi));
	struct nlattr *info, *data;

	ifi->ifi_flags = ifi->ifi_change = IFF_NOARP;
	mnl_attr_put_strz(nlh, IFLA_IFNAME, TUNNEL_DEVICE);
	mnl_attr_put_u32(nlh, IFLA_MTU, MTU);
	info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);
	mnl_attr_put_strz(nlh, IFLA_INFO_KIND, "vxlan");
	data = mnl_attr_nest_start(nlh, IFLA_INFO_DATA);
	mnl_attr_put_u32(nlh, IFLA_VXLAN_ID, VNI);
	mnl_attr_put_u16(nlh, IFLA_VXLAN_PORT, htons(TUNNEL_PORT));
	mnl_attr_put_u8(nlh, IFLA_VXLAN_LEARNING, 0);
	mnl_attr_nest_end(nlh, data);
	mnl_attr_nest_end(nlh, info);
	return rtnl_send_add_or_del_request(r, nlh, true);
}

int tunnel_make(struct rtnl *r)
{
	struct rtnl_link link;
	int err = rtnl_link_get(r, 0, TUNNEL_DEVICE, &link);

	if (err == -ENODEV)
		err = add(r) ?: rtnl_link_get(r, 0, TUNNEL_DEVICE, &link);
	if (err)
		return err;
	return strcmp(link.kind, "vxlan") ? -EEXIST : link.index;
}

int tunnel_peer(struct rtnl *r, int index, const uint8_t mac[6], uint32_t ipv4)
{
	char buf[MNL_NLMSG_HDRLEN + 128];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE);
	struct ndmsg *ndm = mnl_nlmsg_put_extra_header(nlh, sizeof(*ndm));

	ndm->ndm_family = PF_BRIDGE;
	ndm->ndm_ifindex = index;
	ndm->ndm_state = NUD_PERMANENT | NUD_NOARP;
	ndm->ndm_flags = NTF_SELF;
	mnl_attr_put(nlh, NDA_LLADDR, 6, mac);
	mnl_attr_put_u32(nlh, NDA_DST, ipv4);
	return rtnl_send_add_or_del_request(r, nlh, true);
}

static int parse_route(const struct nlmsghdr *nlh, void *arg)
{
	struct tunnel_route *route = arg;
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct rtmsg))
	{
		if (mnl_attr_get_type(a) == RTA_OIF)
			route->ifindex = (int)mnl_attr_get_u32(a);
		route->has_gateway |= mnl_attr_get_type(a) == RTA_GATEWAY || mnl_attr_get_type(a) == RTA_VIA;
	}
	return MNL_CB_OK;
}

int tunnel_route_get(struct rtnl *r, uint32_t ipv4, struct tunnel_route *route)
{
	char buf[MNL_NLMSG_HDRLEN + 128];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_GETROUTE, 0);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));

	*rtm = (struct rtmsg){.rtm_family = AF_INET, .rtm_dst_len = 32};
	mnl_attr_put_u32(nlh, RTA_DST, ipv4);
	*route = (struct tunnel_route){};
	return rtnl_send_and_receive(r, nlh, parse_route, route);
}

int tunnel_remove(struct rtnl *r)
{
	struct rtnl_link link;
	int err = rtnl_link_get(r, 0, TUNNEL_DEVICE, &link);

	if (err == -ENODEV || (!err && strcmp(link.kind, "vxlan")))
		return 0;
	err = err ?: rtnl_link_del(r, link.index);
	if (!err && (ipsec_flows_close_all() || plaintext_filter_is_owned(PLAINTEXT_TUNNEL)))
		plaintext_filter_remove(PLAINTEXT_TUNNEL);
	return err ?: 1;
}
