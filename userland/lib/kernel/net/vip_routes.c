// SPDX-License-Identifier: GPL-2.0
#include "vip_routes.h"

#include <errno.h>
#include <linux/rtnetlink.h>
#include <string.h>
#include <sys/socket.h>

#include "nl.h"

#define FOUND_MAX 64 /* two metrics of each VIP, with room to spare */

struct found {
	struct vip_route at[FOUND_MAX];
	size_t n;
};

static size_t addr_len(uint32_t af)
{
	return af == AF_INET ? 4 : 16;
}

static struct nlmsghdr *new_request(char *buf, uint16_t type, uint32_t af)
{
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));

	nlh->nlmsg_type = type;
	*rtm = (struct rtmsg){
		.rtm_family = (uint8_t)af, .rtm_protocol = VIP_ROUTES_PROTO, .rtm_type = RTN_BLACKHOLE};
	mnl_attr_put_u32(nlh, RTA_TABLE, VIP_ROUTES_TABLE);
	return nlh;
}

static int on_route(const struct nlmsghdr *nlh, void *arg)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	struct vip_route route = {.af = rtm->rtm_family};
	struct found *found = arg;
	const struct nlattr *a;

	if (rtm->rtm_family != AF_INET && rtm->rtm_family != AF_INET6)
		return MNL_CB_OK;
	mnl_attr_for_each(a, nlh, sizeof(*rtm))
	{
		if (mnl_attr_get_type(a) == RTA_DST && mnl_attr_get_payload_len(a) == addr_len(route.af))
			memcpy(route.addr, mnl_attr_get_payload(a), addr_len(route.af));
		else if (mnl_attr_get_type(a) == RTA_PRIORITY)
			route.metric = mnl_attr_get_u32(a);
	}
	if (found->n < FOUND_MAX)
		found->at[found->n++] = route;
	return MNL_CB_OK;
}

/* With strict checking, the kernel filters the dump, whose cost then does not depend on the learned routes. */
static int list_routes(struct nl *nl, struct found *found)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	int on = 1, err;

	if (mnl_socket_setsockopt(nl->sock, NETLINK_GET_STRICT_CHK, &on, sizeof(on)) < 0)
		return -errno;
	err = nl_dump(nl, new_request(buf, RTM_GETROUTE, AF_UNSPEC), nullptr, on_route, found);
	return err == -ENOENT || err == -EINTR ? 0 : err;
}

static int change_route(struct nl *nl, bool add, const struct vip_route *route)
{
	char buf[MNL_NLMSG_HDRLEN + 128];
	struct nlmsghdr *nlh = new_request(buf, add ? RTM_NEWROUTE : RTM_DELROUTE, route->af);
	struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	int err;

	nlh->nlmsg_flags = add ? NLM_F_CREATE | NLM_F_EXCL : 0;
	rtm->rtm_dst_len = (uint8_t)(8 * addr_len(route->af));
	mnl_attr_put(nlh, RTA_DST, addr_len(route->af), route->addr);
	mnl_attr_put_u32(nlh, RTA_PRIORITY, route->metric);
	err = nl_talk(nl, nlh, nullptr, nullptr);
	return err == (add ? -EEXIST : -ESRCH) ? 0 : err;
}

/* Adds or deletes the routes of `these` that `others` lacks. */
static int change_difference(struct nl *nl, bool add, const struct vip_route *these, size_t n,
			     const struct vip_route *others, size_t n_others)
{
	int first = 0;

	for (size_t i = 0; i < n; i++) {
		bool is_shared = false;
		int err;

		for (size_t k = 0; k < n_others; k++)
			is_shared |= !memcmp(&these[i], &others[k], sizeof(*these));
		err = is_shared ? 0 : change_route(nl, add, &these[i]);
		first = first ?: err;
	}
	return first;
}

int vip_routes_set(const struct vip_route *wanted, size_t n)
{
	struct found found = {};
	struct nl *nl = nullptr;
	int err = nl_open(NETLINK_ROUTE, 0, 0, &nl) ?: list_routes(nl, &found);

	if (!err) {
		int added = change_difference(nl, true, wanted, n, found.at, found.n);

		err = change_difference(nl, false, found.at, found.n, wanted, n) ?: added;
	}
	nl_close(nl);
	return err;
}
