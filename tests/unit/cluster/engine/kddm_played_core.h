/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A test fixture for the request core of one node with a simulated log: entries that the node proposes as
 * the leader are applied immediately. The test controls the time, the current leader and the link to the
 * leader. The replicated table is test-only and is defined as kddm.h describes.
 */
#ifndef KDDM_PLAYED_CORE_H
#define KDDM_PLAYED_CORE_H

#include <cstdio>
#include <gtest/gtest.h>
#include <string>
#include <vector>

extern "C" {
#include "userland/netd/tables/engine/kddm_core.h"
}

struct Lamp {
	uint32_t on;
};
inline const kddm_set_descriptor lamps_type = {.id = 50, .name = "lamps", .key_len = sizeof(uint32_t)};

class PlayedCore : public testing::Test {
      public:
	uint64_t now = 1000, index = 0; /* index of the last entry */
	uint32_t leader = 1;		/* 1 is this node */
	int way = 0;			/* result of sending to a remote leader */
	std::vector<std::string> sent;	/* entries sent to a remote leader */
	kddm *k = nullptr;
	kddm_set *lamps = nullptr;

	void SetUp() override
	{
		static const kddm_io_callbacks env = {now_ms, who_leads, quorum, forward, propose, ask, tell};
		node_info info = {};

		k = kddm_new(&env, this);
		ASSERT_EQ(kddm_set_register(k, &lamps_type, &lamps), 0);
		more_sets();
		kddm_close_set_registration(k);
		info.number = 1;
		info.raft_id = 7;
		info.incarnation = 3;
		snprintf(info.name, sizeof(info.name), "n1");
		kddm_set_local_node_identity(k, 1, 3);
		kddm_submit_membership_op(k, KDDM_OP_NODE_JOIN, &info, nullptr, nullptr);
		kddm_send_queued_requests(k);
		kddm_submit_membership_op(k, KDDM_OP_NODE_UP, &info, nullptr, nullptr);
		turn();
	}
	virtual void more_sets()
	{
	}
	void TearDown() override
	{
		kddm_free(k);
	}

	/* Simulate one iteration of netd's event loop. */
	void turn()
	{
		kddm_tick(k);
		kddm_send_queued_requests(k);
		kddm_run_done_callbacks(k);
	}
	void pass(uint64_t ms)
	{
		for (; ms; ms -= 50) {
			now += 50;
			turn();
		}
	}

      private:
	static uint64_t now_ms(void *arg)
	{
		return static_cast<PlayedCore *>(arg)->now;
	}
	static uint32_t who_leads(void *arg)
	{
		return static_cast<PlayedCore *>(arg)->leader;
	}
	static bool quorum(void *)
	{
		return true;
	}
	static int forward(void *arg, uint32_t, const void *entry, size_t len)
	{
		auto *c = static_cast<PlayedCore *>(arg);

		if (!c->way)
			c->sent.emplace_back(static_cast<const char *>(entry), len);
		return c->way;
	}
	static int propose(void *arg, const void *entry, size_t len)
	{
		auto *c = static_cast<PlayedCore *>(arg);

		kddm_apply_log_entry(c->k, ++c->index, entry, len);
		kddm_on_proposal_done(c->k);
		return 0;
	}
	static int ask(void *, uint32_t, uint64_t, uint64_t)
	{
		return 0;
	}
	static int tell(void *, uint32_t, uint64_t)
	{
		return 0;
	}
};

#endif
