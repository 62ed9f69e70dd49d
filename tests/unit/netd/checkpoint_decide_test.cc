// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the checkpoint and restore state machines. Every path, including a failure in any state, must end
 * with the application either running or terminated for good.
 */
#include <gtest/gtest.h>

#include <map>
#include <vector>

extern "C" {
#include "userland/netd/checkpoints/checkpoint_decide.h"
}

namespace {

using states = std::vector<enum checkpoint_state>;

/* The state sequences that checkpoint.c follows when no step fails. */
const std::map<enum checkpoint_then, states> ways = {
	{THEN_RUNS,
	 {CHECKPOINT_INSPECTS, CHECKPOINT_NOTIFIES, CHECKPOINT_WRITES, CHECKPOINT_THAWS, CHECKPOINT_COMPLETES,
	  CHECKPOINT_SEALED, CHECKPOINT_ENDED}},
	{THEN_ENDS,
	 {CHECKPOINT_INSPECTS, CHECKPOINT_NOTIFIES, CHECKPOINT_WRITES, CHECKPOINT_SEALED, CHECKPOINT_DISCARDS,
	  CHECKPOINT_ENDED}},
	{THEN_KEEPS,
	 {CHECKPOINT_INSPECTS, CHECKPOINT_NOTIFIES, CHECKPOINT_HOLDS, CHECKPOINT_WRITES, CHECKPOINT_SEALED,
	  CHECKPOINT_DISCARDS, CHECKPOINT_ENDED}},
};

TEST(CheckpointDecide, SuccessPathsAreValid)
{
	for (const auto &[then, way] : ways)
		for (size_t i = 0; i + 1 < way.size(); i++)
			EXPECT_TRUE(checkpoint_transition_is_valid(way[i], way[i + 1]))
				<< then << " at " << way[i];
}

/* A failure undoes exactly the steps taken so far, using only valid transitions. */
TEST(CheckpointDecide, FailureRollsBack)
{
	for (const auto &[then, way] : ways) {
		bool told = false, held = false, thaws = false;

		for (enum checkpoint_state s : way) {
			bool gives_back = false, thawed = false;

			if (s == CHECKPOINT_ENDED || (s == CHECKPOINT_SEALED && then != THEN_KEEPS))
				continue; /* No step that can fail starts in these states. */
			told |= s == CHECKPOINT_NOTIFIES;
			held |= s == CHECKPOINT_HOLDS;
			thaws = s == CHECKPOINT_THAWS || s == CHECKPOINT_DISCARDS;
			for (enum checkpoint_state at = s, next; at != CHECKPOINT_ENDED; at = next) {
				next = checkpoint_state_after_failure(at, then);
				ASSERT_TRUE(checkpoint_transition_is_valid(at, next))
					<< then << ": " << at << " to " << next;
				gives_back |= next == CHECKPOINT_RELEASES;
				thawed |= next == CHECKPOINT_THAWS;
			}
			EXPECT_EQ(gives_back, held && !thaws) << then << " fails at " << s;
			EXPECT_EQ(thawed, told && !thaws) << then << " fails at " << s;
		}
	}
}

TEST(CheckpointDecide, EndStateIsFinal)
{
	for (int to = CHECKPOINT_INSPECTS; to <= CHECKPOINT_ENDED; to++)
		EXPECT_FALSE(checkpoint_transition_is_valid(CHECKPOINT_ENDED, (enum checkpoint_state)to));
	for (int to = RESTORE_READS; to <= RESTORE_ENDED; to++)
		EXPECT_FALSE(restore_transition_is_valid(RESTORE_ENDED, (enum restore_state)to));
}

TEST(RestartDecide, AdvancesOrEnds)
{
	for (int from = RESTORE_READS; from < RESTORE_ENDED; from++)
		for (int to = RESTORE_READS; to <= RESTORE_ENDED; to++)
			EXPECT_EQ(restore_transition_is_valid((enum restore_state)from,
							      (enum restore_state)to),
				  to == from + 1 || to == RESTORE_ENDED)
				<< from << " to " << to;
}

TEST(RestartDecide, StatesThatOwnTheName)
{
	EXPECT_FALSE(restore_state_owns_app_name(RESTORE_READS) ||
		     restore_state_owns_app_name(RESTORE_CHECKS));
	EXPECT_TRUE(restore_state_owns_app_name(RESTORE_STARTS) &&
		    restore_state_owns_app_name(RESTORE_LOADS));
	EXPECT_FALSE(restore_state_owns_app_name(RESTORE_ENDED));
}

} // namespace
