// SPDX-License-Identifier: GPL-2.0
/*
 * Model-checks the decisions of the source and target node of a migration in every order of record updates,
 * failures and netd restarts. In each order, the two copies must never both run, and the source copy may be
 * discarded only after the target copy has run.
 */
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <string>
#include <tuple>

extern "C" {
#include "userland/netd/migration/state_machine.h"
}

namespace {

enum Program { NONE, STANDS, RUNS, ENDED };

/*
 * One state of a migration: the facts, and each node's view of them. Initially the program is frozen on the
 * source node and the final images are in transit.
 */
struct Moment {
	enum move_step record = MOVE_PREPARED;
	enum source_state source = SOURCE_MOVES;
	enum move_copy copy = COPY_AWAITED;
	Program here = STANDS;
	enum target_state target = TARGET_RECEIVES;
	enum move_step seen = MOVE_PREPARED; /* the record as last seen by the target node */
	Program there = NONE;
	bool token = false, withdrawn = false; /* the two names of the resume token file (restored_copy.c) */
	bool ran = false;		       /* The copy on the target node has run. */
	int restarts = 0;		       /* netd restarts on either node */

	auto all() const
	{
		return std::tie(record, source, copy, here, target, seen, there, token, withdrawn, ran,
				restarts);
	}
	bool operator<(const Moment &o) const
	{
		return all() < o.all();
	}
};

class Moves {
      public:
	explicit Moves(int restarts) : max_restarts(restarts)
	{
		next(Moment{}, "the images are on their way");
		while (!todo.empty() && !::testing::Test::HasFailure()) {
			Moment m = todo.front();

			todo.pop_front();
			source(m);
			target(m);
			world(m);
		}
	}

	size_t moments() const
	{
		return from.size();
	}
	/* Returns true if some path ends with the source and target copies in these states. */
	bool ends(Program here, Program there) const
	{
		for (const auto &i : from)
			if (i.first.source == SOURCE_ENDED && i.first.here == here && i.first.there == there)
				return true;
		return false;
	}

      private:
	int max_restarts;
	std::deque<Moment> todo;
	std::map<Moment, std::pair<Moment, std::string>> from;

	std::string way(Moment m) const
	{
		std::string text;

		for (auto i = from.find(m); i != from.end(); i = from.find(i->second.first)) {
			text = "\n  " + i->second.second + text;
			if (!(i->second.first < i->first) && !(i->first < i->second.first))
				break;
		}
		return text;
	}

	void next(const Moment &m, const char *what, const Moment *before = nullptr)
	{
		if (!from.emplace(m, std::make_pair(before ? *before : m, what)).second)
			return;
		todo.push_back(m);
		EXPECT_FALSE(m.here == RUNS && (m.there == RUNS || m.ran)) << "two copies:" << way(m);
		EXPECT_FALSE(m.here == ENDED && !m.ran) << "no copy:" << way(m);
	}

	void become(Moment &m, enum source_state s)
	{
		EXPECT_TRUE(move_source_transition_is_valid(m.source, s))
			<< m.source << " to " << s << way(m);
		m.source = s;
	}
	void become(Moment &m, enum target_state s)
	{
		EXPECT_TRUE(move_target_transition_is_valid(m.target, s))
			<< m.target << " to " << s << way(m);
		m.target = s;
	}

	void source(const Moment &was)
	{
		Moment m = was;

		if (was.source == SOURCE_ENDED)
			return;
		switch (move_source_decide_action(was.record, was.copy)) {
		case SOURCE_CONTINUES:
		case SOURCE_TAKES_BACK: /* possible at any time, by timeout or cancellation */
			if (m.source == SOURCE_MOVES)
				become(m, SOURCE_ABORTS);
			next(m, "the source aborts", &was);
			m.record = MOVE_ABORTED;
			next(m, "the source's abort is committed", &was);
			break;
		case SOURCE_THAWS:
			if (m.source != SOURCE_STAYS)
				become(m, SOURCE_STAYS);
			m.here = RUNS;
			next(m, "the source lets it run on", &was);
			become(m, SOURCE_ENDED);
			next(m, "the source is done", &was);
			break;
		case SOURCE_ASKS:
			m.copy = COPY_AWAITED;
			next(m, "the source asks again", &was);
			break;
		case SOURCE_RELEASES:
			become(m, SOURCE_DISCARDS);
			m.here = ENDED;
			become(m, SOURCE_ENDED);
			next(m, "the source ends its copy", &was);
			break;
		case SOURCE_WAITS:
			break;
		}
	}

	/* Models move_copy_fail(). */
	void give_up(Moment &m)
	{
		if (m.target == TARGET_HAS_TOKEN && (m.token || m.withdrawn)) {
			m.token = false;
			m.withdrawn = true;
			become(m, TARGET_SUSPENDED);
		}
		become(m, move_target_state_after_abandon(m.target));
		if (m.there != NONE)
			m.there = ENDED;
	}

	void target(const Moment &was)
	{
		Moment m = was;

		if (was.record == MOVE_FLIPPED && was.seen != MOVE_FLIPPED) {
			m.seen = MOVE_FLIPPED;
			next(m, "the target hears of the flip", &was);
		} else if (was.record == MOVE_PREPARED && was.target >= TARGET_RESTORES &&
			   move_target_state_expects_app_to_run(was.target)) {
			m.record = m.seen = MOVE_IMAGE_COMPLETE;
			next(m, "the record says that the image is complete", &was);
		}
		m = was;
		if (was.record == MOVE_ABORTED && was.seen != MOVE_FLIPPED &&
		    move_target_state_expects_app_to_run(was.target)) {
			give_up(m);
			next(m, "the target hears of the abort", &was);
			m = was;
		}
		switch (move_target_decide_action(was.target, was.seen)) {
		case TARGET_FLIPS:
			if (was.record == MOVE_IMAGE_COMPLETE)
				m.record = MOVE_FLIPPED;
			next(m, "the flip is committed", &was);
			break;
		case TARGET_RUNS:
			become(m, TARGET_HAS_TOKEN);
			next(m, "the target lets it run", &was);
			break;
		case TARGET_WAITS:
			break;
		}
		m = was;
		/* The target's supervisor times out, or reports that the copy has died. */
		if (move_target_state_expects_app_to_run(was.target) &&
		    !(was.target == TARGET_HAS_TOKEN && was.there == RUNS)) {
			give_up(m);
			next(m, "the target gives it up", &was);
		}
	}

	void world(const Moment &was)
	{
		Moment m = was;

		if (was.target == TARGET_RECEIVES) {
			become(m, TARGET_RESTORES);
			next(m, "the images are there", &was);
		} else if (was.target == TARGET_RESTORES) {
			become(m, TARGET_SUSPENDED);
			m.there = STANDS;
			m.token = true;
			next(m, "it is restored", &was);
		} else if (was.target == TARGET_HAS_TOKEN && was.token && was.there == STANDS) {
			m.token = false;
			m.there = RUNS;
			m.ran = true;
			next(m, "it runs there", &was);
		} else if (was.target == TARGET_UNDOES) {
			become(m, was.record == MOVE_ABORTED ? TARGET_ENDED : TARGET_RETURNED);
			next(m, "the copy there is gone, and has not run", &was);
		} else if (was.target == TARGET_DISCARDS || was.target == TARGET_LOSES) {
			become(m, TARGET_ENDED);
			next(m, "the copy there is gone", &was);
		}
		m = was;
		if (was.there == STANDS || was.there == RUNS) {
			m.there = ENDED;
			next(m, "the copy there is killed", &was);
			m = was;
		}
		if (was.copy == COPY_AWAITED && was.source != SOURCE_ENDED) {
			answer(was);
			m.copy = COPY_NO_REPLY;
			next(m, "the target does not answer", &was);
		}
		m = was;
		if (was.restarts < max_restarts && was.target != TARGET_ENDED) {
			m.restarts++;
			restart(m, was.there == ENDED ? SUPERVISOR_UNKNOWN : supervisor(was));
			next(m, "the target's netd is restarted", &was);
			m = was;
			m.restarts++;
			restart(m, supervisor(was));
			next(m, "the target's netd is restarted, its supervisor waits", &was);
		}
		m = was;
		if (was.restarts < max_restarts && was.source != SOURCE_ENDED) {
			m.restarts++;
			m.source = SOURCE_MOVES;
			m.copy = COPY_NO_REPLY;
			next(m, "the source's netd is restarted", &was);
		}
	}

	/* Models the target's reply to the source node, which polls until it knows the state of the copy. */
	void answer(const Moment &was)
	{
		Moment m = was;

		if (was.target == TARGET_RETURNED) {
			m.copy = COPY_RETURNED;
			next(m, "the target says that it has none", &was);
		} else if (was.target == TARGET_HAS_TOKEN && was.there == RUNS) {
			become(m, TARGET_ENDED);
			m.copy = COPY_REPORTED;
			next(m, "the target says that it runs", &was);
		} else if (was.target == TARGET_ENDED) {
			m.copy = COPY_REPORTED;
			next(m, "the target knows of no such move", &was);
		}
	}

	/*
	 * Returns the state of a supervisor that outlives the copy. This is the case when an application
	 * migrates back to the node that started it.
	 */
	static enum supervisor_state supervisor(const Moment &m)
	{
		switch (m.there) {
		case NONE:
			return SUPERVISOR_WAITING;
		case STANDS:
			return SUPERVISOR_RESTORED;
		case RUNS:
			return SUPERVISOR_RUNNING;
		case ENDED:
			break;
		}
		return m.ran ? SUPERVISOR_EXITED : SUPERVISOR_MOVED;
	}

	/* Models move_target_reconcile_with_record(). */
	void restart(Moment &m, enum supervisor_state k)
	{
		m.target = move_target_state_after_netd_restart(k, m.record);
		m.seen = m.record;
		if (k == SUPERVISOR_RUNNING)
			become(m, TARGET_ENDED);
		else if (k != SUPERVISOR_RESTORED || m.record != MOVE_FLIPPED)
			give_up(m);
	}
};

TEST(MoveDecide, OneCopyInEveryOrder)
{
	Moves moves(0);

	EXPECT_GT(moves.moments(), 50u);
	EXPECT_TRUE(moves.ends(ENDED, RUNS));
	EXPECT_TRUE(moves.ends(RUNS, NONE));
	EXPECT_TRUE(moves.ends(RUNS, ENDED));
}

TEST(MoveDecide, OneCopyAcrossNetdRestarts)
{
	Moves moves(2);

	EXPECT_GT(moves.moments(), 100u);
}

} // namespace
