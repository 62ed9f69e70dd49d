// SPDX-License-Identifier: GPL-2.0
/*
 * Builds the nftables table "netdev netssi" (see bearer_filter.h). The rules for each bearer are:
 *
 *	IPv4, ARP, IPv6                       accept
 *	meta protocol tipc, @nh,0,3 == 7      accept
 *	meta protocol tipc                    drop
 *	one more VLAN tag, then tipc          the same, at an offset of four bytes
 *	two more tags, the first with ID 0    drop
 *
 * The rules match `meta protocol`, not `ether type`. For a priority-tagged frame (VLAN ID 0), `ether type`
 * is that of the tag, whereas `meta protocol` is the protocol that the kernel delivers. Each update is one
 * transaction, so the rules are never absent.
 */
#include "bearer_filter.h"

#include <arpa/inet.h>
#include <errno.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/kernel/net/nft.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"

#define BEARERS_MAX    16   /* each takes 7 KiB of NFT_BATCH_SIZE */
#define PRIORITY       -500 /* before any hook that might forward a frame */
#define PROTO_TIPC     0x88ca
#define PROTO_8021Q    0x8100
#define PROTO_8021AD   0x88a8
#define TIPC_ENCRYPTED 0xe0 /* version 7, in the first three bits of the header */

struct bearer_filter {
	struct nl *rules, *events; /* `rules` owns the table */
	uv_poll_t poll;
	char bearer[BEARERS_MAX][IF_NAMESIZE];
	size_t n_bearers;
	bool owned, broken;
};

/* ---- rules ---- */

/*
 * Starts a rule for a range of protocols. nft 1.1 uses a single-protocol match to interpret the following
 * payload matches, and fails an assertion when it lists such a rule.
 */
static void rule_for(struct nft_batch *b, const char *chain, uint16_t from, uint16_t to)
{
	uint16_t first = htons(from), last = htons(to);

	nft_add_rule(b, chain);
	nft_load_meta(b, NFT_META_PROTOCOL);
	nft_compare_range(b, &first, &last, sizeof(first));
}

/* The network header points to the second VLAN tag: two bytes of ID, then two bytes of protocol. */
static void rule_for_tagged(struct nft_batch *b, const char *chain, uint16_t tag, uint16_t protocol)
{
	uint16_t wire = htons(protocol);

	rule_for(b, chain, tag, tag);
	nft_load_header(b, 2, sizeof(wire));
	nft_compare(b, NFT_CMP_EQ, &wire, sizeof(wire));
}

static void match_masked(struct nft_batch *b, size_t offset, const void *mask, const void *value, size_t len)
{
	nft_load_header(b, offset, len);
	nft_mask(b, mask, len);
	nft_compare(b, NFT_CMP_EQ, value, len);
}

static void accept_encrypted(struct nft_batch *b, size_t offset)
{
	static const uint8_t encrypted = TIPC_ENCRYPTED;

	match_masked(b, offset, &encrypted, &encrypted, sizeof(encrypted));
	nft_verdict(b, NF_ACCEPT);
}

/* Drops are counted, so `nft list table netdev netssi` shows whether unencrypted frames arrived. */
static void drop(struct nft_batch *b)
{
	nft_statement(b, "counter");
	nft_verdict(b, NF_DROP);
}

static void rules_tagged(struct nft_batch *b, const char *chain, uint16_t tag)
{
	static const uint16_t third[] = {PROTO_8021Q, PROTO_8021AD};
	static const uint8_t vlan_id[2] = {0x0f, 0xff}, zero[2];

	rule_for_tagged(b, chain, tag, PROTO_TIPC);
	accept_encrypted(b, 4);
	rule_for_tagged(b, chain, tag, PROTO_TIPC);
	drop(b);
	for (size_t i = 0; i < ARRAY_SIZE(third); i++) {
		rule_for_tagged(b, chain, tag, third[i]);
		match_masked(b, 0, vlan_id, zero, sizeof(zero));
		drop(b);
	}
}

static void write_chain(struct nft_batch *b, const char *bearer)
{
	nft_empty_chain(b, &(struct nft_chain){bearer, "filter", NF_NETDEV_INGRESS, PRIORITY, bearer});
	rule_for(b, bearer, 0, PROTO_8021Q - 1); /* IPv4 and ARP */
	nft_verdict(b, NF_ACCEPT);
	rule_for(b, bearer, PROTO_8021Q + 1, PROTO_8021AD - 1); /* IPv6 */
	nft_verdict(b, NF_ACCEPT);
	rule_for(b, bearer, PROTO_TIPC, PROTO_TIPC);
	accept_encrypted(b, 0);
	rule_for(b, bearer, PROTO_TIPC, PROTO_TIPC);
	drop(b);
	rules_tagged(b, bearer, PROTO_8021Q);
	rules_tagged(b, bearer, PROTO_8021AD);
}

/* With `recreate`, delete and recreate the table because the existing one cannot be modified. */
static int write_table(struct bearer_filter *f, uint32_t flags, bool recreate)
{
	_free_ struct nft_batch *b = nft_begin(BEARER_FILTER_TABLE, NFPROTO_NETDEV);
	bool any = false;

	if (recreate)
		nft_delete_table(b);
	nft_add_table(b, flags);
	for (size_t i = 0; i < f->n_bearers; i++) {
		/* the interface is gone, and with it its chain and bearer */
		if (!if_nametoindex(f->bearer[i]))
			continue;
		write_chain(b, f->bearer[i]);
		any = true;
	}
	return any ? nft_commit(b, f->rules) : 0;
}

static int filter_write(struct bearer_filter *f)
{
	const uint32_t owned = NFT_TABLE_F_OWNER | NFT_TABLE_F_PERSIST;
	int r = -EOPNOTSUPP;

	if (f->owned) {
		r = write_table(f, owned, false);
		if (r < 0)
			r = write_table(f, owned, true);
	}
	if (r == -EOPNOTSUPP || r == -EINVAL)
		r = write_table(f, 0, false);
	f->broken = r < 0;
	return r;
}

/* ---- changes by other programs ---- */

static int table_name(const struct nlattr *attr, void *data)
{
	/* NFTA_TABLE_NAME, NFTA_CHAIN_TABLE and NFTA_RULE_TABLE all have the value 1. */
	if (mnl_attr_get_type(attr) == NFTA_TABLE_NAME && !mnl_attr_validate(attr, MNL_TYPE_NUL_STRING))
		*(const char **)data = mnl_attr_get_str(attr);
	return MNL_CB_OK;
}

static bool is_foreign_change(const struct bearer_filter *f, const struct nlmsghdr *nlh)
{
	const char *table = nullptr;
	const struct nfgenmsg *nfg;

	if (NFNL_SUBSYS_ID(nlh->nlmsg_type) != NFNL_SUBSYS_NFTABLES ||
	    nlh->nlmsg_len < NLMSG_LENGTH(sizeof(*nfg)) ||
	    nlh->nlmsg_pid == mnl_socket_get_portid(f->rules->sock))
		return false;
	nfg = mnl_nlmsg_get_payload(nlh);
	switch (NFNL_MSG_TYPE(nlh->nlmsg_type)) {
	case NFT_MSG_NEWTABLE:
	case NFT_MSG_DELTABLE:
	case NFT_MSG_NEWCHAIN:
	case NFT_MSG_DELCHAIN:
	case NFT_MSG_NEWRULE:
	case NFT_MSG_DELRULE:
		break;
	default:
		return false;
	}
	mnl_attr_parse(nlh, sizeof(*nfg), table_name, &table);
	return nfg->nfgen_family == NFPROTO_NETDEV && table && !strcmp(table, BEARER_FILTER_TABLE);
}

static void filter_repair(struct bearer_filter *f)
{
	bool was_broken = f->broken;
	int r = filter_write(f);

	if (!r)
		log_warn("the filter for unencrypted TIPC frames (nftables, table netdev " BEARER_FILTER_TABLE
			 ") was changed by another program and has been restored");
	else if (!was_broken)
		log_err("cannot restore the filter for unencrypted TIPC frames: %s; check which program "
			"changed the nftables table netdev " BEARER_FILTER_TABLE,
			strerror(-r));
}

static void on_events(uv_poll_t *p, int status, int events)
{
	struct bearer_filter *f = p->data;
	bool changed = false;
	char buf[8192];
	ssize_t len;

	if (status < 0) /* the socket overflowed, and libuv has stopped polling it */
		uv_poll_start(p, UV_READABLE, on_events);
	for (;;) {
		const struct nlmsghdr *nlh = (void *)buf;
		int left;

		len = recv(mnl_socket_get_fd(f->events->sock), buf, sizeof(buf), MSG_DONTWAIT);
		if (len < 0 && errno == ENOBUFS) /* the lost events may have concerned this table */
			changed = true;
		else if (len <= 0)
			break;
		for (left = (int)len; mnl_nlmsg_ok(nlh, left); nlh = mnl_nlmsg_next(nlh, &left))
			changed |= is_foreign_change(f, nlh);
	}
	if (changed)
		filter_repair(f);
}

/* ---- lifecycle ---- */

int bearer_filter_new(uv_loop_t *loop, bool owned, struct bearer_filter **out)
{
	struct bearer_filter *f = must(calloc(1, sizeof(*f)));
	int r = nl_open(NETLINK_NETFILTER, 0, 0, &f->rules)
			?: nl_open(NETLINK_NETFILTER, 1u << (NFNLGRP_NFTABLES - 1), 0, &f->events);

	if (r < 0) {
		nl_close(f->rules);
		free(f);
		return r;
	}
	f->owned = owned;
	uv_poll_init(loop, &f->poll, mnl_socket_get_fd(f->events->sock));
	f->poll.data = f;
	uv_poll_start(&f->poll, UV_READABLE, on_events);
	*out = f;
	return 0;
}

int bearer_filter_add(struct bearer_filter *f, const char *interface)
{
	int r;

	for (size_t i = 0; i < f->n_bearers; i++)
		if (!strcmp(f->bearer[i], interface))
			return f->broken ? filter_write(f) : 0;
	if (f->n_bearers == BEARERS_MAX || strlen(interface) >= IF_NAMESIZE)
		return -ENOSPC;
	strcpy(f->bearer[f->n_bearers++], interface);
	r = filter_write(f);
	if (r < 0)
		f->n_bearers--;
	return r;
}

bool bearer_filter_check(struct bearer_filter *f)
{
	if (f->broken)
		filter_repair(f);
	return !f->broken;
}

static int remove_table(struct nl *nl)
{
	_free_ struct nft_batch *b = nft_begin(BEARER_FILTER_TABLE, NFPROTO_NETDEV);
	int r;

	nft_message(b, NFT_MSG_DELTABLE, 0);
	r = nft_commit(b, nl);
	return r == -ENOENT ? 0 : r;
}

static void on_closed(uv_handle_t *h)
{
	struct bearer_filter *f = h->data;

	nl_close(f->events);
	nl_close(f->rules);
	free(f);
}

void bearer_filter_free(struct bearer_filter *f, bool remove)
{
	if (!f)
		return;
	if (remove && remove_table(f->rules) < 0)
		log_warn("the nftables table netdev " BEARER_FILTER_TABLE " could not be removed");
	uv_close((uv_handle_t *)&f->poll, on_closed);
}

int bearer_filter_cleanup(void)
{
	struct nl *nl = nullptr;
	int r = nl_open(NETLINK_NETFILTER, 0, 0, &nl) ?: remove_table(nl);

	nl_close(nl);
	return r;
}
