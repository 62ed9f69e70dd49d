// SPDX-License-Identifier: GPL-2.0
/* Tests which followers the leader notifies of a commit, and up to which index. */
#include <gtest/gtest.h>

extern "C" {
#include "userland/netd/tables/raft/kddm_tell.h"
}

namespace {

class Tell : public ::testing::Test {
      protected:
	void SetUp() override
	{
		kddm_tell_term(&t, 5, 3); /* the terms of entries up to 3 are unknown */
	}

	void stored(uint64_t id, uint64_t last)
	{
		kddm_tell_stored(&t, id, 5, 0, last);
	}

	uint64_t due(uint64_t id, uint64_t commit)
	{
		uint64_t index = 0;

		return kddm_tell_due(&t, id, commit, &index) ? index : 0;
	}

	kddm_tell t = {};
};

TEST_F(Tell, FollowerIsNotifiedOnce)
{
	stored(2, 7);
	EXPECT_EQ(due(2, 3), 0u);
	EXPECT_EQ(due(2, 7), 7u);
	EXPECT_EQ(due(2, 7), 0u);
	EXPECT_EQ(due(3, 7), 0u);
	stored(3, 7); /* a slower follower */
	EXPECT_EQ(due(3, 7), 7u);
	EXPECT_EQ(due(3, 7), 0u);
}

TEST_F(Tell, NotificationIsLimitedToStoredEntries)
{
	stored(2, 7);
	stored(3, 9);
	EXPECT_EQ(due(2, 8), 7u);
	EXPECT_EQ(due(3, 8), 8u);
}

TEST_F(Tell, FollowerThatDetectsCommitIsNotNotified)
{
	stored(2, 7);
	kddm_tell_assume_known(&t, 2, 7);
	EXPECT_EQ(due(2, 7), 0u);
	stored(2, 9);
	EXPECT_EQ(due(2, 9), 9u);
	kddm_tell_assume_known(&t, 2, 8); /* below the index that it already knows */
	EXPECT_EQ(due(2, 9), 0u);
}

TEST_F(Tell, PiggybackedCommitIsNotRepeated)
{
	stored(2, 7);
	kddm_tell_sent(&t, 2, 7, 1, 7);
	EXPECT_EQ(due(2, 7), 0u);
	/* This message arrived before the follower had stored the entry, so it did not convey the commit. */
	kddm_tell_sent(&t, 3, 6, 1, 7);
	stored(3, 7);
	EXPECT_EQ(due(3, 7), 7u);
}

TEST_F(Tell, FollowerIsNotifiedAgainAfterRejection)
{
	stored(2, 7);
	EXPECT_EQ(due(2, 9), 7u);
	EXPECT_TRUE(kddm_tell_stored(&t, 2, 5, 8, 7));
	EXPECT_EQ(due(2, 9), 7u);
}

TEST_F(Tell, RejectionOfAcknowledgedEntryIsStale)
{
	EXPECT_TRUE(kddm_tell_stored(&t, 2, 5, 7, 6));
	stored(2, 7);
	EXPECT_FALSE(kddm_tell_stored(&t, 2, 5, 7, 6));
	EXPECT_TRUE(kddm_tell_stored(&t, 2, 5, 8, 7));
	EXPECT_EQ(due(2, 7), 7u);
	kddm_tell_term(&t, 6, 7);
	EXPECT_TRUE(kddm_tell_stored(&t, 2, 6, 7, 6)) << "a new term resets the state";
}

TEST_F(Tell, NewTermResetsState)
{
	kddm_tell_stored(&t, 2, 4, 0, 7); /* a reply from an earlier term */
	EXPECT_EQ(due(2, 7), 0u);
	stored(2, 7);
	kddm_tell_term(&t, 6, 8);
	EXPECT_EQ(due(2, 8), 0u);
	kddm_tell_stored(&t, 2, 6, 0, 8); /* entries of older terms are left to the heartbeat */
	EXPECT_EQ(due(2, 8), 0u);
	kddm_tell_stored(&t, 2, 6, 0, 9);
	EXPECT_EQ(due(2, 9), 9u);
}

TEST_F(Tell, OnlyTheLeaderNotifies)
{
	stored(2, 7);
	kddm_tell_term(&t, 0, 7);
	kddm_tell_stored(&t, 2, 0, 0, 7);
	EXPECT_EQ(due(2, 7), 0u);
}

} // namespace
