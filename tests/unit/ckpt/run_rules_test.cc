/* SPDX-License-Identifier: GPL-2.0 */
/* Tests the supervisor's tables of states and of requests. */
#include <gtest/gtest.h>
#include <jansson.h>
#include <set>
#include <string>
#include <vector>

extern "C" {
#include "userland/run/request_rules.h"
}

using names = std::set<std::string>;

static std::vector<run_state> states()
{
	std::vector<run_state> all;

	for (int i = RUN_STARTING; i < RUN_STATES; i++)
		all.push_back((run_state)i);
	return all;
}

TEST(State, ExactlyTheKnownPathsAreAllowed)
{
	const std::vector<std::vector<run_state>> paths = {
		{RUN_STARTING, RUN_RUNNING, RUN_FROZEN_BY_USER, RUN_RUNNING},
		{RUN_RUNNING, RUN_DUMPED, RUN_RUNNING},
		{RUN_RUNNING, RUN_DUMPED, RUN_MOVED, RUN_RESTORED, RUN_RUNNING},
		{RUN_DUMPED, RUN_KILLED, RUN_MOVED},
		{RUN_STARTING, RUN_WAITING, RUN_RESTORED, RUN_WAITING},
		{RUN_STARTING, RUN_MOVED, RUN_RESTORED, RUN_MOVED},
	};
	std::set<std::pair<run_state, run_state>> steps;

	for (auto &path : paths)
		for (size_t i = 1; i < path.size(); i++)
			steps.insert({path[i - 1], path[i]});
	for (auto from : states())
		for (auto to : states())
			EXPECT_EQ(from == to || to == RUN_EXITED || steps.count({from, to}),
				  run_state_follows(from, to))
				<< run_state_name(from) << " -> " << run_state_name(to);
}

TEST(State, InvalidTransitionIsLoggedAndApplied)
{
	run_state state = RUN_STARTING;

	testing::internal::CaptureStderr();
	run_state_go(&state, RUN_WAITING);
	EXPECT_EQ("", testing::internal::GetCapturedStderr());
	testing::internal::CaptureStderr();
	run_state_go(&state, RUN_RUNNING);
	EXPECT_NE(std::string::npos, testing::internal::GetCapturedStderr().find("'waiting' to 'running'"));
	EXPECT_EQ(RUN_RUNNING, state);
}

static request_rules rules_of(const std::string &op, const std::string &fields = "\"streams\":false")
{
	json_t *line = json_loads(("{\"op\":\"" + op + "\"," + fields + "}").c_str(), 0, nullptr);
	const request_rules rules = request_rules_of(line);

	json_decref(line);
	return rules;
}

static const names requests = {
#define SUPERVISOR_OP(id, name, ...) name,
#define MESSAGE_LIST_AGAIN
#include "userland/lib/proto/supervisor/message_list.h"
};

static names having(unsigned int effect)
{
	names found;

	for (auto &op : requests)
		if (rules_of(op).effects & effect)
			found.insert(op);
	return found;
}

TEST(Requests, EffectsOfEachRequest)
{
	EXPECT_EQ((names{"round", "ready", "still", "dump"}), having(OP_FREEZES));
	EXPECT_EQ((names{"round", "ready", "still", "dump", "check", "memory-track", "pause"}),
		  having(OP_NEEDS_PROGRAM));
	EXPECT_EQ((names{"ready", "still", "dump"}), having(OP_ENDS_SESSIONS));
	EXPECT_EQ((names{"discard", "restore"}), having(OP_ENDS_SHADOW));
	EXPECT_EQ((names{"thaw"}), having(OP_ABORTS));

	names tracking = {"notice", "share", "round", "memory-track", "data-send", "ready", "still", "dump"};

	EXPECT_EQ(tracking, having(OP_TAKES_TRACKING));
	tracking.insert({"check", "shadow-send", "shadow-stop"});
	EXPECT_EQ(tracking, having(OP_AVOIDS_ROUND));
}

TEST(Requests, FreezePausesTheHealthChecks)
{
	for (auto &op : having(OP_FREEZES))
		EXPECT_TRUE(rules_of(op).effects & OP_PAUSES_CHECKS) << op;
}

TEST(Requests, PeriodicAndUnknownRequestsDisturbNothing)
{
	for (auto op : {"volume", "probe", "logs", "weight", "rules", "update", "say", "stdio", "place",
			"undrain", "unpause", "admit", "enter", "from-a-later-release", ""})
		EXPECT_EQ(0u, rules_of(op).effects) << op;
}

TEST(Requests, InspectionDependsOnItsPurpose)
{
	const unsigned int disturbs = OP_INSPECTS | OP_PAUSES_CHECKS | OP_ENDS_SESSIONS;

	EXPECT_EQ(OP_INSPECTS, rules_of("check", "\"streams\":true").effects & disturbs);
	EXPECT_EQ(0u, rules_of("check", "\"shadow\":true").effects & disturbs);
	EXPECT_EQ(OP_PAUSES_CHECKS | OP_ENDS_SESSIONS,
		  rules_of("check", "\"notes\":true").effects & disturbs);
}

TEST(Requests, PermittedStates)
{
	for (auto &op : requests)
		EXPECT_TRUE(rules_of(op).needs.states == ~0u || rules_of(op).needs.text) << op;
	for (auto &op : having(OP_FREEZES | OP_TAKES_TRACKING))
		EXPECT_EQ(RUN_SET(RUN_RUNNING), rules_of(op).needs.states) << op;
	/* netd must be able to settle a migration in every state. */
	for (auto op : {"thaw", "discard"})
		EXPECT_EQ(~0u, rules_of(op).needs.states) << op;
}
