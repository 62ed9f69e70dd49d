// SPDX-License-Identifier: GPL-2.0
// Tests the placement rules and the planner, with fixed cases and with seeded simulations.
#include <gtest/gtest.h>
#include <jansson.h>

#include <map>
#include <random>
#include <string>
#include <vector>

extern "C" {
#include "userland/netd/placement/planner/plan.h"
}

namespace {

constexpr double GIB = 1 << 30;
using Node = struct placement_node;
using App = struct placement_app;

app_rules rules_of(const char *text)
{
	app_rules r = {};
	json_t *json = json_loads(text, 0, nullptr);

	r.move = RULE_MOVE_AUTO;
	EXPECT_TRUE(json) << text;
	EXPECT_STREQ(app_rules_parse(json, &r), nullptr) << text;
	json_decref(json);
	return r;
}

// A snapshot whose nodes are n1, n2 and so on, with 16 GiB each.
struct Cluster {
	std::vector<Node> nodes;
	std::vector<App> apps;
	placement_snapshot p = {};

	explicit Cluster(const std::vector<unsigned int> &cpus) : nodes(cpus.size())
	{
		for (size_t i = 0; i < cpus.size(); i++) {
			snprintf(nodes[i].name, sizeof(nodes[i].name), "n%zu", i + 1);
			nodes[i].number = i + 1;
			nodes[i].cpus = cpus[i];
			nodes[i].memory_total = 16 * GIB;
		}
	}

	// A `node` of 0 adds an application that has not started.
	void add(const std::string &name, int node, double cpu, double gib, const app_rules &rules)
	{
		App a = {};

		snprintf(a.name, sizeof(a.name), "%s", name.c_str());
		a.rules = rules;
		a.cpu = cpu;
		a.memory = gib * GIB;
		if (node) {
			a.node = &nodes[node - 1];
			a.node->cpu += cpu;
			a.node->memory += a.memory;
			a.node->apps++;
			a.node->reserved_cpus += rules.cpus;
			a.node->reserved_memory += rules.memory;
		}
		apps.push_back(a);
	}

	void add(const std::string &name, int node, double cpu, double gib = 0.1, const char *rules = "{}")
	{
		add(name, node, cpu, gib, rules_of(rules));
	}

	placement_snapshot *index()
	{
		if (p.nodes)
			return &p;
		p.nodes = nodes.data();
		p.n_nodes = nodes.size();
		p.apps = apps.data();
		p.n_apps = apps.size();
		p.cpu_high = p.memory_high = 85;
		placement_sort_and_group_apps(&p);
		return &p;
	}

	App *app(const char *name)
	{
		return placement_find_app(index(), name);
	}

	// Returns all migrations for a sustained load, such as "a>n2 b>n3".
	std::string balance()
	{
		std::string moves;
		placement_move m;

		for (Node &n : nodes)
			n.hot = PLAN_SUSTAINED;
		for (; placement_next_balancing_move(index(), &m); placement_account_for_move(&m))
			moves += (moves.empty() ? "" : " ") + std::string(m.app->name) + ">" + m.to->name;
		return moves;
	}

	std::string choose(const char *name, rules_occasion occasion)
	{
		Node *to;
		plan_outcome outcome = placement_compute_best_node(index(), app(name), occasion, &to);

		return outcome == PLAN_FOUND ? to->name : outcome == PLAN_FULL ? "full" : "never";
	}

	// Drains the partners in the given order, and returns their targets. `settled` counts further partners.
	std::string drain_together(const std::vector<const char *> &names,
				   std::vector<unsigned int> settled = {})
	{
		std::vector<App *> movers;
		std::string targets;

		settled.resize(nodes.size());
		for (const char *name : names)
			movers.push_back(app(name));
		for (size_t i = 0; i < movers.size(); i++) {
			placement_move m = {.app = movers[i], .to = nullptr, .reason = ""};

			placement_keep_together(&p, &movers[i], movers.size() - i, settled.data());
			EXPECT_EQ(placement_compute_best_node(&p, m.app, RULES_DRAIN, &m.to), PLAN_FOUND);
			placement_account_for_move(&m);
			settled[m.to - nodes.data()]++;
			targets += (i ? " " : "") + std::string(m.to->name);
			for (Node &n : nodes)
				n.closed = false;
		}
		return targets;
	}
};

TEST(Partners, GoWhereTheRulesAdmitThemAll)
{
	Cluster c({4, 4, 4, 4});

	c.add("a", 1, 0);
	c.add("b", 1, 0, 0.1, R"({"nodes":"n1,n3,n4"})");
	c.add("c", 1, 0, 0.1, R"({"nodes":"n1,n2,n4"})");
	EXPECT_EQ(c.drain_together({"a", "b", "c"}), "n4 n4 n4");
}

TEST(Partners, GoWhereThereIsRoomForAll)
{
	Cluster c({4, 2, 8});

	c.add("a", 1, 1);
	c.add("b", 1, 1);
	c.add("other", 3, 0);
	EXPECT_EQ(c.drain_together({"a", "b"}), "n3 n3");
}

TEST(Partners, SeparateInsteadOfOverloadingANodeOrBreakingApart)
{
	Cluster heavy({4, 2, 2}), rivals({4, 4, 4}), busy({4, 2, 2});

	for (const char *name : {"a", "b"}) {
		heavy.add(name, 1, 1);
		rivals.add(name, 1, 0, 0.1, R"({"apart":"g"})");
		busy.add(name, 1, 2);
	}
	EXPECT_EQ(heavy.drain_together({"a", "b"}), "n2 n3");
	EXPECT_EQ(rivals.drain_together({"a", "b"}), "n2 n3");
	EXPECT_EQ(busy.drain_together({"a", "b"}), "n2 n3");
}

TEST(Partners, FollowThoseThatHaveLeft)
{
	Cluster c({4, 4, 4});

	c.add("a", 1, 0);
	c.add("b", 3, 0);
	EXPECT_EQ(c.drain_together({"a"}, {0, 0, 1}), "n3");
}

TEST(Rules, EveryRuleOnEveryOccasion)
{
	const rules_verdict Y = RULES_ALLOW, N = RULES_NO_MOVE, O = RULES_OTHER_NODES, A = RULES_NOT_APART;
	const struct {
		const char *rules;
		rules_verdict on[5]; // start, migrate, drain, balance, checkpoint
	} cases[] = {
		{R"({})", {Y, Y, Y, Y, Y}},
		{R"({"move":"manual"})", {Y, Y, Y, RULES_ONLY_MANUAL, Y}},
		{R"({"move":"never"})", {Y, N, N, N, Y}},
		{R"({"checkpoint":"no"})", {Y, Y, Y, Y, RULES_NO_CHECKPOINT}},
		{R"({"nodes":"n11,n1"})", {Y, Y, Y, Y, Y}},
		{R"({"nodes":"n11,an1,n"})", {O, O, O, O, Y}},
		{R"({"apart":"g"})", {A, A, A, A, Y}},
		{R"({"apart":"g","nodes":"n2"})", {O, O, O, O, Y}},
	};

	for (const auto &c : cases) {
		app_rules r = rules_of(c.rules);

		for (int i = RULES_START; i <= RULES_CHECKPOINT; i++)
			EXPECT_EQ(app_rules_check(&r, rules_occasion(i), "n1", true), c.on[i])
				<< c.rules << i;
	}
}

TEST(Rules, InvalidInputChangesNothing)
{
	const std::string longest = std::string(R"({"apart":")") + std::string(64, 'g') + "\"}";

	for (const char *text :
	     {R"({"move":"often"})", R"({"move":1})", R"({"checkpoint":""})", R"({"nodes":"a,"})",
	      R"({"nodes":",a"})", R"({"nodes":"a b"})", R"({"move":"never","apart":"a,b"})",
	      R"({"apart":"-a"})", R"({"cpus":-1})", R"({"memory":"1G"})", longest.c_str()}) {
		json_t *json = json_loads(text, 0, nullptr);
		app_rules r = {};

		EXPECT_NE(app_rules_parse(json, &r), nullptr) << text;
		EXPECT_EQ(r.move, RULE_MOVE_UNSET);
		json_decref(json);
	}
}

TEST(Choose, PrefersRoomToFewApplications)
{
	Cluster c({4, 4, 4});

	c.add("a", 1, 1);
	c.add("hog", 2, 2.5);
	c.add("x", 3, 0.8);
	c.add("y", 3, 0.8);
	EXPECT_EQ(c.choose("a", RULES_DRAIN), "n3");
	c.nodes[2].closed = true;
	EXPECT_EQ(c.choose("a", RULES_DRAIN), "n2");
}

TEST(Choose, MigratesOnlyWithinAPlatform)
{
	Cluster c({4, 4, 4});

	c.nodes[0].platform = c.nodes[2].platform = "amd64 with 4 KiB pages";
	c.nodes[1].platform = "arm64 with 4 KiB pages";
	c.add("a", 1, 2);
	c.add("b", 1, 2);
	c.add("hog", 3, 2.5);
	EXPECT_EQ(c.choose("a", RULES_START), "n2");
	EXPECT_EQ(c.choose("a", RULES_DRAIN), "n3");
	EXPECT_EQ(c.choose("a", RULES_MIGRATE), "n3");
	EXPECT_EQ(c.balance(), "");
	c.nodes[2].closed = true;
	EXPECT_NE(c.choose("a", RULES_DRAIN), "n2");
}

TEST(Choose, CountsApplicationsIfLoadsAreSimilar)
{
	Cluster c({2, 2, 2});

	c.add("a", 1, 0);
	c.add("b", 2, 0);
	c.nodes[2].cpu = 1;
	EXPECT_EQ(c.choose("a", RULES_DRAIN), "n3");
	c.nodes[2].sample = PLAN_SILENT;
	EXPECT_EQ(c.choose("a", RULES_DRAIN), "n2");
}

TEST(Choose, OnlyADrainBreaksApartAndOnlyAsALastResort)
{
	Cluster c({4, 4, 4});

	c.add("a", 1, 1, 1, R"({"apart":"g"})");
	c.add("b", 2, 0, 1, R"({"apart":"g"})");
	c.add("hog", 3, 8);
	EXPECT_EQ(c.choose("a", RULES_DRAIN), "n3");
	c.nodes[2].closed = true;
	EXPECT_EQ(c.choose("a", RULES_DRAIN), "n2");
	EXPECT_EQ(c.choose("a", RULES_MIGRATE), "full");
}

TEST(Choose, JobsWaitOrFail)
{
	Cluster c({2, 4});

	c.add("runs", 2, 0, 0, R"({"job":true,"cpus":2})");
	c.add("two", 0, 0, 0, R"({"job":true,"cpus":2})");
	c.add("three", 0, 0, 0, R"({"job":true,"cpus":3})");
	c.add("five", 0, 0, 0, R"({"job":true,"cpus":5})");
	EXPECT_EQ(c.choose("two", RULES_START), "n1");
	EXPECT_EQ(c.choose("three", RULES_START), "full");
	EXPECT_EQ(c.choose("five", RULES_START), "never");
}

TEST(Balance, SeparatesCompetitorsButLeavesAnOversizedApplication)
{
	Cluster two({1, 1}), one({1, 1});

	two.add("a", 1, 1);
	two.add("b", 1, 1);
	EXPECT_EQ(two.balance(), "a>n2");
	one.add("a", 1, 2);
	one.add("tiny", 1, 0.01);
	EXPECT_EQ(one.balance(), "");
	EXPECT_STREQ(placement_why_app_stays_on_node(&one.p, one.app("a")),
		     "no permitted node has room for it");
	EXPECT_STREQ(placement_why_app_stays_on_node(&one.p, one.app("tiny")),
		     "it causes too little of its node's load");
}

TEST(Balance, RelievesMemoryIfTheTargetCanHoldTheImages)
{
	Cluster c({4, 4});

	c.add("large", 1, 0, 9);
	c.add("small", 1, 0, 5);
	EXPECT_EQ(c.balance(), "small>n2");
}

TEST(Balance, TriesAnotherTargetAfterARefusal)
{
	Cluster c({1, 1, 1});
	placement_move m;

	c.add("a", 1, 0.5);
	c.add("b", 1, 0.5, 0.1, R"({"move":"manual"})");
	c.nodes[0].hot = PLAN_SUSTAINED;
	ASSERT_TRUE(placement_next_balancing_move(c.index(), &m));
	placement_mark_move_target_refused(&m);
	EXPECT_EQ(c.balance(), "a>n3");
}

TEST(Balance, RepairsRules)
{
	Cluster c({4, 4, 4});

	c.add("a", 1, 0, 1, R"({"apart":"g"})");
	c.add("b", 1, 0, 1, R"({"apart":"g"})");
	c.add("c", 1, 0, 1, R"({"nodes":"n2"})");
	EXPECT_EQ(c.balance(), "a>n2 c>n2");
}

TEST(Balance, ReunitesPeersOnceIfThereIsRoom)
{
	for (double cpu : {1.0, 2.0}) {
		Cluster c({4, 4});

		c.add("a", 1, cpu);
		c.add("b", 2, cpu);
		c.app("a")->peer = c.app("b");
		c.app("b")->peer = c.app("a");
		EXPECT_EQ(c.balance(), cpu < 2 ? "a>n2" : "");
	}
}

// A random cluster that is observed in rounds. There is no rest period, so only the planner itself can
// prevent oscillation.
struct Simulation {
	struct Program {
		int node;
		double cpu, gib;
		app_rules rules;
	};
	std::mt19937 random;
	std::vector<unsigned int> cpus;
	std::vector<Program> programs;
	Cluster before{{}};

	double uniform(double low, double high)
	{
		return low + (high - low) * (random() / double(random.max()));
	}

	// The applications' total demand is about `load` times the cluster's capacity.
	Simulation(unsigned int seed, double load) : random(seed), cpus(2 + random() % 5)
	{
		double total = 0;

		for (unsigned int &n : cpus)
			total += n = 1 << random() % 4;
		programs.resize(cpus.size() * (1 + random() % 4));
		for (size_t i = 0; i < programs.size(); i++) {
			Program &a = programs[i];

			a = {int(1 + random() % cpus.size()),
			     uniform(0, 2) * load * total / programs.size(),
			     uniform(0, 3),
			     {}};
			a.rules.move = random() % 4 ? RULE_MOVE_AUTO : rule_move(random() % 4);
			if (random() % 5 == 0)
				snprintf(a.rules.nodes, sizeof(a.rules.nodes), "n%d,n2", a.node);
			if (random() % 3 == 0 && !has_rival(i, "g", a.node))
				strcpy(a.rules.apart, "g");
		}
	}

	bool has_rival(size_t self, const std::string &group, int node)
	{
		for (size_t i = 0; i < programs.size(); i++)
			if (i != self && programs[i].node == node && programs[i].rules.apart == group)
				return true;
		return false;
	}

	// Checks the rules independently of the code under test.
	void migrate(size_t i, int to)
	{
		Program &a = programs[i];

		EXPECT_EQ(a.rules.move, RULE_MOVE_AUTO);
		EXPECT_TRUE(!*a.rules.nodes || strchr(a.rules.nodes, '0' + to));
		EXPECT_TRUE(!*a.rules.apart || !has_rival(i, a.rules.apart, to));
		a.node = to;
	}

	// Runs one round as balance.c does, with each demand scaled by a factor from `low` to `high`.
	// Returns the index of the application that migrated, or -1.
	int round(double low, double high)
	{
		Cluster now(cpus);
		placement_move m;
		int moved = -1;

		for (size_t i = 0; i < programs.size(); i++)
			now.add(std::to_string(i), programs[i].node, programs[i].cpu * uniform(low, high),
				programs[i].gib, programs[i].rules);
		placement_smooth_load_and_count_overload(now.index(), &before.p);
		if (placement_next_balancing_move(&now.p, &m)) {
			migrate(moved = atoi(m.app->name), m.to->number);
			m.app->node->hot = 0;
			placement_account_for_move(&m);
		}
		before = std::move(now);
		return moved;
	}

	std::vector<int> placement()
	{
		std::vector<int> nodes;

		for (const Program &a : programs)
			nodes.push_back(a.node);
		return nodes;
	}
};

// Each trace has two phases with different noisy loads. Within a phase, no placement may recur.
TEST(Simulation, NoOscillationAndNoBrokenRuleInAThousandTraces)
{
	int moves = 0;

	for (unsigned int seed = 0; seed < 1000; seed++) {
		Simulation s(seed, 0.3 + 0.1 * (seed % 8));

		for (int phase = 0; phase < 2; phase++) {
			std::map<std::vector<int>, int> seen = {{s.placement(), 1}};

			for (int round = 0; round < 40; round++) {
				if (s.round(0.95, 1.05) < 0)
					continue;
				moves++;
				ASSERT_EQ(++seen[s.placement()], 1) << "seed " << seed << ", round " << round;
			}
			for (auto &a : s.programs)
				a.cpu *= s.uniform(0.3, 1.7);
		}
	}
	EXPECT_GT(moves, 1000);
}

// Odd seeds have rules, which migrate() checks. Without rules, the result must be even.
TEST(Simulation, EvenSpreadsWithinTheRules)
{
	for (unsigned int seed = 0; seed < 1000; seed++) {
		Simulation s(seed, 0);
		Cluster c(s.cpus);
		placement_move m;

		for (size_t i = 0; i < s.programs.size(); i++) {
			auto &a = s.programs[i];

			if (seed % 2 == 0)
				a.rules = rules_of("{}");
			c.add(std::to_string(i), a.node, 0, 0.1, a.rules);
			if (a.rules.move != RULE_MOVE_NEVER) // migrate() would reject --move manual
				a.rules.move = RULE_MOVE_AUTO;
		}
		for (; placement_next_even_move(c.index(), &m); placement_account_for_move(&m)) {
			ASSERT_GT(m.app->node->apps, m.to->apps + 1) << "seed " << seed;
			s.migrate(atoi(m.app->name), m.to->number);
		}
		for (Node &a : c.nodes)
			for (Node &b : c.nodes)
				ASSERT_TRUE(seed % 2 || a.apps <= b.apps + 1) << "seed " << seed;
	}
}

// Both an uneven but low load and an overload of two rounds leave everything in place.
TEST(Simulation, NoMigrationAtLowLoadOrForShortPeaks)
{
	for (unsigned int seed = 0; seed < 100; seed++) {
		Simulation s(seed, 0);

		for (auto &a : s.programs) {
			a.cpu = s.uniform(0, 0.8) / s.programs.size();
			a.gib = 12.0 / s.programs.size();
		}
		for (int round = 0; round < 60; round++)
			ASSERT_EQ(round % 3 ? s.round(0, 30) : s.round(0, 1), -1) << "seed " << seed;
	}
}

} // namespace
