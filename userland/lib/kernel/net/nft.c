// SPDX-License-Identifier: GPL-2.0
#include "nft.h"

#include <arpa/inet.h>
#include <errno.h>

#include "userland/lib/util/cleanup.h"

/* ---- messages ---- */

static struct nlmsghdr *next_message(struct nft_batch *b, uint16_t type, uint16_t flags)
{
	bool frame = type == NFNL_MSG_BATCH_BEGIN || type == NFNL_MSG_BATCH_END;
	struct nfgenmsg *nfg;

	if (b->expressions)
		mnl_attr_nest_end(b->nlh, take_ptr(b->expressions));
	b->len += b->nlh ? b->nlh->nlmsg_len : 0;
	b->nlh = mnl_nlmsg_put_header(b->buf + b->len);
	b->nlh->nlmsg_type = type;
	b->nlh->nlmsg_flags = NLM_F_REQUEST | flags;
	nfg = mnl_nlmsg_put_extra_header(b->nlh, sizeof(*nfg));
	nfg->nfgen_family = frame ? AF_UNSPEC : b->family;
	nfg->res_id = frame ? htons(NFNL_SUBSYS_NFTABLES) : 0;
	return b->nlh;
}

struct nft_batch *nft_begin(const char *table, uint8_t family)
{
	struct nft_batch *b = must(calloc(1, sizeof(*b)));

	b->table = table;
	b->family = family;
	next_message(b, NFNL_MSG_BATCH_BEGIN, 0);
	return b;
}

/* The kernel processes a batch during send() and replies only with errors. */
int nft_commit(struct nft_batch *b, struct nl *nl)
{
	const struct nlmsghdr *reply = (const void *)nl->in;
	int err = 0, overflow = 0;
	ssize_t len;

	next_message(b, NFNL_MSG_BATCH_END, 0);
	if (mnl_socket_sendto(nl->sock, b->buf, b->len + b->nlh->nlmsg_len) < 0)
		return -errno;
	while ((len = recv(mnl_socket_get_fd(nl->sock), nl->in, sizeof(nl->in), MSG_DONTWAIT)) > 0 ||
	       (len < 0 && errno == ENOBUFS)) {
		if (len < 0)
			overflow = -ENOBUFS;
		else if (!err && reply->nlmsg_type == NLMSG_ERROR)
			err = ((const struct nlmsgerr *)mnl_nlmsg_get_payload(reply))->error;
	}
	return err ?: overflow;
}

/* The table's name is attribute 1 of tables, chains and rules. */
struct nlmsghdr *nft_message(struct nft_batch *b, uint16_t type, uint16_t flags)
{
	mnl_attr_put_strz(next_message(b, NFNL_SUBSYS_NFTABLES << 8 | type, flags), NFTA_TABLE_NAME,
			  b->table);
	return b->nlh;
}

static void put_be32(struct nft_batch *b, uint16_t type, uint32_t value)
{
	mnl_attr_put_u32(b->nlh, type, htonl(value));
}

static void put_value(struct nft_batch *b, uint16_t type, const void *value, size_t len)
{
	struct nlattr *nest = mnl_attr_nest_start(b->nlh, type);

	mnl_attr_put(b->nlh, NFTA_DATA_VALUE, len, value);
	mnl_attr_nest_end(b->nlh, nest);
}

void nft_add_table(struct nft_batch *b, uint32_t table_flags)
{
	nft_message(b, NFT_MSG_NEWTABLE, NLM_F_CREATE);
	put_be32(b, NFTA_TABLE_FLAGS, table_flags);
}

void nft_delete_table(struct nft_batch *b)
{
	nft_message(b, NFT_MSG_NEWTABLE, NLM_F_CREATE); /* so that the deletion cannot fail */
	nft_message(b, NFT_MSG_DELTABLE, 0);
}

void nft_empty_chain(struct nft_batch *b, const struct nft_chain *chain)
{
	struct nlmsghdr *nlh = nft_message(b, NFT_MSG_NEWCHAIN, NLM_F_CREATE);
	struct nlattr *hook;

	mnl_attr_put_strz(nlh, NFTA_CHAIN_NAME, chain->name);
	mnl_attr_put_strz(nlh, NFTA_CHAIN_TYPE, chain->type);
	put_be32(b, NFTA_CHAIN_POLICY, NF_ACCEPT);
	hook = mnl_attr_nest_start(nlh, NFTA_CHAIN_HOOK);
	put_be32(b, NFTA_HOOK_HOOKNUM, chain->hook);
	put_be32(b, NFTA_HOOK_PRIORITY, (uint32_t)chain->priority);
	if (chain->device)
		mnl_attr_put_strz(nlh, NFTA_HOOK_DEV, chain->device);
	mnl_attr_nest_end(nlh, hook);
	mnl_attr_put_strz(nft_message(b, NFT_MSG_DELRULE, 0), NFTA_RULE_CHAIN, chain->name);
}

void nft_add_rule(struct nft_batch *b, const char *chain)
{
	mnl_attr_put_strz(nft_message(b, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND), NFTA_RULE_CHAIN,
			  chain);
	b->expressions = mnl_attr_nest_start(b->nlh, NFTA_RULE_EXPRESSIONS);
}

void nft_add_set(struct nft_batch *b, const char *set, uint32_t key_type, size_t key_len)
{
	mnl_attr_put_strz(nft_message(b, NFT_MSG_NEWSET, NLM_F_CREATE), NFTA_SET_NAME, set);
	put_be32(b, NFTA_SET_KEY_TYPE, key_type);
	put_be32(b, NFTA_SET_KEY_LEN, (uint32_t)key_len);
	put_be32(b, NFTA_SET_ID, (uint32_t)b->len); /* required, and unique within the batch */
}

static void put_element(struct nft_batch *b, const char *set, const void *key, size_t key_len)
{
	struct nlmsghdr *nlh = b->nlh;
	struct nlattr *list, *element;

	mnl_attr_put_strz(nlh, NFTA_SET_ELEM_LIST_SET, set);
	list = mnl_attr_nest_start(nlh, NFTA_SET_ELEM_LIST_ELEMENTS);
	element = mnl_attr_nest_start(nlh, NFTA_LIST_ELEM);
	put_value(b, NFTA_SET_ELEM_KEY, key, key_len);
	mnl_attr_nest_end(nlh, element);
	mnl_attr_nest_end(nlh, list);
}

void nft_add_element(struct nft_batch *b, const char *set, const void *key, size_t key_len)
{
	nft_message(b, NFT_MSG_NEWSETELEM, NLM_F_CREATE);
	put_element(b, set, key, key_len);
}

void nft_delete_element(struct nft_batch *b, const char *set, const void *key, size_t key_len)
{
	nft_message(b, NFT_MSG_DELSETELEM, 0);
	put_element(b, set, key, key_len);
}

/* ---- expressions: nested attributes with a name and data ---- */

struct expression {
	struct nlmsghdr *nlh;
	struct nlattr *element, *data;
};

static struct expression expression_begin(struct nft_batch *b, const char *name)
{
	struct expression e = {b->nlh, mnl_attr_nest_start(b->nlh, NFTA_LIST_ELEM), nullptr};

	mnl_attr_put_strz(b->nlh, NFTA_EXPR_NAME, name);
	e.data = mnl_attr_nest_start(b->nlh, NFTA_EXPR_DATA);
	return e;
}

static void expression_end(const struct expression *e)
{
	mnl_attr_nest_end(e->nlh, e->data);
	mnl_attr_nest_end(e->nlh, e->element);
}

/* The expression ends with the scope. */
#define EXPRESSION(b, name) _cleanup_(expression_end) const struct expression e = expression_begin(b, name)

void nft_load_meta(struct nft_batch *b, enum nft_meta_keys key)
{
	EXPRESSION(b, "meta");

	put_be32(b, NFTA_META_DREG, NFT_REG_1);
	put_be32(b, NFTA_META_KEY, key);
}

static void load_payload(struct nft_batch *b, uint32_t to, uint32_t base, size_t offset, size_t len)
{
	EXPRESSION(b, "payload");

	put_be32(b, NFTA_PAYLOAD_DREG, to);
	put_be32(b, NFTA_PAYLOAD_BASE, base);
	put_be32(b, NFTA_PAYLOAD_OFFSET, (uint32_t)offset);
	put_be32(b, NFTA_PAYLOAD_LEN, (uint32_t)len);
}

void nft_load_header(struct nft_batch *b, size_t offset, size_t len)
{
	load_payload(b, NFT_REG_1, NFT_PAYLOAD_NETWORK_HEADER, offset, len);
}

void nft_append_transport(struct nft_batch *b, size_t used, size_t offset, size_t len)
{
	load_payload(b, NFT_REG32_00 + (uint32_t)used / NFT_REG32_SIZE, NFT_PAYLOAD_TRANSPORT_HEADER, offset,
		     len);
}

void nft_load_route_ipsec(struct nft_batch *b)
{
	EXPRESSION(b, "rt");

	put_be32(b, NFTA_RT_DREG, NFT_REG_1);
	put_be32(b, NFTA_RT_KEY, NFT_RT_XFRM);
}

void nft_load_value(struct nft_batch *b, const void *value, size_t len)
{
	EXPRESSION(b, "immediate");

	put_be32(b, NFTA_IMMEDIATE_DREG, NFT_REG_1);
	put_value(b, NFTA_IMMEDIATE_DATA, value, len);
}

void nft_mask(struct nft_batch *b, const void *mask, size_t len)
{
	static const uint8_t zero[16];
	EXPRESSION(b, "bitwise");

	put_be32(b, NFTA_BITWISE_SREG, NFT_REG_1);
	put_be32(b, NFTA_BITWISE_DREG, NFT_REG_1);
	put_be32(b, NFTA_BITWISE_LEN, (uint32_t)len);
	put_value(b, NFTA_BITWISE_MASK, mask, len);
	put_value(b, NFTA_BITWISE_XOR, zero, len);
}

void nft_compare(struct nft_batch *b, enum nft_cmp_ops op, const void *value, size_t len)
{
	EXPRESSION(b, "cmp");

	put_be32(b, NFTA_CMP_SREG, NFT_REG_1);
	put_be32(b, NFTA_CMP_OP, op);
	put_value(b, NFTA_CMP_DATA, value, len);
}

void nft_compare_range(struct nft_batch *b, const void *first, const void *last, size_t len)
{
	EXPRESSION(b, "range");

	put_be32(b, NFTA_RANGE_SREG, NFT_REG_1);
	put_be32(b, NFTA_RANGE_OP, NFT_RANGE_EQ);
	put_value(b, NFTA_RANGE_FROM_DATA, first, len);
	put_value(b, NFTA_RANGE_TO_DATA, last, len);
}

void nft_lookup(struct nft_batch *b, const char *set)
{
	EXPRESSION(b, "lookup");

	put_be32(b, NFTA_LOOKUP_SREG, NFT_REG_1);
	mnl_attr_put_strz(b->nlh, NFTA_LOOKUP_SET, set);
}

void nft_statement(struct nft_batch *b, const char *name)
{
	EXPRESSION(b, name);
}

void nft_snat(struct nft_batch *b)
{
	EXPRESSION(b, "nat");

	put_be32(b, NFTA_NAT_TYPE, NFT_NAT_SNAT);
	put_be32(b, NFTA_NAT_FAMILY, b->family);
	put_be32(b, NFTA_NAT_REG_ADDR_MIN, NFT_REG_1);
}

void nft_verdict(struct nft_batch *b, uint32_t verdict)
{
	EXPRESSION(b, "immediate");
	struct nlattr *data, *nest;

	put_be32(b, NFTA_IMMEDIATE_DREG, NFT_REG_VERDICT);
	data = mnl_attr_nest_start(b->nlh, NFTA_IMMEDIATE_DATA);
	nest = mnl_attr_nest_start(b->nlh, NFTA_DATA_VERDICT);
	put_be32(b, NFTA_VERDICT_CODE, verdict);
	mnl_attr_nest_end(b->nlh, nest);
	mnl_attr_nest_end(b->nlh, data);
}
