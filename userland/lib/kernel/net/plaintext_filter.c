// SPDX-License-Identifier: GPL-2.0
#include "plaintext_filter.h"

#include <errno.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <stddef.h>
#include <string.h>

#include "nft.h"
#include "userland/lib/util/cleanup.h"

#define TABLE	  "netssi-volumes"
#define PORT_SIZE NFT_REG32_SIZE /* in a key, which is the peer's address and the port */

static const struct ip_version {
	uint8_t protocol;
	const char *set;
	size_t size, source_at, destination_at;
} versions[] = {
	{NFPROTO_IPV4, "peers4", 4, offsetof(struct ip, ip_src), offsetof(struct ip, ip_dst)},
	{NFPROTO_IPV6, "peers6", 16, offsetof(struct ip6_hdr, ip6_src), offsetof(struct ip6_hdr, ip6_dst)},
};

static const struct nft_chain chains[] = {{"input", "filter", NF_INET_LOCAL_IN},
					  {"output", "filter", NF_INET_LOCAL_OUT}};

static struct nl *owner; /* the table belongs to this socket */

static void match_meta(struct nft_batch *b, enum nft_meta_keys key, uint8_t value)
{
	nft_load_meta(b, key);
	nft_compare(b, NFT_CMP_EQ, &value, sizeof(value));
}

static void add_drop_rule(struct nft_batch *b, const struct nft_chain *chain, const struct ip_version *ip,
			  size_t port_at)
{
	const bool inbound = chain->hook == NF_INET_LOCAL_IN;

	nft_add_rule(b, chain->name);
	match_meta(b, NFT_META_NFPROTO, ip->protocol);
	match_meta(b, NFT_META_L4PROTO, IPPROTO_TCP);
	nft_load_header(b, inbound ? ip->source_at : ip->destination_at, ip->size);
	nft_append_transport(b, ip->size, port_at, sizeof(uint16_t));
	nft_lookup(b, ip->set);
	if (inbound)
		nft_load_meta(b, NFT_META_SECPATH);
	else
		nft_load_route_ipsec(b);
	nft_compare(b, NFT_CMP_EQ, &(uint8_t){0}, 1);
	nft_verdict(b, NF_DROP);
}

/* The elements of an earlier process stay. */
static int write_table(struct nl *nl, uint32_t flags)
{
	_free_ struct nft_batch *b = nft_begin(TABLE, NFPROTO_INET);

	nft_add_table(b, flags);
	for (const struct nft_chain *chain = chains; chain < chains + 2; chain++)
		nft_empty_chain(b, chain);
	for (const struct ip_version *ip = versions; ip < versions + 2; ip++) {
		nft_add_set(b, ip->set, ip->size + PORT_SIZE);
		for (size_t i = 0; i < 4; i++)
			add_drop_rule(b, &chains[i / 2], ip, i % 2 * sizeof(uint16_t));
	}
	return nft_commit(b, nl);
}

static int own_table(void)
{
	struct nl *nl = nullptr;
	int err = nl_open(NETLINK_NETFILTER, 0, 0, &nl)
			  ?: write_table(nl, NFT_TABLE_F_OWNER | NFT_TABLE_F_PERSIST);

	if (nl && err == -EOPNOTSUPP)
		err = write_table(nl, NFT_TABLE_F_OWNER);
	if (err)
		nl_close(nl);
	else
		owner = nl;
	return err;
}

int plaintext_filter_add(int family, const uint8_t peer[16], uint16_t port)
{
	const struct ip_version *ip = &versions[family == AF_INET6];
	_free_ struct nft_batch *b = nft_begin(TABLE, NFPROTO_INET);
	uint8_t key[16 + PORT_SIZE] = {0};

	memcpy(key, peer, ip->size);
	memcpy(key + ip->size, &(uint16_t){htons(port)}, sizeof(port));
	nft_add_element(b, ip->set, key, ip->size + PORT_SIZE);
	return (owner ? 0 : own_table()) ?: nft_commit(b, owner);
}

void plaintext_filter_remove(void)
{
	_free_ struct nft_batch *b = nft_begin(TABLE, NFPROTO_INET);
	struct nl *nl;

	if (nl_open(NETLINK_NETFILTER, 0, 0, &nl) < 0)
		return;
	nft_delete_table(b);
	nft_commit(b, nl);
	nl_close(nl);
}
