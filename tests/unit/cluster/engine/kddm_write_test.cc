// SPDX-License-Identifier: GPL-2.0
/*
 * Tests retry intervals and deadlines, and writes to replicated tables that are retried until they take
 * effect. The log is simulated.
 */
#include <cerrno>

#include "tests/unit/cluster/engine/kddm_played_core.h"

extern "C" {
#include "userland/netd/tables/engine/kddm_retry.h"
#include "userland/netd/tables/kddm_write.h"
}

namespace {

/* Poll every 50 ms for `ms`, as netd's tick does, and return the times of the attempts. */
std::vector<uint64_t> tries(struct retry *r, unsigned int every, uint64_t from, uint64_t ms, bool *given_up)
{
	std::vector<uint64_t> at;

	*given_up = false;
	for (uint64_t t = from; t <= from + ms && !*given_up; t += 50)
		switch (retry_step(r, every, t)) {
		case RETRY_TRY:
			at.push_back(t - from);
			break;
		case RETRY_GIVE_UP:
			*given_up = true;
			break;
		case RETRY_WAIT:
			break;
		}
	return at;
}

TEST(Retry, TriesImmediatelyThenPeriodicallyUntilDeadline)
{
	struct retry r = {};
	bool given_up;

	EXPECT_EQ(tries(&r, 300, 5000, 1000, &given_up), (std::vector<uint64_t>{0, 300, 600, 900}));
	EXPECT_FALSE(given_up) << "there is no deadline";
	retry_now(&r);
	EXPECT_EQ(tries(&r, 300, 6050, 100, &given_up), (std::vector<uint64_t>{0}));
	r = {};
	r.until_ms = 7500;
	EXPECT_EQ(tries(&r, 300, 7000, 5000, &given_up), (std::vector<uint64_t>{0, 300}));
	EXPECT_TRUE(given_up);
}

constexpr uint32_t NUMBER = 4;

class Write : public PlayedCore {
      public:
	/* The write under test turns lamp NUMBER on, if that lamp exists. */
	int fills = 0, told = 0, status = 99;
	uint64_t changed = 99;
	int (*before)(Write *) = nullptr; /* simulates a race by returning the version to expect */

	void SetUp() override
	{
		PlayedCore::SetUp();
		put(0);
	}
	void TearDown() override
	{
		PlayedCore::TearDown();
		EXPECT_EQ(told, 1) << "exactly once";
	}
	/* Simulate a write by another party. */
	void put(uint32_t on)
	{
		kddm_batch *b = kddm_batch_new(k, true);
		Lamp lamp = {on};

		ASSERT_EQ(kddm_put(b, lamps, &NUMBER, sizeof(NUMBER), &lamp, sizeof(lamp), KDDM_ANY), 0);
		kddm_batch_submit(b, nullptr, nullptr);
		turn();
	}
	uint32_t on()
	{
		const kddm_object *obj = kddm_find_object(lamps, &NUMBER, sizeof(NUMBER));

		return obj ? static_cast<const Lamp *>(obj->value)->on : 99;
	}
	static int fill(void *arg, kddm_batch *b)
	{
		auto *w = static_cast<Write *>(arg);
		const kddm_object *obj = kddm_find_object(w->lamps, &NUMBER, sizeof(NUMBER));
		Lamp lamp = {1};

		w->fills++;
		if (!obj || w->on() == 1)
			return KDDM_NO_CHANGE;
		uint64_t version = obj->version;
		if (w->before)
			version = static_cast<uint64_t>(w->before(w));
		return kddm_put(b, w->lamps, &NUMBER, sizeof(NUMBER), &lamp, sizeof(lamp), version);
	}
	static void done(void *arg, int status, uint64_t index)
	{
		auto *w = static_cast<Write *>(arg);

		w->told++;
		w->status = status;
		w->changed = index;
	}
	void light(const kddm_write_retry_ops *how)
	{
		kddm_write_with_retry(k, how, this);
	}
};

TEST_F(Write, CompletesWhenApplied)
{
	static const kddm_write_retry_ops how = {fill, done, 0};

	light(&how);
	EXPECT_EQ(told, 0);
	turn();
	EXPECT_EQ(on(), 1u);
	EXPECT_EQ(status, 0);
	EXPECT_EQ(changed, index);
	EXPECT_EQ(fills, 2) << "success must be confirmed from the tables, not from the reply";
}

TEST_F(Write, CompletesImmediatelyIfAlreadyApplied)
{
	static const kddm_write_retry_ops how = {fill, done, 0};

	put(1);
	light(&how);
	EXPECT_EQ(told, 1);
	EXPECT_EQ(status, 0);
	EXPECT_EQ(changed, 0u);
}

TEST_F(Write, IsRetriedAfterVersionConflict)
{
	static const kddm_write_retry_ops how = {fill, done, 0};

	before = [](Write *w) -> int {
		return w->fills < 4 ? 1
				    : static_cast<int>(
					      kddm_find_object(w->lamps, &NUMBER, sizeof(NUMBER))->version);
	};
	light(&how);
	for (int i = 0; i < 10; i++)
		turn();
	EXPECT_EQ(on(), 1u);
	EXPECT_EQ(status, 0);
	EXPECT_EQ(fills, 5);
}

TEST_F(Write, SurvivesPeriodWithoutLeader)
{
	static const kddm_write_retry_ops how = {fill, done, 0};

	leader = 0;
	light(&how);
	pass(60000);
	EXPECT_EQ(told, 0);
	leader = 1;
	pass(100);
	EXPECT_EQ(on(), 1u);
	EXPECT_EQ(status, 0);
}

TEST_F(Write, FailsAtDeadline)
{
	static const kddm_write_retry_ops how = {fill, done, 5000};

	leader = 0;
	light(&how);
	pass(4900);
	EXPECT_EQ(told, 0);
	pass(KDDM_UNSENT_MS);
	EXPECT_EQ(status, -EAGAIN);
	leader = 1;
	pass(1000);
	EXPECT_EQ(on(), 0u) << "a write that was reported as failed must not be applied later";
}

TEST_F(Write, FailsWhenNodeLeavesCluster)
{
	static const kddm_write_retry_ops how = {fill, done, 0};

	leader = 0;
	light(&how);
	turn();
	kddm_set_local_node_identity(k, 0, 0);
	turn();
	EXPECT_EQ(status, -ENOTCONN);
}

TEST_F(Write, ReportsErrorOfFillCallback)
{
	static const kddm_write_retry_ops how = {[](void *, kddm_batch *) { return -E2BIG; }, done, 0};

	light(&how);
	EXPECT_EQ(status, -E2BIG);
}

} // namespace
