// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the KDDM request core with a test-only replicated table, defined as kddm.h describes, and checks
 * the status that each request reports.
 */
#include <cerrno>

#include "tests/unit/cluster/engine/kddm_played_core.h"

namespace {

class Core : public PlayedCore {
      protected:
	struct Fate {
		int status = 99, op = 99;
	};
	static void done(void *arg, const kddm_batch_result *r)
	{
		*static_cast<Fate *>(arg) = {r->status, r->n_ops ? r->op[0] : 0};
	}
	void grab(uint32_t number, Fate *fate, uint64_t expect = KDDM_ABSENT)
	{
		kddm_batch *b = kddm_batch_new(k, false);
		Lamp lamp = {number * 2};

		ASSERT_EQ(kddm_put_and_take_ownership(b, lamps, &number, sizeof(number), &lamp, sizeof(lamp),
						      expect, 1),
			  0);
		kddm_batch_submit(b, done, fate);
	}
};

TEST_F(Core, CustomTable)
{
	Fate first, second, again;
	uint32_t number = 4;
	uint64_t version = 0;
	Lamp lamp = {};

	EXPECT_EQ(kddm_set_register(k, &lamps_type, nullptr), -EBUSY);
	EXPECT_EQ(kddm_copy_value(lamps, &number, sizeof(number), &lamp, sizeof(lamp), nullptr), -ENOENT);
	grab(number, &first);
	grab(number, &second);
	kddm_send_queued_requests(k);
	kddm_run_done_callbacks(k);
	EXPECT_EQ(first.op, 0);
	EXPECT_EQ(second.op, -EEXIST);
	EXPECT_EQ(kddm_copy_value(lamps, &number, sizeof(number), &lamp, sizeof(lamp), &version),
		  static_cast<ssize_t>(sizeof(lamp)));
	EXPECT_EQ(lamp.on, 8u);
	EXPECT_EQ(kddm_copy_value(lamps, &number, sizeof(number), &lamp, 1, nullptr), -EMSGSIZE);
	grab(number, &again, version + 1);
	kddm_send_queued_requests(k);
	kddm_run_done_callbacks(k);
	EXPECT_EQ(again.op, -ESTALE);
	EXPECT_EQ(kddm_count_objects(lamps), 1u);
}

/*
 * The link to the leader fails just when the first request is due for retransmission. The second request
 * was already sent and must not be reported as unsent.
 */
TEST_F(Core, SentRequestIsNeverReportedAsUnsent)
{
	Fate first, second;

	leader = 2;
	grab(1, &first);
	kddm_send_queued_requests(k);
	now += 300;
	grab(2, &second);
	kddm_send_queued_requests(k);
	ASSERT_EQ(sent.size(), 2u);
	now += 600; /* past the first request's retransmit timeout */
	kddm_tick(k);
	way = -ENOTCONN;
	kddm_send_queued_requests(k);
	pass(10000);
	EXPECT_EQ(first.status, -ETIMEDOUT);
	EXPECT_EQ(second.status, -ETIMEDOUT); /* -EAGAIN would mean that it was never sent */
}

/* A leader's uncommitted decision to declare a node dead must not be proposed in a later term. */
TEST_F(Core, FailureDecisionExpiresWithLeaderTerm)
{
	node_info info = *nodes_find_by_number(kddm_get_nodes_table(k), 1), other = {};
	Fate fate, newcomer;

	other.raft_id = 8;
	snprintf(other.name, sizeof(other.name), "n2");
	leader = 2; /* another node leads, so nothing is proposed */
	kddm_submit_membership_op(k, KDDM_OP_NODE_DEAD, &info, done, &fate);
	kddm_submit_membership_op(k, KDDM_OP_NODE_JOIN, &other, done, &newcomer);
	kddm_send_queued_requests(k);
	kddm_on_leadership_changed(k);
	kddm_run_done_callbacks(k);
	EXPECT_EQ(fate.status, -ETIMEDOUT);
	leader = 1;
	kddm_on_leadership_changed(k);
	kddm_resend_pending_requests(k);
	kddm_send_queued_requests(k);
	kddm_run_done_callbacks(k);
	EXPECT_EQ(nodes_find_by_number(kddm_get_nodes_table(k), 1)->state, NODE_UP);
	EXPECT_EQ(newcomer.status, 0); /* the join request survives the change of term */
}

/*
 * Leaving a cluster cancels pending requests. They must not be submitted to the next cluster that the node
 * joins.
 */
TEST_F(Core, PendingRequestsDoNotReachNextCluster)
{
	node_info info = {};
	Fate fate;

	info.raft_id = 8;
	snprintf(info.name, sizeof(info.name), "n2");
	kddm_set_local_node_identity(k, 0, 0);
	leader = 0;
	kddm_submit_membership_op(k, KDDM_OP_NODE_JOIN, &info, done, &fate);
	kddm_set_local_node_identity(k, 0, 0);
	kddm_run_done_callbacks(k);
	EXPECT_EQ(fate.status, -ENOTCONN);
	kddm_clear_all_sets(k);
	leader = KDDM_LEADER_UNNUMBERED;
	kddm_send_queued_requests(k);
	EXPECT_EQ(kddm_count_objects(kddm_get_nodes_table(k)), 0u);
}

TEST_F(Core, UnsentRequestFailsWithEagain)
{
	Fate fate;

	leader = 2;
	way = -ENOTCONN;
	grab(1, &fate);
	pass(5000);
	EXPECT_EQ(fate.status, -EAGAIN);
}

} // namespace
