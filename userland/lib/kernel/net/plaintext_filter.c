// SPDX-License-Identifier: GPL-2.0
#include "plaintext_filter.h"

#include <errno.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <stddef.h>
#include <string.h>

#include "nft.h"
#include "userland/lib/util/cleanup.h"

#define PORT_SIZE NFT_REG32_SIZE /* in a key, which is the peer's address and the port */

enum { NFT_TYPE_IPV4 = 7, NFT_TYPE_IPV6 = 8, NFT_TYPE_PORT = 13 };

static const struct ip_version {
	uint8_t protocol, type;
	const char *set;
	size_t size, source_at, destination_at;
} versions[] = {
	{NFPROTO_IPV4, NFT_TYPE_IPV4, "peers4", 4, offsetof(struct ip, ip_src), offsetof(struct ip, ip_dst)},
	{NFPROTO_IPV6, NFT_TYPE_IPV6, "peers6", 16, offsetof(struct ip6_hdr, ip6_src),
	 offsetof(struct ip6_hdr, ip6_dst)},
};

static const struct nft_chain chains[] = {{"input", "filter", NF_INET_LOCAL_IN},
					  {"output", "filter", NF_INET_LOCAL_OUT}};

static struct table {
	const char *name;
	uint8_t protocol;
	bool has_input;
	struct nl *owner; /* the table belongs to this socket */
} tables[] = {[PLAINTEXT_VOLUMES] = {"netssi-volumes", IPPROTO_TCP, true},
	      [PLAINTEXT_TUNNEL] = {"netssi-tunnel", IPPROTO_UDP, false}};

static void match_meta(struct nft_batch *b, enum nft_meta_keys key, uint8_t value)
{
	nft_load_meta(b, key);
	nft_compare(b, NFT_CMP_EQ, &value, sizeof(value));
}

static void add_drop_rule(struct nft_batch *b, const struct nft_chain *chain, const struct ip_version *ip,
			  uint8_t protocol, size_t port_at)
{
	const bool inbound = chain->hook == NF_INET_LOCAL_IN;

	nft_add_rule(b, chain->name);
	match_meta(b, NFT_META_NFPROTO, ip->protocol);
	match_meta(b, NFT_META_L4PROTO, protocol);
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
static int write_table(const struct table *t, struct nl *nl, uint32_t flags, bool has_types)
{
	_free_ struct nft_batch *b = nft_begin(t->name, NFPROTO_INET);

	nft_add_table(b, flags);
	for (const struct nft_chain *chain = chains + !t->has_input; chain < chains + 2; chain++)
		nft_empty_chain(b, chain);
	for (const struct ip_version *ip = versions; ip < versions + 2; ip++) {
		nft_add_set(b, ip->set, has_types ? ip->type << 6 | NFT_TYPE_PORT : 0, ip->size + PORT_SIZE);
		for (size_t i = t->has_input ? 0 : 2; i < 4; i++)
			add_drop_rule(b, &chains[i / 2], ip, t->protocol, i % 2 * sizeof(uint16_t));
	}
	return nft_commit(b, nl);
}

static int own_table(struct table *t)
{
	struct nl *nl = nullptr;
	int err = nl_open(NETLINK_NETFILTER, 0, 0, &nl)
			  ?: write_table(t, nl, NFT_TABLE_F_OWNER | NFT_TABLE_F_PERSIST, true);

	if (nl && err == -EEXIST) /* COMPAT(0.6): its sets have no type, and stay until the next boot */
		err = write_table(t, nl, NFT_TABLE_F_OWNER | NFT_TABLE_F_PERSIST, false);
	if (nl && err == -EOPNOTSUPP)
		err = write_table(t, nl, NFT_TABLE_F_OWNER, true);
	if (err)
		nl_close(nl);
	else
		t->owner = nl;
	return err;
}

int plaintext_filter_set(enum plaintext_filter which, bool on, int family, const void *peer, uint16_t port)
{
	struct table *t = &tables[which];
	const struct ip_version *ip = &versions[family == AF_INET6];
	_free_ struct nft_batch *b = nft_begin(t->name, NFPROTO_INET);
	uint8_t key[16 + PORT_SIZE] = {0};

	memcpy(key, peer, ip->size);
	memcpy(key + ip->size, &(uint16_t){htons(port)}, sizeof(port));
	nft_add_element(b, ip->set, key, ip->size + PORT_SIZE);
	if (!on) /* after the addition, so that the deletion cannot fail */
		nft_delete_element(b, ip->set, key, ip->size + PORT_SIZE);
	return (t->owner ? 0 : own_table(t)) ?: nft_commit(b, t->owner);
}

bool plaintext_filter_is_owned(enum plaintext_filter which)
{
	return tables[which].owner;
}

void plaintext_filter_remove(enum plaintext_filter which)
{
	_free_ struct nft_batch *b = nft_begin(tables[which].name, NFPROTO_INET);
	struct nl *nl = take_ptr(tables[which].owner);

	if (!nl && nl_open(NETLINK_NETFILTER, 0, 0, &nl) < 0)
		return;
	nft_delete_table(b);
	nft_commit(b, nl);
	nl_close(nl);
}
