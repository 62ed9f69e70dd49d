// SPDX-License-Identifier: GPL-2.0
/*
 * Kernel configuration of a VIP: it must be local, and locally generated packets need a route to it. The
 * families differ in one respect: IPv6 answers neighbour solicitations only for interface addresses, so an
 * IPv6 VIP is added to the interface.
 */
#include "rtnl_int.h"

#include <errno.h>
#include <linux/if_addr.h>
#include <linux/neighbour.h>
#include <stdio.h>

#include "userland/lib/util/array.h"

#define PREFIX_METRIC 7946 /* above the metrics of network managers */

/* Returns true for the errors of a kernel without IPv6, which has nothing to list or remove. */
static bool no_ipv6(int af, int err)
{
	return af == AF_INET6 && (err == -EAFNOSUPPORT || err == -EOPNOTSUPP);
}

/* A dump for searches. The objects reported are valid even if the dump was interrupted. */
static int dump(struct rtnl *r, uint16_t type, int af, mnl_cb_t cb, void *arg)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, type, 0);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));
	int err;

	/* The family is the first byte of every rtnetlink header, so struct rtmsg works for all types. */
	rtm->rtm_family = af;
	err = nl_dump(r->nl, nlh, nullptr, cb, arg);
	return no_ipv6(af, err) ? 0 : err;
}

/* ---- routes ---- */
struct gateway_search {
	struct ipaddr addr;
	bool found;
};

static int gateway_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	struct gateway_search *s = arg;
	const struct nlattr *a;
	struct ipaddr via;

	mnl_attr_for_each(a, nlh, sizeof(*rtm)) if (mnl_attr_get_type(a) == RTA_GATEWAY &&
						    rtnl_parse_addr_attr(a, rtm->rtm_family, &via))
		s->found |= ipaddr_equal(&via, &s->addr);
	return MNL_CB_OK;
}

int rtnl_address_is_route_gateway(struct rtnl *r, const struct ipaddr *addr)
{
	struct gateway_search s = {.addr = *addr};
	int err = dump(r, RTM_GETROUTE, ipaddr_af(addr), gateway_cb, &s);

	return s.found ? 1 : err;
}

static int route(struct rtnl *r, bool add, const struct ipaddr *addr, uint8_t len, uint32_t table, int index,
		 const struct ipaddr *from)
{
	char buf[MNL_NLMSG_HDRLEN + 192];
	struct nlmsghdr *nlh = rtnl_new_request(buf, add ? RTM_NEWROUTE : RTM_DELROUTE,
						add ? NLM_F_CREATE | NLM_F_REPLACE : 0);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));

	rtm->rtm_family = ipaddr_af(addr);
	rtm->rtm_dst_len = len;
	rtm->rtm_table = table < 256 ? table : RT_TABLE_UNSPEC;
	rtm->rtm_protocol = RTNL_PROTO;
	rtm->rtm_scope = table == RT_TABLE_LOCAL ? RT_SCOPE_HOST : RT_SCOPE_LINK;
	rtm->rtm_type = table == RT_TABLE_LOCAL ? RTN_LOCAL : RTN_UNICAST;
	if (table == RT_TABLE_MAIN)
		mnl_attr_put_u32(nlh, RTA_PRIORITY, PREFIX_METRIC);
	rtnl_put_addr_attr(nlh, RTA_DST, addr);
	mnl_attr_put_u32(nlh, RTA_TABLE, table);
	if (index)
		mnl_attr_put_u32(nlh, RTA_OIF, index);
	if (from)
		rtnl_put_addr_attr(nlh, RTA_PREFSRC, from);
	return rtnl_send_add_or_del_request(r, nlh, add);
}

/*
 * An IPv6 address is deprecated, so that it is not selected as a source. DAD is off because all nodes have
 * it, and no prefix route is created. An IPv4 address has host scope instead. The kernel lists it first, so
 * it needs a label, or SIOCGIFADDR would return it as the interface's address.
 */
int rtnl_add_or_del_non_source_address(struct rtnl *r, bool add, const struct ipaddr *addr, int index)
{
	static const uint32_t flags = IFA_F_NODAD | IFA_F_NOPREFIXROUTE;
	static const struct ifa_cacheinfo life = {.ifa_prefered = 0, .ifa_valid = UINT32_MAX};
	char buf[MNL_NLMSG_HDRLEN + 192];
	struct nlmsghdr *nlh =
		rtnl_new_request(buf, add ? RTM_NEWADDR : RTM_DELADDR, add ? NLM_F_CREATE | NLM_F_EXCL : 0);
	struct ifaddrmsg *ifa = mnl_nlmsg_put_extra_header(nlh, sizeof(*ifa));

	ifa->ifa_family = ipaddr_af(addr);
	ifa->ifa_prefixlen = ipaddr_bits(addr);
	ifa->ifa_index = index;
	rtnl_put_addr_attr(nlh, IFA_LOCAL, addr);
	if (!add)
		return rtnl_send_add_or_del_request(r, nlh, add);
	mnl_attr_put_u8(nlh, IFA_PROTO, RTNL_PROTO);
	if (addr->family == DIP_INET6) {
		mnl_attr_put_u32(nlh, IFA_FLAGS, flags);
		mnl_attr_put(nlh, IFA_CACHEINFO, sizeof(life), &life);
	} else {
		ifa->ifa_scope = RT_SCOPE_HOST;
		/* FRR would otherwise derive a connected route, and ignore the route of a routed VIP. */
		mnl_attr_put_u32(nlh, IFA_FLAGS, IFA_F_NOPREFIXROUTE);
		mnl_attr_put_strz(nlh, IFA_LABEL, DIP_ADDRESS_LABEL);
	}
	return rtnl_send_add_or_del_request(r, nlh, add);
}

int rtnl_add_or_del_local_route(struct rtnl *r, bool add, const struct ipaddr *addr, int index)
{
	if (addr->family == DIP_INET6)
		return rtnl_add_or_del_non_source_address(r, add, addr, index);
	return route(r, add, addr, ipaddr_bits(addr), RT_TABLE_LOCAL, if_nametoindex("lo"), nullptr);
}

int rtnl_add_or_del_device_route(struct rtnl *r, bool add, const struct ipaddr *addr, int index,
				 const struct ipaddr *own)
{
	/*
	 * IPv4 selects the interface's address automatically, but IPv6 would use the VIP itself as the
	 * source.
	 */
	return route(r, add, addr, ipaddr_bits(addr), RTNL_TABLE, index,
		     addr->family == DIP_INET6 ? own : nullptr);
}

int rtnl_add_or_del_prefix_route(struct rtnl *r, bool add, const struct ipaddr *net, uint8_t len, int index)
{
	return route(r, add, net, len, RT_TABLE_MAIN, index, nullptr);
}

static int route_get_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct rtmsg)) if (mnl_attr_get_type(a) == RTA_OIF) * (int *)arg =
		mnl_attr_get_u32(a);
	return MNL_CB_OK;
}

int rtnl_route_get_output_ifindex(struct rtnl *r, const struct ipaddr *addr, int *index)
{
	char buf[MNL_NLMSG_HDRLEN + 128];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_GETROUTE, 0);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));

	rtm->rtm_family = ipaddr_af(addr);
	rtm->rtm_dst_len = ipaddr_bits(addr);
	rtnl_put_addr_attr(nlh, RTA_DST, addr);
	*index = 0;
	return nl_talk(r->nl, nlh, route_get_cb, index);
}

static int route_type_cb(const struct nlmsghdr *nlh, void *type)
{
	*(int *)type = ((const struct rtmsg *)mnl_nlmsg_get_payload(nlh))->rtm_type;
	return MNL_CB_OK;
}

bool rtnl_route_is_local(struct rtnl *r, const struct ipaddr *from, const struct ipaddr *to, int index)
{
	char buf[MNL_NLMSG_HDRLEN + 128];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_GETROUTE, 0);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));
	int type = RTN_UNSPEC;

	rtm->rtm_family = ipaddr_af(to);
	rtm->rtm_src_len = rtm->rtm_dst_len = ipaddr_bits(to);
	rtnl_put_addr_attr(nlh, RTA_SRC, from);
	rtnl_put_addr_attr(nlh, RTA_DST, to);
	mnl_attr_put_u32(nlh, RTA_IIF, index);
	return !nl_talk(r->nl, nlh, route_type_cb, &type) && type == RTN_LOCAL;
}

/* ---- neighbour entries and filters ---- */
int rtnl_add_or_del_neighbour(struct rtnl *r, bool add, int index, const struct ipaddr *addr,
			      const uint8_t mac[6])
{
	char buf[MNL_NLMSG_HDRLEN + 128];
	struct nlmsghdr *nlh = rtnl_new_request(buf, add ? RTM_NEWNEIGH : RTM_DELNEIGH,
						add ? NLM_F_CREATE | NLM_F_REPLACE : 0);
	struct ndmsg *ndm = mnl_nlmsg_put_extra_header(nlh, sizeof(*ndm));

	ndm->ndm_family = ipaddr_af(addr);
	ndm->ndm_ifindex = index;
	ndm->ndm_state = NUD_PERMANENT;
	rtnl_put_addr_attr(nlh, NDA_DST, addr);
	if (add) {
		mnl_attr_put(nlh, NDA_LLADDR, 6, mac);
		mnl_attr_put_u8(nlh, NDA_PROTOCOL, RTNL_PROTO);
	}
	return rtnl_send_add_or_del_request(r, nlh, add);
}

struct neighbour_listing {
	int index;
	rtnl_neighbour_fn *fn;
	void *arg;
};

static int learned_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct ndmsg *ndm = mnl_nlmsg_get_payload(nlh);
	const struct neighbour_listing *l = arg;
	const uint8_t *mac = nullptr;
	struct ipaddr dst = {};
	const struct nlattr *a;

	if (ndm->ndm_ifindex != l->index ||
	    !(ndm->ndm_state & (NUD_REACHABLE | NUD_STALE | NUD_DELAY | NUD_PROBE)))
		return MNL_CB_OK;
	mnl_attr_for_each(a, nlh, sizeof(*ndm))
	{
		if (mnl_attr_get_type(a) == NDA_DST)
			rtnl_parse_addr_attr(a, ndm->ndm_family, &dst);
		else if (mnl_attr_get_type(a) == NDA_LLADDR && mnl_attr_get_payload_len(a) == 6)
			mac = mnl_attr_get_payload(a);
	}
	if (mac && dst.family)
		l->fn(l->arg, &dst, mac);
	return MNL_CB_OK;
}

int rtnl_list_learned_neighbours(struct rtnl *r, int index, uint8_t family, rtnl_neighbour_fn *fn, void *arg)
{
	return dump(r, RTM_GETNEIGH, family == DIP_INET6 ? AF_INET6 : AF_INET, learned_cb,
		    &(struct neighbour_listing){index, fn, arg});
}

int rtnl_add_or_del_mac_filter(struct rtnl *r, bool add, int index, const uint8_t mac[6])
{
	char buf[MNL_NLMSG_HDRLEN + 128];
	struct nlmsghdr *nlh =
		rtnl_new_request(buf, add ? RTM_NEWNEIGH : RTM_DELNEIGH, add ? NLM_F_CREATE | NLM_F_EXCL : 0);
	struct ndmsg *ndm = mnl_nlmsg_put_extra_header(nlh, sizeof(*ndm));

	ndm->ndm_family = PF_BRIDGE;
	ndm->ndm_ifindex = index;
	ndm->ndm_state = NUD_PERMANENT | NUD_NOARP;
	ndm->ndm_flags = NTF_SELF;
	mnl_attr_put(nlh, NDA_LLADDR, 6, mac);
	return rtnl_send_add_or_del_request(r, nlh, add);
}

/* ---- removing leftovers ---- */
enum kind { ADDRESS, LOCAL, ROUTE, PREFIX, NEIGH };

struct purge {
	bool (*keep)(void *arg, const struct ipaddr *addr);
	void *arg;
	struct found {
		struct ipaddr addr;
		enum kind kind;
		int index; /* interface, for ADDRESS and NEIGH; length, for PREFIX */
	} found[128];
	size_t n;
};

/* A restarted dump reports the same objects again. */
static bool is_known(const struct purge *p, const struct ipaddr *addr, enum kind kind, int index)
{
	for (size_t i = 0; i < p->n; i++)
		if (p->found[i].kind == kind && p->found[i].index == index &&
		    ipaddr_equal(&p->found[i].addr, addr))
			return true;
	return false;
}

static void note(struct purge *p, uint8_t proto, const struct ipaddr *addr, enum kind kind, int index)
{
	if (proto == RTNL_PROTO && addr->family && !(p->keep && p->keep(p->arg, addr)) &&
	    p->n < ARRAY_SIZE(p->found) && !is_known(p, addr, kind, index))
		p->found[p->n++] = (struct found){*addr, kind, index};
}

static int route_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	uint32_t table = rtm->rtm_table;
	struct ipaddr dst = {};
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*rtm))
	{
		if (mnl_attr_get_type(a) == RTA_DST)
			rtnl_parse_addr_attr(a, rtm->rtm_family, &dst);
		else if (mnl_attr_get_type(a) == RTA_TABLE)
			table = mnl_attr_get_u32(a);
	}
	if (table == RTNL_TABLE || table == RT_TABLE_LOCAL)
		note(arg, rtm->rtm_protocol, &dst, table == RTNL_TABLE ? ROUTE : LOCAL, 0);
	else if (table == RT_TABLE_MAIN)
		note(arg, rtm->rtm_protocol, &dst, PREFIX, rtm->rtm_dst_len);
	return MNL_CB_OK;
}

static int addr_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct ifaddrmsg *ifa = mnl_nlmsg_get_payload(nlh);
	struct ipaddr addr = {};
	const struct nlattr *a;
	uint8_t proto = 0;

	mnl_attr_for_each(a, nlh, sizeof(*ifa))
	{
		if (mnl_attr_get_type(a) == IFA_ADDRESS)
			rtnl_parse_addr_attr(a, ifa->ifa_family, &addr);
		else if (mnl_attr_get_type(a) == IFA_PROTO)
			proto = mnl_attr_get_u8(a);
	}
	note(arg, proto, &addr, ADDRESS, ifa->ifa_index);
	return MNL_CB_OK;
}

static int neigh_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct ndmsg *ndm = mnl_nlmsg_get_payload(nlh);
	struct ipaddr dst = {};
	const struct nlattr *a;
	uint8_t proto = 0;

	mnl_attr_for_each(a, nlh, sizeof(*ndm))
	{
		if (mnl_attr_get_type(a) == NDA_DST)
			rtnl_parse_addr_attr(a, ndm->ndm_family, &dst);
		else if (mnl_attr_get_type(a) == NDA_PROTOCOL)
			proto = mnl_attr_get_u8(a);
	}
	note(arg, proto, &dst, NEIGH, ndm->ndm_ifindex);
	return MNL_CB_OK;
}

static int gather(struct rtnl *r, int af, struct purge *p)
{
	static const struct {
		uint16_t type;
		mnl_cb_t cb;
	} what[] = {{RTM_GETROUTE, route_cb}, {RTM_GETADDR, addr_cb}, {RTM_GETNEIGH, neigh_cb}};
	int err = 0;

	for (size_t i = 0; i < ARRAY_SIZE(what) && (!err || err == -EINTR); i++)
		err = dump(r, what[i].type, af, what[i].cb, p);
	return err == -EINTR ? 0 : err;
}

static int remove_object(struct rtnl *r, const struct found *f)
{
	switch (f->kind) {
	case ADDRESS:
		return rtnl_add_or_del_non_source_address(r, false, &f->addr, f->index);
	case LOCAL:
		return rtnl_add_or_del_local_route(r, false, &f->addr, f->index);
	case ROUTE:
		return rtnl_add_or_del_device_route(r, false, &f->addr, 0, nullptr);
	case PREFIX:
		return rtnl_add_or_del_prefix_route(r, false, &f->addr, (uint8_t)f->index, 0);
	case NEIGH:
		return rtnl_add_or_del_neighbour(r, false, f->index, &f->addr, nullptr);
	}
	return -EINVAL;
}

static bool is_other(void *addr, const struct ipaddr *found)
{
	return !ipaddr_equal(addr, found);
}

int rtnl_purge_own_address(struct rtnl *r, const struct ipaddr *addr)
{
	struct purge p = {.keep = is_other, .arg = (void *)addr};
	int err = dump(r, RTM_GETADDR, ipaddr_af(addr), addr_cb, &p);

	for (size_t i = 0; i < p.n; i++)
		err = remove_object(r, &p.found[i]) ?: err;
	return err;
}

int rtnl_purge_own_objects(struct rtnl *r, bool (*keep)(void *arg, const struct ipaddr *addr), void *arg)
{
	struct purge p = {.keep = keep, .arg = arg};
	int err = gather(r, AF_INET, &p);

	if (!err)
		err = gather(r, AF_INET6, &p);
	for (size_t i = 0; i < p.n && !err; i++)
		err = remove_object(r, &p.found[i]);
	return err ? err : (int)p.n;
}
