/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the valid transitions between the migration phases of one node. */
#include <gtest/gtest.h>
#include <queue>
#include <set>
#include <vector>

extern "C" {
#include "userland/run/carry_phase.h"
}

static std::vector<carry_phase> all()
{
	std::vector<carry_phase> v;

	for (int i = CARRY_NONE; i < CARRY_PHASES; i++)
		v.push_back((carry_phase)i);
	return v;
}

static void expect_way(const std::vector<carry_phase> &way)
{
	for (size_t i = 1; i < way.size(); i++)
		EXPECT_TRUE(carry_phase_follows(way[i - 1], way[i]))
			<< carry_phase_name(way[i - 1]) << " -> " << carry_phase_name(way[i]);
}

TEST(Phase, SuccessfulMigration)
{
	expect_way({CARRY_NONE, SOURCE_ROUND, CARRY_NONE, SOURCE_ROUND, CARRY_NONE, SOURCE_STARTS,
		    SOURCE_READY, SOURCE_FREEZES, SOURCE_FROZEN, SOURCE_WRITTEN, SOURCE_SENDS, CARRY_NONE});
	expect_way({CARRY_NONE, TARGET_STARTS, TARGET_STARTED, TARGET_REBUILDS, TARGET_RESTORED,
		    TARGET_RESUMES, CARRY_NONE});
}

TEST(Phase, NetdDoesNotWaitForCriu)
{
	expect_way({CARRY_NONE, SOURCE_STARTS_ON, SOURCE_FREEZES});
	expect_way({CARRY_NONE, TARGET_STARTS, TARGET_STARTS_ON, TARGET_REBUILDS});
}

TEST(Phase, CriuOfTheTargetEndsTooEarlyAndIsStartedAgain)
{
	expect_way({CARRY_NONE, TARGET_STARTS, TARGET_STARTED, TARGET_STARTS, TARGET_STARTS_ON,
		    TARGET_REBUILDS});
}

TEST(Phase, MigrationRollback)
{
	expect_way({SOURCE_SENDS, SOURCE_UNDOES, CARRY_NONE});
	for (auto writes : {SOURCE_STARTS, SOURCE_STARTS_ON, SOURCE_FREEZES})
		expect_way({writes, SOURCE_GIVEN_UP, SOURCE_UNDOES, CARRY_NONE});
	expect_way({SOURCE_ROUND, SOURCE_GIVEN_UP, CARRY_NONE});
}

TEST(Phase, ApplicationResumesBeforeCheckpointIsSealed)
{
	expect_way({SOURCE_WRITTEN, SOURCE_UNDOES, SOURCE_KEPT, CARRY_NONE});
	EXPECT_TRUE(carry_is_written(SOURCE_KEPT));
	EXPECT_FALSE(carry_is_written(SOURCE_UNDOES));
}

TEST(Phase, NoRollbackAfterTargetResumes)
{
	for (auto next : all())
		EXPECT_EQ(next == CARRY_NONE || next == TARGET_RESUMES,
			  carry_phase_follows(TARGET_RESUMES, next))
			<< carry_phase_name(next);
}

TEST(Phase, ImagesAreCompleteOnlyAfterTheFreeze)
{
	for (auto before : all())
		EXPECT_EQ(before == SOURCE_FROZEN || before == SOURCE_WRITTEN,
			  carry_phase_follows(before, SOURCE_WRITTEN))
			<< carry_phase_name(before);
}

TEST(Phase, NoNodeIsSourceAndTarget)
{
	for (auto from : all())
		for (auto to : all()) {
			EXPECT_FALSE(carry_is_source(from) && carry_is_target(from));
			EXPECT_FALSE(carry_phase_follows(from, to) && carry_is_source(from) &&
				     carry_is_target(to));
			EXPECT_FALSE(carry_phase_follows(from, to) && carry_is_target(from) &&
				     carry_is_source(to));
		}
}

TEST(Phase, EachIsReachedAndHasAName)
{
	std::set<carry_phase> seen = {CARRY_NONE};
	std::queue<carry_phase> next({CARRY_NONE});

	for (; !next.empty(); next.pop())
		for (auto to : all())
			if (carry_phase_follows(next.front(), to) && seen.insert(to).second)
				next.push(to);
	EXPECT_EQ((size_t)CARRY_PHASES, seen.size());
	for (auto phase : all())
		EXPECT_TRUE(carry_phase_name(phase));
}

/* An invalid transition is only logged, so that a bug in the supervisor does not kill the application. */
TEST(Phase, InvalidTransitionIsLoggedAndApplied)
{
	carry_phase phase = SOURCE_ROUND;

	testing::internal::CaptureStderr();
	carry_phase_go(&phase, SOURCE_GIVEN_UP);
	EXPECT_EQ("", testing::internal::GetCapturedStderr());
	testing::internal::CaptureStderr();
	carry_phase_go(&phase, TARGET_RESUMES);
	EXPECT_NE(std::string::npos, testing::internal::GetCapturedStderr().find("'aborted' to 'resumes'"));
	EXPECT_EQ(TARGET_RESUMES, phase);
}
