// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the membership state machines of a node: their valid transitions and the node status derived from
 * them.
 */
#include <gtest/gtest.h>
#include <string>

extern "C" {
#include "userland/netd/membership/member_life.h"
}

namespace {

constexpr member_engine_event ENGINE_EVENTS[] = {ENGINE_BELONGS, ENGINE_START, ENGINE_HALT, ENGINE_HALTED,
						 ENGINE_LEFT};

/*
 * Returns one letter per event in ENGINE_EVENTS for the state that follows `from`; '-' marks an invalid
 * transition.
 */
std::string ways(member_engine from)
{
	const char *const names = "orRE"; /* One letter per member_engine state, in enum order. */
	std::string text;

	for (member_engine_event e : ENGINE_EVENTS) {
		int next = member_engine_next(from, e);

		text += next < 0 ? '-' : names[next];
	}
	return text;
}

TEST(MemberLife, EngineTransitions)
{
	EXPECT_EQ(ways(ENGINE_OUT), "rR---");
	EXPECT_EQ(ways(ENGINE_STOPPED), "rRE-o");
	EXPECT_EQ(ways(ENGINE_RUNS), "--E--") << "a running engine must halt first";
	EXPECT_EQ(ways(ENGINE_STOPPING), "---r-");
}

TEST(MemberLife, TablesAreCurrentOnlyAfterLeaseGrant)
{
	EXPECT_EQ(member_life_next(LIFE_COMES_UP, LIFE_CAUGHT_UP), -1);
	EXPECT_EQ(member_life_next(LIFE_COMES_UP, LIFE_GRANTED), LIFE_CATCHES_UP);
	EXPECT_EQ(member_life_next(LIFE_CATCHES_UP, LIFE_GRANTED), LIFE_CATCHES_UP);
	EXPECT_EQ(member_life_next(LIFE_CATCHES_UP, LIFE_CAUGHT_UP), LIFE_ACTIVE);
	EXPECT_EQ(member_life_next(LIFE_ACTIVE, LIFE_GRANTED), LIFE_ACTIVE);
	for (member_life life : {LIFE_COMES_UP, LIFE_CATCHES_UP, LIFE_ACTIVE})
		EXPECT_EQ(member_life_next(life, LIFE_BEGINS), LIFE_COMES_UP);
}

struct Node {
	member_facts f = {ENGINE_RUNS, LIFE_COMES_UP, false, false, false};
	enum member_status status = MEMBER_IDLE;

	enum member_status look()
	{
		return status = member_status_next(status, &f);
	}
};

TEST(MemberLife, StatusThroughJoinPartitionAndRecovery)
{
	Node n;

	n.f.engine = ENGINE_OUT;
	EXPECT_EQ(n.look(), MEMBER_IDLE);
	n.f.engine = ENGINE_RUNS;
	EXPECT_EQ(n.look(), MEMBER_JOINING);
	n.f.leased = true;
	EXPECT_EQ(n.look(), MEMBER_JOINING) << "the node has not caught up yet";
	n.f.life = LIFE_ACTIVE;
	EXPECT_EQ(n.look(), MEMBER_LIVE);
	n.f.leased = false;
	EXPECT_EQ(n.look(), MEMBER_FENCED);
	n.f.life = LIFE_COMES_UP; /* The node was declared dead in the meantime. */
	EXPECT_EQ(n.look(), MEMBER_FENCED) << "a node that was cut off does not look like a newcomer";
	n.f.leased = true;
	n.f.life = LIFE_ACTIVE;
	EXPECT_EQ(n.look(), MEMBER_LIVE);
}

TEST(MemberLife, ALeaseOutlivesTheEngine)
{
	Node n;

	n.f = {ENGINE_STOPPED, LIFE_ACTIVE, true, false, false};
	EXPECT_EQ(n.look(), MEMBER_LIVE);
	n.f.leased = false;
	EXPECT_EQ(n.look(), MEMBER_FENCED);
}

TEST(MemberLife, LeavingNodeIsNotFenced)
{
	Node n;

	n.status = MEMBER_LIVE;
	n.f = {ENGINE_RUNS, LIFE_ACTIVE, true, true, false};
	EXPECT_EQ(n.look(), MEMBER_LIVE) << "as long as it has its lease";
	n.f.leased = false;
	EXPECT_EQ(n.look(), MEMBER_JOINING);
	n.f.wants_out = false;
	n.f.out = true;
	EXPECT_EQ(n.look(), MEMBER_JOINING);
	n.f.engine = ENGINE_OUT;
	EXPECT_EQ(n.look(), MEMBER_IDLE);
}

TEST(MemberLife, PlannedShutdownSteps)
{
	using F = member_stop_facts;
	const F waits = {}, held = {true}, alone = {false, true}, handed_on = {false, false, true},
		late = {false, false, false, true}, broken = {false, false, false, false, true};

	EXPECT_EQ(member_stop_next(STOP_NOT, &late), STOP_NOT) << "nobody asked for it";
	EXPECT_EQ(member_stop_next(STOP_HOLDS, &waits), STOP_HOLDS);
	EXPECT_EQ(member_stop_next(STOP_HOLDS, &handed_on), STOP_HOLDS) << "the long lease first";
	for (const F &f : {held, alone, late})
		EXPECT_EQ(member_stop_next(STOP_HOLDS, &f), STOP_TRANSFERS);
	EXPECT_EQ(member_stop_next(STOP_TRANSFERS, &held), STOP_TRANSFERS);
	for (const F &f : {handed_on, late})
		EXPECT_EQ(member_stop_next(STOP_TRANSFERS, &f), STOP_HALTS);
	for (enum member_stop s : {STOP_HOLDS, STOP_TRANSFERS, STOP_HALTS})
		EXPECT_EQ(member_stop_next(s, &broken), STOP_HALTS);
}

TEST(MemberLife, OneLogProblemIsReportedAtATime)
{
	for (member_trouble t : {TROUBLE_STALLED, TROUBLE_UNCOMMITTED}) {
		EXPECT_TRUE(member_trouble_may(TROUBLE_NONE, t));
		EXPECT_TRUE(member_trouble_may(t, TROUBLE_NONE));
		EXPECT_TRUE(member_trouble_may(t, TROUBLE_BROKEN));
		for (member_trouble worse :
		     {TROUBLE_WAITS, TROUBLE_BROKEN, TROUBLE_DAMAGED, TROUBLE_DIVERGED})
			EXPECT_FALSE(member_trouble_may(worse, t)) << worse;
	}
	EXPECT_TRUE(member_trouble_may(TROUBLE_DAMAGED, TROUBLE_WAITS))
		<< "no disk space for an empty log either";
	EXPECT_TRUE(member_trouble_may(TROUBLE_WAITS, TROUBLE_DAMAGED));
	EXPECT_FALSE(member_trouble_may(TROUBLE_DIVERGED, TROUBLE_DAMAGED));
	EXPECT_TRUE(member_trouble_may(TROUBLE_DIVERGED, TROUBLE_NONE)) << "this machine left that cluster";
}

} // namespace
