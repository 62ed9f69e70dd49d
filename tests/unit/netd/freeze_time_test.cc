// SPDX-License-Identifier: GPL-2.0
/* Tests the model of the freeze: its parts, the speed of the nodes, and learning from measurements. */
#include <gtest/gtest.h>

extern "C" {
#include "userland/netd/migration/estimate/freeze_time.h"
}

namespace {

const uint64_t MB = 1000000;

struct Freeze : testing::Test {
	freeze_time_workload work = {};
	freeze_time_cpu_and_link_speed nodes = {1, 0};
	freeze_time_corrections history = {};

	Freeze()
	{
		work.processes = work.threads = 1;
		work.mappings = 25;
		work.memory = MB / 5;
	}
	freeze_time_prediction estimate()
	{
		return freeze_time_estimate(&work, &nodes, &history);
	}
	std::string dominant()
	{
		freeze_time_prediction d = estimate();

		return freeze_time_part_name(freeze_time_dominant_part(&d));
	}
	void measure(double ms)
	{
		freeze_time_prediction d = estimate();

		freeze_time_update_corrections(&history, &d, ms);
	}
	void settle()
	{
		for (int i = 0; i < 3; i++)
			measure(estimate().ms);
	}
};

TEST_F(Freeze, NamesTheLargestPart)
{
	EXPECT_EQ(dominant(), "base");
	work.threads = 100;
	EXPECT_EQ(dominant(), "processes");
	work.connections = 2000;
	EXPECT_EQ(dominant(), "connections");
	work.memory = 1000 * MB;
	EXPECT_EQ(dominant(), "memory");
	work.data_files = 5000000;
	EXPECT_EQ(dominant(), "files");
}

TEST_F(Freeze, PartsAddUp)
{
	work.connections = work.descriptors = 100;
	freeze_time_prediction d = estimate();
	double sum = 0;

	for (double ms : d.part_ms)
		sum += ms;
	EXPECT_DOUBLE_EQ(sum, d.ms);
}

TEST_F(Freeze, FastPathAndPreCopyShortenIt)
{
	work.connections = 10000;
	work.memory = 500 * MB;
	freeze_time_prediction before = estimate();

	work.fast_path = true;
	std::swap(work.memory, work.copied_memory);
	EXPECT_LT(estimate().part_ms[FREEZE_TIME_CONNECTIONS], before.part_ms[FREEZE_TIME_CONNECTIONS] / 4);
	EXPECT_LT(estimate().part_ms[FREEZE_TIME_MEMORY], before.part_ms[FREEZE_TIME_MEMORY] / 4);
}

TEST_F(Freeze, ScalesWithTheMachine)
{
	double fast = estimate().ms;

	nodes.slowness = 20;
	EXPECT_DOUBLE_EQ(estimate().ms, 20 * fast);
}

TEST_F(Freeze, OnlyASlowLinkLimitsMemory)
{
	work.memory = 100 * MB;
	double unknown = estimate().ms;

	nodes.link_mbit = 100000;
	EXPECT_DOUBLE_EQ(estimate().ms, unknown);
	nodes.link_mbit = 100;
	EXPECT_DOUBLE_EQ(estimate().part_ms[FREEZE_TIME_MEMORY], 8000);
}

TEST_F(Freeze, ConvergesOnTheMeasurement)
{
	for (double factor : {10.0, 0.1}) {
		history = {};
		double real = estimate().ms * factor;

		for (int i = 0; i < 15; i++)
			measure(real);
		EXPECT_NEAR(estimate().ms / real, 1, 0.1);
	}
}

TEST_F(Freeze, FirstMigrationScalesAllParts)
{
	freeze_time_workload small = work;

	work.memory = 100 * MB;
	double large_ms = estimate().ms;

	std::swap(work, small);
	measure(4 * estimate().ms);
	std::swap(work, small);
	EXPECT_NEAR(estimate().ms / large_ms, 4, 0.01);
}

TEST_F(Freeze, OneStalledMigrationDoesNotSpoilIt)
{
	settle();
	double before = estimate().ms;

	measure(30000);
	EXPECT_LT(estimate().ms, 2 * before);
}

TEST_F(Freeze, ASlowNetworkDoesNotChangeTheEstimateOfASmallServer)
{
	settle();
	freeze_time_workload small = work;
	double before = estimate().ms;

	work.memory = 1000 * MB;
	double real = estimate().ms * 4;

	for (int i = 0; i < 10; i++)
		measure(real);
	EXPECT_NEAR(estimate().ms / real, 1, 0.1);
	work = small;
	EXPECT_LT(estimate().ms, 1.5 * before);
}

TEST_F(Freeze, LearnsNothingWithoutAnEstimate)
{
	freeze_time_prediction none = {};
	double before = estimate().ms;

	freeze_time_update_corrections(&history, &none, 100);
	measure(0);
	EXPECT_DOUBLE_EQ(estimate().ms, before);
}

} // namespace
