// SPDX-License-Identifier: GPL-2.0
#include "firewall.h"

#include <string.h>

#include <ssi/dip.h>

#include "userland/lib/kernel/net/nft.h"
#include "userland/lib/kernel/net/nfnetlink.h"
#include "userland/lib/util/cleanup.h"

#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter/xt_CT.h>

/* It stays open, because closing it can wait for an RCU grace period. */
static struct nl *nl;

static void dump(uint8_t type, mnl_cb_t cb, void *arg)
{
	if (nl || !nl_open(NETLINK_NETFILTER, 0, 0, &nl))
		nf_dump(nl, NFNL_SUBSYS_NFTABLES, type, nullptr, cb, arg);
}

static bool has_line(const char *path, const char *wanted)
{
	_fclose_ FILE *file = fopen(path, "re");
	char line[64];

	while (file && fgets(line, sizeof(line), file))
		if (!strcmp(line, wanted))
			return true;
	return false;
}

static bool has_legacy_table(bool six, const char *line)
{
	return has_line(six ? "/proc/net/ip6_tables_names" : "/proc/net/ip_tables_names", line);
}

/* ---- timeout policies and SYNPROXY ---- */

struct rule {
	struct firewall_policy matched;
	enum { LOADED_OTHER, LOADED_PROTO, LOADED_PORT } loaded;
};

static void compare(struct rule *r, const struct nlattr *data)
{
	const struct nlattr *value = nf_nested(nf_nested(data, NFTA_CMP_DATA), NFTA_DATA_VALUE);

	if (!value || nf_number(nf_nested(data, NFTA_CMP_OP)) != NFT_CMP_EQ)
		return;
	if (r->loaded == LOADED_PROTO)
		r->matched.proto = mnl_attr_get_u8(value);
	if (r->loaded == LOADED_PORT)
		r->matched.port = mnl_attr_get_u16(value);
}

static bool loads_port(const struct nlattr *data)
{
	const uint32_t offset = nf_number(nf_nested(data, NFTA_PAYLOAD_OFFSET));

	return nf_number(nf_nested(data, NFTA_PAYLOAD_BASE)) == NFT_PAYLOAD_TRANSPORT_HEADER &&
	       nf_number(nf_nested(data, NFTA_PAYLOAD_LEN)) == sizeof(__be16) && (offset == 0 || offset == 2);
}

/* A map does not show the type of its objects here. */
static bool may_refer_to_policy(const struct nlattr *data)
{
	return nf_nested(data, NFTA_OBJREF_SET_NAME) ||
	       nf_number(nf_nested(data, NFTA_OBJREF_IMM_TYPE)) == NFT_OBJECT_CT_TIMEOUT;
}

static bool names_policy(const struct nlattr *info)
{
	return info && mnl_attr_get_payload_len(info) >= sizeof(struct xt_ct_target_info_v1) &&
	       ((const char *)mnl_attr_get_payload(info))[offsetof(struct xt_ct_target_info_v1, timeout)];
}

struct reading {
	struct firewall firewall;
	bool has_policy_object;
};

static int read_rule(const struct nlmsghdr *nlh, void *arg)
{
	const struct nlattr *expressions = nf_attribute(nlh, NFTA_RULE_EXPRESSIONS), *e;
	struct reading *all = arg;
	struct rule r = {0};

	if (!expressions)
		return MNL_CB_OK;
	mnl_attr_for_each_nested(e, expressions)
	{
		const struct nlattr *data = nf_nested(e, NFTA_EXPR_DATA);
		const char *name = nf_text(nf_nested(e, NFTA_EXPR_NAME));

		if (!strcmp(name, "target"))
			name = nf_text(nf_nested(data, NFTA_TARGET_NAME));
		if (!strcmp(name, "cmp"))
			compare(&r, data);
		r.loaded = LOADED_OTHER;
		if (!strcmp(name, "payload") && loads_port(data))
			r.loaded = LOADED_PORT;
		if (!strcmp(name, "meta") && nf_number(nf_nested(data, NFTA_META_KEY)) == NFT_META_L4PROTO)
			r.loaded = LOADED_PROTO;
		if ((!strcmp(name, "objref") && all->has_policy_object && may_refer_to_policy(data)) ||
		    (!strcmp(name, "CT") && names_policy(nf_nested(data, NFTA_TARGET_INFO))))
			vector_push(all->firewall.policies, r.matched);
		all->firewall.has_synproxy |= !strcasecmp(name, "synproxy");
	}
	return MNL_CB_OK;
}

static int read_object(const struct nlmsghdr *nlh, void *arg)
{
	const uint32_t type = nf_number(nf_attribute(nlh, NFTA_OBJ_TYPE));
	struct reading *all = arg;

	all->has_policy_object |= type == NFT_OBJECT_CT_TIMEOUT;
	all->firewall.has_synproxy |= type == NFT_OBJECT_SYNPROXY;
	return MNL_CB_OK;
}

/* A ruleset can be large, so it is read only if an object or a loaded module shows that it may have such rules. */
struct firewall firewall_read(void)
{
	const bool has_iptables_policies = !access("/sys/module/nfnetlink_cttimeout", F_OK);
	struct reading all = {0};

	dump(NFT_MSG_GETOBJ, read_object, &all);
	if (all.has_policy_object || has_iptables_policies || !access("/proc/net/stat/synproxy", F_OK))
		dump(NFT_MSG_GETRULE, read_rule, &all);
	for (int six = 0; six <= 1; six++) {
		if (!has_legacy_table(six, "raw\n")) /* both extensions need that table */
			continue;
		all.firewall.has_synproxy |= has_line(
			six ? "/proc/net/ip6_tables_targets" : "/proc/net/ip_tables_targets", "SYNPROXY\n");
		if (has_iptables_policies)
			vector_push(all.firewall.policies, (struct firewall_policy){0});
	}
	return all.firewall;
}

bool firewall_has_policy_for(const struct firewall *f, uint8_t proto, __be16 port)
{
	vector_each(p, f->policies)
		if ((!p->proto || p->proto == proto) && (!p->port || p->port == port))
			return true;
	return false;
}

/* ---- NAT ---- */

static int read_chain(const struct nlmsghdr *nlh, void *families)
{
	if (!strcmp(nf_text(nf_attribute(nlh, NFTA_CHAIN_TYPE)), "nat"))
		*(uint32_t *)families |= 1u << nf_family(nlh);
	return MNL_CB_OK;
}

bool firewall_has_nat(uint8_t family)
{
	const bool six = family == DIP_INET6;
	uint32_t families = 0;

	dump(NFT_MSG_GETCHAIN, read_chain, &families);
	return families & (1u << NFPROTO_INET | 1u << (six ? NFPROTO_IPV6 : NFPROTO_IPV4)) ||
	       has_legacy_table(six, "nat\n");
}
