/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A keyed hash of a page: NH, the universal hash function of UMAC, with 64-bit words. Two different pages
 * have the same hash for at most one key in 2^64, whatever the application writes.
 */
#ifndef SSI_CKPT_PAGE_HASH_H
#define SSI_CKPT_PAGE_HASH_H

#include <stddef.h>

#include "ckpt/memory/format/stream.h"

#define PAGE_WORDS (MEMORY_PAGE / sizeof(uint64_t))

typedef unsigned __int128 page_hash_t;

struct page_hash_key {
	uint64_t word[PAGE_WORDS]; /* random */
	page_hash_t of_zeros;
};

/* A page of zeros has the hash 0. */
static inline page_hash_t page_hash(const struct page_hash_key *key, const void *page)
{
	const uint64_t *word = (const uint64_t *)page;
	page_hash_t sum = 0;

#pragma GCC unroll 8
	for (size_t i = 0; i < PAGE_WORDS; i += 2)
		sum += (page_hash_t)(word[i] + key->word[i]) * (word[i + 1] + key->word[i + 1]);
	return sum - key->of_zeros;
}

/* Call after filling in `word`. */
static inline void page_hash_key_precompute_zero_page_hash(struct page_hash_key *key)
{
	key->of_zeros = 0;
	for (size_t i = 0; i < PAGE_WORDS; i += 2)
		key->of_zeros += (page_hash_t)key->word[i] * key->word[i + 1];
}

#endif
