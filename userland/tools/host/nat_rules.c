// SPDX-License-Identifier: GPL-2.0
/*
 * Follows a packet to the VIP through the NAT chains of the prerouting hook, and one from the VIP through those of the postrouting
 * hook. Only the VIP, its family and its interface are known, and a condition on anything else may or may not hold. Verdict maps
 * are not followed.
 *
 * Container software selects the packets to masquerade by marks and sets. An outgoing packet is therefore followed only through
 * rules whose unknown conditions are on the protocol, the ports or the destination.
 */
#include "nat_rules.h"

#include <arpa/inet.h>
#include <endian.h>
#include <errno.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <string.h>

#include "userland/lib/kernel/net/nft.h"
#include "userland/lib/kernel/net/nfnetlink.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/vector.h"

#include <linux/netfilter/nf_tables_compat.h>

static constexpr int JUMPS_MAX = 16; /* the kernel's limit */

struct message {
	struct nlmsghdr *nlh;
	bool visited; /* a rule that several chains reach is examined once */
};
typedef VECTOR(struct message) messages_t;

struct walk {
	uint8_t family; /* NFPROTO_* */
	uint8_t header[sizeof(struct ip6_hdr)];
	size_t vip, vip_end; /* the known part of `header` */
	bool is_outgoing;
	char dev[IFNAMSIZ];
	uint32_t ifindex;
	messages_t rules;
	nat_rule_fn *fn;
	void *arg;
};

/* ---- netlink ---- */

static int keep(const struct nlmsghdr *nlh, void *arg)
{
	struct nlmsghdr *copy = must(malloc(nlh->nlmsg_len));

	vector_push(*(messages_t *)arg, (struct message){memcpy(copy, nlh, nlh->nlmsg_len)});
	return MNL_CB_OK;
}

static void discard(void *arg)
{
	messages_t *messages = arg;

	vector_each(m, *messages)
		free(m->nlh);
	vector_free(*messages);
}

static int dump(struct nl *nl, uint8_t type, messages_t *messages)
{
	return nf_dump(nl, NFNL_SUBSYS_NFTABLES, type, discard, keep, messages);
}

/* ---- one rule ---- */

struct outcome {
	enum { MATCHES, MAY_MATCH, DIFFERS } match;
	uint8_t value[16]; /* the last value that the rule has loaded */
	size_t known;	   /* its length, or 0 if it is unknown */
	bool is_any_value; /* it is unknown because it differs among the VIP's packets */
	bool is_opaque;	   /* a condition may exclude all of the VIP's packets */
	const char *action, *target_chain;
	int verdict;
};

static void load(struct outcome *o, const void *value, size_t len)
{
	o->known = len;
	memcpy(o->value, value, len);
}

static void load_header(const struct walk *w, struct outcome *o, const struct nlattr *data)
{
	const size_t at = nf_number(nf_nested(data, NFTA_PAYLOAD_OFFSET)),
		     len = nf_number(nf_nested(data, NFTA_PAYLOAD_LEN));
	const bool is_network = nf_number(nf_nested(data, NFTA_PAYLOAD_BASE)) == NFT_PAYLOAD_NETWORK_HEADER;

	o->known = 0;
	o->is_any_value = !is_network || at >= w->vip_end || at + len <= w->vip;
	if (is_network && at >= w->vip && at + len <= w->vip_end)
		load(o, w->header + at, len);
}

static void load_meta(const struct walk *w, struct outcome *o, const struct nlattr *data)
{
	const uint32_t key = nf_number(nf_nested(data, NFTA_META_KEY));

	o->known = 0;
	o->is_any_value = key == NFT_META_L4PROTO;
	if (key == NFT_META_NFPROTO)
		load(o, &w->family, sizeof(w->family));
	else if (key == (w->is_outgoing ? NFT_META_OIFNAME : NFT_META_IIFNAME) && *w->dev)
		load(o, w->dev, sizeof(w->dev));
	else if (key == (w->is_outgoing ? NFT_META_OIF : NFT_META_IIF) && *w->dev)
		load(o, &w->ifindex, sizeof(w->ifindex));
}

static void apply_mask(struct outcome *o, const struct nlattr *data)
{
	const struct nlattr *mask = nf_nested(nf_nested(data, NFTA_BITWISE_MASK), NFTA_DATA_VALUE);

	if (!mask || mnl_attr_get_payload_len(mask) < o->known)
		o->known = 0;
	for (size_t i = 0; i < o->known; i++)
		o->value[i] &= ((const uint8_t *)mnl_attr_get_payload(mask))[i];
}

static void add_unknown_condition(struct outcome *o, bool is_opaque)
{
	o->match = MAY_MATCH;
	o->is_opaque |= is_opaque;
}

static void compare(struct outcome *o, const struct nlattr *data)
{
	const struct nlattr *value = nf_nested(nf_nested(data, NFTA_CMP_DATA), NFTA_DATA_VALUE);
	const uint32_t op = nf_number(nf_nested(data, NFTA_CMP_OP));

	if (!value || mnl_attr_get_payload_len(value) > o->known || op > NFT_CMP_NEQ)
		add_unknown_condition(o, !o->is_any_value);
	else if (!memcmp(o->value, mnl_attr_get_payload(value), mnl_attr_get_payload_len(value)) !=
		 (op == NFT_CMP_EQ))
		o->match = DIFFERS;
}

static void read_verdict(struct outcome *o, const struct nlattr *data)
{
	const struct nlattr *verdict = nf_nested(nf_nested(data, NFTA_IMMEDIATE_DATA), NFTA_DATA_VERDICT);

	if (!verdict)
		return;
	o->verdict = (int)nf_number(nf_nested(verdict, NFTA_VERDICT_CODE));
	o->target_chain = nf_text(nf_nested(verdict, NFTA_VERDICT_CHAIN));
}

static void evaluate(const struct walk *w, struct outcome *o, const struct nlattr *expression)
{
	const struct nlattr *data = nf_nested(expression, NFTA_EXPR_DATA);
	const char *name = nf_text(nf_nested(expression, NFTA_EXPR_NAME));

	if (!strcmp(name, "target"))
		name = nf_text(nf_nested(data, NFTA_TARGET_NAME));
	else if (!strcmp(name, "match"))
		name = nf_text(nf_nested(data, NFTA_MATCH_NAME));
	if (!strcmp(name, "payload"))
		load_header(w, o, data);
	else if (!strcmp(name, "meta"))
		load_meta(w, o, data);
	else if (!strcmp(name, "bitwise"))
		apply_mask(o, data);
	else if (!strcmp(name, "cmp"))
		compare(o, data);
	else if (!strcmp(name, "immediate"))
		read_verdict(o, data);
	else if (!strcmp(name, "redir") || !strcmp(name, "REDIRECT"))
		o->action = "REDIRECT";
	else if (!strcmp(name, "masq") || !strcmp(name, "MASQUERADE"))
		o->action = "MASQUERADE";
	else if (!strcmp(name, "DNAT") || !strcmp(name, "SNAT"))
		o->action = name;
	else if (!strcmp(name, "nat"))
		o->action = nf_number(nf_nested(data, NFTA_NAT_TYPE)) == NFT_NAT_DNAT ? "DNAT" : "SNAT";
	else if (!strcmp(name, "lookup") || !strcmp(name, "range"))
		add_unknown_condition(o, !o->is_any_value);
	else if (!strcmp(name, "tcp") || !strcmp(name, "udp") || !strcmp(name, "multiport"))
		add_unknown_condition(o, false);
	else if (strcmp(name, "counter") && strcmp(name, "log") && strcmp(name, "comment"))
		*o = (struct outcome){
			.match = MAY_MATCH, .is_opaque = true, .verdict = NFT_CONTINUE, .action = o->action};
}

static struct outcome evaluate_rule(const struct walk *w, const struct nlmsghdr *rule)
{
	const struct nlattr *expressions = nf_attribute(rule, NFTA_RULE_EXPRESSIONS), *e;
	struct outcome o = {.match = MATCHES, .verdict = NFT_CONTINUE};

	if (expressions)
		mnl_attr_for_each_nested(e, expressions) if (o.match != DIFFERS) evaluate(w, &o, e);
	return o;
}

/* ---- chains ---- */

static void walk_chain(struct walk *w, uint8_t family, const char *table, const char *chain, int jumps)
{
	const char *family_name = family == NFPROTO_INET ? "inet" : family == NFPROTO_IPV4 ? "ip" : "ip6";

	vector_each(rule, w->rules) {
		const struct nlattr *handle = nf_attribute(rule->nlh, NFTA_RULE_HANDLE);
		struct outcome o;

		if (nf_family(rule->nlh) != family ||
		    strcmp(nf_text(nf_attribute(rule->nlh, NFTA_RULE_TABLE)), table) ||
		    strcmp(nf_text(nf_attribute(rule->nlh, NFTA_RULE_CHAIN)), chain) || !handle)
			continue;
		if (rule->visited)
			return;
		rule->visited = true;
		o = evaluate_rule(w, rule->nlh);
		if (o.match == DIFFERS)
			continue;
		if (w->is_outgoing && o.is_opaque) {
			if (o.verdict == NFT_RETURN || o.verdict == NF_ACCEPT)
				return;
			continue;
		}
		if (o.action)
			w->fn(w->arg, &(struct nat_rule){family_name, table, chain, o.action,
							 be64toh(mnl_attr_get_u64(handle)), w->is_outgoing});
		if ((o.verdict == NFT_JUMP || o.verdict == NFT_GOTO) && jumps < JUMPS_MAX)
			walk_chain(w, family, table, o.target_chain, jumps + 1);
		if (o.match == MATCHES && o.verdict != NFT_CONTINUE && o.verdict != NFT_JUMP)
			return;
	}
}

static void walk_base_chain(struct walk *w, const struct nlmsghdr *chain)
{
	if ((nf_family(chain) == w->family || nf_family(chain) == NFPROTO_INET) &&
	    !strcmp(nf_text(nf_attribute(chain, NFTA_CHAIN_TYPE)), "nat") &&
	    nf_number(nf_nested(nf_attribute(chain, NFTA_CHAIN_HOOK), NFTA_HOOK_HOOKNUM)) ==
		    (w->is_outgoing ? NF_INET_POST_ROUTING : NF_INET_PRE_ROUTING))
		walk_chain(w, nf_family(chain), nf_text(nf_attribute(chain, NFTA_CHAIN_TABLE)),
			   nf_text(nf_attribute(chain, NFTA_CHAIN_NAME)), 0);
}

static void walk_hook(struct walk *w, const messages_t *chains, const uint8_t *vip, bool is_outgoing)
{
	const bool six = w->family == NFPROTO_IPV6;
	const size_t len = six ? sizeof(struct in6_addr) : sizeof(struct in_addr);
	const size_t saddr = six ? offsetof(struct ip6_hdr, ip6_src) : offsetof(struct iphdr, saddr);

	w->is_outgoing = is_outgoing;
	w->vip = is_outgoing ? saddr : saddr + len;
	w->vip_end = w->vip + len;
	memcpy(w->header + w->vip, vip, len);
	vector_each(rule, w->rules)
		rule->visited = false;
	vector_each(chain, *chains)
		walk_base_chain(w, chain->nlh);
}

int nat_rules_for_vip(const char *vip, const char *dev, nat_rule_fn *fn, void *arg)
{
	const bool six = strchr(vip, ':');
	struct walk w = {.family = six ? NFPROTO_IPV6 : NFPROTO_IPV4,
			 .ifindex = if_nametoindex(dev),
			 .fn = fn,
			 .arg = arg};
	uint8_t addr[sizeof(struct in6_addr)];
	messages_t chains = {0};
	struct nl *nl = nullptr;
	int err;

	if (inet_pton(six ? AF_INET6 : AF_INET, vip, addr) != 1)
		return -EINVAL;
	strncpy(w.dev, dev, sizeof(w.dev) - 1);
	err = nl_open(NETLINK_NETFILTER, 0, 0, &nl) ?: dump(nl, NFT_MSG_GETCHAIN, &chains) ?: dump(nl, NFT_MSG_GETRULE, &w.rules);
	if (!err) {
		walk_hook(&w, &chains, addr, false);
		walk_hook(&w, &chains, addr, true);
	}
	discard(&chains);
	discard(&w.rules);
	nl_close(nl);
	return err;
}
