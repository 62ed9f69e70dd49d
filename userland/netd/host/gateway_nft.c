// SPDX-License-Identifier: GPL-2.0
/*
 * The tables are not tied to netd's socket (NFT_TABLE_F_OWNER), because a saved ruleset that contains such a
 * table cannot be loaded again.
 */
#include "gateway_nft.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/kernel/nl.h"
#include "userland/netd/paths.h"

#define RULE_SIZE 512
#define OWN_TTL	  64 /* the kernel's default; a forwarded packet has less, or starts at 128 or 255 */
/* It exists while the tables may. Asking the kernel would load nf_tables on every node. */
#define MARKER NETD_RUN_DIR "/nftables"

struct chain {
	const char *name, *type;
	uint32_t hook;
	int32_t priority;
};

static const struct chain untrack = {"untrack", "filter", NF_INET_PRE_ROUTING, -300};
static const struct chain source = {"source", "nat", NF_INET_POST_ROUTING, 90};
static const uint8_t families[] = {NFPROTO_IPV4, NFPROTO_IPV6};

struct batch {
	char buf[(2 * DIP_VIPS_MAX + 2) * RULE_SIZE] __attribute__((aligned(8)));
	size_t len;
	struct nlmsghdr *last;
	uint8_t family; /* of the following requests */
};

/* It stays open, because closing it after a change waits for an RCU grace period. */
static struct nl *nl;

static struct nlmsghdr *message(struct batch *b, uint16_t type, uint16_t flags)
{
	bool frame = type == NFNL_MSG_BATCH_BEGIN || type == NFNL_MSG_BATCH_END;
	struct nfgenmsg *nfg;

	b->len += b->last ? b->last->nlmsg_len : 0;
	b->last = mnl_nlmsg_put_header(b->buf + b->len);
	b->last->nlmsg_type = type;
	b->last->nlmsg_flags = NLM_F_REQUEST | flags;
	nfg = mnl_nlmsg_put_extra_header(b->last, sizeof(*nfg));
	nfg->nfgen_family = frame ? AF_UNSPEC : b->family;
	nfg->res_id = frame ? htons(NFNL_SUBSYS_NFTABLES) : 0;
	return b->last;
}

/* The table's name is attribute 1 of tables, chains and rules. */
static struct nlmsghdr *request(struct batch *b, uint16_t type, uint16_t flags)
{
	struct nlmsghdr *nlh = message(b, NFNL_SUBSYS_NFTABLES << 8 | type, flags);

	mnl_attr_put_strz(nlh, NFTA_TABLE_NAME, GATEWAY_TABLE);
	return nlh;
}

static void put_be32(struct nlmsghdr *nlh, uint16_t type, uint32_t value)
{
	mnl_attr_put_u32(nlh, type, htonl(value));
}

struct expr {
	struct nlattr *element, *data;
};

static struct expr expr_begin(struct nlmsghdr *nlh, const char *name)
{
	struct expr e = {.element = mnl_attr_nest_start(nlh, NFTA_LIST_ELEM)};

	mnl_attr_put_strz(nlh, NFTA_EXPR_NAME, name);
	e.data = mnl_attr_nest_start(nlh, NFTA_EXPR_DATA);
	return e;
}

static void expr_end(struct nlmsghdr *nlh, struct expr e)
{
	mnl_attr_nest_end(nlh, e.data);
	mnl_attr_nest_end(nlh, e.element);
}

static void put_compare(struct nlmsghdr *nlh, enum nft_cmp_ops op, const void *value, size_t len)
{
	struct expr e = expr_begin(nlh, "cmp");
	struct nlattr *data;

	put_be32(nlh, NFTA_CMP_SREG, NFT_REG_1);
	put_be32(nlh, NFTA_CMP_OP, op);
	data = mnl_attr_nest_start(nlh, NFTA_CMP_DATA);
	mnl_attr_put(nlh, NFTA_DATA_VALUE, len, value);
	mnl_attr_nest_end(nlh, data);
	expr_end(nlh, e);
}

static void match_header(struct nlmsghdr *nlh, size_t offset, enum nft_cmp_ops op, const void *value,
			 size_t len)
{
	struct expr e = expr_begin(nlh, "payload");

	put_be32(nlh, NFTA_PAYLOAD_DREG, NFT_REG_1);
	put_be32(nlh, NFTA_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER);
	put_be32(nlh, NFTA_PAYLOAD_OFFSET, offset);
	put_be32(nlh, NFTA_PAYLOAD_LEN, len);
	expr_end(nlh, e);
	put_compare(nlh, op, value, len);
}

static void match_address(struct nlmsghdr *nlh, size_t offset, const struct ipaddr *addr)
{
	match_header(nlh, offset, NFT_CMP_EQ, addr->addr, ipaddr_len(addr));
}

static struct nlattr *rule_begin(struct batch *b, const struct chain *chain)
{
	struct nlmsghdr *nlh = request(b, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);

	mnl_attr_put_strz(nlh, NFTA_RULE_CHAIN, chain->name);
	return mnl_attr_nest_start(nlh, NFTA_RULE_EXPRESSIONS);
}

/* saddr OWN daddr VIP ttl != 64 notrack */
static void add_untrack_rule(struct batch *b, const struct gateway_pair *pair)
{
	bool six = b->family == NFPROTO_IPV6;
	size_t saddr = six ? offsetof(struct ip6_hdr, ip6_src) : offsetof(struct iphdr, saddr);
	size_t ttl = six ? offsetof(struct ip6_hdr, ip6_hlim) : offsetof(struct iphdr, ttl);
	struct nlattr *list = rule_begin(b, &untrack);

	match_address(b->last, saddr, &pair->own);
	match_address(b->last, saddr + ipaddr_len(&pair->vip), &pair->vip);
	match_header(b->last, ttl, NFT_CMP_NEQ, &(uint8_t){OWN_TTL}, 1);
	expr_end(b->last, expr_begin(b->last, "notrack"));
	mnl_attr_nest_end(b->last, list);
}

/* ip6 daddr VIP iif != 0 snat to OWN */
static void add_source_rule(struct batch *b, const struct gateway_pair *pair)
{
	struct nlattr *list = rule_begin(b, &source), *data;
	struct nlmsghdr *nlh = b->last;
	struct expr e;

	match_address(nlh, offsetof(struct ip6_hdr, ip6_dst), &pair->vip);
	e = expr_begin(nlh, "meta");
	put_be32(nlh, NFTA_META_DREG, NFT_REG_1);
	put_be32(nlh, NFTA_META_KEY, NFT_META_IIF);
	expr_end(nlh, e);
	put_compare(nlh, NFT_CMP_NEQ, &(uint32_t){0}, sizeof(uint32_t));
	e = expr_begin(nlh, "immediate");
	put_be32(nlh, NFTA_IMMEDIATE_DREG, NFT_REG_1);
	data = mnl_attr_nest_start(nlh, NFTA_IMMEDIATE_DATA);
	mnl_attr_put(nlh, NFTA_DATA_VALUE, ipaddr_len(&pair->own), pair->own.addr);
	mnl_attr_nest_end(nlh, data);
	expr_end(nlh, e);
	e = expr_begin(nlh, "nat");
	put_be32(nlh, NFTA_NAT_TYPE, NFT_NAT_SNAT);
	put_be32(nlh, NFTA_NAT_FAMILY, NFPROTO_IPV6);
	put_be32(nlh, NFTA_NAT_REG_ADDR_MIN, NFT_REG_1);
	expr_end(nlh, e);
	mnl_attr_nest_end(nlh, list);
}

static void add_chain(struct batch *b, const struct chain *chain)
{
	struct nlmsghdr *nlh = request(b, NFT_MSG_NEWCHAIN, NLM_F_CREATE);
	struct nlattr *hook;

	mnl_attr_put_strz(nlh, NFTA_CHAIN_NAME, chain->name);
	mnl_attr_put_strz(nlh, NFTA_CHAIN_TYPE, chain->type);
	hook = mnl_attr_nest_start(nlh, NFTA_CHAIN_HOOK);
	put_be32(nlh, NFTA_HOOK_HOOKNUM, chain->hook);
	put_be32(nlh, NFTA_HOOK_PRIORITY, (uint32_t)chain->priority);
	mnl_attr_nest_end(nlh, hook);
}

static void replace_table(struct batch *b, const struct gateway_pair *pairs, size_t n)
{
	bool six = b->family == NFPROTO_IPV6, exists = false;

	request(b, NFT_MSG_NEWTABLE, NLM_F_CREATE); /* so that the deletion cannot fail */
	request(b, NFT_MSG_DELTABLE, 0);
	for (size_t i = 0; i < n && i < DIP_VIPS_MAX; i++) {
		if (six != (pairs[i].vip.family == DIP_INET6))
			continue;
		if (!exists) {
			request(b, NFT_MSG_NEWTABLE, NLM_F_CREATE);
			add_chain(b, &untrack);
			if (six)
				add_chain(b, &source);
		}
		exists = true;
		add_untrack_rule(b, &pairs[i]);
		if (six)
			add_source_rule(b, &pairs[i]);
	}
}

/* The kernel processes a batch during send() and replies only with errors. */
static int commit(struct batch *b)
{
	const struct nlmsghdr *reply = (const void *)nl->in;
	int fd = mnl_socket_get_fd(nl->sock), err = 0;

	message(b, NFNL_MSG_BATCH_END, 0);
	if (mnl_socket_sendto(nl->sock, b->buf, b->len + b->last->nlmsg_len) < 0)
		return -errno;
	while (recv(fd, nl->in, sizeof(nl->in), MSG_DONTWAIT) > 0)
		if (!err && reply->nlmsg_type == NLMSG_ERROR)
			err = ((const struct nlmsgerr *)mnl_nlmsg_get_payload(reply))->error;
	return err;
}

static int open_socket(void)
{
	return nl ? 0 : nl_open(NETLINK_NETFILTER, 0, 0, &nl);
}

int gateway_nft_set(const struct gateway_pair *pairs, size_t n)
{
	struct batch b = {};
	int err;

	if (n && mknod(MARKER, S_IFREG | 0600, 0) && errno != EEXIST)
		return -errno;
	if (access(MARKER, F_OK))
		return 0;
	message(&b, NFNL_MSG_BATCH_BEGIN, 0);
	for (size_t i = 0; i < sizeof(families); i++) {
		b.family = families[i];
		replace_table(&b, pairs, n);
	}
	err = open_socket() ?: commit(&b);
	if (!err && !n)
		unlink(MARKER);
	return err;
}

static int count_rule(const struct nlmsghdr *nlh, void *n)
{
	++*(int *)n;
	return MNL_CB_OK;
}

static void count_again(void *n)
{
	*(int *)n = 0;
}

int gateway_nft_count(void)
{
	int n[sizeof(families)] = {}, err;

	if (access(MARKER, F_OK))
		return 0;
	err = open_socket();
	for (size_t i = 0; i < sizeof(families) && !err; i++) {
		struct batch b = {.family = families[i]};

		err = nl_dump(nl, request(&b, NFT_MSG_GETRULE, 0), count_again, count_rule, &n[i]);
	}
	return err ?: n[0] + n[1] / 2;
}
