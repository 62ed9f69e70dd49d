// SPDX-License-Identifier: GPL-2.0
#include "gateways.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <linux/nexthop.h>

#include "rtnl_int.h"

struct search {
	struct gateways *found;
	int ifindex;
	bool uses_objects; /* a route names a next-hop object without describing it */
};

static void add(struct search *s, int ifindex, const struct ipaddr *addr)
{
	struct gateways *g = s->found;

	if ((s->ifindex && ifindex != s->ifindex) || !addr->family || g->n == GATEWAYS_MAX)
		return;
	for (size_t i = 0; i < g->n; i++)
		if (g->ifindex[i] == ifindex && ipaddr_equal(&g->addr[i], addr))
			return;
	g->ifindex[g->n] = ifindex;
	g->addr[g->n++] = *addr;
}

static void read_gateway(const struct nlattr *a, int af, struct ipaddr *out)
{
	const struct rtvia *via = mnl_attr_get_payload(a);

	if (mnl_attr_get_type(a) == RTA_GATEWAY)
		rtnl_parse_addr_attr(a, af, out);
	else if (mnl_attr_get_type(a) == RTA_VIA && mnl_attr_get_payload_len(a) == sizeof(*via) + 16)
		*out = ipaddr_of(DIP_INET6, via->rtvia_addr);
}

static void read_multipath(struct search *s, const struct nlattr *paths, int af)
{
	struct rtnexthop *hop = mnl_attr_get_payload(paths);
	int left = mnl_attr_get_payload_len(paths);

	for (; left >= (int)sizeof(*hop) && RTNH_OK(hop, left);
	     left -= RTNH_ALIGN(hop->rtnh_len), hop = RTNH_NEXT(hop)) {
		const struct nlattr *a = (const struct nlattr *)RTNH_DATA(hop);
		const char *end = (const char *)hop + hop->rtnh_len;
		struct ipaddr gateway = {};

		for (; mnl_attr_ok(a, end - (const char *)a); a = mnl_attr_next(a))
			read_gateway(a, af, &gateway);
		add(s, hop->rtnh_ifindex, &gateway);
	}
}

static int route_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	struct ipaddr gateway = {};
	struct search *s = arg;
	const struct nlattr *a;
	bool object = false, paths = false;
	int ifindex = 0;

	mnl_attr_for_each(a, nlh, sizeof(*rtm))
	{
		read_gateway(a, rtm->rtm_family, &gateway);
		object |= mnl_attr_get_type(a) == RTA_NH_ID;
		paths |= mnl_attr_get_type(a) == RTA_MULTIPATH;
		if (mnl_attr_get_type(a) == RTA_OIF)
			ifindex = (int)mnl_attr_get_u32(a);
		else if (mnl_attr_get_type(a) == RTA_MULTIPATH)
			read_multipath(s, a, rtm->rtm_family);
	}
	add(s, ifindex, &gateway);
	s->uses_objects |= object && !ifindex && !paths;
	s->found->routes++;
	return MNL_CB_OK;
}

static int nexthop_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct nhmsg *nh = mnl_nlmsg_get_payload(nlh);
	struct ipaddr gateway = {};
	const struct nlattr *a;
	int ifindex = 0;

	mnl_attr_for_each(a, nlh, sizeof(*nh))
	{
		if (mnl_attr_get_type(a) == NHA_GATEWAY)
			rtnl_parse_addr_attr(a, nh->nh_family, &gateway);
		else if (mnl_attr_get_type(a) == NHA_OIF)
			ifindex = (int)mnl_attr_get_u32(a);
	}
	add(arg, ifindex, &gateway);
	return MNL_CB_OK;
}

/* The family is the first byte of both headers. The entries of an interrupted dump are valid. */
static int dump(struct rtnl *r, uint16_t type, size_t header, int af, rtnl_fn *cb, struct search *s)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, type, 0);
	int err;

	*(uint8_t *)mnl_nlmsg_put_extra_header(nlh, header) = af;
	err = rtnl_dump(r, nlh, nullptr, cb, s);
	return err == -EINTR ? 0 : err;
}

int gateways_list(struct rtnl *r, int ifindex, uint8_t family, struct gateways *out)
{
	struct search s = {.found = out, .ifindex = ifindex};
	int af = family == DIP_INET6 ? AF_INET6 : AF_INET, err;

	*out = (struct gateways){};
	err = dump(r, RTM_GETROUTE, sizeof(struct rtmsg), af, route_cb, &s);
	if (err || !s.uses_objects)
		return err;
	return dump(r, RTM_GETNEXTHOP, sizeof(struct nhmsg), af == AF_INET ? AF_UNSPEC : af, nexthop_cb, &s);
}

struct neighbour {
	uint16_t state;
	bool has_mac;
	uint8_t *mac;
};

static int neighbour_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct ndmsg *ndm = mnl_nlmsg_get_payload(nlh);
	struct neighbour *n = arg;
	const struct nlattr *a;

	n->state = ndm->ndm_state;
	mnl_attr_for_each(a, nlh, sizeof(*ndm))
	{
		if (mnl_attr_get_type(a) != NDA_LLADDR || mnl_attr_get_payload_len(a) != 6)
			continue;
		memcpy(n->mac, mnl_attr_get_payload(a), 6);
		n->has_mac = true;
	}
	return MNL_CB_OK;
}

/* With `n`, reads the entry. Without it, has the kernel act as if it sent a packet to the neighbour. */
static int ask_neighbour(struct rtnl *r, int ifindex, const struct ipaddr *addr, struct neighbour *n)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, n ? RTM_GETNEIGH : RTM_NEWNEIGH, n ? 0 : NLM_F_CREATE);
	struct ndmsg *ndm = mnl_nlmsg_put_extra_header(nlh, sizeof(*ndm));

	ndm->ndm_family = ipaddr_af(addr);
	ndm->ndm_ifindex = ifindex;
	ndm->ndm_flags = n ? 0 : NTF_USE;
	rtnl_put_addr_attr(nlh, NDA_DST, addr);
	return rtnl_send_and_receive(r, nlh, n ? neighbour_cb : nullptr, n);
}

bool gateways_get_mac(struct rtnl *r, int ifindex, const struct ipaddr *gateway, uint8_t mac[6])
{
	struct neighbour n = {.mac = mac};
	int err = ask_neighbour(r, ifindex, gateway, &n);

	/* NTF_USE would turn a permanent entry into a dynamic one. */
	if (err == -ENOENT || (!err && (!n.state || n.state & (NUD_STALE | NUD_FAILED))))
		ask_neighbour(r, ifindex, gateway, nullptr);
	return n.has_mac;
}
