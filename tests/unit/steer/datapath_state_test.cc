// SPDX-License-Identifier: GPL-2.0
/*
 * Tests the load state machine of the data path: its valid transitions, and every order of load and unload
 * requests while worker threads are loading or unloading.
 */
#include <gtest/gtest.h>

#include <deque>
#include <set>
#include <string>
#include <tuple>

extern "C" {
#include "userland/netd/datapath/datapath_state.h"
}

namespace {

constexpr datapath_event EVENTS[] = {DATAPATH_WANTED,	   DATAPATH_LOAD_DONE, DATAPATH_FAILED,
				     DATAPATH_HOOKED,	   DATAPATH_UNHOOKED,  DATAPATH_UNWANTED,
				     DATAPATH_UNLOAD_DONE, DATAPATH_STOP};

/*
 * Returns one letter per event in EVENTS for the state that follows `from`; '-' marks an invalid
 * transition.
 */
std::string ways(datapath_state from)
{
	const char *const names = "olLAerSE"; /* One letter per datapath_state, in enum order. */
	std::string text;

	for (datapath_event e : EVENTS) {
		int next = datapath_state_next(from, e);

		text += next < 0 ? '-' : names[next];
	}
	return text;
}

TEST(DatapathState, ValidTransitions)
{
	EXPECT_EQ(ways(DATAPATH_OUT), "l----e-S") << "an earlier netd may have left something";
	EXPECT_EQ(ways(DATAPATH_LOADING), "lLo--e-S");
	EXPECT_EQ(ways(DATAPATH_LOADED), "L--A-e-S");
	EXPECT_EQ(ways(DATAPATH_ATTACHED), "A---Le-S");
	EXPECT_EQ(ways(DATAPATH_UNLOADING), "r----eoE");
	EXPECT_EQ(ways(DATAPATH_RELOADING), "r----eoE");
	EXPECT_EQ(ways(DATAPATH_STOPPED), "S-------");
	EXPECT_EQ(ways(DATAPATH_STOPPED_UNLOADING), "E-----S-");
}

TEST(DatapathState, TransientAndStoppedStates)
{
	for (int s = DATAPATH_OUT; s <= DATAPATH_STOPPED_UNLOADING; s++) {
		datapath_state state = (datapath_state)s;

		EXPECT_EQ(s == DATAPATH_LOADING || s == DATAPATH_UNLOADING || s == DATAPATH_RELOADING,
			  datapath_state_busy(state));
		EXPECT_EQ(s == DATAPATH_STOPPED || s == DATAPATH_STOPPED_UNLOADING,
			  datapath_state_stopped(state));
	}
}

/* One state of the model: the kernel, the worker thread and the latest request. */
struct Moment {
	datapath_state state = DATAPATH_OUT;
	enum { IDLE, LOADING, UNLOADING } worker = IDLE;
	bool pinned = true; /* Programs of this or an earlier netd are in the kernel. */
	bool ours = false;  /* This netd has its own programs loaded. */
	bool wanted = false, unwanted = false;

	auto all() const
	{
		return std::tie(state, worker, pinned, ours, wanted, unwanted);
	}
	bool operator<(const Moment &o) const
	{
		return all() < o.all();
	}
};

class Netd {
      public:
	Netd()
	{
		todo.push_back({});
		while (!todo.empty() && !::testing::Test::HasFailure()) {
			Moment m = todo.front();

			todo.pop_front();
			if (!seen.insert(m).second)
				continue;
			check(m);
			asks(m);
			works(m);
		}
	}

	std::set<Moment> seen;

      private:
	std::deque<Moment> todo;

	static Moment step(Moment m, datapath_event e)
	{
		int next = datapath_state_next(m.state, e);

		EXPECT_GE(next, 0) << "event " << e << " in state " << m.state;
		m.state = (datapath_state)next;
		return m;
	}

	/* Models datapath_load_bpf(). */
	static Moment load(Moment m)
	{
		if (m.state == DATAPATH_OUT) {
			EXPECT_EQ(Moment::IDLE, m.worker) << "a worker is already running";
			m.worker = Moment::LOADING;
		}
		return step(m, DATAPATH_WANTED);
	}

	/* Models datapath_unload_bpf(). */
	static Moment unload(Moment m)
	{
		EXPECT_EQ(Moment::IDLE, m.worker) << "a worker is already running";
		m.worker = Moment::UNLOADING;
		m.ours = false;
		return m;
	}

	/* Queues the states that each possible request from netd leads to. */
	void asks(const Moment &m)
	{
		Moment next = load(m);

		if (datapath_state_stopped(m.state))
			return;
		next.wanted = true;
		next.unwanted = false;
		todo.push_back(next);
		next = step(m, DATAPATH_UNWANTED); // datapath_remove_from_kernel()
		if (!datapath_state_busy(m.state))
			next = unload(next);
		next.wanted = false;
		next.unwanted = true;
		todo.push_back(next);
		next = step(m, DATAPATH_STOP);
		next.ours = false;
		todo.push_back(next);
		if (m.state == DATAPATH_LOADED)
			todo.push_back(step(m, DATAPATH_HOOKED));
		if (m.state == DATAPATH_ATTACHED)
			todo.push_back(step(m, DATAPATH_UNHOOKED));
	}

	/* Models the completion of a worker thread: load_done() and unload_done(). */
	void works(Moment m)
	{
		bool loaded = m.worker == Moment::LOADING;

		if (m.worker == Moment::IDLE)
			return;
		m.worker = Moment::IDLE;
		if (loaded && m.state == DATAPATH_LOADING) {
			Moment failed = step(m, DATAPATH_FAILED);

			failed.wanted = false; /* A timer retries the load. */
			todo.push_back(failed);
			m = step(m, DATAPATH_LOAD_DONE);
			m.pinned = m.ours = true;
		} else if (loaded) {
			m.pinned = true;
			if (m.state != DATAPATH_STOPPED)
				m = unload(m);
		} else {
			bool again = m.state == DATAPATH_RELOADING;

			m.pinned = false;
			m = step(m, DATAPATH_UNLOAD_DONE);
			if (again)
				m = load(m);
		}
		todo.push_back(m);
	}

	static void check(const Moment &m)
	{
		bool loaded = m.state == DATAPATH_LOADED || m.state == DATAPATH_ATTACHED;

		EXPECT_EQ(loaded, m.ours) << "state " << m.state;
		if (m.worker != Moment::IDLE)
			return;
		EXPECT_FALSE(datapath_state_busy(m.state)) << "no worker is running";
		EXPECT_NE(DATAPATH_STOPPED_UNLOADING, m.state) << "no worker is running";
		EXPECT_FALSE(m.unwanted && m.pinned) << "state " << m.state;
		EXPECT_TRUE(!m.wanted || loaded || datapath_state_stopped(m.state)) << "state " << m.state;
	}
};

TEST(DatapathState, LatestRequestWins)
{
	Netd all;

	EXPECT_GT(all.seen.size(), 20u);
}

} // namespace
