// SPDX-License-Identifier: GPL-2.0
/*
 * Compares the kernel's rules with the layout in vip_rules.h. If they differ, a complete new set is added
 * before the old one is deleted from its end, so a packet always meets a prefix of one set followed by all
 * of the other.
 *
 * Rules without which the node would drop or reset connections are marked as the kernel's, because
 * systemd-networkd deletes all others when it starts.
 */
#include "vip_rules.h"

#include <errno.h>
#include <linux/fib_rules.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "userland/netd/system/net/rtnl_int.h"
#include "bpf/ports/source_map.h"
#include "source_route.h"
#include "userland/lib/util/grow.h"

#define PREF_LAST (SOURCE_PREF_LATE - 1)

/* It has no padding, so that memcmp() can compare it. */
struct rule {
	uint32_t pref, table, mark;
	char iif[IFNAMSIZ];
	struct ipaddr dst;
	uint8_t dst_len, action, proto;
	uint16_t flags;	  /* FIB_RULE_INVERT */
	uint16_t src_len; /* 32 matches an IPv4 packet that has no source address yet */
};

struct rules {
	struct rule *at;
	size_t n, size;
};

/* The rules of one address family, in the kernel's order. */
struct layout {
	struct rules first; /* for table `local` at preference 0 */
	struct rules ours;  /* the rest of netd's */
	uint32_t foreign;   /* the lowest preference above 0 of any other rule */
	bool crowded;	    /* another rule follows `first` at preference 0 */
};

static void append(struct rules *l, struct rule rule)
{
	l->at = grow(l->at, &l->size, l->n * sizeof(rule), sizeof(rule));
	l->at[l->n++] = rule;
}

static bool same_rules(const struct rules *a, const struct rules *b)
{
	return a->n == b->n && (!a->n || !memcmp(a->at, b->at, a->n * sizeof(*a->at)));
}

static void layout_clear(void *arg)
{
	struct layout *l = arg;

	free(l->first.at);
	free(l->ours.at);
	*l = (struct layout){.foreign = UINT32_MAX};
}

/* ---- reading ---- */

/* Returns false if the rule has a selector that netd never uses. */
static bool parse_rule(const struct nlmsghdr *nlh, struct rule *out)
{
	const struct fib_rule_hdr *frh = mnl_nlmsg_get_payload(nlh);
	bool plain = !frh->tos;
	struct ipaddr src;
	const struct nlattr *a;

	*out = (struct rule){.src_len = frh->src_len,
			     .dst_len = frh->dst_len,
			     .action = frh->action,
			     .flags = frh->flags & FIB_RULE_INVERT};
	mnl_attr_for_each(a, nlh, sizeof(*frh))
	{
		switch (mnl_attr_get_type(a)) {
		case FRA_PRIORITY:
			out->pref = mnl_attr_get_u32(a);
			break;
		case FRA_TABLE:
			out->table = mnl_attr_get_u32(a);
			break;
		case FRA_FWMARK:
			out->mark = mnl_attr_get_u32(a);
			break;
		case FRA_PROTOCOL:
			out->proto = mnl_attr_get_u8(a);
			break;
		case FRA_IIFNAME:
			snprintf(out->iif, sizeof(out->iif), "%s", mnl_attr_get_str(a));
			break;
		case FRA_DST:
			rtnl_parse_addr_attr(a, frh->family, &out->dst);
			break;
		case FRA_SRC:
			plain &= rtnl_parse_addr_attr(a, frh->family, &src) && ipaddr_any(&src);
			break;
		case FRA_OIFNAME:
		case FRA_UID_RANGE:
		case FRA_IP_PROTO:
			plain = false;
			break;
		}
	}
	return plain;
}

static bool is_first(const struct rule *rule)
{
	return !rule->pref && rule->table == RT_TABLE_LOCAL && !rule->mark && !rule->iif[0] &&
	       !rule->src_len && (!rule->dst_len || rule->flags);
}

static bool is_ours(const struct rule *rule)
{
	bool guard = rule->action == FR_ACT_UNREACHABLE && rule->dst_len == ipaddr_bits(&rule->dst);

	return rule->proto == RTNL_PROTO ||
	       (rule->proto == RTPROT_KERNEL && rule->dst_len && (guard || rule->table == RT_TABLE_LOCAL));
}

static int on_rule(const struct nlmsghdr *nlh, void *arg)
{
	struct layout *l = arg;
	struct rule rule;
	bool plain = parse_rule(nlh, &rule);

	if (plain && is_first(&rule)) {
		append(&l->first, rule);
	} else if (plain && is_ours(&rule)) {
		if (rule.table != SOURCE_TABLE_LATE && rule.pref != SOURCE_PREF_LATE)
			append(&l->ours, rule);
	} else if (rule.pref) {
		l->foreign = MIN(l->foreign, rule.pref);
	} else {
		l->crowded |= l->first.n > 0;
	}
	return MNL_CB_OK;
}

/* A kernel without IPv6 answers with the rules of all other families, or with an error. */
static int on_rule6(const struct nlmsghdr *nlh, void *arg)
{
	const struct fib_rule_hdr *frh = mnl_nlmsg_get_payload(nlh);

	return frh->family == AF_INET6 ? on_rule(nlh, arg) : MNL_CB_OK;
}

static int read_layout(struct rtnl *r, int af, struct layout *l)
{
	char buf[MNL_NLMSG_HDRLEN + 64];
	struct nlmsghdr *nlh = rtnl_new_request(buf, RTM_GETRULE, 0);
	struct fib_rule_hdr *frh = mnl_nlmsg_put_extra_header(nlh, sizeof(*frh));
	int err;

	frh->family = af;
	layout_clear(l);
	err = rtnl_dump(r, nlh, layout_clear, af == AF_INET6 ? on_rule6 : on_rule, l);
	return af == AF_INET6 && (err == -EAFNOSUPPORT || err == -EOPNOTSUPP) ? 0 : err;
}

/* ---- the wanted layout ---- */

static struct rule rule_to(uint32_t pref, const struct ipaddr *dst, unsigned int len, uint32_t table)
{
	return (struct rule){.pref = pref,
			     .table = table,
			     .dst = len ? ipaddr_network(dst, len) : (struct ipaddr){},
			     .dst_len = len,
			     .action = table ? FR_ACT_TO_TBL : FR_ACT_UNREACHABLE,
			     .proto = table && table != RT_TABLE_LOCAL ? RTNL_PROTO : RTPROT_KERNEL};
}

static unsigned int cover_len(const struct vip_rule *vips, size_t n)
{
	unsigned int len = ipaddr_bits(&vips[0].addr);

	for (size_t i = 1; i < n;) {
		struct ipaddr a = ipaddr_network(&vips[0].addr, len), b = ipaddr_network(&vips[i].addr, len);

		if (ipaddr_equal(&a, &b))
			i++;
		else
			len--;
	}
	return len;
}

/* Without a destination the rule would look like one of other software, so a /0 takes two rules. */
static void plan_cover(struct rules *ours, uint32_t pref, struct ipaddr cover, unsigned int len)
{
	append(ours, rule_to(pref, &cover, len ?: 1, RT_TABLE_LOCAL));
	cover.addr[0] ^= 0x80;
	if (!len)
		append(ours, rule_to(pref, &cover, 1, RT_TABLE_LOCAL));
}

/* A VIP with several interfaces has consecutive elements. */
static bool repeats_vip(const struct vip_rule *vips, size_t i)
{
	return i && ipaddr_equal(&vips[i].addr, &vips[i - 1].addr);
}

static struct rule source_rule(uint32_t pref, unsigned int bits, uint32_t mark, uint32_t table)
{
	struct rule rule = rule_to(pref, nullptr, 0, table);

	rule.mark = mark;
	rule.src_len = bits == 32 ? 32 : 0;
	strcpy(rule.iif, "lo");
	return rule;
}

static void plan_vips(struct rules *ours, uint32_t pref, const struct vip_rule *vips, size_t n)
{
	unsigned int bits = ipaddr_bits(&vips[0].addr);
	struct rule rule;

	for (size_t i = 0; i < n; i++) {
		rule = rule_to(pref, &vips[i].addr, bits, RT_TABLE_LOCAL);
		snprintf(rule.iif, sizeof(rule.iif), "%s", vips[i].dev);
		append(ours, rule);
	}
	append(ours, source_rule(pref, bits, DIP_SOURCE_MARK, SOURCE_TABLE_EARLY));
	for (size_t i = 0; i < n && !ipaddr_equal(&vips[0].addr, &vips[n - 1].addr); i++)
		if (!repeats_vip(vips, i))
			append(ours, source_rule(pref, bits, SOURCE_CHOICE_MARK(vips[i].slot),
						 SOURCE_TABLE_CHOICE + vips[i].slot));
	for (size_t i = 0; i < n; i++) {
		if (repeats_vip(vips, i))
			continue;
		append(ours, rule_to(pref, &vips[i].addr, bits, RTNL_TABLE));
		append(ours, rule_to(pref, &vips[i].addr, bits, RT_TABLE_UNSPEC));
	}
}

static struct rule plan_first(const struct layout *is, const struct vip_rule *vips, size_t n)
{
	struct rule first =
		rule_to(0, n ? &vips[0].addr : nullptr, n ? cover_len(vips, n) : 0, RT_TABLE_LOCAL);

	first.flags = n ? FIB_RULE_INVERT : 0;
	/* Without VIPs, leave a rule alone that somebody else has put in the kernel's place. */
	if (!n && is->first.n == 1 && !is->first.at->flags)
		return *is->first.at;
	return first;
}

static bool excludes_all(const struct rule *first, const struct vip_rule *vips, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		struct ipaddr network = ipaddr_network(&vips[i].addr, first->dst_len);

		if (!first->flags || (first->dst_len && !ipaddr_equal(&network, &first->dst)))
			return false;
	}
	return true;
}

static int plan(const struct layout *is, int af, const struct vip_rule *vips, size_t n, struct layout *want)
{
	uint32_t pref = MAX(1, MIN(PREF_LAST, is->foreign - 1));
	struct ipaddr any = {.family = af == AF_INET ? DIP_INET : DIP_INET6};
	struct rule first;

	if (n)
		plan_vips(&want->ours, pref, vips, n);
	if (!is->first.n)
		return 0;
	/* A new first rule would follow the other program's rule, which could cut the node off. */
	first = is->crowded ? *is->first.at : plan_first(is, vips, n);
	if (!excludes_all(&first, vips, n))
		return -EADDRINUSE;
	if (first.flags && (n != 1 || first.dst_len != ipaddr_bits(&any)))
		plan_cover(&want->ours, pref, first.dst_len ? first.dst : any, first.dst_len);
	append(&want->first, first);
	return 0;
}

/* ---- changing ---- */

/* A rule is added after those of the same preference, and of two equal rules the earlier is deleted. */
static int change_rule(struct rtnl *r, bool add, int af, const struct rule *rule)
{
	char buf[MNL_NLMSG_HDRLEN + 256];
	struct nlmsghdr *nlh = rtnl_new_request(buf, add ? RTM_NEWRULE : RTM_DELRULE, add ? NLM_F_CREATE : 0);
	struct fib_rule_hdr *frh = mnl_nlmsg_put_extra_header(nlh, sizeof(*frh));

	*frh = (struct fib_rule_hdr){.family = af,
				     .src_len = rule->src_len,
				     .dst_len = rule->dst_len,
				     .action = rule->action,
				     .flags = rule->flags};
	mnl_attr_put_u32(nlh, FRA_PRIORITY, rule->pref);
	mnl_attr_put_u32(nlh, FRA_TABLE, rule->table);
	mnl_attr_put_u8(nlh, FRA_PROTOCOL, rule->proto);
	if (rule->src_len)
		mnl_attr_put_u32(nlh, FRA_SRC, INADDR_ANY);
	if (rule->dst_len)
		rtnl_put_addr_attr(nlh, FRA_DST, &rule->dst);
	if (rule->iif[0])
		mnl_attr_put_strz(nlh, FRA_IIFNAME, rule->iif);
	if (rule->mark)
		mnl_attr_put_u32(nlh, FRA_FWMARK, rule->mark);
	return rtnl_send_add_or_del_request(r, nlh, add);
}

static int add_all(struct rtnl *r, int af, const struct rules *l)
{
	int err = 0;

	for (size_t i = 0; i < l->n && !err; i++)
		err = change_rule(r, true, af, &l->at[i]);
	return err;
}

/* First rules are deleted in their order, because a request without a destination matches any of them. */
static int delete_all(struct rtnl *r, int af, const struct rules *l, bool backwards)
{
	int err = 0;

	for (size_t i = 0; i < l->n && !err; i++)
		err = change_rule(r, false, af, &l->at[backwards ? l->n - 1 - i : i]);
	return err;
}

static int apply(struct rtnl *r, int af, const struct layout *is, const struct layout *want)
{
	bool ours = !same_rules(&is->ours, &want->ours),
	     first = !is->crowded && !same_rules(&is->first, &want->first);
	int err = 0;

	if (ours)
		err = add_all(r, af, &want->ours);
	if (first && !err)
		err = add_all(r, af, &want->first) ?: delete_all(r, af, &is->first, false);
	return ours && !err ? delete_all(r, af, &is->ours, true) : err;
}

/* Lists the VIPs that the installed rules are for. */
static size_t installed_vips(const struct layout *is, struct vip_rule vips[VIP_RULES_MAX])
{
	size_t n = 0, choices = 0;

	for (size_t i = 0; i < is->ours.n; i++) {
		const struct rule *rule = &is->ours.at[i];

		while (choices < n && repeats_vip(vips, choices))
			choices++;
		if (source_is_choice_table(rule->table) && choices < n)
			vips[choices++].slot = (int)(rule->table - SOURCE_TABLE_CHOICE);
		if (rule->table != RT_TABLE_LOCAL || !rule->iif[0] || n == VIP_RULES_MAX)
			continue;
		vips[n] = (struct vip_rule){.addr = rule->dst};
		memcpy(vips[n++].dev, rule->iif, IFNAMSIZ);
	}
	return n;
}

/* If `all` is NULL, the installed VIPs are kept. */
static int set_family(struct rtnl *r, int af, const struct vip_rule *all, size_t n_all)
{
	struct layout is = {}, want = {};
	struct vip_rule vips[VIP_RULES_MAX];
	int err = read_layout(r, af, &is);
	size_t n = all ? 0 : installed_vips(&is, vips);

	for (size_t i = 0; i < n_all; i++)
		if (ipaddr_af(&all[i].addr) == af)
			vips[n++] = all[i];
	if (!err && (all || n))
		err = plan(&is, af, vips, n, &want) ?: apply(r, af, &is, &want);
	layout_clear(&is);
	layout_clear(&want);
	return err;
}

int vip_rules_set(struct rtnl *r, const struct vip_rule *vips, size_t n)
{
	static const struct vip_rule none;
	int err = set_family(r, AF_INET, vips ?: &none, n);

	return set_family(r, AF_INET6, vips ?: &none, n) ?: err;
}

int vip_rules_keep_first(struct rtnl *r)
{
	return set_family(r, AF_INET, nullptr, 0) ?: set_family(r, AF_INET6, nullptr, 0);
}
