// SPDX-License-Identifier: GPL-2.0
/* Tests changes to cluster settings, including concurrent changes and changes without a leader. */
#include <cstdlib>
#include <memory>

#include "tests/unit/cluster/engine/kddm_played_core.h"

/* raft.h uses static_assert in a form that is not valid C++. */
#define static_assert(...)
extern "C" {
#include <raft.h>
}
#undef static_assert
extern "C" {
#include "userland/netd/membership/member_int.h"
}

namespace {

struct Told {
	int times = 0, code = 0;
	std::string text;
};

class Conf : public PlayedCore {
      protected:
	struct member *m = static_cast<struct member *>(calloc(1, sizeof(struct member)));

	~Conf() override
	{
		free(m->former_lease);
		free(m);
	}
	void more_sets() override
	{
		m->kddm = k;
		member_settings_init(m);
	}
	static void done(void *arg, const struct member_error *error)
	{
		auto *told = static_cast<Told *>(arg);

		told->times++;
		told->code = error ? error->code : 0;
		told->text = error ? error->text : "";
	}
	void set(const char *key, const char *value, Told *told)
	{
		member_set_setting(m, key, value, done, told);
	}
	std::string is(const char *key)
	{
		char value[256];

		return member_get_setting(m, key, value, sizeof(value)) ?: "";
	}
};

TEST_F(Conf, ConcurrentChangesBothSucceed)
{
	Told first, second;

	set("nodes_min", "3", &first);
	set("nodes_min", "4", &second); /* based on the state before the first change */
	for (int i = 0; i < 4; i++)
		turn();
	EXPECT_EQ(first.times, 1);
	EXPECT_EQ(first.text, "");
	EXPECT_EQ(second.times, 1);
	EXPECT_EQ(second.text, "");
}

TEST_F(Conf, LongestLeaseSurvivesConcurrentChange)
{
	Told longer, shorter;

	set("lease_ms", "9000", &longer);
	set("lease_ms", "4000", &shorter);
	for (int i = 0; i < 4; i++)
		turn();
	EXPECT_EQ(longer.code, 0) << longer.text;
	EXPECT_EQ(shorter.code, 0) << shorter.text;
	EXPECT_EQ(member_max_outstanding_lease_ms(m), 9000u);
}

TEST_F(Conf, UnchangedValueIsNotRewritten)
{
	Told first, again;

	set("nodes_min", "3", &first);
	turn();
	turn();
	uint64_t before = index;
	set("nodes_min", "3", &again);
	turn();
	EXPECT_EQ(again.times, 1);
	EXPECT_EQ(again.code, 0);
	EXPECT_EQ(index, before);
}

TEST_F(Conf, TimesOutWithoutLeader)
{
	Told told;

	leader = 0;
	set("nodes_min", "3", &told);
	pass(1900);
	EXPECT_EQ(told.times, 0);
	pass(200);
	EXPECT_EQ(told.times, 1);
	EXPECT_EQ(told.code, 3) << told.text;
	leader = 1;
	pass(1000);
	EXPECT_EQ(is("nodes_min"), "") << "a failed change must not be applied later";
}

TEST_F(Conf, InvalidSettingIsRejectedImmediately)
{
	Told range, key, value;

	set("lease_ms", "99", &range);
	set("", "1", &key);
	set("other", std::string(300, 'x').c_str(), &value);
	EXPECT_EQ(range.code, 2);
	EXPECT_EQ(key.text, "invalid setting name or value");
	EXPECT_EQ(value.text, "invalid setting name or value");
}

} // namespace
