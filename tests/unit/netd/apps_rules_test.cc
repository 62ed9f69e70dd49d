// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the rules for application names: when a program may start under a name, when a standby waits for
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
		EXPECT_TRUE(app_name_usable(good)) << good;
	for (const char *bad : {"", ".", ".hidden", "-x", "a/b", "a b", "a@", "\xc3\xa4"})
		EXPECT_FALSE(app_name_usable(bad)) << bad;
	EXPECT_TRUE(app_name_usable(std::string(APP_NAME_MAX - 1, 'x').c_str()));
	EXPECT_FALSE(app_name_usable(std::string(APP_NAME_MAX, 'x').c_str()));
}

TEST(AppsStart, NodeEligibility)
{
	start_facts f = {};

	EXPECT_EQ(START_MAY, start_verdict(&f));
	f.pending = true;
	EXPECT_EQ(START_TWICE, start_verdict(&f));
	f.drained = true;
	EXPECT_EQ(START_ON_DRAINED, start_verdict(&f));
	f.standby = true;
	EXPECT_EQ(START_TWICE, start_verdict(&f));
	f.pending = false;
	EXPECT_EQ(START_MAY, start_verdict(&f)) << "a standby waits for `resume`";
	f.witness = true;
	EXPECT_EQ(START_ON_WITNESS, start_verdict(&f));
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
		int next = start_next(from, e);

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
			  start_has_name((start_state)s))
			<< s;
}

TEST(AppsStart, NameAlreadyClaimed)
{
	for (bool standby : {false, true}) {
		start_event not_yet = standby ? START_POSTPONED : START_REFUSED;
		start_claim c = {0, standby, false, false};

		EXPECT_EQ(START_GRANTED, start_answer(&c));
		c.status = -EEXIST;
		EXPECT_EQ(not_yet, start_answer(&c));
		c.ours = true;
		EXPECT_EQ(START_GRANTED, start_answer(&c))
			<< "this node holds the name from an abandoned request";
		c.supervised = true;
		EXPECT_EQ(standby ? START_POSTPONED : START_GRANTED, start_answer(&c))
			<< "the name belongs to a supervisor other than the standby's";
		c.status = -ETIMEDOUT;
		EXPECT_EQ(not_yet, start_answer(&c)) << "the table entry is not the reply to this claim";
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
	explicit Starts(bool standby)
	{
		todo.push_back({});
		while (!todo.empty()) {
			Moment m = todo.front();

			todo.pop_front();
			if (!seen.insert(m).second || m.state == START_ENDED)
				continue;
			if (!m.left)
				go(m, START_LEFT);
			answers(m, standby);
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

	void answers(const Moment &m, bool standby)
	{
		switch (m.state) {
		case START_WAITS:
			go(m, START_GRANTED);
			/* fall through */
		case START_AWAITS_HELLO:
			go(m, START_TRIES);
			if (standby)
				go(m, START_POSTPONED);
			break;
		case START_CLAIMS:
		case START_CLAIMS_AGAIN:
		case START_CLAIM_ABANDONED:
			go(m, START_GRANTED);
			go(m, standby ? START_POSTPONED : START_REFUSED);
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
		int next = start_next(m.state, e);

		ASSERT_GE(next, 0) << "event " << e << " in state " << m.state;
		m.state = (start_state)next;
		m.left |= e == START_LEFT;
		m.granted |= e == START_GRANTED;
		EXPECT_EQ(m.granted, start_has_name(m.state)) << "event " << e << ", state " << m.state;
		todo.push_back(m);
	}
};

TEST(AppsStart, AllOrdersOfRepliesAndDisconnects)
{
	for (bool standby : {false, true}) {
		Starts all(standby);

		EXPECT_TRUE(all.reaches(START_LAUNCHES, false));
		EXPECT_TRUE(all.reaches(START_RELEASES, true));
		EXPECT_FALSE(all.reaches(START_PREPARES, true)) << "the client has disconnected";
		EXPECT_EQ(standby, all.reaches(START_WAITS, false));
		EXPECT_NE(standby, all.reaches(START_ENDED, false))
			<< "only a client ends a standby that waits";
	}
}

/* ---- a name that this node owns ---- */

constexpr name_event ENDS[] = {NAME_EXITED, NAME_SUPERVISOR_GONE, NAME_NO_HELLO, NAME_FORGOTTEN};

TEST(AppsName, ReleasedWhenProgramExits)
{
	for (name_event e : ENDS) {
		name_facts f = {};

		EXPECT_EQ(NAME_ENDS, name_does(e, &f)) << e;
		f.wanted = f.waits = true;
		EXPECT_EQ(NAME_ENDS, name_does(e, &f)) << "a standby waits for this release";
	}
}

TEST(AppsName, KeptDuringMigration)
{
	for (name_event e : ENDS) {
		name_facts f = {};

		f.moves = true;
		EXPECT_EQ(NAME_STAYS, name_does(e, &f)) << e;
	}
}

TEST(AppsName, KeptByStandbyThatOwnsIt)
{
	name_facts f = {};

	f.wanted = f.has = true;
	EXPECT_EQ(NAME_STAYS, name_does(NAME_SUPERVISOR_GONE, &f));
	EXPECT_EQ(NAME_STAYS, name_does(NAME_NO_HELLO, &f));
	EXPECT_EQ(NAME_ENDS, name_does(NAME_EXITED, &f)) << "the standby's own program exited";
}

TEST(AppsName, RestoreWaitsForSupervisor)
{
	name_facts f = {};

	f.restarts = true;
	EXPECT_EQ(NAME_STAYS, name_does(NAME_NO_HELLO, &f));
	EXPECT_EQ(NAME_STAYS, name_does(NAME_GRANTED, &f));
	EXPECT_EQ(NAME_ENDS, name_does(NAME_SUPERVISOR_GONE, &f))
		<< "the application already had a supervisor";
}

TEST(AppsName, LateGrant)
{
	name_facts f = {};

	EXPECT_EQ(NAME_ENDS, name_does(NAME_GRANTED, &f)) << "no request waits for the name any more";
	f.wanted = true;
	EXPECT_EQ(NAME_STAYS, name_does(NAME_GRANTED, &f)) << "the answer to the claim is on its way";
	f.waits = true;
	EXPECT_EQ(NAME_STARTS, name_does(NAME_GRANTED, &f));
}

/* ---- a program that ran on another node ---- */

TEST(AppsElsewhere, FindsNodeThatTookOver)
{
	migration_record m = {};
	app_record v = {};

	m.src = SELF;
	m.dst = OTHER;
	v.node = SELF;
	EXPECT_EQ(0u, name_taken_by(SELF, NULL, NULL));
	EXPECT_EQ(0u, name_taken_by(SELF, NULL, &v));
	for (move_step step : {MOVE_PREPARED, MOVE_IMAGE_COMPLETE, MOVE_FLIPPED, MOVE_ABORTED}) {
		bool gone = step == MOVE_IMAGE_COMPLETE || step == MOVE_FLIPPED;

		m.step = step;
		EXPECT_EQ(gone ? OTHER : 0, name_taken_by(SELF, &m, &v)) << step;
	}
	v.node = THIRD;
	EXPECT_EQ(THIRD, name_taken_by(SELF, &m, &v)) << "the migration from this node was aborted";
	m.step = MOVE_FLIPPED;
	m.src = OTHER;
	EXPECT_EQ(THIRD, name_taken_by(SELF, &m, &v)) << "a migration from another node";
	EXPECT_EQ(0u, name_taken_by(0, &m, &v)) << "this node does not know its number";
}

TEST(AppsElsewhere, OnlySupervisorLeftBehindIsToldOfLoss)
{
	for (int k = SUPERVISOR_UNKNOWN; k <= SUPERVISOR_EXITED; k++) {
		bool told = k == SUPERVISOR_MOVED;

		EXPECT_EQ(told ? LOSS_ELSEWHERE : LOSS_UNREPORTED, name_loss((supervisor_state)k, 0, false));
		EXPECT_EQ(told ? LOSS_ENDED : LOSS_UNREPORTED, name_loss((supervisor_state)k, OTHER, true));
		EXPECT_EQ(told ? LOSS_DIED : LOSS_UNREPORTED, name_loss((supervisor_state)k, OTHER, false));
	}
}

} // namespace
