// SPDX-License-Identifier: GPL-2.0
/* Keeps other interfaces on a VIP's segment from answering ARP for it; see arp_flux.h. */
#include "arp_flux.h"

#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/if_addr.h>
#include <linux/if_link.h>

#include "rtnl_int.h"

#define SIBLINGS_MAX 64

/* The other interfaces on the segment of `link`. */
struct siblings {
	const struct ipaddr *vip;
	const struct rtnl_link *link;
	int device; /* the link's parent if it has one, otherwise the link itself */
	int index[SIBLINGS_MAX];
	size_t n;
};

static void add_sibling(struct siblings *s, int index)
{
	for (size_t i = 0; i < s->n; i++)
		if (s->index[i] == index)
			return;
	if (index != s->link->index && s->n < SIBLINGS_MAX)
		s->index[s->n++] = index;
}

static int on_link(const struct nlmsghdr *nlh, void *arg)
{
	struct siblings *s = arg;
	struct rtnl_link link = {};

	rtnl_link_parse(nlh, &link);
	if (link.parent == s->device)
		add_sibling(s, link.index);
	return MNL_CB_OK;
}

static int on_address(const struct nlmsghdr *nlh, void *arg)
{
	const struct ifaddrmsg *ifa = mnl_nlmsg_get_payload(nlh);
	struct siblings *s = arg;
	struct ipaddr own, subnet, wanted = ipaddr_network(s->vip, ifa->ifa_prefixlen);
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*ifa))
	{
		if (mnl_attr_get_type(a) != IFA_LOCAL || !rtnl_attr_addr(a, ifa->ifa_family, &own))
			continue;
		subnet = ipaddr_network(&own, ifa->ifa_prefixlen);
		if (ipaddr_equal(&subnet, &wanted))
			add_sibling(s, (int)ifa->ifa_index);
	}
	return MNL_CB_OK;
}

/* An interrupted dump is no error: the change that interrupted it causes another search. */
static int dump(struct rtnl *r, struct nlmsghdr *nlh, rtnl_fn *cb, struct siblings *s)
{
	int err = rtnl_dump(r, nlh, NULL, cb, s);

	return err == -EINTR ? 0 : err;
}

/* The kernel filters by kind, which matters on a host with many containers. */
static int find_by_kind(struct rtnl *r, const char *kind, struct siblings *s)
{
	char buf[MNL_NLMSG_HDRLEN + 128];
	struct nlmsghdr *nlh = rtnl_request(buf, RTM_GETLINK, 0);
	struct nlattr *info;

	mnl_nlmsg_put_extra_header(nlh, sizeof(struct ifinfomsg));
	info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);
	mnl_attr_put_strz(nlh, IFLA_INFO_KIND, kind);
	mnl_attr_nest_end(nlh, info);
	return dump(r, nlh, on_link, s);
}

static int find_by_subnet(struct rtnl *r, struct siblings *s)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_request(buf, RTM_GETADDR, 0);
	struct ifaddrmsg *ifa = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifa));

	ifa->ifa_family = AF_INET;
	return dump(r, nlh, on_address, s);
}

/* Adds or removes a rule. Without `ifname`, removes any one rule of the VIP. */
static int change_rule(struct rtnl *r, bool add, const struct ipaddr *vip, const char *ifname)
{
	char buf[MNL_NLMSG_HDRLEN + 128];
	struct nlmsghdr *nlh =
		rtnl_request(buf, add ? RTM_NEWRULE : RTM_DELRULE, add ? NLM_F_CREATE | NLM_F_EXCL : 0);
	struct fib_rule_hdr *frh = mnl_nlmsg_put_extra_header(nlh, sizeof(*frh));

	frh->family = AF_INET;
	frh->action = FR_ACT_BLACKHOLE;
	frh->dst_len = ipaddr_bits(vip);
	rtnl_put_addr(nlh, FRA_DST, vip);
	mnl_attr_put_u32(nlh, FRA_PRIORITY, RTNL_PREF_FLUX);
	mnl_attr_put_u8(nlh, FRA_PROTOCOL, RTNL_PROTO);
	if (!ifname)
		return rtnl_talk(r, nlh, NULL, NULL);
	mnl_attr_put_strz(nlh, FRA_IIFNAME, ifname);
	return rtnl_change(r, nlh, add);
}

int arp_flux_block(struct rtnl *r, const struct ipaddr *vip, const struct rtnl_link *link)
{
	struct siblings s = {.vip = vip, .link = link, .device = link->parent ?: link->index};
	struct rtnl_link sibling;
	int err;

	if (vip->family != DIP_INET)
		return 0;
	add_sibling(&s, s.device);
	/* A previous netd may have exposed the VIP on another interface and blocked this one. */
	err = change_rule(r, false, vip, link->name);
	if (!err)
		err = find_by_kind(r, "macvlan", &s) ?: find_by_kind(r, "ipvlan", &s) ?: find_by_subnet(r, &s);
	for (size_t i = 0; i < s.n && !err; i++)
		if (!rtnl_link_get(r, s.index[i], NULL, &sibling) && sibling.ethernet)
			err = change_rule(r, true, vip, sibling.name);
	return err;
}

int arp_flux_unblock(struct rtnl *r, const struct ipaddr *vip)
{
	int err = vip->family == DIP_INET ? 0 : -ENOENT;

	while (!err)
		err = change_rule(r, false, vip, NULL);
	return err == -ENOENT ? 0 : err;
}
