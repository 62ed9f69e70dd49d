/* SPDX-License-Identifier: GPL-2.0 */
/* Tests which pages count as inherited. Two files stand for the memory of a worker and of its parent. */
#include <gtest/gtest.h>
#include <sys/mman.h>

extern "C" {
#include "ckpt/workers/source/frames.h"
}

static const uint64_t PRESENT = 1ULL << 63, SWAPPED = 1ULL << 62, EXCLUSIVE = 1ULL << 56;

/* The two pages differ at most in their last byte. */
static bool is_inherited(uint64_t own, uint64_t parent, const char last_bytes[2])
{
	const anon_pagemap_entry entry[2] = {{0x3000, own}, {0x3000, parent}};
	int memory[2];

	for (int i = 0; i < 2; i++) {
		memory[i] = memfd_create("memory", 0);
		EXPECT_EQ(1, pwrite(memory[i], &last_bytes[i], 1, 0x3fff));
	}
	const bool result = worker_page_is_inherited(&entry[0], &entry[1], memory);

	close(memory[0]);
	close(memory[1]);
	return result;
}

TEST(WorkerFrames, OnlyASharedFrameIsInherited)
{
	EXPECT_TRUE(is_inherited(PRESENT | 7, PRESENT | 7, "aa"));
	EXPECT_FALSE(is_inherited(PRESENT | 7, PRESENT | 8, "ab"));
	EXPECT_FALSE(is_inherited(PRESENT | EXCLUSIVE | 7, PRESENT | 7, "ab"));
	EXPECT_FALSE(is_inherited(SWAPPED | 7, PRESENT | 7, "ab"));
}

TEST(WorkerFrames, AReusedSwapSlotIsNotInherited)
{
	EXPECT_TRUE(is_inherited(SWAPPED | 7, SWAPPED | 7, "aa"));
	EXPECT_FALSE(is_inherited(SWAPPED | 7, SWAPPED | 7, "ab"));
}
