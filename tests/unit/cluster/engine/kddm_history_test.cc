// SPDX-License-Identifier: GPL-2.0
/* Tests the detection of conflicts between a leader's messages and the locally committed log entries. */
#include <gtest/gtest.h>
#include <vector>

/* raft.h uses static_assert in a form that is not valid C++. */
#define static_assert(...)
extern "C" {
#include "userland/netd/tables/raft/kddm_history.h"
}
#undef static_assert

namespace {

/*
 * The log follows a snapshot up to index 4 (term 2). Entries 5-6 have term 2, entries 7-9 term 4 and entry
 * 10 term 5. The commit index is 8. libraft's ring buffer of terms has wrapped around.
 */
class History : public testing::Test {
      protected:
	struct raft r = {};
	std::remove_pointer_t<decltype(raft_trail::records)> records[4] = {{9, 4}, {10, 5}, {0, 0}, {6, 2}};
	std::vector<raft_entry> entries;

	void SetUp() override
	{
		r.trail.records = reinterpret_cast<decltype(raft_trail::records)>(records);
		r.trail.size = 4;
		r.trail.front = 3;
		r.trail.back = 2;
		r.trail.offset = 4;
		r.trail.snapshot = {4, 2};
		r.commit_index = 8;
		r.current_term = 5;
	}
	raft_index append(raft_index prev, raft_term prev_term, std::vector<raft_term> terms = {},
			  raft_term term = 6)
	{
		raft_message m = {};

		entries.clear();
		for (raft_term t : terms) {
			entries.emplace_back();
			entries.back().term = t;
		}
		m.type = RAFT_APPEND_ENTRIES;
		m.append_entries.term = term;
		m.append_entries.prev_log_index = prev;
		m.append_entries.prev_log_term = prev_term;
		m.append_entries.entries = entries.data();
		m.append_entries.n_entries = static_cast<unsigned>(entries.size());
		return kddm_history_conflict(&r, &m);
	}
	raft_index snapshot(raft_index last, raft_term last_term, raft_term term = 6)
	{
		raft_message m = {};

		m.type = RAFT_INSTALL_SNAPSHOT;
		m.install_snapshot.term = term;
		m.install_snapshot.last_index = last;
		m.install_snapshot.last_term = last_term;
		return kddm_history_conflict(&r, &m);
	}
};

TEST_F(History, MatchingEntriesDoNotConflict)
{
	EXPECT_EQ(append(0, 0, {1, 1, 2}), 0u);
	EXPECT_EQ(append(4, 2, {2, 2, 4, 4, 4, 5}), 0u);
	EXPECT_EQ(append(8, 4), 0u);
	EXPECT_EQ(append(10, 5, {6}), 0u);
	EXPECT_EQ(snapshot(8, 4), 0u);
}

TEST_F(History, UncommittedEntriesMayDiffer)
{
	EXPECT_EQ(append(8, 4, {6, 6, 6}), 0u);
	EXPECT_EQ(append(9, 6, {6}), 0u);
	EXPECT_EQ(append(10, 6), 0u);
	EXPECT_EQ(snapshot(9, 6), 0u);
	EXPECT_EQ(snapshot(100, 6), 0u);
}

TEST_F(History, DifferingCommittedEntryIsReported)
{
	EXPECT_EQ(append(8, 6), 8u);
	EXPECT_EQ(append(8, 6, {6}), 8u);
	EXPECT_EQ(append(4, 2, {2, 3, 4}), 6u);
	EXPECT_EQ(append(6, 2, {4, 6, 6}), 8u);
	EXPECT_EQ(append(4, 1), 4u); /* conflicts with the snapshot */
	EXPECT_EQ(append(3, 1, {3, 2}), 4u);
	EXPECT_EQ(snapshot(7, 6), 7u);
}

/*
 * A leader that probes for the end of the local log can lower the commit index, because it sends fewer
 * entries than are committed. Applied entries must still count as committed.
 */
TEST_F(History, AppliedEntriesCountAsCommitted)
{
	r.commit_index = 6;
	EXPECT_EQ(append(8, 6), 0u);
	r.last_applied = 8;
	EXPECT_EQ(append(8, 6), 8u);
	EXPECT_EQ(append(6, 2, {6}), 7u);
}

TEST_F(History, CompactedEntriesAreNotCompared)
{
	EXPECT_EQ(append(2, 9, {9}), 0u);
	EXPECT_EQ(snapshot(3, 9), 0u);
	r.trail = {};
	EXPECT_EQ(append(8, 6, {6}), 0u);
}

/* The sender is a deposed leader that has not yet noticed the new term. */
TEST_F(History, StaleLeaderIsIgnored)
{
	EXPECT_EQ(append(8, 3, {3}, 4), 0u);
	EXPECT_EQ(snapshot(8, 3, 4), 0u);
}

} // namespace
