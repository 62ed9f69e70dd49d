// SPDX-License-Identifier: GPL-2.0
/* Tests which nodes can serve a VIP after a fault, and that this state does not flap. */
#include <gtest/gtest.h>

#include <random>
#include <string>
#include <vector>

extern "C" {
#include "userland/netd/datapath/serve/serve_rules.h"
}

struct Nodes : std::vector<serve_node> {
	uint32_t director;

	explicit Nodes(uint32_t n, uint32_t director = 1) : director(director)
	{
		for (uint32_t number = 1; number <= n; number++)
			push_back({.number = number, .tests = {.passed = true}});
	}
	serve_evidence &tests(uint32_t node)
	{
		return at(node - 1).tests;
	}
	/* Drops the packets in one direction. */
	void drop(uint32_t from, uint32_t to, serve_fault if_all = FAULT_SEGMENT)
	{
		bool all = true;

		node_set_put(&tests(to).misses, from, from != to);
		for (auto &n : *this)
			all &= n.number == to || node_set_has(&tests(to).misses, n.number);
		if (all)
			tests(to).fault = if_all;
	}
	void cut(uint32_t a, uint32_t b, serve_fault if_all = FAULT_SEGMENT)
	{
		drop(a, b, if_all);
		drop(b, a, if_all);
	}
	void isolate(uint32_t node, serve_fault if_all = FAULT_SEGMENT)
	{
		for (uint32_t other = 1; other <= size(); other++)
			cut(node, other, if_all);
	}
	/* Returns a letter for each node's role: All, Backend or Nothing. */
	std::string roles() const
	{
		const serve_view view = {data(), size(), director};
		std::string text;

		for (auto &n : *this)
			text += "AUBN"[serve_judge(&view, &n).role];
		return text;
	}
};

TEST(ServeJudge, ANodeThatIsCutOffGivesItsWorkAway)
{
	for (uint32_t director : {0, 1, 2}) {
		Nodes n(3, director);

		EXPECT_EQ(n.roles(), "AAA");
		n.isolate(1);
		EXPECT_EQ(n.roles(), "NAA");
	}
}

TEST(ServeJudge, AFaultThatAllShareMovesNothing)
{
	for (uint32_t size = 1; size <= 5; size++)
		for (int fault = FAULT_TC_ORDER; fault <= FAULT_TUNNEL + 1; fault++) {
			Nodes n(size);

			for (uint32_t node = 1; node <= size; node++) {
				n.tests(node).fault = serve_fault(fault);
				n.tests(node).outside = fault == FAULT_SEGMENT ? OUTSIDE_SILENT
									       : OUTSIDE_ANSWERS;
			}
			EXPECT_EQ(n.roles(), std::string(size, 'A')) << "fault " << fault;
		}
}

TEST(ServeJudge, ABrokenTesterCondemnsOnlyItself)
{
	Nodes mute(3), deaf(3);

	for (uint32_t other : {1, 2}) {
		mute.drop(3, other);
		deaf.drop(other, 3);
	}
	deaf.tests(3).outside = OUTSIDE_ANSWERS;
	EXPECT_EQ(mute.roles(), "AAN");
	EXPECT_EQ(deaf.roles(), "AAN");
}

TEST(ServeJudge, AFaultOfTheNodeItselfNeedsNoMajority)
{
	Nodes n(3);

	n.tests(1).fault = FAULT_ROUTING;
	n.tests(2).fault = FAULT_TC_ORDER;
	EXPECT_EQ(n.roles(), "NNA");
	n.tests(3).fault = FAULT_CONFLICT;
	EXPECT_EQ(n.roles(), "NNA");
}

TEST(ServeJudge, APartialPartitionMovesOnlyTheDirector)
{
	Nodes n(4, 3);

	n.cut(1, 2, FAULT_NONE);
	EXPECT_EQ(n.roles(), "BBAA");
	n.director = 1;
	EXPECT_EQ(n.roles(), "BNAA") << "if the director stays, the other node must leave";
	n.director = 0;
	n.cut(3, 4, FAULT_NONE);
	EXPECT_EQ(n.roles(), "AAAA");
}

TEST(ServeJudge, OtherHostsDecideBetweenTwoNodes)
{
	Nodes n(2);

	n.cut(1, 2);
	EXPECT_EQ(n.roles(), "AA");
	n.tests(2).outside = OUTSIDE_ANSWERS;
	EXPECT_EQ(n.roles(), "BA") << "a node that knows no host may be healthy";
	n.tests(1).outside = OUTSIDE_SILENT;
	EXPECT_EQ(n.roles(), "NA");
	n[0].role = SERVE_NOTHING;
	n.tests(2).outside = OUTSIDE_UNKNOWN;
	EXPECT_EQ(n.roles(), "NA") << "the work must not return without a repair";
	n.tests(1).outside = OUTSIDE_ANSWERS;
	n.tests(2).outside = OUTSIDE_SILENT;
	EXPECT_EQ(n.roles(), "AN");
}

TEST(ServeJudge, TheSideWithTheGatewayPrecedesALargerOne)
{
	for (serve_outside others : {OUTSIDE_SILENT, OUTSIDE_ANSWERS}) {
		Nodes n(3);

		n.isolate(3);
		n.tests(1).outside = n.tests(2).outside = others;
		n.tests(3).outside = OUTSIDE_GATEWAY;
		EXPECT_EQ(n.roles(), "NNA");
		n.tests(2).outside = OUTSIDE_GATEWAY;
		EXPECT_EQ(n.roles(), "AAN");
	}
}

TEST(ServeJudge, TheSideWithOtherHostsPrecedesALargerOne)
{
	Nodes n(5);

	for (uint32_t node : {1, 2, 3}) {
		n.cut(node, 4);
		n.cut(node, 5);
		n.tests(node).outside = OUTSIDE_SILENT;
	}
	n.tests(4).outside = OUTSIDE_ANSWERS;
	EXPECT_EQ(n.roles(), "NNNAA");
}

TEST(ServeJudge, AHostOnTheSamePortDoesNotHelpAnIsolatedNode)
{
	for (int others = 0; others < OUTSIDE_KINDS; others++) {
		Nodes n(3);

		n.isolate(3);
		n.tests(1).outside = n.tests(2).outside = serve_outside(others);
		n.tests(3).outside = OUTSIDE_ANSWERS;
		EXPECT_EQ(n.roles(), "AAN") << others;
	}
}

TEST(ServeJudge, ANodeIsBetterOnlyAfterAPassedTest)
{
	for (serve_fault fault : {FAULT_SWITCH, FAULT_ROUTING, FAULT_TC_ORDER}) {
		Nodes n(3);

		n.tests(1) = n.tests(2) = {.fault = fault};
		n.tests(3) = {};
		EXPECT_EQ(n.roles(), "AAA");
		n.tests(3).passed = true;
		EXPECT_EQ(n.roles(), "NNA");
		n[2].is_away = true;
		EXPECT_EQ(n.roles(), "AAA");
		n[0].role = SERVE_NOTHING;
		EXPECT_EQ(n.roles(), "NAA") << "a restart of netd must not bring work back";
	}
}

TEST(ServeJudge, UntestedNodesAreNoLargerGroup)
{
	Nodes n(4);

	n.tests(1) = n.tests(2) = {.fault = FAULT_SEGMENT};
	n.tests(3) = n.tests(4) = {};
	EXPECT_EQ(n.roles(), "AAAA");
	n.tests(3).passed = n.tests(4).passed = true;
	EXPECT_EQ(n.roles(), "NNAA");
}

TEST(ServeJudge, OfTwoNodesTheOneWithABlockedTunnelPortDirects)
{
	Nodes n(2);

	n.drop(1, 2, FAULT_TUNNEL);
	EXPECT_EQ(n.roles(), "BA");
}

TEST(ServeJudge, ResolutionConcernsOnlyADirectorThatOthersHear)
{
	Nodes n(2);

	n.tests(1).fault = n.tests(2).fault = FAULT_RESOLUTION;
	EXPECT_EQ(n.roles(), "BA");
	n.drop(1, 2);
	EXPECT_EQ(n.roles(), "AA");
}

TEST(ServeJudge, SomeNodeAlwaysServes)
{
	std::mt19937 rnd(5);

	for (int i = 0; i < 5000; i++) {
		uint32_t size = 1 + rnd() % 6;
		Nodes n(size, rnd() % (size + 1));

		for (uint32_t faults = rnd() % 12; faults; faults--)
			n.drop(1 + rnd() % size, 1 + rnd() % size);
		for (auto &node : n) {
			node.tests.outside = serve_outside(rnd() % OUTSIDE_KINDS);
			node.tests.passed = rnd() % 4;
			if (rnd() % 5 == 0)
				node.tests.fault = serve_fault(rnd() % FAULT_LINK);
		}
		ASSERT_NE(n.roles(), std::string(size, 'N')) << "case " << i;
	}
}

struct Timeline {
	serve_memory memory{};
	serve_input in{.now_ms = 1000};
	serve_state state{};
	int outages = 0;

	serve_role pass(unsigned seconds, serve_state found = {}, serve_hooks hooks = HOOKS_OPEN)
	{
		in.found = found;
		in.hooks = hooks;
		for (unsigned i = 0; i < seconds; i++, in.now_ms += 1000, in.passes++) {
			serve_role was = state.role;

			state = serve_settle(&memory, &in);
			outages += state.role == SERVE_NOTHING && was != SERVE_NOTHING;
		}
		return state.role;
	}
};

static const serve_state cut_off = {SERVE_NOTHING, FAULT_SEGMENT};

TEST(ServeSettle, ShortDifferencesDoNotAddUp)
{
	Timeline t;

	for (int i = 0; i < 20; i++) {
		EXPECT_EQ(t.pass(3, cut_off), SERVE_UNPROVEN);
		EXPECT_EQ(t.pass(1), SERVE_ALL);
	}
	EXPECT_EQ(t.pass(10, {SERVE_NOTHING, FAULT_DIRECTOR}), SERVE_UNPROVEN);
}

TEST(ServeSettle, ARepairedNodeReturnsInSteps)
{
	Timeline t;

	EXPECT_EQ(t.pass(5, cut_off), SERVE_NOTHING);
	EXPECT_EQ(t.pass(9), SERVE_NOTHING);
	EXPECT_EQ(t.state.fault, FAULT_RECOVERING);
	EXPECT_EQ(t.pass(2), SERVE_UNPROVEN);
	EXPECT_EQ(t.pass(30), SERVE_ALL);
}

TEST(ServeSettle, AnUnsteadyPortStaysOut)
{
	Timeline t;

	for (int i = 0; i < 100; i++) {
		t.pass(10, cut_off);
		t.pass(30);
	}
	EXPECT_EQ(t.outages, 3);
	EXPECT_EQ(t.pass(1000), SERVE_ALL);
	t.pass(5, cut_off);
	EXPECT_EQ(t.pass(11), SERVE_UNPROVEN) << "an old fault is forgotten";
}

TEST(ServeSettle, FailedHooksAreRetriedLessAndLessOften)
{
	Timeline t;

	for (unsigned wait : {30, 60, 120, 240, 240}) {
		EXPECT_EQ(t.pass(1, {}, HOOKS_FAIL), SERVE_BACKEND);
		EXPECT_EQ(t.pass(wait - 1), SERVE_BACKEND);
		EXPECT_EQ(t.state.fault, FAULT_HOOKS);
		EXPECT_EQ(t.pass(1), SERVE_UNPROVEN);
	}
	EXPECT_EQ(t.pass(100, {}, HOOKS_FAIL), SERVE_BACKEND);
	EXPECT_EQ(t.pass(1, {}, HOOKS_DONE), SERVE_ALL);
}

TEST(ServeSettle, ARestartChangesNothing)
{
	Timeline t, hooks;

	t.pass(5, cut_off);
	t.memory = serve_resume(t.state, t.in.now_ms);
	EXPECT_EQ(t.pass(1, cut_off), SERVE_NOTHING);
	EXPECT_EQ(t.pass(9), SERVE_NOTHING);
	EXPECT_EQ(t.outages, 1);
	hooks.pass(1, {}, HOOKS_FAIL);
	hooks.memory = serve_resume(hooks.state, hooks.in.now_ms);
	EXPECT_EQ(hooks.pass(20), SERVE_BACKEND);
}
