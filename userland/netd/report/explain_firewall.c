// SPDX-License-Identifier: GPL-2.0
/* Dumps the nftables ruleset and finds the chains that drop incoming packets by default. */
#include "explain_firewall.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter/nfnetlink.h>
#include <stdio.h>
#include <string.h>

#include <ssi/dip.h>

#include "userland/lib/kernel/net/nl.h"

#define CHAINS_MAX 64

struct search {
	uint8_t other; /* NFPROTO_* value of the family to skip */
	struct found {
		uint8_t family;
		char table[64], name[64];
		bool policy, drops; /* drops by policy; drops by a catch-all rule */
	} chains[CHAINS_MAX];
	int n;
};

/* If the ruleset is replaced during the dump, the dump restarts and `again` discards the partial results. */
static int dump(struct nl *nl, uint16_t what, void (*again)(void *arg), mnl_cb_t cb, struct search *s)
{
	char buf[MNL_NLMSG_HDRLEN + 64] __attribute__((aligned(8)));
	struct nlmsghdr *nlh = mnl_nlmsg_put_header(buf);
	struct nfgenmsg *nfg = mnl_nlmsg_put_extra_header(nlh, sizeof(*nfg));

	nlh->nlmsg_type = NFNL_SUBSYS_NFTABLES << 8 | what;
	nfg->nfgen_family = NFPROTO_UNSPEC;
	nfg->version = NFNETLINK_V0;
	return nl_dump(nl, nlh, again, cb, s);
}

static const struct nlattr *nested_attr(const struct nlattr *nested, uint16_t type)
{
	const struct nlattr *a;

	if (nested)
		mnl_attr_for_each_nested(a, nested) if (mnl_attr_get_type(a) == type) return a;
	return nullptr;
}

static const struct nlattr *attr_of(const struct nlmsghdr *nlh, uint16_t type)
{
	const struct nlattr *a;

	mnl_attr_for_each(a, nlh, sizeof(struct nfgenmsg)) if (mnl_attr_get_type(a) == type) return a;
	return nullptr;
}

static const char *string_of(const struct nlattr *a)
{
	return a ? mnl_attr_get_str(a) : "";
}

/* ---- prerouting and input base chains ---- */
static void reset_chains(void *arg)
{
	((struct search *)arg)->n = 0;
}

static int chain_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct nfgenmsg *nfg = mnl_nlmsg_get_payload(nlh);
	const struct nlattr *hook = nested_attr(attr_of(nlh, NFTA_CHAIN_HOOK), NFTA_HOOK_HOOKNUM);
	const struct nlattr *policy = attr_of(nlh, NFTA_CHAIN_POLICY);
	struct search *s = arg;
	struct found *f;
	uint32_t at = hook ? ntohl(mnl_attr_get_u32(hook)) : UINT32_MAX;

	if (nfg->nfgen_family != NFPROTO_IPV4 && nfg->nfgen_family != NFPROTO_IPV6 &&
	    nfg->nfgen_family != NFPROTO_INET)
		return MNL_CB_OK;
	if (nfg->nfgen_family == s->other || (at != NF_INET_LOCAL_IN && at != NF_INET_PRE_ROUTING))
		return MNL_CB_OK;
	if (s->n == CHAINS_MAX)
		return MNL_CB_OK;
	f = &s->chains[s->n++];
	f->family = nfg->nfgen_family;
	f->drops = false;
	f->policy = policy && ntohl(mnl_attr_get_u32(policy)) == NF_DROP;
	snprintf(f->table, sizeof(f->table), "%s", string_of(attr_of(nlh, NFTA_CHAIN_TABLE)));
	snprintf(f->name, sizeof(f->name), "%s", string_of(attr_of(nlh, NFTA_CHAIN_NAME)));
	return MNL_CB_OK;
}

/* ---- catch-all drop rules ---- */
enum effect { NOTHING, ENDS, DEPENDS };

/* Classify the effect of an expression on a packet that reaches it. */
static enum effect effect_of(const struct nlattr *expr)
{
	const char *name = string_of(nested_attr(expr, NFTA_EXPR_NAME));
	const struct nlattr *data = nested_attr(expr, NFTA_EXPR_DATA), *code;

	if (!strcmp(name, "counter") || !strcmp(name, "log"))
		return NOTHING;
	if (!strcmp(name, "reject"))
		return ENDS;
	if (!strcmp(name, "target")) { /* an xtables target from iptables-nft */
		const char *target = string_of(nested_attr(data, NFTA_TARGET_NAME));

		return !strcmp(target, "REJECT") || !strcmp(target, "DROP") ? ENDS : DEPENDS;
	}
	if (strcmp(name, "immediate"))
		return DEPENDS;
	code = nested_attr(nested_attr(nested_attr(data, NFTA_IMMEDIATE_DATA), NFTA_DATA_VERDICT),
			   NFTA_VERDICT_CODE);
	return code && ntohl(mnl_attr_get_u32(code)) == NF_DROP ? ENDS : DEPENDS;
}

static bool drops_all(const struct nlattr *exprs)
{
	enum effect effect = NOTHING;
	const struct nlattr *e;

	if (!exprs)
		return false;
	mnl_attr_for_each_nested(e, exprs) if (effect == NOTHING) effect = effect_of(e);
	return effect == ENDS;
}

static void reset_rules(void *arg)
{
	struct search *s = arg;

	for (int i = 0; i < s->n; i++)
		s->chains[i].drops = false;
}

static int rule_cb(const struct nlmsghdr *nlh, void *arg)
{
	const struct nfgenmsg *nfg = mnl_nlmsg_get_payload(nlh);
	const char *table = string_of(attr_of(nlh, NFTA_RULE_TABLE));
	const char *chain = string_of(attr_of(nlh, NFTA_RULE_CHAIN));
	struct search *s = arg;

	for (int i = 0; i < s->n; i++) {
		struct found *f = &s->chains[i];

		if (!f->drops && f->family == nfg->nfgen_family && !strcmp(f->table, table) &&
		    !strcmp(f->name, chain))
			f->drops = drops_all(attr_of(nlh, NFTA_RULE_EXPRESSIONS));
	}
	return MNL_CB_OK;
}

int firewall_chains(uint8_t family, void (*fn)(void *arg, const struct firewall_chain *chain), void *arg)
{
	struct search s = {.other = family == DIP_INET6 ? NFPROTO_IPV4 : NFPROTO_IPV6};
	struct nl *nl;
	int err = nl_open(NETLINK_NETFILTER, 0, 0, &nl), n = 0;

	if (err)
		return err;
	err = dump(nl, NFT_MSG_GETCHAIN, reset_chains, chain_cb, &s);
	err = err || !s.n ? err : dump(nl, NFT_MSG_GETRULE, reset_rules, rule_cb, &s);
	nl_close(nl);
	for (int i = 0; i < s.n && !err; i++) {
		if (!s.chains[i].policy && !s.chains[i].drops)
			continue;
		fn(arg, &(struct firewall_chain){s.chains[i].table, s.chains[i].name});
		n++;
	}
	return err ? err : n;
}
