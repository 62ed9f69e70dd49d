// SPDX-License-Identifier: GPL-2.0
/*
 * rtnetlink requests over libmnl. A struct rtnl is one socket with one request in flight. Event loop thread
 * only.
 */
#include "rtnl_int.h"

#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/if_addr.h>
#include <linux/if_arp.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

static int open_groups(struct rtnl **out, unsigned int groups, int flags)
{
	struct rtnl *r = must(calloc(1, sizeof(*r)));
	int err = nl_open(NETLINK_ROUTE, groups, flags, &r->nl);

	if (err)
		free(r);
	else
		*out = r;
	return err;
}

int rtnl_open(struct rtnl **out)
{
	return open_groups(out, 0, 0);
}

void rtnl_close(struct rtnl *r)
{
	if (!r)
		return;
	nl_close(r->nl);
	free(r);
}

struct nlmsghdr *rtnl_new_request(char *buf, uint16_t type, uint16_t flags)
{
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);

	nlh->nlmsg_type = type;
	nlh->nlmsg_flags = flags;
	return nlh;
}

int rtnl_send_add_or_del_request(struct rtnl *r, struct nlmsghdr *nlh, bool add)
{
	int err = nl_talk(r->nl, nlh, nullptr, nullptr);

	if (add && err == -EEXIST)
		return 0;
	if (!add &&
	    (err == -ENOENT || err == -ESRCH || err == -ENODEV || err == -ENXIO || err == -EADDRNOTAVAIL))
		return 0;
	return err;
}

static void take_kind(struct rtnl_link *l, const struct nlattr *linkinfo)
{
	const struct nlattr *a;

	mnl_attr_for_each_nested(a, linkinfo)
	{
		const char *kind = mnl_attr_get_str(a);

		if (mnl_attr_get_type(a) != IFLA_INFO_KIND)
			continue;
		snprintf(l->kind, sizeof(l->kind), "%s", kind);
		l->bridge = !strcmp(kind, "bridge");
		l->shares = !strcmp(kind, "macvlan") || !strcmp(kind, "ipvlan");
	}
}

int rtnl_link_parse(const struct nlmsghdr *nlh, void *link)
{
	const struct ifinfomsg *ifi = mnl_nlmsg_get_payload(nlh);
	struct rtnl_link *l = link;
	const struct nlattr *a;
	bool foreign = false;

	l->index = ifi->ifi_index;
	l->ethernet = ifi->ifi_type == ARPHRD_ETHER;
	l->up = ifi->ifi_flags & IFF_UP;
	l->running = ifi->ifi_flags & IFF_RUNNING;
	l->loopback = ifi->ifi_flags & IFF_LOOPBACK;
	l->promisc = ifi->ifi_flags & IFF_PROMISC;
	mnl_attr_for_each(a, nlh, sizeof(*ifi))
	{
		switch (mnl_attr_get_type(a)) {
		case IFLA_IFNAME:
			strncpy(l->name, mnl_attr_get_str(a), sizeof(l->name) - 1);
			break;
		case IFLA_ADDRESS:
			if (mnl_attr_get_payload_len(a) == sizeof(l->mac))
				memcpy(l->mac, mnl_attr_get_payload(a), sizeof(l->mac));
			break;
		case IFLA_MTU:
			l->mtu = mnl_attr_get_u32(a);
			break;
		case IFLA_LINKINFO:
			take_kind(l, a);
			break;
		case IFLA_LINK:
			l->parent = (int)mnl_attr_get_u32(a);
			break;
		case IFLA_LINK_NETNSID:
			foreign = true;
			break;
		}
	}
	if (!l->shares || foreign)
		l->parent = 0;
	return MNL_CB_OK;
}

int rtnl_link_get(struct rtnl *r, int index, const char *name, struct rtnl_link *out)
{
	char buf[MNL_NLMSG_HDRLEN + 256];
	struct rtnl_link link = {};
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_GETLINK, 0);
	struct ifinfomsg *ifi = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifi));
	int err;

	if (!index && strlen(name) >= IFNAMSIZ)
		return -ENODEV;
	ifi->ifi_index = index;
	if (!index)
		mnl_attr_put_strz(nlh, IFLA_IFNAME, name);
	err = nl_talk(r->nl, nlh, rtnl_link_parse, &link);
	if (err)
		return err;
	*out = link;
	return 0;
}

static int link_flags(struct rtnl *r, int index, unsigned int flags, unsigned int change_mask)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_NEWLINK, 0);
	struct ifinfomsg *ifi = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifi));

	ifi->ifi_index = index;
	ifi->ifi_flags = flags;
	ifi->ifi_change = change_mask;
	return rtnl_send_add_or_del_request(r, nlh, true);
}

int rtnl_link_set_up(struct rtnl *r, int index)
{
	return link_flags(r, index, IFF_UP, IFF_UP);
}

int rtnl_link_add(struct rtnl *r, const char *name, const char *kind)
{
	char buf[MNL_NLMSG_HDRLEN + 256];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL);
	struct nlattr *info;

	mnl_nlmsg_put_extra_header(nlh, sizeof(struct ifinfomsg));
	mnl_attr_put_strz(nlh, IFLA_IFNAME, name);
	info = mnl_attr_nest_start(nlh, IFLA_LINKINFO);
	mnl_attr_put_strz(nlh, IFLA_INFO_KIND, kind);
	mnl_attr_nest_end(nlh, info);
	return rtnl_send_add_or_del_request(r, nlh, true);
}

int rtnl_link_del(struct rtnl *r, int index)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_DELLINK, 0);
	struct ifinfomsg *ifi = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifi));

	ifi->ifi_index = index;
	return rtnl_send_add_or_del_request(r, nlh, false);
}

int rtnl_set_promiscuous(struct rtnl *r, bool on, int index)
{
	return link_flags(r, index, on ? IFF_PROMISC : 0, IFF_PROMISC);
}

#define LOOPBACK_INDEX 1

struct addr_search {
	rtnl_address_fn *each; /* may be NULL */
	void *each_arg;
	struct ipaddr addr;
	int index;		  /* 0 for any interface */
	struct ipaddr first;	  /* first global address, in any subnet */
	unsigned int host_prefix; /* if not 0, a /32 or /128 matches within this prefix, and subnets do not */
	int found_index;
	int found_prefix;
	struct ipaddr found_addr;
	int exact; /* ifindex on which others configured this exact address */
};

struct addr_seen {
	struct ipaddr own;
	uint32_t flags;
	uint8_t proto;
};

static void addr_attrs(const struct nlmsghdr *nlh, struct addr_seen *seen)
{
	const struct ifaddrmsg *ifa = mnl_nlmsg_get_payload(nlh);
	const struct nlattr *a, *own = nullptr;

	*seen = (struct addr_seen){.flags = ifa->ifa_flags};
	mnl_attr_for_each(a, nlh, sizeof(*ifa))
	{
		switch (mnl_attr_get_type(a)) {
		case IFA_LOCAL:
			own = a;
			break;
		case IFA_ADDRESS: /* the peer's address if IFA_LOCAL is present */
			own = own ?: a;
			break;
		case IFA_FLAGS:
			seen->flags = mnl_attr_get_u32(a);
			break;
		case IFA_PROTO:
			seen->proto = mnl_attr_get_u8(a);
			break;
		}
	}
	if (own)
		rtnl_parse_addr_attr(own, ifa->ifa_family, &seen->own);
}

static int addr_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct ifaddrmsg *ifa = mnl_nlmsg_get_payload(nlh);
	struct addr_search *s = arg;
	struct addr_seen seen;
	struct ipaddr net, want;
	int prefix = s->host_prefix ?: ifa->ifa_prefixlen;

	if (ifa->ifa_family != ipaddr_af(&s->addr))
		return MNL_CB_OK;
	addr_attrs(nlh, &seen);
	if (seen.proto == RTNL_PROTO)
		return MNL_CB_OK;
	if (s->each)
		s->each(s->each_arg, &seen.own);
	if (ipaddr_equal(&seen.own, &s->addr))
		s->exact = (int)ifa->ifa_index;
	if (s->index && (int)ifa->ifa_index != s->index)
		return MNL_CB_OK;
	/* Skip addresses that are not usable as a source. */
	if (ifa->ifa_family == AF_INET6 &&
	    seen.flags & (IFA_F_TENTATIVE | IFA_F_DADFAILED | IFA_F_DEPRECATED))
		return MNL_CB_OK;
	if (ifa->ifa_scope == RT_SCOPE_UNIVERSE && !s->first.family)
		s->first = seen.own;
	/* A /31 or /32 has no spare address for a VIP, and 127/8 is not a real subnet. */
	if (ifa->ifa_scope >= RT_SCOPE_HOST ||
	    (s->host_prefix ? ifa->ifa_prefixlen != ipaddr_bits(&s->addr) ||
				      ifa->ifa_index == LOOPBACK_INDEX || ipaddr_equal(&seen.own, &s->addr)
			    : ifa->ifa_prefixlen > ipaddr_bits(&s->addr) - 2))
		return MNL_CB_OK;
	net = ipaddr_network(&seen.own, prefix);
	want = ipaddr_network(&s->addr, prefix);
	if (prefix > s->found_prefix && ipaddr_equal(&net, &want)) {
		s->found_index = ifa->ifa_index;
		s->found_prefix = prefix;
		s->found_addr = seen.own;
	}
	return MNL_CB_OK;
}

/* Matches are valid even if the dump was interrupted. */
static int addr_search(struct rtnl *r, struct addr_search *s)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_GETADDR, 0);
	struct ifaddrmsg *ifa = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifa));

	ifa->ifa_family = ipaddr_af(&s->addr);
	return nl_dump(r->nl, nlh, nullptr, addr_cb, s);
}

int rtnl_find_interface_on_subnet_of_addr(struct rtnl *r, int index, const struct ipaddr *addr,
					  int *out_index, uint8_t *out_prefix, struct ipaddr *own)
{
	struct addr_search s = {.addr = *addr, .index = index};
	int err = addr_search(r, &s);

	if (err && err != -EINTR)
		return err;
	if (!s.found_index)
		return err ?: -ENODEV;
	*out_index = s.found_index;
	*out_prefix = s.found_prefix;
	*own = s.found_addr;
	return err;
}

int rtnl_find_host_address_in_prefix(struct rtnl *r, int index, const struct ipaddr *addr,
				     unsigned int prefix, struct ipaddr *own)
{
	struct addr_search s = {.addr = *addr, .index = index, .host_prefix = prefix};
	int err = addr_search(r, &s);

	*own = s.found_addr;
	return s.found_index ?: err ?: -ENODEV;
}

struct subnet_search {
	struct ipaddr net;
	uint8_t prefix;
	int except, *found;
	size_t n, max;
};

static int subnet_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct ifaddrmsg *ifa = mnl_nlmsg_get_payload(nlh);
	struct subnet_search *s = arg;
	int index = (int)ifa->ifa_index;
	struct addr_seen seen;
	struct ipaddr net;

	addr_attrs(nlh, &seen);
	net = ipaddr_network(&seen.own, s->prefix);
	/* The dump lists the addresses of an interface together. */
	if (ifa->ifa_prefixlen == s->prefix && ipaddr_equal(&net, &s->net) && index != s->except &&
	    s->n < s->max && (!s->n || s->found[s->n - 1] != index))
		s->found[s->n++] = index;
	return MNL_CB_OK;
}

size_t rtnl_list_other_interfaces_on_subnet(struct rtnl *r, int index, const struct ipaddr *addr, int *out,
					    size_t max)
{
	struct addr_search own = {.addr = *addr, .index = index};
	struct subnet_search s = {.except = index, .found = out, .max = max};
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_GETADDR, 0);
	struct ifaddrmsg *ifa = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifa));

	addr_search(r, &own);
	if (!own.found_index)
		return 0;
	s.prefix = own.found_prefix;
	s.net = ipaddr_network(addr, s.prefix);
	ifa->ifa_family = ipaddr_af(addr);
	nl_dump(r->nl, nlh, nullptr, subnet_cb, &s);
	return s.n;
}

int rtnl_find_foreign_address_ifindex(struct rtnl *r, const struct ipaddr *addr)
{
	struct addr_search s = {.addr = *addr};
	int err = addr_search(r, &s);

	return s.exact ?: err;
}

int rtnl_list_addresses(struct rtnl *r, uint8_t family, rtnl_address_fn *fn, void *arg)
{
	return addr_search(r, &(struct addr_search){.each = fn, .each_arg = arg, .addr.family = family});
}

int rtnl_get_first_global_address(struct rtnl *r, int index, uint8_t family, struct ipaddr *own)
{
	struct addr_search s = {.addr.family = family, .index = index};
	int err = addr_search(r, &s);

	*own = s.first;
	return own->family ? 0 : err ?: -ENODEV;
}

int rtnl_send_and_receive(struct rtnl *r, struct nlmsghdr *nlh, mnl_cb_t cb, void *arg)
{
	return nl_talk(r->nl, nlh, cb, arg);
}

int rtnl_dump(struct rtnl *r, struct nlmsghdr *nlh, void (*again)(void *arg), mnl_cb_t cb, void *arg)
{
	return nl_dump(r->nl, nlh, again, cb, arg);
}

/* ---- monitoring ---- */
int rtnl_watch_open(struct rtnl **out)
{
	static const unsigned int groups = RTMGRP_LINK | RTMGRP_NEIGH | RTMGRP_IPV4_IFADDR |
					   RTMGRP_IPV4_ROUTE | RTMGRP_IPV4_RULE | RTMGRP_IPV6_IFADDR |
					   RTMGRP_IPV6_ROUTE | 1u << (RTNLGRP_IPV6_RULE - 1) |
					   1u << (RTNLGRP_IPV4_NETCONF - 1) |
					   1u << (RTNLGRP_IPV6_NETCONF - 1) | 1u << (RTNLGRP_NEXTHOP - 1);

	return open_groups(out, groups, SOCK_NONBLOCK);
}

int rtnl_watch_fd(const struct rtnl *r)
{
	return mnl_socket_get_fd(r->nl->sock);
}

static bool neigh_is_ours(const struct nlmsghdr *nlh)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct ndmsg)) if (mnl_attr_get_type(a) == NDA_PROTOCOL &&
							    mnl_attr_get_u8(a) == RTNL_PROTO) return true;
	return false;
}

static bool interesting(const struct nlmsghdr *nlh)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	const struct ndmsg *ndm = mnl_nlmsg_get_payload(nlh);

	switch (nlh->nlmsg_type) {
	case RTM_NEWLINK:
	case RTM_DELLINK:
	case RTM_NEWADDR:
	case RTM_DELADDR:
	case RTM_NEWRULE:
	case RTM_DELRULE:
	case RTM_NEWNETCONF:
	case RTM_NEWNEXTHOP:
	case RTM_DELNEXTHOP:
	case RTM_DELROUTE:
		return true;
	case RTM_NEWROUTE:
		return rtm->rtm_protocol != RTNL_PROTO;
	case RTM_DELNEIGH:
		return (ndm->ndm_family == PF_BRIDGE && ndm->ndm_flags & NTF_SELF) || neigh_is_ours(nlh);
	}
	return false;
}

static bool rule_is_ours(const struct nlmsghdr *nlh)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh,
			  sizeof(struct fib_rule_hdr)) if (mnl_attr_get_type(a) == FRA_PROTOCOL &&
							   mnl_attr_get_u8(a) == RTNL_PROTO) return true;
	return false;
}

/* Returns true if one of netd's objects was deleted. */
static bool vanished(const struct nlmsghdr *nlh)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);

	switch (nlh->nlmsg_type) {
	case RTM_DELRULE:
		return rule_is_ours(nlh);
	case RTM_DELROUTE:
		return rtm->rtm_protocol == RTNL_PROTO;
	case RTM_DELNEIGH:
		return neigh_is_ours(nlh);
	}
	return false;
}

/* These routes affect no packet, and have their own upkeep; see lib/kernel/net/vip_routes.h. */
static bool is_announced_route(const struct nlmsghdr *nlh)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);

	return nlh->nlmsg_type == RTM_DELROUTE && rtm->rtm_protocol == RTNL_PROTO &&
	       rtm->rtm_type == RTN_BLACKHOLE;
}

static int any_interesting(const char *buf, int left, const struct rtnl *own)
{
	const struct nlmsghdr *nlh = (const void *)buf;
	int found = 0;

	for (; mnl_nlmsg_ok(nlh, left); nlh = mnl_nlmsg_next(nlh, &left)) {
		bool foreign = !own || nlh->nlmsg_pid != mnl_socket_get_portid(own->nl->sock);

		if (is_announced_route(nlh))
			continue;
		if (foreign && vanished(nlh))
			found |= RTNL_CHANGED | RTNL_VANISHED;
		if (foreign && nlh->nlmsg_type == RTM_NEWRULE)
			found |= RTNL_NEW_RULE;
		if (interesting(nlh))
			found |= RTNL_CHANGED;
	}
	return found;
}

int rtnl_watch_read_change_flags(struct rtnl *r, const struct rtnl *own)
{
	ssize_t n;
	int found;

	while ((n = mnl_socket_recvfrom(r->nl->sock, r->nl->in, sizeof(r->nl->in))) >= 0)
		if ((found = any_interesting(r->nl->in, n, own)))
			return found;
	if (errno == ENOBUFS || errno == EINTR)
		return RTNL_CHANGED | RTNL_NEW_RULE; /* notifications were lost, so recheck everything */
	return errno == EAGAIN ? 0 : -errno;
}
