// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the rules for application names: when a program may start under a name, when a restart waits for
 * the name, and what happens to the name when its program exits or its node fails.
 */
#include <errno.h>
#include <gtest/gtest.h>

#include <deque>
#include <set>
#include <string>
#include <tuple>

extern "C" {
#include "userland/netd/apps/apps_rules.h"
}

namespace {

constexpr uint32_t SELF = 2, OTHER = 3, THIRD = 4;

/* ---- starting an application ---- */

TEST(AppsStart, AcceptsOnlySafeNames)
{
	for (const char *good : {"a", "web-1", "A.b_c", "0"})
		EXPECT_TRUE(app_name_is_valid(good)) << good;
	for (const char *bad : {"", ".", ".hidden", "-x", "a/b", "a b", "a@", "\xc3\xa4"})
		EXPECT_FALSE(app_name_is_valid(bad)) << bad;
	EXPECT_TRUE(app_name_is_valid(std::string(APP_NAME_MAX - 1, 'x').c_str()));
	EXPECT_FALSE(app_name_is_valid(std::string(APP_NAME_MAX, 'x').c_str()));
}

TEST(AppsStart, NodeEligibility)
{
	app_start_preconditions f = {};

	EXPECT_EQ(START_MAY, app_start_check_preconditions(&f));
	f.pending = true;
	EXPECT_EQ(START_TWICE, app_start_check_preconditions(&f));
	f.drained = true;
	EXPECT_EQ(START_ON_DRAINED, app_start_check_preconditions(&f));
	f.may_wait = true;
	EXPECT_EQ(START_TWICE, app_start_check_preconditions(&f));
	f.pending = false;
	EXPECT_EQ(START_MAY, app_start_check_preconditions(&f)) << "a restart waits for `resume`";
	f.witness = true;
	EXPECT_EQ(START_ON_WITNESS, app_start_check_preconditions(&f));
}

constexpr start_event START_EVENTS[] = {START_TRIES,   START_GRANTED,  START_POSTPONED,
					START_REFUSED, START_PREPARED, START_LEFT};

/*
 * Returns one letter per event in START_EVENTS for the state that follows `from`; '-' marks an invalid
 * transition.
 */
std::string ways(start_state from)
{
	const char *const names = "mcwavpgb."; /* One letter per start_state, in enum order. */
	std::string text;

	for (start_event e : START_EVENTS) {
		int next = app_start_next_state(from, e);

		text += next < 0 ? '-' : names[next];
	}
	return text;
}

TEST(AppsStart, ValidTransitions)
{
	EXPECT_EQ(ways(START_AWAITS_HELLO), "c-w--.");
	EXPECT_EQ(ways(START_CLAIMS), "-pw.-v");
	EXPECT_EQ(ways(START_WAITS), "apw--.");
	EXPECT_EQ(ways(START_CLAIMS_AGAIN), "-pw--v");
	EXPECT_EQ(ways(START_CLAIM_ABANDONED), "-b..--");
	EXPECT_EQ(ways(START_PREPARES), "----gb");
	EXPECT_EQ(ways(START_LAUNCHES), "-----g") << "the program may run by now";
	EXPECT_EQ(ways(START_RELEASES), "----b-");
	EXPECT_EQ(ways(START_ENDED), "------");
}

TEST(AppsStart, StatesThatOwnTheName)
{
	for (int s = START_AWAITS_HELLO; s <= START_ENDED; s++)
		EXPECT_EQ(s == START_PREPARES || s == START_LAUNCHES || s == START_RELEASES,
			  app_start_state_owns_name((start_state)s))
			<< s;
}

TEST(AppsStart, NameAlreadyClaimed)
{
	for (bool may_wait : {false, true}) {
		start_event not_yet = may_wait ? START_POSTPONED : START_REFUSED;
		app_start_name_claim_result c = {0, may_wait, false};

		EXPECT_EQ(START_GRANTED, app_start_event_from_claim_result(&c));
		c.status = -EEXIST;
		EXPECT_EQ(not_yet, app_start_event_from_claim_result(&c));
		c.ours = true;
		EXPECT_EQ(START_GRANTED, app_start_event_from_claim_result(&c))
			<< "this node holds the name from an abandoned request";
		c.status = -ETIMEDOUT;
		EXPECT_EQ(not_yet, app_start_event_from_claim_result(&c))
			<< "the table entry is not the reply to this claim";
	}
}

/*
 * One state in an exhaustive search over all event orders of a start request. The class Starts models what
 * starts.c does in each state.
 */
struct Moment {
	start_state state = START_AWAITS_HELLO;
	bool left = false, granted = false;

	bool operator<(const Moment &o) const
	{
		return std::tie(state, left, granted) < std::tie(o.state, o.left, o.granted);
	}
};

class Starts {
      public:
	explicit Starts(bool may_wait)
	{
		todo.push_back({});
		while (!todo.empty()) {
			Moment m = todo.front();

			todo.pop_front();
			if (!seen.insert(m).second || m.state == START_ENDED)
				continue;
			if (!m.left)
				go(m, START_LEFT);
			answers(m, may_wait);
		}
	}

	bool reaches(start_state state, bool left) const
	{
		for (const Moment &m : seen)
			if (m.state == state && m.left == left)
				return true;
		return false;
	}

      private:
	std::deque<Moment> todo;
	std::set<Moment> seen;

	void answers(const Moment &m, bool may_wait)
	{
		switch (m.state) {
		case START_WAITS:
			go(m, START_GRANTED);
			[[fallthrough]];
		case START_AWAITS_HELLO:
			go(m, START_TRIES);
			if (may_wait)
				go(m, START_POSTPONED);
			break;
		case START_CLAIMS:
		case START_CLAIMS_AGAIN:
		case START_CLAIM_ABANDONED:
			go(m, START_GRANTED);
			go(m, may_wait ? START_POSTPONED : START_REFUSED);
			break;
		case START_PREPARES:
		case START_RELEASES:
			go(m, START_PREPARED);
			break;
		default:
			break;
		}
	}

	void go(Moment m, start_event e)
	{
		int next = app_start_next_state(m.state, e);

		ASSERT_GE(next, 0) << "event " << e << " in state " << m.state;
		m.state = (start_state)next;
		m.left |= e == START_LEFT;
		m.granted |= e == START_GRANTED;
		EXPECT_EQ(m.granted, app_start_state_owns_name(m.state))
			<< "event " << e << ", state " << m.state;
		todo.push_back(m);
	}
};

TEST(AppsStart, AllOrdersOfRepliesAndDisconnects)
{
	for (bool may_wait : {false, true}) {
		Starts all(may_wait);

		EXPECT_TRUE(all.reaches(START_LAUNCHES, false));
		EXPECT_TRUE(all.reaches(START_RELEASES, true));
		EXPECT_FALSE(all.reaches(START_PREPARES, true)) << "the client has disconnected";
		EXPECT_EQ(may_wait, all.reaches(START_WAITS, false));
		EXPECT_NE(may_wait, all.reaches(START_ENDED, false))
			<< "only a client ends a restart that waits";
	}
}

/* ---- a name that this node owns ---- */

constexpr name_event ENDS[] = {NAME_EXITED, NAME_SUPERVISOR_GONE, NAME_NO_HELLO, NAME_FORGOTTEN};

TEST(AppsName, ReleasedWhenProgramExits)
{
	for (name_event e : ENDS) {
		app_name_claim_state f = {};

		EXPECT_EQ(NAME_ENDS, app_name_decide_keep_start_or_release(e, &f)) << e;
		f.wanted = f.waits = true;
		EXPECT_EQ(NAME_ENDS, app_name_decide_keep_start_or_release(e, &f))
			<< "a restart waits for this release";
	}
}

TEST(AppsName, KeptDuringMigration)
{
	for (name_event e : ENDS) {
		app_name_claim_state f = {};

		f.moves = true;
		EXPECT_EQ(NAME_STAYS, app_name_decide_keep_start_or_release(e, &f)) << e;
	}
}

TEST(AppsName, KeptByStartThatOwnsIt)
{
	app_name_claim_state f = {};

	f.wanted = f.has = true;
	EXPECT_EQ(NAME_STAYS, app_name_decide_keep_start_or_release(NAME_SUPERVISOR_GONE, &f));
	EXPECT_EQ(NAME_STAYS, app_name_decide_keep_start_or_release(NAME_NO_HELLO, &f));
	EXPECT_EQ(NAME_ENDS, app_name_decide_keep_start_or_release(NAME_EXITED, &f))
		<< "the start's own program exited";
}

TEST(AppsName, RestoreWaitsForSupervisor)
{
	app_name_claim_state f = {};

	f.restores = true;
	EXPECT_EQ(NAME_STAYS, app_name_decide_keep_start_or_release(NAME_NO_HELLO, &f));
	EXPECT_EQ(NAME_STAYS, app_name_decide_keep_start_or_release(NAME_GRANTED, &f));
	EXPECT_EQ(NAME_ENDS, app_name_decide_keep_start_or_release(NAME_SUPERVISOR_GONE, &f))
		<< "the application already had a supervisor";
}

TEST(AppsName, LateGrant)
{
	app_name_claim_state f = {};

	EXPECT_EQ(NAME_ENDS, app_name_decide_keep_start_or_release(NAME_GRANTED, &f))
		<< "no request waits for the name any more";
	f.wanted = true;
	EXPECT_EQ(NAME_STAYS, app_name_decide_keep_start_or_release(NAME_GRANTED, &f))
		<< "the answer to the claim is on its way";
	f.waits = true;
	EXPECT_EQ(NAME_STARTS, app_name_decide_keep_start_or_release(NAME_GRANTED, &f));
}

/* ---- a program that ran on another node ---- */

TEST(AppsElsewhere, FindsNodeThatTookOver)
{
	migration_record m = {};
	app_record v = {};

	m.src = SELF;
	m.dst = OTHER;
	v.node = SELF;
	EXPECT_EQ(0u, app_find_node_that_took_over(SELF, NULL, NULL));
	EXPECT_EQ(0u, app_find_node_that_took_over(SELF, NULL, &v));
	for (move_step step : {MOVE_PREPARED, MOVE_IMAGE_COMPLETE, MOVE_FLIPPED, MOVE_ABORTED}) {
		bool gone = step == MOVE_IMAGE_COMPLETE || step == MOVE_FLIPPED;

		m.step = step;
		EXPECT_EQ(gone ? OTHER : 0, app_find_node_that_took_over(SELF, &m, &v)) << step;
	}
	v.node = THIRD;
	EXPECT_EQ(THIRD, app_find_node_that_took_over(SELF, &m, &v))
		<< "the migration from this node was aborted";
	m.step = MOVE_FLIPPED;
	m.src = OTHER;
	EXPECT_EQ(THIRD, app_find_node_that_took_over(SELF, &m, &v)) << "a migration from another node";
	EXPECT_EQ(0u, app_find_node_that_took_over(0, &m, &v)) << "this node does not know its number";
}

TEST(AppsElsewhere, OnlySupervisorLeftBehindIsToldOfLoss)
{
	for (int k = SUPERVISOR_UNKNOWN; k <= SUPERVISOR_EXITED; k++) {
		bool told = k == SUPERVISOR_MOVED;

		EXPECT_EQ(told ? LOSS_ELSEWHERE : LOSS_UNREPORTED,
			  app_classify_remote_exit((supervisor_state)k, 0, false));
		EXPECT_EQ(told ? LOSS_ENDED : LOSS_UNREPORTED,
			  app_classify_remote_exit((supervisor_state)k, OTHER, true));
		EXPECT_EQ(told ? LOSS_DIED : LOSS_UNREPORTED,
			  app_classify_remote_exit((supervisor_state)k, OTHER, false));
	}
}

} // namespace
