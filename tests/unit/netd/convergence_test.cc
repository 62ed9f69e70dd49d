// SPDX-License-Identifier: GPL-2.0
/* Tests when pre-copy iterations stop, with simulated programs that dirty memory at a constant rate. */
#include <gtest/gtest.h>

#include <vector>

extern "C" {
#include "userland/netd/migration/source/convergence.h"
}

namespace {

const uint64_t MiB = 1 << 20;

struct Outcome {
	enum enough end;
	std::vector<uint64_t> sent;
	uint64_t left; /* bytes to send while the program is frozen */
};

/*
 * Simulates a program that dirties up to `hot` bytes at `rate` bytes per second. The network transfers
 * `speed` bytes per second, and each iteration takes `start` seconds to begin.
 */
Outcome play(uint64_t memory, uint64_t hot, double rate, double speed, double start = 0.2)
{
	Outcome o{};
	uint64_t next = memory;

	while ((o.end = move_precopy_check_convergence(memory, o.sent.data(), (unsigned int)o.sent.size())) ==
	       ENOUGH_NOT) {
		double seconds = start + (double)next / speed;

		o.sent.push_back(next);
		next = std::min(hot, (uint64_t)(rate * seconds));
	}
	o.left = o.sent.empty() ? memory : next;
	return o;
}

TEST(MoveEnough, SmallProgramSkipsPreCopy)
{
	Outcome o = play(4 * MiB, MiB, 1e6, 1e8);

	EXPECT_EQ(o.end, ENOUGH_SMALL);
	EXPECT_TRUE(o.sent.empty());
}

TEST(MoveEnough, IdleProgramConvergesQuickly)
{
	Outcome o = play(1000 * MiB, 1000 * MiB, 0, 1e8);

	EXPECT_EQ(o.end, ENOUGH_SMALL);
	ASSERT_GE(o.sent.size(), 1u);
	EXPECT_LE(o.sent.size(), 2u);
	EXPECT_EQ(o.left, 0u);
}

TEST(MoveEnough, IteratesWhileDirtySetShrinks)
{
	Outcome o = play(200 * MiB, 200 * MiB, 4e6, 2e7);

	EXPECT_EQ(o.end, ENOUGH_SMALL);
	EXPECT_LE(o.left, 4 * MiB);
	EXPECT_LE(o.sent.size(), 6u);
}

TEST(MoveEnough, StopsWhenDirtyRateExceedsBandwidth)
{
	Outcome o = play(500 * MiB, 500 * MiB, 1e9, 1e8);

	EXPECT_EQ(o.end, ENOUGH_STEADY);
	EXPECT_EQ(o.sent.size(), 2u);
}

TEST(MoveEnough, StopsWhenOnlyHotSetRemains)
{
	Outcome o = play(500 * MiB, 60 * MiB, 1e9, 1e8);

	EXPECT_EQ(o.end, ENOUGH_STEADY);
	EXPECT_EQ(o.sent.size(), 3u);
	EXPECT_EQ(o.left, 60 * MiB);
}

TEST(MoveEnough, IterationLimit)
{
	std::vector<uint64_t> sent;
	uint64_t bytes = 1ULL << 50;
	enum enough e = ENOUGH_NOT;

	for (; sent.size() < 100 &&
	       (e = move_precopy_check_convergence(bytes, sent.data(), (unsigned int)sent.size())) ==
		       ENOUGH_NOT;
	     bytes /= 2)
		sent.push_back(bytes);
	EXPECT_EQ(e, ENOUGH_LIMIT);
	EXPECT_EQ(sent.size(), (size_t)ROUNDS_MAX);
}

TEST(MoveEnough, AlwaysTerminates)
{
	srand(1);
	for (int i = 0; i < 10000; i++) {
		std::vector<uint64_t> sent;
		uint64_t memory = (uint64_t)rand() << (rand() % 32);

		while (move_precopy_check_convergence(memory, sent.data(), (unsigned int)sent.size()) ==
		       ENOUGH_NOT) {
			sent.push_back((uint64_t)rand() << (rand() % 32));
			ASSERT_LE(sent.size(), (size_t)ROUNDS_MAX);
		}
	}
}

} // namespace

TEST(MoveThrottle, HalvesUntilNothingIsLeft)
{
	std::vector<unsigned int> steps;

	for (unsigned int percent = 0; (percent = move_precopy_next_cpu_throttle(percent, 2, 5000, 0));)
		steps.push_back(percent);
	EXPECT_EQ(steps, (std::vector<unsigned int>{50, 25, 12, 6, 3, 1}));
	EXPECT_EQ(move_precopy_next_cpu_throttle(50, ROUNDS_THROTTLED_MAX, 5000, 0), 0U);
}

TEST(MoveThrottle, ShortIterationNeedsNoneUnlessMaxPauseIsShorter)
{
	EXPECT_EQ(move_precopy_next_cpu_throttle(0, 2, 80, 0), 0U);
	EXPECT_EQ(move_precopy_next_cpu_throttle(0, 2, 80, 1000), 0U);
	EXPECT_EQ(move_precopy_next_cpu_throttle(0, 2, 80, 100), 50U);
}

TEST(MoveFloor, IsReachedWhenTheWorkersOutweighTheChanges)
{
	EXPECT_TRUE(move_precopy_is_at_floor(50 * MiB, 25 * MiB, 100 * MiB));
	EXPECT_FALSE(move_precopy_is_at_floor(50 * MiB, 25 * MiB, 10 * MiB)) << "the network is slow";
	EXPECT_FALSE(move_precopy_is_at_floor(200 * MiB, 25 * MiB, 0))
		<< "the workers rewrite all their memory";
	EXPECT_FALSE(move_precopy_is_at_floor(50 * MiB, MiB, 0))
		<< "a few small workers share a busy segment";
}
