/* SPDX-License-Identifier: GPL-2.0 */
/* Tests that the search for the data in a range of a sparse file is exact, and stays near that range. */
#include <fcntl.h>
#include <gtest/gtest.h>
#include <string>
#include <sys/mman.h>
#include <unistd.h>

extern "C" {
#include "ckpt/datastream/file.h"
}

static const uint64_t PAGE = 4096, DATA = 16 << 20, SIZE = 64 << 20;

/* The data has a hole in its page 100, and is followed by another one. */
struct SparseFile : testing::Test {
	const int fd = memfd_create("sparse", 0);

	void SetUp() override
	{
		const std::string data(DATA, 'x');

		ASSERT_EQ(write(fd, data.data(), DATA), (ssize_t)DATA);
		ASSERT_EQ(ftruncate(fd, SIZE), 0);
		ASSERT_EQ(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 100 * PAGE, PAGE), 0);
	}
	void TearDown() override
	{
		close(fd);
	}
	std::pair<uint64_t, uint64_t> data_in(uint64_t from, uint64_t end)
	{
		uint64_t to = 0;

		EXPECT_EQ(file_find_next_data_range(fd, &from, &to, end, SIZE), 0);
		return {from, to};
	}
};

TEST_F(SparseFile, FindsTheEdgesOfHoles)
{
	EXPECT_EQ(data_in(98 * PAGE + 1, 103 * PAGE), std::make_pair(98 * PAGE + 1, 100 * PAGE));
	EXPECT_EQ(data_in(100 * PAGE, 103 * PAGE - 1), std::make_pair(101 * PAGE, 103 * PAGE - 1));
	EXPECT_EQ(data_in(DATA - 1, DATA + PAGE), std::make_pair(DATA - 1, DATA));
	EXPECT_EQ(data_in(DATA, DATA + PAGE), std::make_pair(DATA + PAGE, DATA + PAGE));
	EXPECT_EQ(data_in(101 * PAGE, SIZE), std::make_pair(101 * PAGE, DATA));
}

/* lseek() leaves the position where the kernel's search has ended. */
TEST_F(SparseFile, ASmallRangeIsNotSearchedToTheNextHole)
{
	for (const uint64_t length : {uint64_t{1}, 100 * PAGE}) {
		data_in(200 * PAGE, 200 * PAGE + length);
		EXPECT_LE((uint64_t)lseek(fd, 0, SEEK_CUR), 201 * PAGE + length);
	}
}
