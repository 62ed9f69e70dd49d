// SPDX-License-Identifier: GPL-2.0
#include "ckpt/datastream/sent_sums.h"

#include <string.h>
#include <sys/param.h>

#include "userland/lib/util/cleanup.h"

#define GROUP_BLOCKS 4096
#define GROUPS_MAX   (1 << 20) /* blocks beyond 32 TB always count as changed */

struct sum_group {
	struct data_block_checksum *sums; /* zero stands for unknown content */
	uint32_t n;
};

/* Extends an array of *n items with zeros, so that `index` is valid. */
static void *extend(void *items, uint32_t *n, size_t index, size_t item_size)
{
	const size_t old = *n;

	if (index < old)
		return items;
	while (*n <= index)
		*n = 2 * *n ?: 1;
	items = must(reallocarray(items, *n, item_size));
	memset((char *)items + old * item_size, 0, (*n - old) * item_size);
	return items;
}

bool sent_sums_update(struct sent_sums *all, uint64_t at, struct data_block_checksum sum)
{
	const uint64_t group = at / DATA_BLOCK / GROUP_BLOCKS, i = at / DATA_BLOCK % GROUP_BLOCKS;
	struct sum_group *g;

	if (all->unreliable || group >= GROUPS_MAX)
		return true;
	all->groups = extend(all->groups, &all->n, group, sizeof(*g));
	g = &all->groups[group];
	g->sums = extend(g->sums, &g->n, i, sizeof(sum));
	if (!memcmp(&g->sums[i], &sum, sizeof(sum)))
		return false;
	g->sums[i] = sum;
	return true;
}

void sent_sums_forget(struct sent_sums *all, uint64_t from, uint64_t to)
{
	const uint64_t first = from / DATA_BLOCK, end = from < to ? howmany(to, DATA_BLOCK) : 0;

	for (uint64_t group = first / GROUP_BLOCKS; group < all->n && group * GROUP_BLOCKS < end; group++) {
		const struct sum_group *g = &all->groups[group];
		const uint64_t base = group * GROUP_BLOCKS;

		for (uint64_t block = MAX(first, base); block < MIN(end, base + g->n); block++)
			g->sums[block - base] = (struct data_block_checksum){0};
	}
}

void sent_sums_free(struct sent_sums *all)
{
	for (uint32_t i = 0; i < all->n; i++)
		free(all->groups[i].sums);
	free(all->groups);
}
