// SPDX-License-Identifier: GPL-2.0
/* The free memory of a node and of a cgroup, from files in the kernel's formats. */
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

extern "C" {
#include "userland/lib/kernel/free_memory.h"
}

class FreeMemory : public testing::Test {
      protected:
	std::string dir = testing::TempDir() + "free-memory-XXXXXX";

	void SetUp() override
	{
		ASSERT_TRUE(mkdtemp(dir.data()));
	}
	void TearDown() override
	{
		std::filesystem::remove_all(dir);
	}
	void put(const std::string &name, const char *text)
	{
		const std::filesystem::path path = dir + "/" + name;

		std::filesystem::create_directories(path.parent_path());
		std::ofstream(path) << text;
	}
	uint64_t in_cgroup(uint64_t swap)
	{
		return free_memory_of_cgroup(dir.c_str(), swap);
	}
};

TEST_F(FreeMemory, NodeIncludesTheCacheOfZfs)
{
	EXPECT_EQ(free_memory_of_node(dir.c_str()).ram, FREE_MEMORY_UNLIMITED);
	put("meminfo", "MemFree: 1 kB\nMemAvailable:    3 kB\nSwapFree:  5 kB\nShmem: 7 kB\n");
	EXPECT_EQ(free_memory_of_node(dir.c_str()).ram, 3072u);
	EXPECT_EQ(free_memory_of_node(dir.c_str()).swap, 5120u);
	put("spl/kstat/zfs/arcstats",
	    "name type data\nc_min    4    100\nsize     4    1100\nhdr_size 4 9\n");
	EXPECT_EQ(free_memory_of_node(dir.c_str()).ram, 4072u);
}

TEST_F(FreeMemory, ListsOfAllCpusCount)
{
	EXPECT_EQ(free_memory_of_cpus(dir.c_str()), 0u);
	put("zoneinfo",
	    "  pagesets\n    cpu: 0\n      count: 3\n      high:  90\n    cpu: 1\n      count:    4\n");
	EXPECT_EQ(free_memory_of_cpus(dir.c_str()), 7u * getpagesize());
}

TEST_F(FreeMemory, CgroupHasItsLowerLimitAndItsCaches)
{
	EXPECT_EQ(in_cgroup(50), FREE_MEMORY_UNLIMITED);
	put("memory.max", "max\n");
	put("memory.high", "max\n");
	put("memory.current", "900\n");
	put("memory.stat",
	    "anon 500\nfile 350\nshmem 50\ninactive_file 200\nactive_file 100\nslab_reclaimable 20\n");
	EXPECT_EQ(in_cgroup(50), FREE_MEMORY_UNLIMITED);
	put("memory.max", "1000\n");
	EXPECT_EQ(in_cgroup(0), 420u);
	put("memory.high", "500\n");
	EXPECT_EQ(in_cgroup(0), 0u);
}

TEST_F(FreeMemory, CgroupSwapsWithinItsLimitAndTheNodes)
{
	put("memory.max", "1000\n");
	put("memory.current", "1000\n");
	put("memory.swap.max", "max\n");
	put("memory.swap.current", "30\n");
	EXPECT_EQ(in_cgroup(500), 500u);
	put("memory.swap.max", "100\n");
	EXPECT_EQ(in_cgroup(500), 70u);
}
