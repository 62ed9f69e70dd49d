// SPDX-License-Identifier: GPL-2.0
/*
 * The tables are not tied to netd's socket (NFT_TABLE_F_OWNER), because a saved ruleset that contains such a
 * table cannot be loaded again.
 */
#include "gateway_nft.h"

#include <errno.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/kernel/net/nft.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/paths.h"

#define OWN_TTL 64 /* the kernel's default; a forwarded packet has less, or starts at 128 or 255 */
/* It exists while the tables may. Asking the kernel would load nf_tables on every node. */
#define MARKER NETD_RUN_DIR "/nftables"

static const struct nft_chain untrack = {"untrack", "filter", NF_INET_PRE_ROUTING, -300, nullptr};
static const struct nft_chain source = {"source", "nat", NF_INET_POST_ROUTING, 90, nullptr};
static const uint8_t families[] = {NFPROTO_IPV4, NFPROTO_IPV6};

/* It stays open, because closing it after a change waits for an RCU grace period. */
static struct nl *nl;

static void match_address(struct nft_batch *b, size_t offset, const struct ipaddr *addr)
{
	nft_load_header(b, offset, ipaddr_len(addr));
	nft_compare(b, NFT_CMP_EQ, addr->addr, ipaddr_len(addr));
}

/* saddr OWN daddr VIP ttl != 64 notrack */
static void add_untrack_rule(struct nft_batch *b, const struct gateway_pair *pair)
{
	bool six = b->family == NFPROTO_IPV6;
	size_t saddr = six ? offsetof(struct ip6_hdr, ip6_src) : offsetof(struct iphdr, saddr);

	nft_add_rule(b, untrack.name);
	match_address(b, saddr, &pair->own);
	match_address(b, saddr + ipaddr_len(&pair->vip), &pair->vip);
	nft_load_header(b, six ? offsetof(struct ip6_hdr, ip6_hlim) : offsetof(struct iphdr, ttl), 1);
	nft_compare(b, NFT_CMP_NEQ, &(uint8_t){OWN_TTL}, 1);
	nft_statement(b, "notrack");
}

/* ip6 daddr VIP iif != 0 snat to OWN */
static void add_source_rule(struct nft_batch *b, const struct gateway_pair *pair)
{
	nft_add_rule(b, source.name);
	match_address(b, offsetof(struct ip6_hdr, ip6_dst), &pair->vip);
	nft_load_meta(b, NFT_META_IIF);
	nft_compare(b, NFT_CMP_NEQ, &(uint32_t){0}, sizeof(uint32_t));
	nft_load_value(b, pair->own.addr, ipaddr_len(&pair->own));
	nft_snat(b);
}

static void replace_table(struct nft_batch *b, const struct gateway_pair *pairs, size_t n)
{
	bool six = b->family == NFPROTO_IPV6, exists = false;

	nft_delete_table(b);
	for (size_t i = 0; i < n && i < DIP_VIPS_MAX; i++) {
		if (six != (pairs[i].vip.family == DIP_INET6))
			continue;
		if (!exists) {
			nft_add_table(b, 0);
			nft_empty_chain(b, &untrack);
			if (six)
				nft_empty_chain(b, &source);
		}
		exists = true;
		add_untrack_rule(b, &pairs[i]);
		if (six)
			add_source_rule(b, &pairs[i]);
	}
}

static int open_socket(void)
{
	return nl ? 0 : nl_open(NETLINK_NETFILTER, 0, 0, &nl);
}

int gateway_nft_set(const struct gateway_pair *pairs, size_t n)
{
	_free_ struct nft_batch *b = nullptr;
	int err;

	if (n && mknod(MARKER, S_IFREG | 0600, 0) && errno != EEXIST)
		return -errno;
	if (access(MARKER, F_OK))
		return 0;
	b = nft_begin(GATEWAY_TABLE, 0);
	for (size_t i = 0; i < sizeof(families); i++) {
		b->family = families[i];
		replace_table(b, pairs, n);
	}
	err = open_socket() ?: nft_commit(b, nl);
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
		_free_ struct nft_batch *b = nft_begin(GATEWAY_TABLE, families[i]);

		err = nl_dump(nl, nft_message(b, NFT_MSG_GETRULE, 0), count_again, count_rule, &n[i]);
	}
	return err ?: n[0] + n[1] / 2;
}
