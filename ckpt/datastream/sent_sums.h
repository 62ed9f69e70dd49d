/* SPDX-License-Identifier: GPL-2.0 */
/* The checksums of the blocks that the target has of one file. A one-way sender compares with these. */
#ifndef SSI_DATASTREAM_SENT_SUMS_H
#define SSI_DATASTREAM_SENT_SUMS_H

#include "ckpt/datadir/data_sum.h"

struct sent_sums {
	struct sum_group *groups; /* two levels, so that the holes of a file take almost no memory */
	uint32_t n;
	bool unreliable; /* another data directory writes to the same copy */
};

/* Stores the checksum of the block at the offset `at`. Returns false if the target has that content already. */
bool sent_sums_update(struct sent_sums *all, uint64_t at, struct data_block_checksum sum);
/* Forgets each block that overlaps the range of bytes. */
void sent_sums_forget(struct sent_sums *all, uint64_t from, uint64_t to);
void sent_sums_free(struct sent_sums *all);

#endif
