/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the valid transitions between the migration phases of one node. */
#include <gtest/gtest.h>
#include <queue>
#include <set>
#include <vector>

extern "C" {
#include "userland/run/migrate/phase.h"
}

static std::vector<migrate_phase> all()
{
	std::vector<migrate_phase> v;

	for (int i = MIGRATE_NONE; i < MIGRATE_PHASES; i++)
		v.push_back((migrate_phase)i);
	return v;
}

static void expect_way(const std::vector<migrate_phase> &way)
{
	for (size_t i = 1; i < way.size(); i++)
		EXPECT_TRUE(migrate_phase_follows(way[i - 1], way[i]))
			<< migrate_phase_name(way[i - 1]) << " -> " << migrate_phase_name(way[i]);
}

TEST(Phase, SuccessfulMigration)
{
	expect_way({MIGRATE_NONE, SOURCE_ROUND, MIGRATE_NONE, SOURCE_ROUND, MIGRATE_NONE, SOURCE_STARTS,
		    SOURCE_READY, SOURCE_FREEZES, SOURCE_FROZEN, SOURCE_WRITTEN, SOURCE_SENDS, MIGRATE_NONE});
	expect_way({MIGRATE_NONE, TARGET_STARTS, TARGET_STARTED, TARGET_REBUILDS, TARGET_RESTORED,
		    TARGET_RESUMES, MIGRATE_NONE});
}

TEST(Phase, NetdDoesNotWaitForCriu)
{
	expect_way({MIGRATE_NONE, SOURCE_STARTS_FOR_DUMP, SOURCE_FREEZES});
	expect_way({MIGRATE_NONE, TARGET_STARTS, TARGET_STARTS_WITH_IMAGES, TARGET_REBUILDS});
}

TEST(Phase, CriuOfTheTargetEndsTooEarlyAndIsStartedAgain)
{
	expect_way({MIGRATE_NONE, TARGET_STARTS, TARGET_STARTED, TARGET_STARTS, TARGET_STARTS_WITH_IMAGES,
		    TARGET_REBUILDS});
}

TEST(Phase, MigrationRollback)
{
	expect_way({SOURCE_SENDS, SOURCE_UNDOES, MIGRATE_NONE});
	for (auto writes : {SOURCE_STARTS, SOURCE_STARTS_FOR_DUMP, SOURCE_FREEZES})
		expect_way({writes, SOURCE_ABORTED, SOURCE_UNDOES, MIGRATE_NONE});
	expect_way({SOURCE_ROUND, SOURCE_ABORTED, MIGRATE_NONE});
}

TEST(Phase, ApplicationResumesBeforeCheckpointIsSealed)
{
	expect_way({SOURCE_WRITTEN, SOURCE_UNDOES, SOURCE_KEPT, MIGRATE_NONE});
	EXPECT_TRUE(migrate_is_written(SOURCE_KEPT));
	EXPECT_FALSE(migrate_is_written(SOURCE_UNDOES));
}

TEST(Phase, NoRollbackAfterTargetResumes)
{
	for (auto next : all())
		EXPECT_EQ(next == MIGRATE_NONE || next == TARGET_RESUMES,
			  migrate_phase_follows(TARGET_RESUMES, next))
			<< migrate_phase_name(next);
}

TEST(Phase, ImagesAreCompleteOnlyAfterTheFreeze)
{
	for (auto before : all())
		EXPECT_EQ(before == SOURCE_FROZEN || before == SOURCE_WRITTEN,
			  migrate_phase_follows(before, SOURCE_WRITTEN))
			<< migrate_phase_name(before);
}

TEST(Phase, NoNodeIsSourceAndTarget)
{
	for (auto from : all())
		for (auto to : all()) {
			EXPECT_FALSE(migrate_is_source(from) && migrate_is_target(from));
			EXPECT_FALSE(migrate_phase_follows(from, to) && migrate_is_source(from) &&
				     migrate_is_target(to));
			EXPECT_FALSE(migrate_phase_follows(from, to) && migrate_is_target(from) &&
				     migrate_is_source(to));
		}
}

TEST(Phase, EachIsReachedAndHasAName)
{
	std::set<migrate_phase> seen = {MIGRATE_NONE};
	std::queue<migrate_phase> next({MIGRATE_NONE});

	for (; !next.empty(); next.pop())
		for (auto to : all())
			if (migrate_phase_follows(next.front(), to) && seen.insert(to).second)
				next.push(to);
	EXPECT_EQ((size_t)MIGRATE_PHASES, seen.size());
	for (auto phase : all())
		EXPECT_TRUE(migrate_phase_name(phase));
}

/* An invalid transition is only logged, so that a bug in the supervisor does not kill the application. */
TEST(Phase, InvalidTransitionIsLoggedAndApplied)
{
	migrate_phase phase = SOURCE_ROUND;

	testing::internal::CaptureStderr();
	migrate_phase_go(&phase, SOURCE_ABORTED);
	EXPECT_EQ("", testing::internal::GetCapturedStderr());
	testing::internal::CaptureStderr();
	migrate_phase_go(&phase, TARGET_RESUMES);
	EXPECT_NE(std::string::npos, testing::internal::GetCapturedStderr().find("'aborted' to 'resumes'"));
	EXPECT_EQ(TARGET_RESUMES, phase);
}
