// SPDX-License-Identifier: GPL-2.0
/*
 * Compares the two tables and the late rules with the plan, and writes the differences. An IPv4 rule can match
 * a missing source address. An IPv6 rule cannot, so two rules send the packets that have one to `main` ahead of
 * the late table, and the routes of the early table are restricted to the source ::/128.
 */
#include "source_route.h"

#include <errno.h>
#include <linux/fib_rules.h>
#include <linux/lwtunnel.h>
#include <stdlib.h>

#include "userland/netd/system/net/rtnl_int.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/version.h"

#define METRIC6	  1024 /* the kernel's default metric for IPv6 routes */
#define RULES_MAX 16

enum kind {
	DIRECT,	   /* the real route to a VIP */
	SELECTING, /* gives the source address */
	THROW,	   /* leaves the source address to the following rules */
};

struct route {
	struct source_prefix prefix;
	uint32_t table, metric;
	uint8_t src_len, tos;
	enum kind kind;
	struct source_vip from;
};

struct routes {
	struct route *at;
	size_t n, size;
};

static void append(struct routes *l, struct route route)
{
	l->at = grow(l->at, &l->size, l->n * sizeof(route), sizeof(route));
	l->at[l->n++] = route;
}

/* Compares the keys under which the kernel stores the routes. */
static int compare_routes(const void *a, const void *b)
{
	const struct route *x = a, *y = b;

	return source_prefix_compare(x, y) ?: (int)x->table - (int)y->table ?: x->src_len - y->src_len ?:
	       x->tos - y->tos ?: (x->metric > y->metric) - (x->metric < y->metric);
}

static struct route *find_route(const struct routes *l, const struct route *like)
{
	return l->n ? bsearch(like, l->at, l->n, sizeof(*like), compare_routes) : nullptr;
}

static void sort_routes(struct routes *l)
{
	if (l->n)
		qsort(l->at, l->n, sizeof(*l->at), compare_routes);
}

/* Returns true for the errors of a kernel without IPv6, which has nothing to list or remove. */
static bool no_ipv6(int af, int err)
{
	return af == AF_INET6 && (err == -EAFNOSUPPORT || err == -EOPNOTSUPP);
}

static int dump(struct rtnl *r, uint16_t type, int af, mnl_cb_t cb, void *arg)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, type, 0);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));
	int err;

	rtm->rtm_family = (unsigned char)af;
	err = rtnl_dump(r, nlh, nullptr, cb, arg);
	/* An interrupted dump is harmless: a route that it omits is written again, or deleted by the next update. */
	return no_ipv6(af, err) || err == -EINTR ? 0 : err;
}

/* ---- the wanted routes ---- */

static struct route route_for(struct source_prefix prefix, uint32_t table, enum kind kind)
{
	bool six = prefix.net.family == DIP_INET6;

	return (struct route){.prefix = prefix,
			      .table = table,
			      .metric = six ? METRIC6 : 0,
			      .src_len = six && kind != DIRECT && table == SOURCE_TABLE_EARLY ? 128 : 0,
			      .kind = kind,
			      .from = prefix.vip ? *prefix.vip : (struct source_vip){}};
}

/* Without subtrees, the route also matches the later lookups of a connected UDP socket, which costs only time. */
static void list_choice(const struct source_routes *want, const struct source_vip *vip, struct routes *l)
{
	struct source_prefix all = {.net.family = vip->addr.family, .vip = vip};
	struct route route = route_for(all, SOURCE_TABLE_CHOICE + (uint32_t)vip->slot, SELECTING);
	size_t n = 0;

	for (size_t i = 0; i < want->n_vips; i++)
		n += want->vips[i].addr.family == vip->addr.family;
	route.src_len = vip->addr.family == DIP_INET6 && !want->lacks_subtrees ? 128 : 0;
	if (n > 1)
		append(l, route);
}

static void list_wanted(const struct source_routes *want, struct routes *l)
{
	const struct source_plan *plan = &want->plan;
	bool early = plan->policy && !plan->opaque;

	for (size_t i = 0; i < want->n_vips; i++) {
		const struct source_vip *vip = &want->vips[i];
		struct source_prefix own = {vip->addr, (uint8_t)ipaddr_bits(&vip->addr), vip};

		append(l, route_for(own, SOURCE_TABLE_EARLY, DIRECT));
		list_choice(want, vip, l);
	}
	for (size_t i = 0; i < plan->n; i++) {
		const struct source_prefix *p = &plan->at[i];
		uint32_t table = early && (p->net.family == DIP_INET || !want->lacks_subtrees)
					 ? SOURCE_TABLE_EARLY
					 : SOURCE_TABLE_LATE;

		if (!p->vip || p->len < ipaddr_bits(&p->net) || !ipaddr_equal(&p->net, &p->vip->addr))
			append(l, route_for(*p, table, p->vip ? SELECTING : THROW));
	}
	sort_routes(l);
}

/* ---- the installed routes ---- */

static int on_route(const struct nlmsghdr *nlh, void *arg)
{
	const struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);
	struct route route = {.prefix.net.family = rtm->rtm_family == AF_INET ? DIP_INET : DIP_INET6,
			      .prefix.len = rtm->rtm_dst_len,
			      .src_len = rtm->rtm_src_len,
			      .tos = rtm->rtm_tos,
			      .kind = rtm->rtm_type == RTN_THROW ? THROW : DIRECT};
	const struct nlattr *a;

	if (rtm->rtm_protocol != RTNL_PROTO || rtm->rtm_flags & RTM_F_CLONED)
		return MNL_CB_OK;
	mnl_attr_for_each(a, nlh, sizeof(*rtm))
	{
		uint16_t type = mnl_attr_get_type(a);

		if (type == RTA_DST)
			rtnl_parse_addr_attr(a, rtm->rtm_family, &route.prefix.net);
		else if (type == RTA_PREFSRC)
			rtnl_parse_addr_attr(a, rtm->rtm_family, &route.from.addr);
		else if (type == RTA_OIF && route.kind != THROW)
			route.from.index = (int)mnl_attr_get_u32(a);
		else if (type == RTA_TABLE)
			route.table = mnl_attr_get_u32(a);
		else if (type == RTA_PRIORITY)
			route.metric = mnl_attr_get_u32(a);
		else if (type == RTA_ENCAP_TYPE && mnl_attr_get_u16(a) == LWTUNNEL_ENCAP_BPF)
			route.kind = SELECTING;
	}
	if (route.table == SOURCE_TABLE_EARLY || route.table == SOURCE_TABLE_LATE ||
	    source_is_choice_table(route.table))
		append(arg, route);
	return MNL_CB_OK;
}

static void put_reroute_program(struct nlmsghdr *nlh, int fd)
{
	struct nlattr *encap, *xmit;

	mnl_attr_put_u16(nlh, RTA_ENCAP_TYPE, LWTUNNEL_ENCAP_BPF);
	encap = mnl_attr_nest_start(nlh, RTA_ENCAP);
	xmit = mnl_attr_nest_start(nlh, LWT_BPF_XMIT);
	mnl_attr_put_u32(nlh, LWT_BPF_PROG_FD, (uint32_t)fd);
	/* IPv4 compares only the names, and would keep the program of the previous release. */
	mnl_attr_put_strz(nlh, LWT_BPF_PROG_NAME, "netssi-" SSI_VERSION);
	mnl_attr_nest_end(nlh, xmit);
	mnl_attr_nest_end(nlh, encap);
}

/* Returns a request with the route's key. */
static struct nlmsghdr *route_request(char *buf, uint16_t type, uint16_t flags, const struct route *route)
{
	struct nlmsghdr *nlh = rtnl_new_request(buf, type, flags);
	struct rtmsg *rtm = mnl_nlmsg_put_extra_header(nlh, sizeof(*rtm));

	*rtm = (struct rtmsg){.rtm_family = (unsigned char)ipaddr_af(&route->prefix.net),
			      .rtm_dst_len = route->prefix.len,
			      .rtm_src_len = route->src_len,
			      .rtm_tos = route->tos,
			      .rtm_protocol = RTNL_PROTO,
			      .rtm_scope = RT_SCOPE_NOWHERE};
	mnl_attr_put_u32(nlh, RTA_TABLE, route->table);
	mnl_attr_put_u32(nlh, RTA_PRIORITY, route->metric);
	rtnl_put_addr_attr(nlh, RTA_DST, &route->prefix.net);
	if (route->src_len)
		rtnl_put_addr_attr(nlh, RTA_SRC, &(struct ipaddr){.family = route->prefix.net.family});
	return nlh;
}

static int write_route(struct rtnl *r, const struct route *route, int reroute_fd)
{
	char buf[MNL_NLMSG_HDRLEN + 256];
	struct nlmsghdr *nlh = route_request(buf, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, route);
	struct rtmsg *rtm = mnl_nlmsg_get_payload(nlh);

	rtm->rtm_type = route->kind == THROW ? RTN_THROW : RTN_UNICAST;
	rtm->rtm_scope = route->kind == THROW ? RT_SCOPE_UNIVERSE : RT_SCOPE_LINK;
	if (route->kind != THROW) {
		mnl_attr_put_u32(nlh, RTA_OIF, (uint32_t)route->from.index);
		rtnl_put_addr_attr(nlh, RTA_PREFSRC, &route->from.addr);
	}
	if (route->kind == SELECTING)
		put_reroute_program(nlh, reroute_fd);
	return rtnl_send_and_receive(r, nlh, nullptr, nullptr);
}

static int delete_route(struct rtnl *r, const struct route *route)
{
	char buf[MNL_NLMSG_HDRLEN + 256];
	int err = rtnl_send_and_receive(r, route_request(buf, RTM_DELROUTE, 0, route), nullptr, nullptr);

	return err == -ESRCH ? 0 : err;
}

static bool is_installed(const struct routes *installed, const struct route *want)
{
	const struct route *is = find_route(installed, want);

	return is && is->kind == want->kind && is->from.index == want->from.index &&
	       ipaddr_equal(&is->from.addr, &want->from.addr);
}

/* Longer prefixes are written first and deleted last, so that an exception never lags behind its enclosing route. */
static int sync_routes(struct rtnl *r, const struct source_routes *want, bool renew)
{
	struct routes wanted = {}, installed = {};
	int n = 0, err = dump(r, RTM_GETROUTE, AF_INET, on_route, &installed)
				 ?: dump(r, RTM_GETROUTE, AF_INET6, on_route, &installed);

	sort_routes(&installed);
	list_wanted(want, &wanted);
	for (size_t i = wanted.n; i-- && !err;)
		if (renew || !is_installed(&installed, &wanted.at[i]))
			err = write_route(r, &wanted.at[i], want->reroute_fd);
	for (size_t i = 0; i < installed.n && !err; i++) {
		if (find_route(&wanted, &installed.at[i]))
			continue;
		err = delete_route(r, &installed.at[i]);
		n++;
	}
	free(wanted.at);
	free(installed.at);
	return err ?: n;
}

/* ---- the late rules ---- */

/* It has no padding, so that memcmp() can compare it. */
struct rule {
	uint32_t table, mark;
	uint16_t src_len;
	uint16_t src_byte; /* the first byte of the source prefix, whose other bytes are zero */
};

struct rules {
	int af;
	struct rule at[RULES_MAX];
	size_t n;
};

static const struct rules rules4 = {AF_INET, {{SOURCE_TABLE_LATE, DIP_SOURCE_MARK, 32}}, 1};
static const struct rules rules6 = {
	AF_INET6,
	{{RT_TABLE_MAIN, 0, 1, 0x00}, {RT_TABLE_MAIN, 0, 1, 0x80}, {SOURCE_TABLE_LATE, DIP_SOURCE_MARK}},
	3};

static int on_rule(const struct nlmsghdr *nlh, void *arg)
{
	const struct fib_rule_hdr *frh = mnl_nlmsg_get_payload(nlh);
	struct rule rule = {.src_len = frh->src_len};
	bool late = false, ours = false;
	struct rules *l = arg;
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(*frh))
	{
		uint16_t type = mnl_attr_get_type(a);

		if (type == FRA_FWMARK)
			rule.mark = mnl_attr_get_u32(a);
		else if (type == FRA_TABLE)
			rule.table = mnl_attr_get_u32(a);
		else if (type == FRA_SRC)
			rule.src_byte = mnl_attr_get_u8(a);
		late |= type == FRA_PRIORITY && mnl_attr_get_u32(a) == SOURCE_PREF_LATE;
		ours |= type == FRA_PROTOCOL && mnl_attr_get_u8(a) == RTNL_PROTO;
	}
	if (frh->family == l->af && late && ours && l->n < RULES_MAX)
		l->at[l->n++] = rule;
	return MNL_CB_OK;
}

static int change_rule(struct rtnl *r, bool add, int af, struct rule rule)
{
	char buf[MNL_NLMSG_HDRLEN + 256];
	struct nlmsghdr *nlh = rtnl_new_request(buf, add ? RTM_NEWRULE : RTM_DELRULE, add ? NLM_F_CREATE : 0);
	struct fib_rule_hdr *frh = mnl_nlmsg_put_extra_header(nlh, sizeof(*frh));
	struct ipaddr src = {af == AF_INET ? DIP_INET : DIP_INET6, {(uint8_t)rule.src_byte}};

	*frh = (struct fib_rule_hdr){
		.family = (uint8_t)af, .src_len = (uint8_t)rule.src_len, .action = FR_ACT_TO_TBL};
	mnl_attr_put_u32(nlh, FRA_TABLE, rule.table);
	mnl_attr_put_u32(nlh, FRA_PRIORITY, SOURCE_PREF_LATE);
	mnl_attr_put_strz(nlh, FRA_IIFNAME, "lo");
	mnl_attr_put_u8(nlh, FRA_PROTOCOL, RTNL_PROTO);
	if (rule.mark)
		mnl_attr_put_u32(nlh, FRA_FWMARK, rule.mark);
	if (rule.src_len)
		rtnl_put_addr_attr(nlh, FRA_SRC, &src);
	return rtnl_send_add_or_del_request(r, nlh, add);
}

/*
 * A request without a source deletes the first rule with any source, so all rules of a family are replaced
 * together, and the old ones are deleted in their order. Returns the number of deleted rules or -errno.
 */
static int sync_rules(struct rtnl *r, const struct source_routes *want, const struct rules *all)
{
	struct rules is = {.af = all->af};
	int err = dump(r, RTM_GETRULE, all->af, on_rule, &is);
	size_t n = 0;

	for (size_t i = 0; i < want->n_vips; i++)
		if (ipaddr_af(&want->vips[i].addr) == all->af)
			n = all->n;
	if (err || (is.n == n && !memcmp(is.at, all->at, n * sizeof(*is.at))))
		return err;
	for (size_t i = 0; i < n && !err; i++)
		err = change_rule(r, true, all->af, all->at[i]);
	for (size_t i = 0; i < is.n && !err; i++)
		err = change_rule(r, false, all->af, is.at[i]);
	return err ?: (int)is.n;
}

static int sync_all(struct rtnl *r, const struct source_routes *want, bool renew)
{
	int four = sync_rules(r, want, &rules4), six = four < 0 ? four : sync_rules(r, want, &rules6);
	int routes = six < 0 ? six : sync_routes(r, want, renew);

	return routes < 0 ? routes : four + six + routes;
}

int source_route_set(struct rtnl *r, struct source_routes *want, bool renew)
{
	int n = sync_all(r, want, renew);

	if (n == -EINVAL && (want->plan.policy || want->n_vips > 1)) {
		want->lacks_subtrees = true;
		n = sync_all(r, want, renew);
	}
	return n < 0 ? n : 0;
}

void source_route_invalidate(struct rtnl *r, const struct source_routes *want)
{
	struct routes wanted = {};

	list_wanted(want, &wanted);
	for (size_t i = 0; i < wanted.n; i++)
		if (wanted.at[i].kind == SELECTING && wanted.at[i].prefix.net.family == DIP_INET6)
			write_route(r, &wanted.at[i], want->reroute_fd);
	free(wanted.at);
}

int source_route_clear(struct rtnl *r)
{
	return sync_all(r, &(struct source_routes){}, false);
}
