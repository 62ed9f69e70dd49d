// SPDX-License-Identifier: GPL-2.0
#include <gtest/gtest.h>

extern "C" {
#include "userland/netd/migration/lane_count.h"
}

static const lane_demand large = {64ULL << 30, 0};

TEST(MoveLanes, LeaveHalfOfTheCpus)
{
	EXPECT_EQ(move_lanes_choose(large, 1, 0), 1U);
	EXPECT_EQ(move_lanes_choose(large, 2, 0), 1U);
	EXPECT_EQ(move_lanes_choose(large, 8, 0), 4U);
	EXPECT_EQ(move_lanes_choose(large, 128, 0), 8U);
}

TEST(MoveLanes, TakeIdleCpus)
{
	EXPECT_EQ(move_lanes_choose(large, 16, 12.5), 3U);
	EXPECT_EQ(move_lanes_choose(large, 16, 100), 2U);
}

TEST(MoveLanes, FollowTheDemand)
{
	EXPECT_EQ(move_lanes_choose({0, 0}, 64, 0), 1U);
	EXPECT_EQ(move_lanes_choose({200 << 20, 0}, 64, 0), 3U);
	EXPECT_EQ(move_lanes_choose({large.bytes, 100000000}, 64, 0), 1U);
	EXPECT_EQ(move_lanes_of_node("5", {0, 0}), 5U);
}
