/* SPDX-License-Identifier: GPL-2.0 */
/* Tests which pages count as inherited. Files stand for the memory of both processes and the parent's pagemap. */
#include <gtest/gtest.h>
#include <sys/mman.h>

extern "C" {
#include "ckpt/workers/source/frames.h"
}

static const uint64_t PRESENT = 1ULL << 63, SWAPPED = 1ULL << 62, EXCLUSIVE = 1ULL << 56;

/* The two pages differ at most in their last byte. `moved` is the parent's entry if that has changed since it was listed. */
static bool is_inherited(uint64_t own, uint64_t parent, const char last_bytes[2], uint64_t moved = 0)
{
	const anon_pagemap_entry entry[2] = {{0x3000, own}, {0x3000, parent}};
	worker_page_files files = {{memfd_create("worker", 0), memfd_create("parent", 0)},
				   memfd_create("pagemap", 0)};

	for (int i = 0; i < 2; i++)
		EXPECT_EQ(1, pwrite(files.memory[i], &last_bytes[i], 1, 0x3fff));
	EXPECT_EQ(8, pwrite(files.parent_pagemap, moved ? &moved : &parent, 8, 3 * 8));
	const bool result = worker_page_is_inherited(&entry[0], &entry[1], &files);

	close(files.memory[0]);
	close(files.memory[1]);
	close(files.parent_pagemap);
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

TEST(WorkerFrames, ASharedPageThatCompactionHasMovedIsInherited)
{
	EXPECT_TRUE(is_inherited(PRESENT | 8, PRESENT | 7, "aa", PRESENT | 8));
	EXPECT_FALSE(is_inherited(PRESENT | 8, PRESENT | 7, "ab", PRESENT | 8));
	EXPECT_FALSE(is_inherited(PRESENT | 8, PRESENT | 7, "aa", PRESENT | 9));
}

TEST(WorkerFrames, APageOfSiblingsInTheParentsOldFrameIsNotInherited)
{
	EXPECT_FALSE(is_inherited(PRESENT | 7, PRESENT | EXCLUSIVE | 7, "ab", PRESENT | EXCLUSIVE | 8));
	EXPECT_TRUE(is_inherited(PRESENT | 7, PRESENT | EXCLUSIVE | 7, "aa"));
}

TEST(WorkerFrames, MovedPagesAreFoundAtEveryPlaceOfABatch)
{
	const uint64_t pages = 150;
	const int memory = memfd_create("memory", 0);
	worker_page_files files = {{memory, memory}, memfd_create("pagemap", 0)};

	ASSERT_EQ(0, ftruncate(memory, (pages + 1) * 0x1000));
	for (uint64_t page = 0, entry = PRESENT | 1000; page < pages; page++, entry++)
		ASSERT_EQ(8, write(files.parent_pagemap, &entry, 8));
	for (uint64_t page = 1; page <= pages; page++) {
		const anon_pagemap_entry own = {page * 0x1000, PRESENT | (1000 + page)},
					 parent = {page * 0x1000, PRESENT | 7};

		EXPECT_EQ(page < pages, worker_page_is_inherited(&own, &parent, &files)) << page;
	}
	close(memory);
	close(files.parent_pagemap);
}
