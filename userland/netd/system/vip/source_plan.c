// SPDX-License-Identifier: GPL-2.0
/*
 * The prefixes of all routes and rules divide the address space into regions, within which the kernel routes
 * all destinations alike. One lookup in the kernel therefore decides a region, whatever its rules, metrics
 * and next hops are.
 */
#include "source_plan.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fib_rules.h>
#include <linux/nexthop.h>
#include <stdio.h>
#include <stdlib.h>

#include "userland/netd/system/net/rtnl_int.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"

#define GROUP_MAX 256 /* members of a next-hop group that are examined */

typedef unsigned __int128 uint128;

/* The values from 0 are indexes of VIPs. */
enum { NO_VIP = -1, UNKNOWN = -2 };

struct region {
	struct source_prefix prefix;
	int source; /* on which all routes with this prefix agree, or UNKNOWN */
	bool fixed; /* `source` applies to the whole prefix, whatever the routes are */
};

struct survey {
	struct rtnl *rtnl;
	int af;
	const struct source_vip *vips;
	struct {
		int index, vip;
	} nics[DIP_VIPS_MAX * (2 * SOURCE_NICS_MAX + 1)];
	size_t n_nics;
	struct region *regions;
	size_t n, size;
	struct source_plan *plan;
};

int source_prefix_compare(const void *a, const void *b)
{
	const struct source_prefix *x = a, *y = b;

	return memcmp(&x->net, &y->net, sizeof(x->net)) ?: x->len - y->len;
}

static void add_region(struct survey *s, const struct ipaddr *net, unsigned int len, int source, bool fixed)
{
	s->regions = grow(s->regions, &s->size, s->n * sizeof(*s->regions), sizeof(*s->regions));
	s->regions[s->n++] = (struct region){{ipaddr_network(net, len), (uint8_t)len}, source, fixed};
}

static struct ipaddr any_address(int af)
{
	return (struct ipaddr){.family = af == AF_INET ? DIP_INET : DIP_INET6};
}

/* ---- the source of one route ---- */

static int source_of_interface(const struct survey *s, int index)
{
	for (size_t i = 0; i < s->n_nics; i++)
		if (s->nics[i].index == index)
			return s->nics[i].vip;
	return NO_VIP;
}

/* A UDP server must answer from the VIP over every path, so one next hop on the VIP's network suffices. */
static int source_of_multipath(const struct survey *s, const struct nlattr *a)
{
	struct rtnexthop *hop = mnl_attr_get_payload(a);
	int left = mnl_attr_get_payload_len(a), source = NO_VIP;

	for (; source == NO_VIP && left >= (int)sizeof(*hop) && RTNH_OK(hop, left); hop = RTNH_NEXT(hop)) {
		source = source_of_interface(s, hop->rtnh_ifindex);
		left -= RTNH_ALIGN(hop->rtnh_len);
	}
	return source;
}

struct route {
	struct ipaddr net;
	uint32_t table, nexthop;
	int source; /* UNKNOWN if the route does not name its interfaces */
};

static struct route parse_route(const struct survey *s, const struct nlmsghdr *nlh)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	struct route route = {.net = any_address(s->af), .table = rtm->rtm_table, .source = UNKNOWN};
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*rtm))
	{
		switch (mnl_attr_get_type(a)) {
		case RTA_DST:
			rtnl_parse_addr_attr(a, s->af, &route.net);
			break;
		case RTA_OIF:
			route.source = source_of_interface(s, (int)mnl_attr_get_u32(a));
			break;
		case RTA_MULTIPATH:
			route.source = source_of_multipath(s, a);
			break;
		case RTA_NH_ID:
			route.nexthop = mnl_attr_get_u32(a);
			break;
		}
	}
	if (rtm->rtm_type != RTN_UNICAST)
		route.source = rtm->rtm_type == RTN_THROW ? UNKNOWN : NO_VIP;
	return route;
}

struct nexthop {
	int index;
	size_t n;
	struct nexthop_grp members[GROUP_MAX];
};

static int on_nexthop(const struct nlmsghdr *nlh, void *arg)
{
	struct nexthop *hop = arg;
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct nhmsg))
	{
		size_t len = mnl_attr_get_payload_len(a);

		if (mnl_attr_get_type(a) == NHA_OIF)
			hop->index = (int)mnl_attr_get_u32(a);
		if (mnl_attr_get_type(a) != NHA_GROUP)
			continue;
		len = len < sizeof(hop->members) ? len : sizeof(hop->members);
		memcpy(hop->members, mnl_attr_get_payload(a), len);
		hop->n = len / sizeof(hop->members[0]);
	}
	return MNL_CB_OK;
}

/* With nexthop_compat_mode=0, a route names only its next-hop object. The kernel does not nest groups. */
static int source_of_nexthop(const struct survey *s, uint32_t id)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_GETNEXTHOP, 0);
	struct nexthop hop = {};
	int source;

	mnl_nlmsg_put_extra_header(nlh, sizeof(struct nhmsg));
	mnl_attr_put_u32(nlh, NHA_ID, id);
	if (rtnl_send_and_receive(s->rtnl, nlh, on_nexthop, &hop))
		return NO_VIP;
	source = source_of_interface(s, hop.index);
	for (size_t i = 0; i < hop.n && source == NO_VIP; i++)
		source = source_of_nexthop(s, hop.members[i].id);
	return source;
}

struct lookup {
	const struct survey *survey;
	struct route route;
};

static int on_lookup(const struct nlmsghdr *nlh, void *arg)
{
	struct lookup *l = arg;

	l->route = parse_route(l->survey, nlh);
	return MNL_CB_OK;
}

/* Looks up the route that a process without a mark takes. */
static int source_of_destination(struct survey *s, const struct ipaddr *to)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_GETROUTE, 0);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));
	struct lookup l = {.survey = s, .route.source = NO_VIP};

	rtm->rtm_family = (unsigned char)s->af;
	rtm->rtm_dst_len = (unsigned char)ipaddr_bits(to);
	rtm->rtm_flags = RTM_F_FIB_MATCH | (s->af == AF_INET ? RTM_F_LOOKUP_TABLE : 0);
	rtnl_put_addr_attr(nlh, RTA_DST, to);
	if (rtnl_send_and_receive(s->rtnl, nlh, on_lookup, &l))
		return NO_VIP;
	if (l.route.source == UNKNOWN)
		l.route.source = l.route.nexthop ? source_of_nexthop(s, l.route.nexthop) : NO_VIP;
	s->plan->policy |= l.route.source != NO_VIP && l.route.table != RT_TABLE_MAIN;
	return l.route.source;
}

/* ---- collecting the regions ---- */

static int on_route(const struct nlmsghdr *nlh, void *arg)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	struct survey *s = arg;
	struct route route;

	if (rtm->rtm_family != s->af || rtm->rtm_flags & RTM_F_CLONED ||
	    (rtm->rtm_protocol == RTNL_PROTO && rtm->rtm_table != RT_TABLE_MAIN))
		return MNL_CB_OK;
	route = parse_route(s, nlh);
	/* Only a lookup shows whether the rules lead to another table. */
	if (route.source >= 0 && route.table != RT_TABLE_MAIN)
		route.source = UNKNOWN;
	add_region(s, &route.net, rtm->rtm_dst_len, route.source, false);
	return MNL_CB_OK;
}

static bool mark_matches(uint32_t mark, uint32_t mask, uint32_t value)
{
	return !((mark ^ value) & mask);
}

static int on_rule(const struct nlmsghdr *nlh, void *arg)
{
	const struct fib_rule_hdr *frh = mnl_nlmsg_get_payload(nlh);
	bool varies = frh->tos, applies = !frh->src_len, ours = false;
	struct survey *s = arg;
	uint32_t mark = 0, mask = 0;
	const struct nlattr *a;
	struct ipaddr net;

	if (frh->family != s->af)
		return MNL_CB_OK;
	mnl_attr_for_each(a, nlh, sizeof(*frh))
	{
		uint16_t type = mnl_attr_get_type(a);

		if (type == FRA_DST && rtnl_parse_addr_attr(a, s->af, &net))
			add_region(s, &net, frh->dst_len, UNKNOWN, false);
		else if (type == FRA_FWMARK)
			mark = mnl_attr_get_u32(a);
		else if (type == FRA_FWMASK)
			mask = mnl_attr_get_u32(a);
		else if (type == FRA_IIFNAME)
			applies &= !strcmp(mnl_attr_get_str(a), "lo");
		else if (type == FRA_PROTOCOL)
			ours = mnl_attr_get_u8(a) == RTNL_PROTO;
		/* The attributes after FRA_PROTOCOL select by protocol, ports, DSCP and flow label. */
		varies |= type == FRA_UID_RANGE || type > FRA_PROTOCOL;
	}
	applies &= mark_matches(mark, mask, 0) || mark_matches(mark, mask, DIP_SOURCE_MARK);
	varies |= mark_matches(mark, mask, 0) != mark_matches(mark, mask, DIP_SOURCE_MARK);
	s->plan->opaque |= !ours && varies && (applies || frh->flags & FIB_RULE_INVERT);
	return MNL_CB_OK;
}

/* Every change interrupts a dump, and also causes another survey, so an interrupted dump is good enough. */
static int collect(struct survey *s, uint16_t type, mnl_cb_t cb)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, type, 0);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));
	int err;

	rtm->rtm_family = (unsigned char)s->af;
	err = rtnl_dump(s->rtnl, nlh, nullptr, cb, s);
	return err == -EINTR ? 0 : err;
}

/* For these destinations, the kernel derives the interface or the destination from the source address. */
static void add_special_regions(struct survey *s)
{
	static const struct source_prefix special[] = {
		{{DIP_INET, {0}}, 32},
		{{DIP_INET, {224}}, 4},
		{{DIP_INET, {255, 255, 255, 255}}, 32},
		{{DIP_INET6, {0}}, 128},
		{{DIP_INET6, {0xfe, 0x80}}, 10},
		{{DIP_INET6, {0xff}}, 8},
	};
	struct ipaddr any = any_address(s->af);

	add_region(s, &any, 0, UNKNOWN, false);
	for (size_t i = 0; i < ARRAY_SIZE(special); i++)
		if (special[i].net.family == any.family)
			add_region(s, &special[i].net, special[i].len, NO_VIP, true);
}

static void add_nic(struct survey *s, int index, size_t vip)
{
	s->nics[s->n_nics].index = index;
	s->nics[s->n_nics++].vip = (int)vip;
}

static char read_rp_filter(const char *name)
{
	char path[64], digit;
	_close_ int fd = -1;

	snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s/rp_filter", name);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	return fd >= 0 && read(fd, &digit, 1) == 1 ? digit : '0';
}

/* A strict filter drops the replies to packets that have left through another interface. */
static bool filters_strictly(int index)
{
	char name[IF_NAMESIZE], all = read_rp_filter("all");
	char own = if_indextoname((unsigned int)index, name) ? read_rp_filter(name) : '0';

	return (all > own ? all : own) == '1';
}

/* An interface gets its first VIP, and one without a VIP gets the first VIP of its subnet. */
static void add_vips(struct survey *s, size_t n)
{
	int others[SOURCE_NICS_MAX];

	for (size_t i = 0; i < n; i++) {
		if (ipaddr_af(&s->vips[i].addr) != s->af)
			continue;
		add_nic(s, s->vips[i].index, i);
		add_region(s, &s->vips[i].addr, ipaddr_bits(&s->vips[i].addr), (int)i, true);
	}
	for (size_t i = 0, own = s->n_nics; i < own; i++) {
		size_t vip = (size_t)s->nics[i].vip;
		const struct ipaddr *subnet = s->vips[vip].subnet.family ? &s->vips[vip].subnet
									 : &s->vips[vip].addr;
		size_t found = rtnl_list_other_interfaces_on_subnet(s->rtnl, s->vips[vip].index, subnet,
								    others, SOURCE_NICS_MAX);

		if (found && s->af == AF_INET && filters_strictly(s->vips[vip].index))
			continue;
		while (found--) {
			if (source_of_interface(s, others[found]) != NO_VIP)
				continue;
			add_nic(s, others[found], vip);
			if (s->af == AF_INET)
				s->plan->siblings[s->plan->n_siblings++] = others[found];
		}
	}
	for (size_t i = 0; i < n; i++)
		for (size_t k = 0; k < SOURCE_NICS_MAX && ipaddr_af(&s->vips[i].addr) == s->af; k++)
			if (s->vips[i].uplinks[k])
				add_nic(s, s->vips[i].uplinks[k], i);
}

static void sort_and_merge_regions(struct survey *s)
{
	size_t n = 0;

	qsort(s->regions, s->n, sizeof(*s->regions), source_prefix_compare);
	for (size_t i = 0; i < s->n; i++) {
		struct region *last = n ? &s->regions[n - 1] : nullptr, *next = &s->regions[i];

		if (!last || source_prefix_compare(last, next))
			s->regions[n++] = *next;
		else if (next->fixed)
			*last = *next;
		else if (!last->fixed && last->source != next->source)
			last->source = UNKNOWN;
	}
	s->n = n;
}

/* ---- deciding the regions ---- */

/* Addresses of both families are aligned at the most significant bit. */
static uint128 first_of(const struct region *r)
{
	uint128 first = 0;

	for (size_t i = 0; i < sizeof(r->prefix.net.addr); i++)
		first = first << 8 | r->prefix.net.addr[i];
	return first;
}

static uint128 last_of(const struct region *r)
{
	return first_of(r) | (r->prefix.len < 128 ? ~(uint128)0 >> r->prefix.len : 0);
}

/* Finds an address of region `at` that no longer prefix contains. Returns false if there is none. */
static bool find_own_address(const struct survey *s, size_t at, struct ipaddr *out)
{
	uint128 address = first_of(&s->regions[at]), last = last_of(&s->regions[at]);

	for (size_t i = at + 1; i < s->n && first_of(&s->regions[i]) <= address; i++) {
		uint128 end = last_of(&s->regions[i]);

		if (end == last)
			return false;
		if (end >= address)
			address = end + 1;
	}
	*out = any_address(s->af);
	for (size_t i = sizeof(out->addr); i--; address >>= 8)
		out->addr[i] = (uint8_t)address;
	return true;
}

static void add_to_plan(struct survey *s, struct source_prefix prefix, int source)
{
	struct source_plan *plan = s->plan;

	prefix.vip = source == NO_VIP ? nullptr : &s->vips[source];
	plan->at = grow(plan->at, &plan->size, plan->n * sizeof(prefix), sizeof(prefix));
	plan->at[plan->n++] = prefix;
}

/*
 * Decides region `at` and those within it, and returns the next one. `outer` is the source of the enclosing
 * region, and `planned` is the source that the plan so far gives to this one. The depth is at most 129.
 */
static size_t decide(struct survey *s, size_t at, int outer, int planned)
{
	const struct region *r = &s->regions[at];
	uint128 last = last_of(r);
	int source = r->source;
	struct ipaddr own;

	/* Routes that agree with the enclosing region need no lookup, as it does not matter whether they are used. */
	if (!r->fixed && (source == UNKNOWN || source != outer))
		source = find_own_address(s, at, &own) ? source_of_destination(s, &own) : UNKNOWN;
	if (source != UNKNOWN && source != planned) {
		add_to_plan(s, r->prefix, source);
		planned = source;
	}
	for (at++; at < s->n && first_of(&s->regions[at]) <= last;)
		at = r->fixed ? at + 1 : decide(s, at, source, planned);
	return at;
}

static int plan_family(struct survey *s, size_t n_vips)
{
	int err;

	add_vips(s, n_vips);
	if (!s->n_nics)
		return 0;
	add_special_regions(s);
	err = collect(s, RTM_GETROUTE, on_route) ?: collect(s, RTM_GETRULE, on_rule);
	if (err)
		return err;
	sort_and_merge_regions(s);
	decide(s, 0, UNKNOWN, NO_VIP);
	return 0;
}

int source_plan_read(struct rtnl *r, const struct source_vip *vips, size_t n, struct source_plan *plan)
{
	static const int families[] = {AF_INET, AF_INET6};
	int err = 0;

	for (size_t i = 0; i < 2 && !err; i++) {
		struct survey s = {.rtnl = r, .af = families[i], .vips = vips, .plan = plan};

		err = plan_family(&s, n);
		free(s.regions);
	}
	return err;
}
