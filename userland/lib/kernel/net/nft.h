/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Builds and commits an nftables transaction. Each function appends to the batch: nft_message() and the
 * functions for tables, chains and rules start a message, and the others extend the current rule. Matches load
 * into and compare NFT_REG_1.
 *
 * libnftables is not used, because it slows netd's start, hides the errno and the socket that bearer_filter.c needs,
 * and reduces that file's ranges to matches with which `nft list ruleset` aborts.
 */
#ifndef SSI_NFT_H
#define SSI_NFT_H

#include <netinet/in.h> /* before the kernel's headers */

#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include "nl.h"

/* The caller must keep a transaction within this size. A rule takes less than 512 bytes. */
#define NFT_BATCH_SIZE 163840

struct nft_batch {
	const char *table; /* `table` and `family` apply to the following messages */
	uint8_t family;
	struct nlmsghdr *nlh;	    /* the current message */
	struct nlattr *expressions; /* the open list of the current rule, or NULL */
	size_t len;		    /* of the messages before the current one */
	char buf[NFT_BATCH_SIZE] __attribute__((aligned(8)));
};

struct nft_chain {
	const char *name, *type;
	uint32_t hook;
	int32_t priority;
	const char *device; /* for NFPROTO_NETDEV */
};

/* Release the batch with free(). */
struct nft_batch *nft_begin(const char *table, uint8_t family);
/* Returns 0 or the first error. */
int nft_commit(struct nft_batch *b, struct nl *nl);

/* Starts a message of type NFT_MSG_* that names the table. */
struct nlmsghdr *nft_message(struct nft_batch *b, uint16_t type, uint16_t flags);
void nft_add_table(struct nft_batch *b, uint32_t table_flags);
/* Succeeds if the table does not exist. */
void nft_delete_table(struct nft_batch *b);
/* Creates the chain with the policy "accept", or removes its rules if it exists. */
void nft_empty_chain(struct nft_batch *b, const struct nft_chain *chain);
void nft_add_rule(struct nft_batch *b, const char *chain);
/*
 * A set's keys have `key_len` bytes, and each of their fields is padded to four bytes. `key_type` has six bits of
 * nft(8)'s data type for each field. The kernel ignores it, but `nft list ruleset` aborts without it.
 */
void nft_add_set(struct nft_batch *b, const char *set, uint32_t key_type, size_t key_len);
void nft_add_element(struct nft_batch *b, const char *set, const void *key, size_t key_len);
void nft_delete_element(struct nft_batch *b, const char *set, const void *key, size_t key_len);

void nft_load_meta(struct nft_batch *b, enum nft_meta_keys key);
/* `offset` counts from the network header. */
void nft_load_header(struct nft_batch *b, size_t offset, size_t len);
/* Loads a field of the transport header behind the first `used` bytes of the register. */
void nft_append_transport(struct nft_batch *b, size_t used, size_t offset, size_t len);
/* Loads one byte, which is 1 if IPsec will encrypt the outgoing packet. */
void nft_load_route_ipsec(struct nft_batch *b);
void nft_load_value(struct nft_batch *b, const void *value, size_t len);
void nft_mask(struct nft_batch *b, const void *mask, size_t len); /* at most 16 bytes */
void nft_compare(struct nft_batch *b, enum nft_cmp_ops op, const void *value, size_t len);
void nft_compare_range(struct nft_batch *b, const void *first, const void *last, size_t len);
void nft_lookup(struct nft_batch *b, const char *set);
/* Adds a statement without parameters, such as "counter" or "notrack". */
void nft_statement(struct nft_batch *b, const char *name);
/* Translates the source to the loaded address. */
void nft_snat(struct nft_batch *b);
void nft_verdict(struct nft_batch *b, uint32_t verdict);

#endif
