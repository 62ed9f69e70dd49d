// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the rules for instances in a seeded model of a cluster. Each node decides on its own copy of the tables,
 * which lags. Writes are conditional, and are delayed or lost. Programs fail and migrate, nodes lose power, netd
 * restarts, and an operator changes the service.
 */
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

extern "C" {
#include "userland/netd/services/instance_rules.h"
}

namespace {

constexpr uint32_t NODES = 4;
constexpr unsigned int SLOTS = 3; /* instances, and thus application names */
constexpr uint64_t TICK_MS = 100;

struct Record {
	uint64_t version = 0; /* 0: absent */
	uint32_t owner = 0;
	service_instance_record value = {};
};

struct Tables {
	service_record service = {};
	uint64_t service_version = 0;
	Record records[SLOTS];
	uint32_t apps[SLOTS] = {}; /* the node that has the name */
};

struct Process {
	bool alive = false, ready = false, stopping = false;
	uint64_t generation = 0;
};

struct Slot {
	launch_state launch = LAUNCH_NONE;
	uint64_t launched = 0; /* the generation */
	bool writing = false;
	Process process;
};

struct Node {
	bool up = true, broken = false; /* broken: every start fails */
	size_t applied = 0;
	Slot slots[SLOTS];
	bool drained = false; /* its instances cannot be restarted */
};

struct Write {
	uint32_t from;
	unsigned int index;
	uint64_t expect;
	Record record;
	bool remove;
	uint64_t service_version = 0; /* if not 0, the write also replaces this version of the service */
};

class Cluster {
      public:
	std::vector<Tables> log{1};
	Node nodes[NODES + 1];
	uint32_t leader = 1;
	uint64_t now = 1000000, bad_generation = 0;
	unsigned int starts = 0;

	explicit Cluster(unsigned int seed) : random(seed)
	{
	}

	const Tables &tables() const
	{
		return log.back();
	}
	bool chance(unsigned int one_in)
	{
		return random() % one_in == 0;
	}
	uint32_t any_node()
	{
		return 1 + random() % NODES;
	}

	void command(service_goal goal, unsigned int instances, bool restart)
	{
		service_record &s = append().service;

		log.back().service_version = log.size();
		s.serial++;
		if (restart || (goal == SERVICE_RUN && s.goal != SERVICE_RUN))
			s.generation = s.serial;
		s.goal = goal;
		s.instances = instances;
	}

	void cut_power(uint32_t node)
	{
		Tables &t = append();

		nodes[node] = Node{false, nodes[node].broken, 0, {}};
		writes.erase(std::remove_if(writes.begin(), writes.end(),
					    [&](const Write &w) { return w.from == node; }),
			     writes.end());
		for (unsigned int i = 0; i < SLOTS; i++) {
			if (t.apps[i] == node)
				t.apps[i] = 0;
			if (t.records[i].owner != node)
				continue;
			if (!t.apps[i])
				service_instance_unassign_on_node_loss(&t.records[i].value, node);
			t.records[i].owner = t.apps[i];
			t.records[i].version = log.size();
		}
	}

	void boot(uint32_t node)
	{
		if (!nodes[node].up)
			nodes[node].applied = log.size() - 1;
		nodes[node].up = true;
	}

	void restart_netd(uint32_t node)
	{
		for (Slot &s : nodes[node].slots)
			s.launch = LAUNCH_NONE;
	}

	void crash(unsigned int i)
	{
		if (uint32_t node = tables().apps[i])
			end_process(node, i);
	}

	void migrate(unsigned int i, uint32_t to)
	{
		uint32_t from = tables().apps[i];

		if (!from || from == to || !nodes[to].up || nodes[from].slots[i].launch == LAUNCH_RUNS ||
		    nodes[to].slots[i].launch == LAUNCH_RUNS)
			return;
		std::swap(nodes[from].slots[i].process, nodes[to].slots[i].process);
		append().apps[i] = to;
		catch_up(from, log.size() - 1);
		catch_up(to, log.size() - 1);
	}

	void tick(bool lossy)
	{
		now += TICK_MS;
		for (size_t w = writes.size(); w-- > 0;)
			if (chance(2))
				commit(w, lossy && chance(10));
		for (uint32_t node = 1; node <= NODES; node++) {
			if (!nodes[node].up)
				continue;
			catch_up(node, std::min(log.size() - 1, nodes[node].applied + random() % 3));
			for (unsigned int i = 0; i < SLOTS; i++) {
				run_programs(node, i);
				decide(node, i);
			}
		}
	}

	void run(uint64_t ms)
	{
		for (uint64_t end = now + ms; now < end;)
			tick(false);
	}

	/* Counts the processes of one instance, or the ready ones of all. */
	unsigned int copies(unsigned int i) const
	{
		return std::count_if(nodes, nodes + NODES + 1,
				     [&](const Node &n) { return n.slots[i].process.alive; });
	}

	unsigned int serving(uint64_t generation = 0) const
	{
		unsigned int count = 0;

		for (const Node &n : nodes)
			for (const Slot &s : n.slots)
				count += s.process.ready && !s.process.stopping &&
					 (!generation || s.process.generation == generation);
		return count;
	}

      private:
	std::mt19937 random;
	std::vector<Write> writes;

	Tables &append()
	{
		log.push_back(log.back());
		return log.back();
	}

	/* As in netd, a change of the record ends what the node knows about the start. */
	void catch_up(uint32_t node, size_t to)
	{
		for (Node &n = nodes[node]; n.applied < to; n.applied++) {
			for (unsigned int i = 0; i < SLOTS; i++) {
				const Record &was = log[n.applied].records[i],
					     &is = log[n.applied + 1].records[i];

				if (was.version != is.version && n.slots[i].launch == LAUNCH_OVER)
					n.slots[i].launch = LAUNCH_NONE;
			}
		}
	}

	void commit(size_t at, bool lost)
	{
		Write w = writes[at];

		writes.erase(writes.begin() + at);
		nodes[w.from].slots[w.index].writing = false;
		if (lost)
			return;
		if (tables().records[w.index].version == w.expect &&
		    (!w.service_version || w.service_version == tables().service_version) &&
		    (!w.record.owner || nodes[w.record.owner].up)) {
			w.record.version = log.size() + 1;
			append().records[w.index] = w.remove ? Record{} : w.record;
			if (w.service_version)
				log.back().service_version = log.size();
		}
		catch_up(w.from, log.size() - 1);
	}

	void end_process(uint32_t node, unsigned int i)
	{
		nodes[node].slots[i].process = {};
		nodes[node].slots[i].launch = LAUNCH_OVER;
		append().apps[i] = 0;
		catch_up(node, log.size() - 1);
	}

	/* ssi-run starts the program only if it gets the name. */
	void run_programs(uint32_t node, unsigned int i)
	{
		Slot &s = nodes[node].slots[i];

		if (!chance(2))
			return;
		if (s.process.stopping || (s.process.alive && s.process.generation == bad_generation)) {
			end_process(node, i);
		} else if (s.process.alive) {
			s.process.ready = true;
			s.launch = s.launch == LAUNCH_RUNS ? LAUNCH_OVER : s.launch;
		} else if (s.launch == LAUNCH_RUNS && (tables().apps[i] || nodes[node].broken)) {
			s.launch = LAUNCH_OVER;
		} else if (s.launch == LAUNCH_RUNS) {
			s.process = {true, false, false, s.launched};
			starts++;
			append().apps[i] = node;
			catch_up(node, log.size() - 1);
		}
	}

	void submit(uint32_t node, unsigned int i, const Record &was, uint32_t owner,
		    const service_instance_record *v)
	{
		nodes[node].slots[i].writing = true;
		writes.push_back({node, i, was.version, {0, owner, v ? *v : service_instance_record{}}, !v});
	}

	void assign(uint32_t self, unsigned int i, const Tables &t, const Record &r)
	{
		service_instance_record v = r.value;
		uint32_t best = 0;

		for (uint32_t node = 1; node <= NODES; node++)
			if (nodes[node].up && (!best || v.failed_on & instance_failed_node_mask_bit(best)))
				best = node;
		instance_mark_assigned_to_node(&v, &t.service, best, now);
		submit(self, i, r, best, &v);
	}

	static enum instance_turn turn_of(const Tables &t, unsigned int i)
	{
		service_instance_status all[SLOTS] = {};

		for (unsigned int k = 0; k < SLOTS; k++) {
			all[k].value = t.records[k].version ? &t.records[k].value : nullptr;
			all[k].healthy = all[k].serves = t.apps[k] &&
							 t.records[k].value.state == INSTANCE_RUNNING;
		}
		const enum instance_turn turn =
			i < t.service.instances ? instance_decide_rolling_restart_turn(&t.service, all, i)
						: TURN_LATER;

		return turn == TURN_IF_STABLE ? TURN_NOW : turn;
	}

	void decide(uint32_t node, unsigned int i)
	{
		const Tables t = log[nodes[node].applied];
		Slot &s = nodes[node].slots[i];
		Record r = t.records[i];
		instance_decision_inputs f = {};
		instance_next_action step;

		if (s.writing)
			return;
		if (!r.version) {
			r.value.index = i;
			r.value.state = INSTANCE_UNPLACED;
			s.process.stopping |= s.process.alive; /* an orphan */
			if (node == leader && instance_should_be_running(&t.service, i))
				assign(node, i, t, r);
			return;
		}
		f.service = &t.service;
		f.instance = &r.value;
		f.self = node;
		f.owner = r.owner;
		f.leader = node == leader;
		f.now_ms = now;
		f.age_ms = now - r.value.since_ms;
		f.app_node = t.apps[i];
		f.launch = s.launch;
		f.ready = s.process.ready;
		f.usable = true;
		f.obstacle = nodes[node].drained ? "drained" : nullptr;
		f.trial = TRIAL_PASSED;
		f.turn = turn_of(t, i);
		instance_decide_next_action(&f, &step);
		if (step.action == ACT_REPLACE) {
			submit(node, i, r, step.owner, &step.next);
			writes.back().service_version = t.service_version;
		} else if (step.action == ACT_WRITE || step.action == ACT_FAIL || step.action == ACT_REMOVE) {
			submit(node, i, r, step.action == ACT_REMOVE ? 0 : step.owner,
			       step.action == ACT_REMOVE ? nullptr : &step.next);
		} else if (step.action == ACT_ASSIGN) {
			assign(node, i, t, r);
		} else if (step.action == ACT_LAUNCH) {
			s.launch = LAUNCH_RUNS;
			s.launched = t.service.generation;
		} else if (step.action == ACT_CANCEL) {
			s.launch = LAUNCH_OVER;
		} else if (step.action == ACT_STOP) {
			s.process.stopping |= s.process.alive;
		}
	}
};

void disturb(Cluster &c)
{
	if (c.chance(60))
		c.command(c.chance(4) ? SERVICE_STOP : SERVICE_RUN, 1 + c.any_node() % SLOTS, c.chance(2));
	if (c.chance(40))
		c.crash(c.any_node() % SLOTS);
	if (c.chance(20))
		c.migrate(c.any_node() % SLOTS, c.any_node());
	if (c.chance(50))
		c.cut_power(c.any_node());
	if (c.chance(15))
		c.boot(c.any_node());
	if (c.chance(50))
		c.restart_netd(c.any_node());
	if (c.chance(30))
		c.leader = c.any_node();
	if (c.chance(100))
		c.nodes[c.any_node()].broken ^= true;
}

TEST(ServiceModel, RecoversAfterAnyFaultsAndThenRests)
{
	for (unsigned int seed = 1; seed <= 150; seed++) {
		SCOPED_TRACE("seed " + std::to_string(seed));
		Cluster c(seed);

		c.command(SERVICE_RUN, SLOTS, true);
		for (int step = 0; step < 400; step++) {
			disturb(c);
			c.tick(true);
			for (unsigned int i = 0; i < SLOTS; i++)
				ASSERT_LE(c.copies(i), 1u);
		}
		for (uint32_t node = 1; node <= NODES; node++) {
			c.boot(node);
			c.nodes[node].broken = false;
		}
		c.run(2 * BACKOFF_MAX_MS);

		const service_record service = c.tables().service;
		const size_t entries = c.log.size();

		for (unsigned int i = 0; i < SLOTS; i++) {
			ASSERT_EQ(c.copies(i), instance_should_be_running(&service, i) ? 1u : 0u)
				<< "instance " << i;
			ASSERT_EQ(c.tables().records[i].owner, c.tables().apps[i]);
			ASSERT_EQ(c.tables().records[i].value.state, c.copies(i) ? INSTANCE_RUNNING : 0);
		}
		ASSERT_EQ(c.serving(service.generation),
			  service.goal == SERVICE_RUN ? service.instances : 0u);
		c.run(5000);
		ASSERT_EQ(c.log.size(), entries);
	}
}

TEST(ServiceModel, RollingRestartStopsOneInstanceAtATime)
{
	for (unsigned int seed = 1; seed <= 30; seed++) {
		for (bool works : {true, false}) {
			SCOPED_TRACE("seed " + std::to_string(seed));
			Cluster c(seed);

			c.command(SERVICE_RUN, SLOTS, true);
			c.run(10000);
			c.command(SERVICE_RUN, SLOTS, true);
			c.bad_generation = works ? 0 : c.tables().service.generation;
			for (int step = 0; step < 300; step++) {
				c.tick(true);
				ASSERT_GE(c.serving(), SLOTS - 1);
			}
			ASSERT_EQ(c.serving(c.tables().service.generation), works ? SLOTS : 0);
		}
	}
}

TEST(ServiceModel, AnInstanceThatIsPassedOverDoesNotStopTogetherWithAnother)
{
	for (unsigned int seed = 1; seed <= 200; seed++) {
		SCOPED_TRACE("seed " + std::to_string(seed));
		Cluster c(seed);

		c.command(SERVICE_RUN, SLOTS, true);
		c.run(10000);
		for (unsigned int i = 0; i < SLOTS; i++)
			c.migrate(i, i + 1);
		c.run(2000);
		c.command(SERVICE_RUN, SLOTS, true);
		for (int step = 0; step < 300; step++) {
			c.nodes[c.any_node()].drained = step < 100 && c.chance(2);
			c.tick(true);
			ASSERT_GE(c.serving(), SLOTS - 1);
		}
		ASSERT_EQ(c.serving(c.tables().service.generation), SLOTS);
	}
}

TEST(ServiceModel, LeavesNodesOnWhichTheServiceFails)
{
	Cluster c(1);

	c.nodes[1].broken = c.nodes[2].broken = c.nodes[3].broken = true;
	c.command(SERVICE_RUN, 1, true);
	c.run(10 * BACKOFF_MAX_MS);
	EXPECT_EQ(c.tables().apps[0], 4u);
	EXPECT_EQ(c.tables().records[0].value.restarts, 3u * FAILURES_PER_NODE);
}

TEST(ServiceModel, BackoffLimitsTheRateOfStartsUntilACommand)
{
	Cluster c(1);

	c.command(SERVICE_RUN, 1, true);
	c.bad_generation = c.tables().service.generation;
	c.run(10 * BACKOFF_MAX_MS);
	EXPECT_GE(c.starts, 10u);
	EXPECT_LE(c.starts, 17u);
	c.bad_generation = 0;
	c.command(SERVICE_RUN, 1, false);
	c.run(3000);
	EXPECT_EQ(c.serving(), 1u);
}

TEST(ServiceRules, TheBackoffIsLimited)
{
	service_instance_record v = {};

	v.failures = 4000000000;
	EXPECT_EQ(instance_restart_backoff_left_ms(&v, 0), (uint64_t)BACKOFF_MAX_MS);
	EXPECT_EQ(instance_restart_backoff_left_ms(&v, BACKOFF_MAX_MS), 0u);
}

} // namespace
