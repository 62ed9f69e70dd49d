// SPDX-License-Identifier: GPL-2.0
/*
 * Tests leases in simulated time: the leader must never consider a node overdue while that node may still
 * regard its lease as valid. Also tests which nodes are chosen as Raft voters.
 */
#include <gtest/gtest.h>
#include <memory>
#include <queue>
#include <random>
#include <vector>

extern "C" {
#include "userland/netd/tables/engine/kddm_fsm.h"
#include "userland/netd/tables/engine/kddm_set.h"
#include "userland/netd/membership/rules/lease.h"
#include "userland/netd/membership/rules/member_change.h"
#include "userland/netd/membership/rules/member_no_vote.h"
}

namespace {

constexpr uint64_t MS = 1000000;
constexpr uint32_t LEASE = 400;

node_info up(uint32_t number, uint64_t incarnation = 7)
{
	node_info i = {};

	i.number = number;
	i.state = NODE_UP;
	i.incarnation = incarnation;
	return i;
}

struct Supervisor {
	std::unique_ptr<lease_grantor> k = std::make_unique<lease_grantor>();
	uint32_t voters[3] = {1, 2, 3};

	explicit Supervisor(uint64_t now)
	{
		lease_grantor_on_elected(k.get(), 5, now);
	}
	bool poll(uint64_t now)
	{
		return lease_grantor_start_quorum_poll(k.get(), voters, 3, LEASE, now);
	}
};

TEST(Lease, GrantNeedsAMajorityOfOurTermInALaterRound)
{
	lease_holder h;
	Supervisor supervisor(0);
	node_info n = up(2);
	lease_grant g;
	lease_renew_request r;

	lease_holder_init(&h, 7);
	r = lease_holder_build_renew_request(&h, 10 * MS);
	ASSERT_TRUE(lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 12 * MS));
	EXPECT_FALSE(lease_grantor_take_confirmed_grant(supervisor.k.get(), &n, LEASE, &g));
	ASSERT_TRUE(supervisor.poll(13 * MS));
	EXPECT_FALSE(lease_grantor_on_voter_ack(supervisor.k.get(), 1, supervisor.k->poll, 5));
	EXPECT_FALSE(
		lease_grantor_on_voter_ack(supervisor.k.get(), 2, supervisor.k->poll, 6)); /* wrong term */
	EXPECT_FALSE(lease_grantor_on_voter_ack(supervisor.k.get(), 2, supervisor.k->poll - 1, 5));
	EXPECT_FALSE(lease_grantor_on_voter_ack(supervisor.k.get(), 9, supervisor.k->poll,
						5)); /* node 9 is not a voter */
	/* A renewal that arrives during a confirmation poll waits for the next poll. */
	r = lease_holder_build_renew_request(&h, 14 * MS);
	node_info other = up(3);
	lease_grantor_on_renew_request(supervisor.k.get(), &other, &r, 15 * MS);
	ASSERT_TRUE(lease_grantor_on_voter_ack(supervisor.k.get(), 3, supervisor.k->poll, 5));
	ASSERT_TRUE(lease_grantor_take_confirmed_grant(supervisor.k.get(), &n, LEASE, &g));
	EXPECT_FALSE(lease_grantor_take_confirmed_grant(supervisor.k.get(), &other, LEASE, &g));
	EXPECT_EQ(g.sent_ns, 10 * MS);
}

TEST(Lease, ExtendedLeaseEndsWhenHolderReplacesIt)
{
	Supervisor supervisor(0);
	node_info n = up(2);
	lease_renew_request r = {7, 5 * MS, 0, 0, 10000, 0};
	lease_grant g;

	EXPECT_EQ(lease_grantor_node_is_restarting(supervisor.k.get(), &n), -1); /* no renewal received yet */
	n.lease_ms = 10000;
	lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 6 * MS);
	EXPECT_EQ(lease_grantor_node_is_restarting(supervisor.k.get(), &n), 1);
	supervisor.poll(7 * MS);
	lease_grantor_on_voter_ack(supervisor.k.get(), 1, supervisor.k->poll, 5);
	lease_grantor_on_voter_ack(supervisor.k.get(), 2, supervisor.k->poll, 5);
	ASSERT_TRUE(lease_grantor_take_confirmed_grant(supervisor.k.get(), &n, LEASE, &g));
	ASSERT_EQ(g.lease_ms, 10000u);
	/*
	 * The node's netd is back, but its BPF tables still hold the extended lease, so that lease stays in
	 * force.
	 */
	r = {7, 100 * MS, 0, 0, 0, 0};
	lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 101 * MS);
	EXPECT_EQ(lease_grantor_node_is_restarting(supervisor.k.get(), &n), 0);
	EXPECT_EQ(lease_grantor_node_entry_lease_ms(supervisor.k.get(), &n, LEASE, 102 * MS), 10000u);
	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 9000 * MS));
	/* A delayed LEASE_SETTLED renewal from before the stop has no effect. */
	r = {7, 4 * MS, 0, 0, 0, LEASE_SETTLED};
	lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 103 * MS);
	EXPECT_EQ(lease_grantor_node_entry_lease_ms(supervisor.k.get(), &n, LEASE, 104 * MS), 10000u);
	r = {7, 200 * MS, 0, 0, 0, LEASE_SETTLED};
	lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 201 * MS);
	EXPECT_EQ(lease_grantor_node_entry_lease_ms(supervisor.k.get(), &n, LEASE, 202 * MS), 0u);
	n.lease_ms = 0;
	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 600 * MS));
	EXPECT_TRUE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 700 * MS));
}

/*
 * Two renewals from before the stop arrive late, one after the other. The second is newer than the first,
 * but must still be ignored because it is older than the request for the extended lease.
 */
TEST(Lease, ReorderedRenewalsAreIgnored)
{
	Supervisor supervisor(0);
	node_info n = up(2);
	lease_renew_request r = {7, 50 * MS, 0, 0, 10000, 0};
	lease_grant g;

	n.lease_ms = 10000;
	ASSERT_TRUE(lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 51 * MS));
	supervisor.poll(52 * MS);
	lease_grantor_on_voter_ack(supervisor.k.get(), 1, supervisor.k->poll, 5);
	lease_grantor_on_voter_ack(supervisor.k.get(), 2, supervisor.k->poll, 5);
	ASSERT_TRUE(lease_grantor_take_confirmed_grant(supervisor.k.get(), &n, LEASE, &g));
	ASSERT_EQ(g.lease_ms, 10000u);
	r = {7, 10 * MS, 0, 0, 0, LEASE_SETTLED};
	lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 53 * MS);
	r = {7, 20 * MS, 0, 0, 0, LEASE_SETTLED};
	lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 54 * MS);
	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 5000 * MS));
	EXPECT_EQ(lease_grantor_node_entry_lease_ms(supervisor.k.get(), &n, LEASE, 60 * MS), 10000u);
}

/* The node sends a renewal after the leader has proposed its failure, but before that entry is applied. */
TEST(Lease, NoGrantAfterFailureIsDecided)
{
	Supervisor supervisor(0);
	node_info n = up(2);
	lease_renew_request r = {7, 1 * MS, 0, 0, 0, 0};
	lease_grant g;

	ASSERT_TRUE(lease_grantor_on_renew_request(supervisor.k.get(), &n, &r,
						   2 * MS)); /* awaits a confirmation poll */
	ASSERT_TRUE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, (LEASE + 100) * MS));
	lease_grantor_stop_granting_to_node(supervisor.k.get(), &n);
	supervisor.poll((LEASE + 101) * MS);
	lease_grantor_on_voter_ack(supervisor.k.get(), 1, supervisor.k->poll, 5);
	lease_grantor_on_voter_ack(supervisor.k.get(), 2, supervisor.k->poll, 5);
	EXPECT_FALSE(lease_grantor_take_confirmed_grant(supervisor.k.get(), &n, LEASE, &g));
	r = {7, (LEASE + 102) * MS, 0, 0, 0, 0};
	EXPECT_FALSE(lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, (LEASE + 103) * MS));
	n.incarnation = r.incarnation = 8;
	EXPECT_TRUE(lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, (LEASE + 104) * MS));
}

TEST(Lease, HolderCountsFromSending)
{
	lease_holder h;
	lease_grant g = {};

	lease_holder_init(&h, 7);
	lease_holder_build_renew_request(&h, 100 * MS);
	g.incarnation = 7;
	g.sent_ns = 100 * MS;
	g.lease_ms = LEASE;
	EXPECT_TRUE(lease_holder_handle_grant(&h, &g));
	EXPECT_TRUE(lease_holder_has_valid_lease(&h, (100 + LEASE - 1) * MS));
	EXPECT_FALSE(lease_holder_has_valid_lease(&h, (100 + LEASE) * MS));
	g.sent_ns = 50 * MS; /* an older grant never shortens the lease */
	EXPECT_FALSE(lease_holder_handle_grant(&h, &g));
	g.incarnation = 8; /* grant for another incarnation */
	g.sent_ns = 100 * MS;
	EXPECT_FALSE(lease_holder_handle_grant(&h, &g));
	g.incarnation = 7;
	g.sent_ns = 200 * MS; /* no such renewal was sent */
	EXPECT_FALSE(lease_holder_handle_grant(&h, &g));
}

/*
 * After the lease time is raised, the short lease must be renewed at the old rate until the first long one
 * is granted.
 */
TEST(Lease, ShortLeaseIsRenewedAfterLeaseTimeIsRaised)
{
	lease_holder h;
	lease_grant g = {};

	lease_holder_init(&h, 7);
	EXPECT_TRUE(lease_holder_renewal_is_due(&h, 100 * MS, LEASE));
	lease_holder_build_renew_request(&h, 100 * MS);
	g.incarnation = 7;
	g.sent_ns = 100 * MS;
	g.lease_ms = LEASE;
	ASSERT_TRUE(lease_holder_handle_grant(&h, &g));
	EXPECT_FALSE(lease_holder_renewal_is_due(&h, (100 + LEASE / 10) * MS, 100 * LEASE));
	EXPECT_TRUE(lease_holder_renewal_is_due(&h, (100 + LEASE / 4) * MS, 100 * LEASE));
	lease_holder_build_renew_request(&h, 200 * MS);
	g.sent_ns = 200 * MS;
	g.lease_ms = 100 * LEASE;
	ASSERT_TRUE(lease_holder_handle_grant(&h, &g));
	EXPECT_FALSE(lease_holder_renewal_is_due(&h, (200 + LEASE) * MS, 100 * LEASE));
	EXPECT_TRUE(
		lease_holder_renewal_is_due(&h, (200 + LEASE) * MS, LEASE)); /* a decrease applies at once */
}

TEST(Lease, OutlastsAHolderWhoseClockIsSlowedAsMuchAsLinuxAllows)
{
	const double slowest = 0.9 - 0.0005; /* the limits of adjtimex(2) for the tick and the frequency */

	for (uint32_t lease_ms : {LEASE_MS_MIN, LEASE_MS_DEFAULT, LEASE_MS_MAX}) {
		Supervisor supervisor(1000 * MS);
		const node_info n = up(2);

		ASSERT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, lease_ms, 1000 * MS));
		EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, lease_ms,
							    (1000 + lease_ms / slowest) * MS));
	}
}

TEST(Lease, NewLeaderWaitsAWholeLease)
{
	Supervisor supervisor(1000 * MS);
	node_info n = up(2);

	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 1001 * MS));
	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, (1001 + LEASE) * MS));
	EXPECT_TRUE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE,
						   (1001 + LEASE + LEASE / 8 + 20) * MS));
}

TEST(Lease, PreviousLeadersLeaseCountsFromItsLastRound)
{
	/* Return the time in ms from an election at 5000 ms until the node is overdue. */
	auto overdue_after = [](uint64_t since_ms, uint32_t own_lease_ms, bool heard) {
		Supervisor supervisor(5000 * MS);
		node_info n = up(2);
		lease_renew_request r = {};
		uint64_t ms = 0;

		n.lease_ms = own_lease_ms;
		r.incarnation = n.incarnation;
		r.sent_ns = 1;
		if (heard)
			lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 5000 * MS);
		lease_grantor_backdate_lease_start(supervisor.k.get(), &n, since_ms * MS, LEASE, 5000 * MS);
		while (!lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, (5000 + ms) * MS))
			ms++;
		return ms;
	};
	const uint64_t margin = LEASE / 8 + 11;

	EXPECT_EQ(overdue_after(4900, 0, false), LEASE - 100 + margin);
	EXPECT_EQ(overdue_after(4650, 0, false), LEASE_GRACE_MS + margin) << "the node may still be alive";
	EXPECT_EQ(overdue_after(4500, 0, false), LEASE + margin) << "all may have been cut off";
	EXPECT_EQ(overdue_after(4900, 0, true), LEASE + margin);
	EXPECT_GT(overdue_after(4900, 15000, false), 15000u) << "the node has an extended lease";
}

TEST(Lease, NodeThatComesUpLateIsNotOverdueAtOnce)
{
	Supervisor supervisor(0);
	node_info n = up(2);

	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 100000 * MS));
	n.incarnation = 8;
	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 200000 * MS));
}

TEST(Lease, JoiningNodeIsNeverOverdue)
{
	Supervisor supervisor(0);
	node_info n = up(2);

	n.state = NODE_JOINING;
	EXPECT_EQ(lease_grantor_node_entry_lease_ms(supervisor.k.get(), &n, LEASE, 100 * MS), 0u);
	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 100 * MS));
	n.state = NODE_UP;
	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 9000 * MS));
}

TEST(Lease, RenewalOfDeadNodeStartsNoFurtherRounds)
{
	Supervisor supervisor(0);
	node_info n = up(2);
	lease_renew_request r = {7, 1, 0, 0, 0, 0};
	lease_grant g;

	lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 1 * MS);
	n.state = NODE_DEAD;
	ASSERT_TRUE(supervisor.poll(2 * MS));
	lease_grantor_on_voter_ack(supervisor.k.get(), 1, supervisor.k->poll, 5);
	ASSERT_TRUE(lease_grantor_on_voter_ack(supervisor.k.get(), 3, supervisor.k->poll, 5));
	EXPECT_FALSE(lease_grantor_take_confirmed_grant(supervisor.k.get(), &n, LEASE, &g));
	EXPECT_FALSE(supervisor.poll(3 * MS));
}

TEST(Lease, PausedLeaderDeclaresNoNodeOverdue)
{
	Supervisor supervisor(0);
	node_info n = up(2);

	for (uint64_t t = 0; t <= 1000; t += 50) {
		lease_renew_request r = {7, t * MS + 1, 0, 0, 0, 0};

		lease_grantor_tick(supervisor.k.get(), t * MS);
		lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, t * MS);
	}
	lease_grantor_tick(supervisor.k.get(), 9000 * MS);
	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 9000 * MS));
}

TEST(Lease, LongLeaseIsCommittedBeforeItIsGiven)
{
	Supervisor supervisor(0);
	node_info n = up(2);
	lease_renew_request r = {7, 5 * MS, 0, 0, 10000, 0};
	lease_grant g;

	lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 6 * MS);
	EXPECT_EQ(lease_grantor_node_entry_lease_ms(supervisor.k.get(), &n, LEASE, 6 * MS), 10000u);
	supervisor.poll(7 * MS);
	lease_grantor_on_voter_ack(supervisor.k.get(), 1, supervisor.k->poll, 5);
	lease_grantor_on_voter_ack(supervisor.k.get(), 2, supervisor.k->poll, 5);
	ASSERT_TRUE(lease_grantor_take_confirmed_grant(supervisor.k.get(), &n, LEASE, &g));
	EXPECT_EQ(g.lease_ms, LEASE); /* the extension is not committed yet */
	n.lease_ms = 10000;
	r.sent_ns = 8 * MS;
	lease_grantor_on_renew_request(supervisor.k.get(), &n, &r, 9 * MS);
	supervisor.poll(200 * MS);
	lease_grantor_on_voter_ack(supervisor.k.get(), 1, supervisor.k->poll, 5);
	lease_grantor_on_voter_ack(supervisor.k.get(), 2, supervisor.k->poll, 5);
	ASSERT_TRUE(lease_grantor_take_confirmed_grant(supervisor.k.get(), &n, LEASE, &g));
	EXPECT_EQ(g.lease_ms, 10000u);
	EXPECT_FALSE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 10000 * MS));
	EXPECT_TRUE(lease_grantor_is_lease_expired(supervisor.k.get(), &n, LEASE, 11400 * MS));
	/* The next leader finds the extended lease in the log and counts it from its own election. */
	Supervisor next(5000 * MS);
	EXPECT_FALSE(lease_grantor_is_lease_expired(next.k.get(), &n, LEASE, 5000 * MS));
	EXPECT_FALSE(lease_grantor_is_lease_expired(next.k.get(), &n, LEASE, 15000 * MS));
	EXPECT_TRUE(lease_grantor_is_lease_expired(next.k.get(), &n, LEASE, 16400 * MS));
	/* The node is back. It returns to normal leases only after the extended one must have expired. */
	r.want_ms = 0;
	r.sent_ns = 6000 * MS;
	lease_grantor_on_renew_request(next.k.get(), &n, &r, 6000 * MS);
	EXPECT_EQ(lease_grantor_node_entry_lease_ms(next.k.get(), &n, LEASE, 6001 * MS), 10000u);
	EXPECT_EQ(lease_grantor_node_entry_lease_ms(next.k.get(), &n, LEASE, 15001 * MS), 0u);
}

/*
 * Simulate one lease holder with changing leaders, a network that delays and drops messages, and processes
 * that are paused. Return how often a leader considered the holder overdue while its lease was still valid.
 * `from_receipt` injects a bug that must cause such violations: the holder counts its lease from the
 * arrival of the grant.
 */
int violations(unsigned seed, bool from_receipt)
{
	struct Message {
		uint64_t at;
		int kind; // 0 renewal, 1 grant
		unsigned leader;
		lease_renew_request renew;
		lease_grant grant;
		bool operator<(const Message &o) const
		{
			return at > o.at;
		}
	};
	std::mt19937 rng(seed);
	std::priority_queue<Message> net;
	std::unique_ptr<lease_grantor> supervisor[2] = {std::make_unique<lease_grantor>(),
							std::make_unique<lease_grantor>()};
	uint32_t voters[1] = {1};
	node_info n = up(2);
	lease_holder h;
	unsigned leader = 0, term = 1;
	uint64_t stopped_until = 0;
	int bad = 0;

	memset(supervisor[1].get(), 0, sizeof(lease_grantor));
	lease_holder_init(&h, 7);
	lease_grantor_on_elected(supervisor[0].get(), term, 0);
	for (uint64_t t = 1 * MS; t < 20000 * MS; t += 1 * MS) {
		if (rng() % 3000 == 0) { /* the old leader may notice the election late */
			leader = !leader;
			lease_grantor_on_elected(supervisor[leader].get(), ++term, t);
		}
		if (rng() % 1000 == 0)
			stopped_until = t + rng() % 900 * MS;
		if (t % (50 * MS) == 0)
			lease_grantor_tick(supervisor[leader].get(), t);
		if (t >= stopped_until && lease_holder_renewal_is_due(&h, t, LEASE) && rng() % 4) {
			Message m = {
				t + rng() % 300 * MS, 0, leader, lease_holder_build_renew_request(&h, t), {}};

			net.push(m);
		}
		while (!net.empty() && net.top().at <= t) {
			Message m = net.top();

			net.pop();
			if (m.kind == 0) {
				lease_grantor_on_renew_request(supervisor[m.leader].get(), &n, &m.renew, t);
				continue;
			}
			if (t < stopped_until) {
				m.at = stopped_until;
				net.push(m);
				continue;
			}
			if (from_receipt)
				h.expiry_ns = std::max(h.expiry_ns, t + m.grant.lease_ms * MS);
			else
				lease_holder_handle_grant(&h, &m.grant);
		}
		/* Only the current leader can complete a confirmation poll. */
		lease_grantor *k = supervisor[leader].get();
		if (lease_grantor_start_quorum_poll(k, voters, 1, LEASE, t) &&
		    lease_grantor_on_voter_ack(k, 1, k->poll, term)) {
			Message m = {t + rng() % 300 * MS, 1, leader, {}, {}};

			if (lease_grantor_take_confirmed_grant(k, &n, LEASE, &m.grant) && rng() % 4)
				net.push(m);
		}
		if (lease_grantor_is_lease_expired(k, &n, LEASE, t)) {
			bad += lease_holder_has_valid_lease(&h, t);
			n.incarnation++; /* declared dead; the holder starts a new incarnation */
			lease_holder_init(&h, n.incarnation);
		}
	}
	return bad;
}

TEST(Lease, SimulatedSchedules)
{
	for (unsigned seed = 1; seed <= 40; seed++)
		EXPECT_EQ(violations(seed, false), 0) << "seed " << seed;
}

TEST(Lease, SimulationFindsInjectedBug)
{
	int found = 0;

	for (unsigned seed = 1; seed <= 40; seed++)
		found += violations(seed, true) > 0;
	EXPECT_GT(found, 0);
}

// ---- voters ----

struct Voters : testing::Test {
	kddm_fsm f;
	std::vector<member_server> conf;

	void SetUp() override
	{
		kddm_fsm_init(&f, nullptr, nullptr, nullptr);
	}
	void TearDown() override
	{
		kddm_fsm_destroy(&f);
	}
	void node(uint32_t number, node_state state, uint8_t flags = 0, uint64_t raft_id = 0)
	{
		node_info i = up(number);

		i.flags = flags;
		i.raft_id = raft_id ? raft_id : number;
		i.state = state;
		snprintf(i.name, sizeof(i.name), "n%u", number);
		snprintf(i.address, sizeof(i.address), "a%u", number);
		kddm_object_free(kddm_set_insert(f.nodes, kddm_object_new(f.nodes->type, &i.number,
									  sizeof(i.number), &i, sizeof(i))));
	}
	void settle(unsigned max = 3)
	{
		for (int i = 0; i < 30; i++) {
			member_change c = member_next_change(f.nodes, conf.data(), conf.size(), 1, max);

			if (c.kind == MEMBER_NO_CHANGE)
				return;
			ASSERT_LT(i, 29) << "does not settle";
			if (c.kind == MEMBER_ADD)
				conf.push_back({c.raft_id, MEMBER_SPARE});
			for (size_t j = 0; j < conf.size(); j++) {
				if (conf[j].raft_id != c.raft_id)
					continue;
				if (c.kind == MEMBER_ASSIGN)
					conf[j].role = c.role;
				if (c.kind == MEMBER_REMOVE)
					conf.erase(conf.begin() + j);
			}
			fewest = std::min(fewest, count(MEMBER_VOTER));
		}
	}
	unsigned count(member_role role)
	{
		unsigned n = 0;

		for (const auto &s : conf)
			n += s.role == role;
		return n;
	}
	int role(uint64_t id)
	{
		for (const auto &s : conf)
			if (s.raft_id == id)
				return s.role;
		return -1;
	}
	unsigned fewest = 99;
};

TEST_F(Voters, CountStaysOdd)
{
	unsigned want[] = {1, 1, 3, 3, 3, 3};

	for (uint32_t n = 1; n <= 6; n++) {
		node(n, NODE_UP);
		settle();
		EXPECT_EQ(count(MEMBER_VOTER), want[n - 1]) << n << " nodes";
		EXPECT_EQ(conf.size(), n);
	}
	settle(5);
	EXPECT_EQ(count(MEMBER_VOTER), 5u);
	settle(3);
	EXPECT_EQ(count(MEMBER_VOTER), 3u);
	EXPECT_EQ(role(1), MEMBER_VOTER); /* the leader does not demote itself */
}

TEST_F(Voters, NoVoteNodeIsNeitherCountedNorPromoted)
{
	for (uint32_t n = 1; n <= 5; n++)
		node(n, NODE_UP, 0, n > 2 ? member_make_raft_id(n, true) : n);
	settle();
	EXPECT_EQ(count(MEMBER_VOTER), 1u);
	EXPECT_EQ(count(MEMBER_STANDBY), 4u);
	node(6, NODE_UP);
	settle();
	node(2, NODE_DEAD);
	settle();
	for (uint64_t id : {1, 2, 6})
		EXPECT_EQ(role(id), MEMBER_VOTER);
	EXPECT_EQ(count(MEMBER_VOTER), 3u);
}

TEST_F(Voters, NoVoteNodeThatVotesIsDemoted)
{
	node(1, NODE_UP);
	node(2, NODE_UP);
	node(3, NODE_UP, 0, member_make_raft_id(3, true));
	conf = {{1, MEMBER_VOTER}, {2, MEMBER_VOTER}, {member_make_raft_id(3, true), MEMBER_VOTER}};
	settle();
	EXPECT_EQ(count(MEMBER_VOTER), 1u);
	EXPECT_EQ(role(1), MEMBER_VOTER);
}

TEST_F(Voters, DeadVoterIsDemotedOnlyAfterReplacement)
{
	for (uint32_t n = 1; n <= 4; n++)
		node(n, NODE_UP);
	settle();
	node(2, NODE_DEAD);
	fewest = 99;
	settle();
	EXPECT_EQ(role(4), MEMBER_VOTER);
	EXPECT_EQ(role(2), MEMBER_STANDBY);
	EXPECT_GE(fewest, 3u);
	node(3, NODE_DEAD);
	settle();
	EXPECT_EQ(role(3), MEMBER_VOTER);
	EXPECT_EQ(count(MEMBER_VOTER), 3u);
	node(2, NODE_UP); /* a non-voter comes back */
	settle();
	EXPECT_EQ(role(2), MEMBER_VOTER);
	EXPECT_EQ(role(3), MEMBER_STANDBY);
}

/* A voter lost its log and is rejoining. The remaining voters must not be demoted in the meantime. */
TEST_F(Voters, AreKeptWhileOneRejoins)
{
	for (uint32_t n = 1; n <= 3; n++)
		node(n, NODE_UP);
	settle();
	node(3, NODE_JOINING, 0, 13);
	fewest = 99;
	settle();
	EXPECT_EQ(fewest, 2u);
	EXPECT_EQ(role(3), -1);
	EXPECT_EQ(role(13), MEMBER_STANDBY);
	node(3, NODE_UP, 0, 13);
	settle();
	EXPECT_EQ(count(MEMBER_VOTER), 3u);
}

/*
 * The previous leader declared the current leader dead, and another node leaves before the current leader
 * is marked up again.
 */
TEST_F(Voters, TheLeaderDoesNotDemoteItself)
{
	for (uint32_t n = 1; n <= 3; n++)
		node(n, NODE_UP);
	settle();
	node(1, NODE_DEAD);
	node(3, NODE_LEFT);
	settle();
	EXPECT_EQ(role(1), MEMBER_VOTER);
}

TEST_F(Voters, WitnessIsPreferredAsVoter)
{
	node(1, NODE_UP);
	node(2, NODE_UP);
	settle();
	EXPECT_EQ(count(MEMBER_VOTER), 1u);
	node(3, NODE_UP, NODE_WITNESS);
	settle();
	EXPECT_EQ(count(MEMBER_VOTER), 3u);
	node(4, NODE_UP);
	node(5, NODE_UP, NODE_WITNESS);
	settle();
	EXPECT_EQ(role(3), MEMBER_VOTER);
	EXPECT_EQ(role(5), MEMBER_VOTER);
	EXPECT_EQ(role(2), MEMBER_STANDBY);
	EXPECT_EQ(count(MEMBER_VOTER), 3u);
	node(3, NODE_DEAD, NODE_WITNESS);
	settle();
	EXPECT_EQ(role(2), MEMBER_VOTER);
	node(3, NODE_UP, NODE_WITNESS);
	settle();
	EXPECT_EQ(role(3), MEMBER_VOTER);
	EXPECT_EQ(count(MEMBER_VOTER), 3u);
}

TEST_F(Voters, DepartedNodesAreRemovedAndReplaced)
{
	for (uint32_t n = 1; n <= 4; n++)
		node(n, NODE_UP);
	settle();
	node(2, NODE_LEFT);
	settle();
	EXPECT_EQ(role(2), -1);
	EXPECT_EQ(count(MEMBER_VOTER), 3u);
	node(3, NODE_LEFT);
	node(4, NODE_LEFT);
	settle();
	EXPECT_EQ(conf.size(), 1u);
	EXPECT_EQ(count(MEMBER_VOTER), 1u);
}

/* The voter that would remain may be the previous leader, which has just failed. */
TEST_F(Voters, LeavingLeaderDemotesNoLiveVoter)
{
	for (uint32_t n = 1; n <= 3; n++)
		node(n, NODE_UP);
	settle();
	node(1, NODE_LEFT);
	settle();
	EXPECT_EQ(count(MEMBER_VOTER), 3u);
}

TEST_F(Voters, LeavingLeaderGetsASuccessorBeforeItGoes)
{
	node(1, NODE_UP);
	node(2, NODE_UP);
	settle();
	node(1, NODE_LEFT);
	settle();
	EXPECT_EQ(role(2), MEMBER_VOTER);
	EXPECT_EQ(role(1), MEMBER_VOTER); /* the next leader removes node 1 */
}

} // namespace
