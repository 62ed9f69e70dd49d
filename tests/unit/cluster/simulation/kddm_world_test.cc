// SPDX-License-Identifier: GPL-2.0
/*
 * Runs random fault schedules in the cluster simulation (kddm_world.h). The seed determines the schedule:
 *	WORLD_SEED=4711 kddm_world_test		repeat one schedule
 *	WORLD_SEEDS=1-5000 kddm_world_test	run a range of schedules
 * The simulation must also detect injected bugs, both those enabled here and those in separate builds.
 */
#include <cerrno>
#include <cstdlib>
#include <gtest/gtest.h>

#include "kddm_world.h"

extern "C" {
#include "userland/lib/util/log.h"
}

/* A build with a bug injected into the product code defines this description of the bug (see kddm.mk). */
extern "C" const char *world_mutant __attribute__((weak));

/* libraft leaks memory if it is closed during a configuration change. */
extern "C" const char *__lsan_default_suppressions(void);
extern "C" const char *__lsan_default_suppressions(void)
{
	return "leak:libraft.so\nleak:kddm_raft_transfer\n";
}

namespace {

void seeds(unsigned long *first, unsigned long *last, unsigned long dflt)
{
	const char *one = getenv("WORLD_SEED"), *range = getenv("WORLD_SEEDS");

	*first = 1;
	*last = dflt;
	if (one)
		*first = *last = strtoul(one, nullptr, 10);
	else if (range)
		sscanf(range, "%lu-%lu", first, last);
}

std::string run_one(unsigned long seed, Bugs bugs, std::map<std::string, unsigned> *did)
{
	std::string text;

	for (const std::string &v : world_run(seed, bugs, did))
		text += "\n  " + v;
	return text;
}

/* Return the number of schedules needed to find the bug, or 0 if it was not found. */
unsigned long found_after(Bugs bugs, unsigned long most)
{
	const unsigned long skipped =
		bugs.old_id ? 220 : 0; /* the first schedules miss this bug, so they come last */

	for (unsigned long i = 0; i < most; i++) {
		const unsigned long seed = (i + skipped) % most + 1;
		std::string what = run_one(seed, bugs, nullptr);

		if (what.empty())
			continue;
		printf("seed %lu:%s\n", seed, what.c_str());
		return seed;
	}
	return 0;
}

class World_ : public testing::Test {
      protected:
	void SetUp() override
	{
		log_init("world", getenv("WORLD_SEED") ? LOG_DEBUG : -1);
	}
};

TEST_F(World_, RandomSchedules)
{
	std::map<std::string, unsigned> did;
	unsigned long first, last;

	if (&world_mutant)
		GTEST_SKIP();
	seeds(&first, &last, getenv("FULL") ? 101 : 30); /* the coverage is checked from 101 seeds */
	for (unsigned long seed = first; seed <= last; seed++) {
		std::string what = run_one(seed, Bugs(), &did);

		ASSERT_EQ(what, "") << "reproduce with: WORLD_SEED=" << seed << " "
				    << testing::internal::GetArgvs()[0];
	}
	for (auto &d : did)
		printf("%s: %u\n", d.first.c_str(), d.second);
	if (last - first >= 100) {
		for (const char *d :
		     {"killed", "power cut", "power cut of all", "stopped", "cut off", "link cut",
		      "bad network", "late network", "clock set", "disk wiped", "disk fails", "log cut short",
		      "fenced", "left", "taken out", "completed a start"})
			EXPECT_GT(did[d], 5u) << d;
		EXPECT_GT(did["claims"], 1000u);
	}
}

/* These seeds exposed bugs in the past. */
TEST_F(World_, SchedulesThatOnceFailed)
{
	if (&world_mutant)
		GTEST_SKIP();
	for (unsigned long seed : {1813ul, 3046ul, 5437ul})
		EXPECT_EQ(run_one(seed, Bugs(), nullptr), "") << seed;
}

/* The random schedules reach the outcomes of a suspension too rarely to guarantee each of them. */
TEST_F(World_, OnlyUnreplacedApplicationsResume)
{
	if (&world_mutant)
		GTEST_SKIP();
	World w(11, 3, Bugs());

	for (int i = 0; i < 40 && w.violations.empty(); i++) {
		Node &n = w.nodes[w.dice(3)];

		for (bool cut : {true, false}) {
			for (Node &each : w.nodes)
				w.cut(n, each, cut);
			for (uint64_t steps = 10 + w.dice(cut ? 60 : 20); steps; steps--) {
				w.act_on_apps(w.nodes[w.dice(3)]);
				w.run(100);
			}
		}
	}
	EXPECT_TRUE(w.violations.empty()) << w.violations[0];
	for (const char *d :
	     {"resumed", "replaced", "replaced and ended", "failed before it ran", "returned during a start"})
		EXPECT_GT(w.did[d], 0u) << d;
}

Node *leader_of(World &w, const Node *but)
{
	for (Node &n : w.nodes)
		if (&n != but && n.p && member_is_leader(n.p->m) && member_leader_may_grant_lease(n.p->m))
			return &n;
	return nullptr;
}

/* A partitioned leader has a longer log than the other nodes, but theirs has a later term. */
TEST_F(World_, RecoveryPrefersLogWithLaterTerm)
{
	World w(2, 5, Bugs());
	Node *was = leader_of(w, nullptr), *survivor = nullptr;
	std::string told;

	if (&world_mutant)
		GTEST_SKIP();
	ASSERT_NE(was, nullptr);
	for (Node &n : w.nodes)
		w.cut(*was, n, true);
	for (int i = 0; i < 100; i++) {
		w.act(*was);
		w.run(4);
	}
	for (int i = 0; i < 1000 && !leader_of(w, was); i++)
		w.run(10);
	ASSERT_NE(leader_of(w, was), nullptr);
	w.run(200); /* let the non-voters learn of the new term */
	for (Node &n : w.nodes) {
		int role = kddm_raft_role(was->p->m->raft, n.p->m->id.raft_id);

		if (role == RAFT_VOTER && &n != was)
			w.power_off(n);
		else if (role == RAFT_STANDBY)
			survivor = &n;
	}
	ASSERT_NE(survivor, nullptr);
	ASSERT_GT(kddm_raft_last_index(was->p->m->raft), kddm_raft_last_index(survivor->p->m->raft));
	w.run(3000); /* let all leases expire */
	w.cut(*was, *survivor, false);
	w.inside(was->p.get(), [&] {
		member_recover_from_quorum_loss(
			was->p->m, false,
			[](void *arg, const member_error *e, json_t *, json_t *) {
				*static_cast<std::string *>(arg) = e ? e->text : "rebuilt";
			},
			&told);
	});
	w.run(3000);
	EXPECT_EQ(told, std::string(survivor->p->m->id.name) + " has a newer copy of the log than this node");
}

/* A power failure loses the tail of the log before the mark (kddm_mark.h) has been synced. */
TEST_F(World_, NodeRejoinsAfterLosingLogTailAndMark)
{
	World w(5, 3, Bugs());
	Node *leader = leader_of(w, nullptr), *n = nullptr;
	raft_id was;

	if (&world_mutant)
		GTEST_SKIP();
	for (Node &each : w.nodes)
		n = &each != leader ? &each : n;
	for (int i = 0; i < 50; i++) {
		w.act(*leader);
		w.run(20);
	}
	was = n->disk.id;
	w.power_off(*n);
	w.forget(*n, 3);
	n->power = true;
	w.start(*n);
	for (int i = 0; i < 200 && !w.settled(); i++)
		w.run(100);
	EXPECT_TRUE(w.settled()) << w.state();
	EXPECT_TRUE(w.violations.empty());
	EXPECT_NE(n->disk.id, was);
}

/* Two of three nodes lose committed entries. The third node knows that they were committed. */
TEST_F(World_, DivergedNodeStaysFencedUntilOperatorActs)
{
	World w(6, 3, Bugs());
	Node &n = w.node(3);
	auto failure = [&] {
		const char *remedy, *text = n.p ? member_disk_describe_failure(n.p->m, &remedy) : nullptr;

		return std::string(text ? text : "");
	};
	std::string told = "nothing";

	if (&world_mutant)
		GTEST_SKIP();
	for (int i = 0; i < 50; i++) {
		w.act(n);
		w.run(20);
	}
	w.run(1000);
	for (Node &each : w.nodes) {
		w.cut(n, each, true);
		if (&each == &n)
			continue;
		w.power_off(each);
		w.forget(each, 20);
	}
	w.run(5000); /* let the lease of n expire */
	w.entries.clear();
	w.effects.clear();
	w.owners.clear();
	for (Node &each : w.nodes) {
		each.power = true;
		w.start(each);
	}
	for (int i = 0; i < 100 && !leader_of(w, &n); i++)
		w.run(100);
	Node *leader = leader_of(w, &n);
	ASSERT_NE(leader, nullptr);
	for (int i = 0; i < 400; i++) {
		w.act(*leader);
		w.run(20);
	}
	ASSERT_GT(kddm_raft_commit_index(leader->p->m->raft), kddm_raft_commit_index(n.p->m->raft));
	w.cuts.clear();
	for (int i = 0; i < 100 && failure().empty(); i++)
		w.run(100);
	EXPECT_NE(failure().find("the log of this node has diverged from the cluster's: entry "),
		  std::string::npos)
		<< failure();
	w.run(1000);
	EXPECT_EQ(w.status(n), MEMBER_FENCED);
	EXPECT_EQ(n.lease_ns, 0u);
	EXPECT_TRUE(n.sockets.empty());
	w.kill(n);
	w.start(n);
	w.run(5000);
	EXPECT_NE(failure().find("has diverged"), std::string::npos) << failure();
	EXPECT_NE(w.status(n), MEMBER_LIVE);
	w.inside(n.p.get(), [&] {
		member_remove_node_from_cluster(
			n.p->m, 0, false,
			[](void *arg, const member_error *e) {
				*static_cast<std::string *>(arg) = e ? e->text : "left";
			},
			&told);
	});
	w.run(1000);
	EXPECT_EQ(told, "left");
	n.out = true;
	w.enter_anew(n, n.disk.id);
	for (int i = 0; i < 100 && !w.settled(); i++)
		w.run(100);
	EXPECT_TRUE(w.settled()) << w.state();
	EXPECT_TRUE(w.violations.empty()) << w.violations[0];
}

/* One voter has the longer log. The other has a higher term from a failed election. */
TEST_F(World_, LongerLogWinsElectionDespiteOlderTerm)
{
	World w(4, 3, Bugs());
	Node &longer = w.node(1), &later = w.node(3);

	if (&world_mutant)
		GTEST_SKIP();
	for (Node &n : w.nodes)
		w.cut(later, n, true);
	for (int i = 0; i < 200 || !leader_of(w, &later); i++) {
		w.act(longer);
		w.run(10);
	}
	for (Node &n : w.nodes)
		w.power_off(n);
	ASSERT_GT(longer.disk.log.size(), later.disk.log.size());
	later.disk.term = longer.disk.term + 3;
	later.disk.vote = 0;
	later.disk.mark.term = later.disk.mark.old_term = later.disk.term;
	later.disk.mark.vote = later.disk.mark.old_vote = 0;
	later.disk.mark_synced = later.disk.mark;
	w.cuts.clear();
	for (Node *n : {&longer, &later}) {
		n->power = true;
		w.start(*n);
	}
	for (int i = 0; i < 100 && !leader_of(w, nullptr); i++)
		w.run(100);
	EXPECT_EQ(leader_of(w, nullptr), &longer) << w.state();
}

/* Run until `n` answers for port 0. From now on, nodes claim every port as soon as it is free. */
void serve_port(World &w, Node &n)
{
	w.greedy = true;
	for (int i = 0; i < 400 && !n.answers(0); i++) {
		w.act(n);
		w.run(20);
	}
	ASSERT_TRUE(n.answers(0));
}

void others_claim(World &w, const Node &but, uint64_t ms)
{
	for (uint64_t at = 0; at < ms && w.violations.empty(); at += 10) {
		for (Node &n : w.nodes)
			if (&n != &but)
				w.act(n);
		w.run(10);
	}
	EXPECT_TRUE(w.violations.empty()) << w.violations[0];
}

/* The node is partitioned, so it does not learn of its removal while its lease is still valid. */
TEST_F(World_, RemovedNodeNeverServesReassignedPorts)
{
	World w(7, 3, Bugs());
	Node *leader = leader_of(w, nullptr), *n = nullptr;

	if (&world_mutant)
		GTEST_SKIP();
	for (Node &each : w.nodes)
		n = &each != leader ? &each : n;
	serve_port(w, *n);
	for (Node &each : w.nodes)
		w.cut(*n, each, true);
	w.leave(*n, *leader);
	others_claim(w, *n, 8000);
	EXPECT_EQ(w.did["taken out"], 1u);
}

bool is_asked_out(World &w, Node &leader, Node &n)
{
	struct member *m = leader.p->m;
	bool asked = false;

	w.inside(leader.p.get(), [&] {
		asked = member_leader_is_node_removal_requested(m,
								nodes_find_by_number(m->nodes, n.p->m->self));
	});
	return asked;
}

/* The node hangs after it has asked to leave. */
TEST_F(World_, LeavingNodeStopsServingFirst)
{
	World w(8, 3, Bugs());
	Node *leader = leader_of(w, nullptr), *n = nullptr;

	if (&world_mutant)
		GTEST_SKIP();
	for (Node &each : w.nodes)
		n = &each != leader ? &each : n;
	serve_port(w, *n);
	w.leave(*n, *n);
	while (!is_asked_out(w, *leader, *n) && w.now < 3600000000000)
		w.run(1);
	w.stop(*n, true);
	others_claim(w, *n, 6000);
}

/*
 * Most clusters are idle most of the time. A claim after an idle period must not have to wait for a
 * heartbeat.
 */
TEST_F(World_, WriteAfterIdlePeriodDoesNotWaitForHeartbeat)
{
	World w(9, 3, Bugs());
	Node *leader = leader_of(w, nullptr);

	if (&world_mutant)
		GTEST_SKIP();
	for (int i = 0; i < 20; i++) {
		w.run(1000 + 7 * i);
		size_t before = w.entries.size();
		uint64_t at = w.now;

		for (int n = 0; n < 8; n++)
			w.act(*leader);
		while (w.entries.size() == before && w.now - at < 1000 * MS)
			w.run(1);
		EXPECT_LT((w.now - at) / MS, 20u) << "after pause " << i;
	}
}

/*
 * A node that has just left and rejoined must be declared dead when it fails. Its earlier departure is
 * irrelevant.
 */
TEST_F(World_, RejoinedNodeIsDeclaredDeadOnFailure)
{
	World w(9, 3, Bugs());
	Node *leader = leader_of(w, nullptr), *n = nullptr;
	uint32_t number;
	auto state = [&] { return nodes_find_by_number(leader->p->m->nodes, number)->state; };

	if (&world_mutant)
		GTEST_SKIP();
	for (Node &each : w.nodes)
		n = &each != leader ? &each : n;
	number = n->p->m->self;
	w.leave(*n, *n);
	for (int i = 0; i < 400 && state() != NODE_LEFT; i++)
		w.run(10);
	ASSERT_EQ(state(), NODE_LEFT);
	for (int i = 0; i < 400 && (!n->p || w.status(*n) != MEMBER_LIVE || n->out); i++)
		w.run(10);
	ASSERT_EQ(n->p->m->self, number);
	ASSERT_EQ(state(), NODE_UP);
	w.power_off(*n);
	for (int i = 0; i < 400 && state() == NODE_UP; i++)
		w.run(10);
	EXPECT_EQ(state(), NODE_DEAD);
}

TEST_F(World_, LeaderFailureIsDetectedWithinOneLeaseAndItsMargin)
{
	if (&world_mutant)
		GTEST_SKIP();
	for (unsigned seed = 1; seed <= 5; seed++) {
		World w(seed, 3, Bugs());
		Node *leader = leader_of(w, nullptr), *n = nullptr;
		const uint32_t number = leader->p->m->self, lease_ms = member_lease_duration_ms(leader->p->m);
		uint32_t ms = 0;

		for (Node &each : w.nodes)
			n = &each != leader ? &each : n;
		w.run(3000);
		w.power_off(*leader);
		for (; ms < 10000 && nodes_find_by_number(n->p->m->nodes, number)->state == NODE_UP; ms += 10)
			w.run(10);
		EXPECT_GT(ms, lease_ms - lease_ms / RENEWALS_PER_LEASE) << seed;
		EXPECT_LT(ms, lease_ms + lease_ms / 8 + 300) << seed;
	}
}

/* The simulation's events are the timers and messages that would wake netd. */
TEST_F(World_, IdleClusterWakesUpLessOften)
{
	World w(9, 3, Bugs());

	if (&world_mutant)
		GTEST_SKIP();
	leader_of(w, nullptr);
	w.run(5000);
	const uint64_t before = w.order;

	w.run(10000);
	EXPECT_LT((w.order - before) / 10, 95u) << "events per second";
}

/* Failures must be detected as early as with the normal tick. A leader's includes an election. */
TEST_F(World_, IdleClusterDetectsFailuresInTime)
{
	const unsigned runs = 20;

	if (&world_mutant)
		GTEST_SKIP();
	for (bool of_leader : {false, true}) {
		unsigned sum = 0;

		for (unsigned seed = 1; seed <= runs; seed++) {
			World w(seed, 3, Bugs());
			Node *leader = leader_of(w, nullptr), *other = &w.node(leader->n % 3 + 1);
			Node *failed = of_leader ? leader : other, *left = of_leader ? other : leader;
			const uint32_t number = failed->p->m->self;
			unsigned ms = 0;

			w.run(4000 + 37 * seed);
			w.power_off(*failed);
			for (;
			     ms < 10000 && nodes_find_by_number(left->p->m->nodes, number)->state == NODE_UP;
			     ms += 5)
				w.run(5);
			EXPECT_LT(ms, LEASE_MS_DEFAULT * 9 / 8 + 300u) << seed;
			sum += ms;
		}
		EXPECT_LT(sum / runs, LEASE_MS_DEFAULT * 9 / 8 + (of_leader ? 150u : 0u));
	}
}

/* The first write of each restarted netd fails, until the disk recovers within the lease time. */
TEST_F(World_, BriefRepeatedLogFailuresKeepIncarnation)
{
	World w(10, 3, Bugs());
	Node *leader = leader_of(w, nullptr), *n = nullptr;
	uint64_t life;

	if (&world_mutant)
		GTEST_SKIP();
	for (Node &each : w.nodes)
		n = &each != leader ? &each : n;
	serve_port(w, *n);
	life = n->p->m->incarnation;
	n->disk_fails = true;
	for (int i = 0; i < 90; i++) {
		w.act(*leader);
		w.run(10);
	}
	EXPECT_TRUE(member_raft_log_failing_since_ms(n->p->m));
	n->disk_fails = false;
	for (int i = 0; i < 500; i++)
		w.run(10);
	EXPECT_EQ(n->p->m->incarnation, life);
	EXPECT_TRUE(n->answers(0));
}

/* Lease expiry depends on the clock alone, even if the timer that checks it has not run. */
TEST_F(World_, NodePausedBeyondItsLeaseReportsFenced)
{
	World w(3, 3, Bugs());
	Node &n = w.node(2);

	w.run(2000);
	EXPECT_EQ(w.status(n), MEMBER_LIVE);
	w.stop(n, true);
	w.run(10000);
	EXPECT_EQ(w.status(n), MEMBER_FENCED);
}

void rebuild(World &w, Node &n, std::string *told)
{
	w.inside(n.p.get(), [&] {
		member_recover_from_quorum_loss(
			n.p->m, true,
			[](void *arg, const member_error *e, json_t *, json_t *) {
				*static_cast<std::string *>(arg) = e ? e->text : "rebuilt";
			},
			told);
	});
	w.run(4000);
}

std::string other_of(Node &n)
{
	const char *remedy, *text = nullptr;

	n.w->inside(n.p.get(), [&] { text = member_cluster_generation_describe_conflict(n.p->m, &remedy); });
	return text ? text : "";
}

/* Both nodes advance to generation 1 and consider each other dead. They must still detect each other. */
TEST_F(World_, TwoForcedRecoveriesDetectEachOther)
{
	World w(3, 3, Bugs());
	std::string told[2];

	if (&world_mutant)
		GTEST_SKIP();
	w.power_off(w.node(3));
	w.cut(w.node(1), w.node(2), true);
	w.run(5000);
	rebuild(w, w.node(1), &told[0]);
	rebuild(w, w.node(2), &told[1]);
	ASSERT_EQ(told[0], "rebuilt");
	ASSERT_EQ(told[1], "rebuilt");
	for (uint32_t i = 1; i <= 2; i++) {
		EXPECT_EQ(w.status(w.node(i)), MEMBER_LIVE) << i;
		EXPECT_EQ(w.node(i).p->m->id.generation.number, 1u) << i;
		EXPECT_EQ(other_of(w.node(i)), "") << i;
	}
	w.cut(w.node(1), w.node(2), false);
	for (int i = 0; i < 100 && (other_of(w.node(1)).empty() || other_of(w.node(2)).empty()); i++) {
		w.violations.clear(); /* two separate clusters violate the invariants */
		w.run(100);
	}
	EXPECT_NE(other_of(w.node(1)).find("10.0.0.2:7946"), std::string::npos) << other_of(w.node(1));
	EXPECT_NE(other_of(w.node(2)).find("10.0.0.1:7946"), std::string::npos) << other_of(w.node(2));
}

/* The node's address is configured late, and by then another program has bound the port. */
TEST_F(World_, StartupIsRetriedWhenTheErrorChanges)
{
	World w(10, 3, Bugs());
	Node *leader = leader_of(w, nullptr), *n = nullptr;

	if (&world_mutant)
		GTEST_SKIP();
	for (Node &each : w.nodes)
		n = &each != leader ? &each : n;
	w.kill(*n);
	n->listens = -EADDRNOTAVAIL;
	w.start(*n);
	w.run(4000);
	EXPECT_NE(w.status(*n), MEMBER_LIVE);
	n->listens = -EADDRINUSE;
	w.run(8000);
	EXPECT_NE(w.status(*n), MEMBER_LIVE);
	n->listens = 0;
	for (int i = 0; i < 1000 && w.status(*n) != MEMBER_LIVE; i++)
		w.run(10);
	EXPECT_EQ(w.status(*n), MEMBER_LIVE) << w.state();
}

struct cluster_generation generation_of(uint32_t number, const std::string &lineage)
{
	struct cluster_generation g = {};

	g.number = number;
	snprintf(g.lineage, sizeof(g.lineage), "%s", lineage.c_str());
	return g;
}

TEST(Generation, IsComparedByLineage)
{
	std::string a(32, 'a'), b(32, 'b'), c(32, 'c');
	auto is = [](const struct cluster_generation &theirs, const struct cluster_generation &ours) {
		return cluster_generation_compare(&theirs, &ours);
	};
	struct cluster_generation none = {}, one = generation_of(1, a), two = generation_of(2, a + b);

	EXPECT_EQ(is(none, none), GENERATION_SAME);
	EXPECT_EQ(is(none, one), GENERATION_OLDER);
	EXPECT_EQ(is(two, one), GENERATION_NEWER);
	EXPECT_EQ(is(two, none), GENERATION_NEWER);
	EXPECT_EQ(is(two, two), GENERATION_SAME);
	EXPECT_EQ(is(generation_of(1, b), one), GENERATION_OTHER);
	EXPECT_EQ(is(generation_of(2, c + b), one), GENERATION_OTHER);
	EXPECT_EQ(is(one, generation_of(2, c + b)), GENERATION_OTHER);
	/* The lineage is missing (an older netd sends only the number) or does not reach back far enough. */
	EXPECT_EQ(is(generation_of(1, ""), one), GENERATION_SAME);
	EXPECT_EQ(is(generation_of(1, ""), two), GENERATION_OLDER);
	EXPECT_EQ(is(generation_of(20, c), one), GENERATION_NEWER);
}

TEST(Generation, KeepsMostRecentAncestors)
{
	struct cluster_generation g = {}, back;
	json_t *obj = json_object();

	for (uint32_t i = 1; i <= 3 * GENERATIONS_KEPT; i++) {
		struct cluster_generation was = g;

		ASSERT_EQ(cluster_generation_advance(&g), 0);
		EXPECT_EQ(g.number, i);
		EXPECT_EQ(cluster_generation_compare(&was, &g), GENERATION_OLDER);
	}
	EXPECT_EQ(strlen(g.lineage), sizeof(g.lineage) - 1);
	cluster_generation_to_json(obj, &g);
	cluster_generation_from_json(obj, &back);
	EXPECT_EQ(memcmp(&g, &back, sizeof(g)), 0);
	for (const char *bad : {"xyz", "A", ""}) {
		json_object_set_new(obj, "lineage",
				    json_string((std::string(bad) + std::string(32, 'A')).c_str()));
		cluster_generation_from_json(obj, &back);
		EXPECT_STREQ(back.lineage, "") << bad;
	}
	json_decref(obj);
}

/* The standard schedules must find each injected bug within a small number of seeds. */
struct Planted {
	const char *name;
	bool Bugs::*bug; /* nullptr if the bug is compiled into this build */
};

class Finds : public World_, public testing::WithParamInterface<Planted> {};

TEST_P(Finds, InjectedBug)
{
	Bugs bugs;

	if (!GetParam().bug != !!&world_mutant)
		GTEST_SKIP();
	if (GetParam().bug)
		bugs.*GetParam().bug = true;
	EXPECT_GT(found_after(bugs, 400), 0u) << (&world_mutant ? world_mutant : "");
}

INSTANTIATE_TEST_SUITE_P(World_, Finds,
			 testing::Values(Planted{"NewRaftIdOnEachBoot", &Bugs::fresh_id},
					 Planted{"TheOldRaftIdWithAWipedLog", &Bugs::old_id},
					 Planted{"TruncatedLogAccepted", &Bugs::mark_unread},
					 Planted{"CompiledIn", nullptr}),
			 [](const testing::TestParamInfo<Planted> &i) { return std::string(i.param.name); });

} // namespace
