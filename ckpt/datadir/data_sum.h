/* SPDX-License-Identifier: GPL-2.0 */
/* The checksum of a block of a file. */
#ifndef SSI_CKPT_DATA_SUM_H
#define SSI_CKPT_DATA_SUM_H

#include <stddef.h>
#include <stdint.h>

#define DATA_BLOCK 8192UL /* the page size of most databases */
#define DATA_WORDS (DATA_BLOCK / 8)

struct data_block_checksum {
	uint64_t low, high;
};

/*
 * NH, the hash of UMAC, on 64-bit words. The key is secret, so any two different blocks collide with
 * probability 2^-64.
 */
static inline struct data_block_checksum data_block_compute_checksum(const uint64_t key[DATA_WORDS],
								     const uint64_t block[DATA_WORDS])
{
	unsigned __int128 sum = 0;

	for (size_t i = 0; i < DATA_WORDS; i += 2)
		sum += (unsigned __int128)(block[i] + key[i]) * (block[i + 1] + key[i + 1]);
	return (struct data_block_checksum){(uint64_t)sum, (uint64_t)(sum >> 64)};
}

#endif
