// SPDX-License-Identifier: GPL-2.0
/*
 * Tests load-balanced ports. Each simulated node steers packets by its own tables while backends and
 * weights change at random and updates reach the nodes at different times. Only connections to a failed
 * backend may be lost.
 */
#include <gtest/gtest.h>

#include <algorithm>
#include <arpa/inet.h>
#include <cstring>
#include <memory>
#include <random>
#include <set>
#include <sstream>

#include "tests/unit/steer/steer_vectors.h"

extern "C" {
#include "userland/netd/system/bpf/dip_groups.h"
#include "userland/netd/tables/records/port_ring.h"
}

namespace {

constexpr uint64_t NOW = 1000;
constexpr uint16_t PORT = 80, NODES = 6;
constexpr uint8_t VIP_MAC[6] = {3, 0x53, 0x53, 0x49, 0, 100};

uint64_t mac_word(const uint8_t mac[6])
{
	uint64_t w = 0;

	memcpy(&w, mac, 6);
	return w;
}

struct Mac {
	uint8_t b[6];
	explicit Mac(uint16_t node) : b{2, 0, 0, 0, 0, (uint8_t)node}
	{
	}
};

/* Returns the flow of the i-th client. */
dip_flow client(uint32_t i)
{
	dip_flow f{};

	f.family = DIP_INET;
	f.proto = DIP_PROTO_TCP;
	f.flags = DIP_F_ADDR;
	f.raddr.a4 = htonl(0x0a000000 + i / 60000);
	f.laddr.a4 = htonl(0x0a4d0064);
	f.rport = htons(1024 + i % 60000);
	f.lport = htons(PORT);
	f.dmac = mac_word(VIP_MAC);
	f.smac = 0xfa0000000002;
	return f;
}

// A node and its tables.
struct Node : steer::World {
	uint16_t number;
	uint16_t silent = 0; /* the unreachable node that this node is backup for */
	port_ring known{};

	explicit Node(uint16_t n) : number(n)
	{
		dip_vip_spec vip{};

		dip_tables_init(&mem, n);
		vip.family = DIP_INET;
		vip.addr.a4 = htonl(0x0a4d0064);
		vip.ifindex = 1;
		memcpy(vip.mac, VIP_MAC, 6);
		dip_vip_add(&mem, &vip);
		dip_set_node_lease_expiry(&mem, NOW + 1);
		for (uint16_t i = 1; i <= NODES; i++)
			dip_peer_set_mac(&mem, 0, i, Mac(i).b, false);
	}
	/* Installs `r` in this node's tables. Backends never migrate in this model. */
	void learn(const port_ring &r)
	{
		port_ring_local_state view{};
		dip_group g;
		int place;

		memcpy(view.node, r.node, sizeof(view.node));
		view.place = port_ring_find_backend_slot(&r, number);
		view.silent = view.stood_in = misses(r);
		view.stands_in = true;
		place = port_ring_build_datapath_table(&r, &view, &g);
		dip_lb_group_set_backends(&mem, 5, &g);
		dip_port_slot_set_lb_group(&mem, 0, false, PORT, 5, place, place < 0 ? NODES + 1 : number, 0);
		known = r;
	}
	uint32_t misses(const port_ring &r) const
	{
		return port_ring_find_backend_slot(&r, silent) < 0
			       ? 0
			       : 1u << port_ring_find_backend_slot(&r, silent);
	}
	dip_result decide(const dip_flow &f, bool begins, dip_found found)
	{
		struct dip_tables t = view();
		dip_result r = dip_steer(&t, &f, NOW);

		return r.verdict == DIP_LOOK ? dip_group_found(r, begins, found) : r;
	}
};

struct Cluster {
	std::vector<std::unique_ptr<Node>> node;
	std::vector<port_ring_backend> members;
	std::vector<uint16_t> server; /* the backend of each client; 0 if none */
	port_ring ring{};
	std::mt19937 rnd;
	uint16_t front = 0;   /* the director; 0 if all nodes receive every packet */
	uint16_t dead = 0;    /* a failed node that is still in the ring */
	unsigned unheard = 0; /* new clients that must retransmit their SYN */
	unsigned twice = 0;   /* new clients that get SYN-ACKs from two backends */

	explicit Cluster(unsigned seed) : rnd(seed)
	{
		ring.seed = 4711 + seed;
		port_ring_init(&ring);
		for (uint16_t i = 1; i <= NODES; i++)
			node.push_back(std::make_unique<Node>(i));
	}
	bool lives(uint16_t n) const
	{
		return std::any_of(members.begin(), members.end(),
				   [=](const port_ring_backend &m) { return m.node == n; });
	}
	/*
	 * Returns the node that finally accepts the packet, directly or after forwarding between backends,
	 * or 0 if none does.
	 */
	uint16_t taken_by(uint32_t i, uint16_t at, uint16_t server)
	{
		auto found = [=](uint16_t n) { return n == server ? DIP_FOUND_CONN : DIP_FOUND_NONE; };
		dip_flow f = client(i);
		dip_result r = node[at - 1]->decide(f, false, found(at));

		for (int hops = 0; r.verdict == DIP_FORWARD; hops++) {
			if (hops > 2 * NODES || !lives(r.node))
				return 0; /* The kernel forwards one packet per connection and second. */
			f.dmac = mac_word(Mac(r.node).b);
			f.smac = mac_word(Mac(at).b);
			at = r.node;
			r = node[at - 1]->decide(f, false, found(at));
		}
		return r.verdict == DIP_ACCEPT ? at : 0;
	}
	/*
	 * With a director: collects in `takers` all nodes that accept a frame sent to `at`, or a copy of
	 * that frame.
	 */
	void sent_to(uint16_t at, dip_flow f, bool begins, uint16_t server, std::set<uint16_t> &takers,
		     int hops = 0)
	{
		ASSERT_LE(hops, NODES + 1) << "forwarding loop";
		if (!at || at == dead)
			return;
		f.dmac = mac_word(Mac(at).b);
		dip_result r =
			node[at - 1]->decide(f, begins, at == server ? DIP_FOUND_CONN : DIP_FOUND_NONE);

		f.smac = f.dmac;
		if (r.verdict == DIP_ACCEPT)
			takers.insert(at);
		if (r.verdict == DIP_FORWARD)
			sent_to(r.node, f, begins, server, takers, hops + 1);
		sent_to(r.also, f, begins, server, takers, hops + 1);
	}
	std::set<uint16_t> takers_of_new(uint32_t i)
	{
		std::set<uint16_t> takers;

		if (front)
			sent_to(front, client(i), true, 0, takers);
		for (size_t m = 0; m < members.size() && !front; m++) {
			uint16_t at = members[m].node;
			dip_flow f = client(i);
			dip_result r = node[at - 1]->decide(f, true, DIP_FOUND_NONE);

			f.smac = mac_word(Mac(at).b);
			if (r.verdict == DIP_ACCEPT)
				takers.insert(at);
			else if (r.verdict == DIP_FORWARD && lives(r.node))
				sent_to(r.node, f, true, 0, takers);
		}
		for (auto &m : members)
			if (m.ends) /* Without a listener, the node does not reply. */
				takers.erase(m.node);
		return takers;
	}
	void connects(uint32_t i)
	{
		uint16_t taken = 0, n = 0;

		for (uint16_t taker : takers_of_new(i))
			if (rnd() % ++n == 0)
				taken = taker; /* the backend whose reply arrives first */
		unheard += !taken;
		twice += n > 1;
		server.push_back(taken);
	}
	/*
	 * Checks that a packet of an established connection is accepted only by its backend. Any other node
	 * would reset the connection.
	 */
	bool goes_on(uint32_t i)
	{
		if (front) {
			std::set<uint16_t> takers;

			sent_to(front, client(i), false, server[i], takers);
			return takers == std::set<uint16_t>{server[i]};
		}
		if (taken_by(i, server[i], server[i]) != server[i])
			return false;
		for (auto &m : members) {
			uint16_t by = taken_by(i, m.node, server[i]);

			if (by && by != server[i])
				return false;
		}
		return true;
	}
	/* Checks that exactly one node resets a connection whose backend has failed. */
	bool is_reset(uint32_t i)
	{
		unsigned resets = 0;

		for (auto &m : members)
			resets += taken_by(i, m.node, 0) != 0;
		return resets == 1;
	}
	/* Describes each node's steering decision for a client, for failure messages. */
	std::string why(uint32_t i)
	{
		std::ostringstream s;

		for (auto &m : members) {
			dip_flow f = client(i);
			struct dip_tables t = node[m.node - 1]->view();
			dip_group &g = node[m.node - 1]->mem.groups[5];
			dip_share &x = g.share[dip_group_hash(ring.seed, &f, false)];

			s << "\n  node " << m.node << (m.ends ? " (ended)" : "") << ": "
			  << steer::reason_name(dip_steer(&t, &f, NOW).reason) << ", first "
			  << g.node[x.first % 32] << ", also " << g.node[x.also % 32] << ", may";
			for (int p = 0; p < RING_MEMBERS; p++)
				if (x.may & 1u << p)
					s << " " << g.node[p];
		}
		return s.str();
	}
	void traffic(unsigned fresh, unsigned old)
	{
		for (unsigned i = 0; i < fresh; i++)
			connects(server.size());
		for (unsigned i = 0; i < old && !server.empty(); i++) {
			uint32_t c = rnd() % server.size();

			if (server[c]) {
				ASSERT_TRUE(goes_on(c))
					<< "client " << c << " of node " << server[c] << why(c);
			}
		}
	}
	/* Runs all steps of the pending change. */
	void settle()
	{
		spread();
		while (port_ring_advance_rebalance(&ring) ||
		       port_ring_rebalance(&ring, members.data(), members.size()))
			spread();
	}
	/* Delivers the current ring to one node after another, with traffic in between. */
	void spread()
	{
		std::vector<Node *> order;

		for (auto &n : node)
			order.push_back(n.get());
		std::shuffle(order.begin(), order.end(), rnd);
		for (Node *n : order) {
			n->learn(ring);
			traffic(20, 200);
		}
	}
	void end_of(uint16_t n)
	{
		members.erase(std::find_if(members.begin(), members.end(),
					   [=](const port_ring_backend &m) { return m.node == n; }));
	}
	size_t serving() const
	{
		return std::count_if(members.begin(), members.end(),
				     [](const port_ring_backend &m) { return !m.ends; });
	}
	void lose(uint16_t n)
	{
		for (auto &s : server)
			s = s == n ? 0 : s;
	}
	/* Makes a random change: a backend joins, changes its weight, exits, or fails with its node. */
	void change()
	{
		uint16_t n = 1 + rnd() % NODES, weight = 100 + rnd() % 200;
		auto m = std::find_if(members.begin(), members.end(),
				      [=](const port_ring_backend &x) { return x.node == n; });

		if (m == members.end()) {
			members.push_back({n, n, weight, false});
		} else if (m->ends) {
			*m = {n, n, weight, false};
		} else if (serving() > 1 && rnd() % 3 == 0) {
			lose(n);
			if (rnd() % 2) {
				end_of(n);
				dip_port_slot_set_free(&node[n - 1]->mem, 0, false,
						       PORT); /* The node returns with fresh tables. */
			} else {
				m->ends = true;
			}
		} else {
			m->weight = rnd() % 4 ? weight : 0;
		}
		port_ring_rebalance(&ring, members.data(), members.size());
	}
	/*
	 * Node `at` considers node `silent` unreachable but has not announced it. The other nodes only
	 * notice that its heartbeat promise has expired.
	 */
	void alarm(uint16_t at, uint16_t silent)
	{
		for (auto &n : node)
			dip_lb_group_set_heartbeat_deadline(&n->mem, 5, n->number == at ? 0 : NOW);
		node[at - 1]->silent = silent;
		node[at - 1]->learn(node[at - 1]->known);
	}
	/*
	 * Node `at` publishes the hash buckets in which it acted as backup, and renews its heartbeat
	 * promise.
	 */
	void alarm_ends(uint16_t at)
	{
		spread();
		if (port_ring_find_backend_slot(&ring, at) >= 0)
			port_ring_mark_backup_may_have_conns(&ring, port_ring_find_backend_slot(&ring, at),
							     node[at - 1]->misses(ring));
		node[at - 1]->silent = 0;
		spread();
		for (auto &n : node)
			dip_lb_group_set_heartbeat_deadline(&n->mem, 5, 0);
	}
	void forget()
	{
		for (auto &m : members) {
			int place = port_ring_find_backend_slot(&ring, m.node);
			bool has[RING_SHARES] = {};

			for (uint32_t i = 0; i < server.size(); i++) {
				dip_flow f = client(i);

				if (server[i] == m.node)
					has[dip_group_hash(ring.seed, &f, false)] = true;
			}
			if (place >= 0) /* Otherwise the backend has already left the ring. */
				port_ring_clear_drained_buckets(&ring, place, has);
		}
	}
};

TEST(Group, NoConnectionIsLostWhateverChanges)
{
	for (unsigned seed = 1; seed <= 4; seed++) {
		Cluster c(seed);

		c.members.push_back({1, 1, 100, false});
		port_ring_rebalance(&c.ring, c.members.data(), 1);
		for (auto &n : c.node)
			n->learn(c.ring);
		for (int i = 0; i < 60 && !HasFatalFailure(); i++) {
			c.change();
			if (c.rnd() % 3 == 0) /* Start the next change before this one has propagated. */
				continue;
			c.spread();
			if (c.rnd() % 2 && port_ring_advance_rebalance(&c.ring))
				c.spread();
			if (c.rnd() % 8 == 0)
				c.forget();
		}
		c.settle();
		c.unheard = 0;
		c.traffic(1000, 20000);
		EXPECT_EQ(c.unheard, 0u) << "all nodes know who takes new clients";
	}
}

TEST(Group, AFalseAlarmBreaksNoConnection)
{
	for (unsigned seed = 1; seed <= 12 && !HasFatalFailure(); seed++) {
		Cluster c(seed);

		c.members = {{1, 1, 100, false}, {2, 2, 100, false}, {3, 3, 100, false}};
		port_ring_rebalance(&c.ring, c.members.data(), 3);
		c.settle();
		c.alarm(1, 2);
		c.traffic(2000, 2000);
		for (unsigned changes = seed % 4; changes; changes--) {
			c.change();
			c.settle();
		}
		c.alarm_ends(1);
		c.traffic(100, 4000);
	}
}

TEST(Group, BackupsTakeNewClientsOfUnreachableBackendByWeight)
{
	Cluster c(1);
	unsigned has[NODES + 1] = {};

	c.members = {{1, 1, 100, false}, {2, 2, 300, false}, {3, 3, 0, false}, {4, 4, 1000, false}};
	port_ring_rebalance(&c.ring, c.members.data(), 4);
	c.settle();
	for (int i = 0; i < RING_SHARES; i++)
		if (c.ring.node[c.ring.first[i]] == 4)
			has[c.ring.node[port_ring_bucket_backup_slot(&c.ring, i)]]++;
	EXPECT_NEAR(1.0 * has[2] / (has[1] + has[2]), 0.75, 0.06);
	EXPECT_EQ(has[3] + has[4], 0u);

	c.end_of(4); /* The ring is not updated. */
	for (uint16_t n = 1; n <= 3; n++)
		c.alarm(n, 4);
	c.unheard = 0;
	c.traffic(5000, 0);
	EXPECT_EQ(c.unheard, 0u);
	port_ring_rebalance(&c.ring, c.members.data(),
			    3); /* Node 4 is declared dead before the backups report. */
	for (auto &n : c.node) {
		n->silent = 0;
		n->learn(c.ring);
		dip_lb_group_set_heartbeat_deadline(&n->mem, 5, 0);
	}
	for (uint32_t i = c.server.size() - 5000; i < c.server.size(); i++)
		ASSERT_TRUE(c.goes_on(i)) << c.why(i);
}

/*
 * Sets up four backends, each of which may have connections in the hash buckets of the others. Node 5 is
 * not a backend.
 */
void grow_behind(Cluster &c, uint16_t front)
{
	c.front = front;
	for (uint16_t n = 1; n <= 4; n++) {
		c.members.push_back({n, n, 100, false});
		port_ring_rebalance(&c.ring, c.members.data(), n);
		for (auto &node : c.node)
			if (n == 1)
				node->learn(c.ring);
		c.settle();
	}
}

TEST(Group, OneBackendAnswersEachSynWhileWeightsChange)
{
	for (unsigned seed = 1; seed <= 4 && !HasFatalFailure(); seed++) {
		Cluster c(seed);

		c.members = {{1, 1, 100, false}, {2, 2, 100, false}, {3, 3, 100, false}, {4, 4, 100, false}};
		port_ring_rebalance(&c.ring, c.members.data(), 4);
		for (auto &n : c.node)
			n->learn(c.ring);
		for (int i = 0; i < 10; i++) {
			c.members[c.rnd() % 4].weight = c.rnd() % 3 * 100;
			port_ring_rebalance(&c.ring, c.members.data(), 4);
			c.settle();
		}
		EXPECT_EQ(c.twice, 0u) << seed;
		EXPECT_EQ(c.unheard, 0u) << seed;
	}
}

TEST(Group, DirectorBypassesFailedBackend)
{
	for (uint16_t front = getenv("FULL") ? 1 : 4; front <= 5; front++) {
		for (uint16_t dead = 1; dead <= 4; dead++) {
			if (dead == front)
				continue;
			Cluster c(front * 10u + dead);

			grow_behind(c, front);
			c.dead = dead;
			c.lose(dead);
			for (uint16_t n = 1; n <= 5; n++)
				if (n != dead)
					c.alarm(n, dead);
			c.unheard = 0;
			c.traffic(1000, 4000);
			ASSERT_EQ(c.unheard, 0u) << "front " << front << ", dead " << dead;
		}
	}
}

TEST(Group, FalseAlarmsWithDirectorBreakNoConnection)
{
	const unsigned seeds = getenv("FULL") ? 40 : 8;

	for (unsigned seed = 1; seed <= seeds && !HasFatalFailure(); seed++) {
		Cluster c(seed);
		uint16_t missed = 1 + c.rnd() % 4;

		grow_behind(c, 1 + c.rnd() % 5);
		for (uint16_t n = 1; n <= 5; n++) {
			if (n == missed || c.rnd() % 2)
				continue;
			c.alarm(n, missed);
			/* The unreachable node's heartbeat promise has expired. */
			dip_lb_group_set_heartbeat_deadline(&c.node[n - 1]->mem, 5, NOW);
		}
		c.unheard = 0;
		c.traffic(1000, 4000);
		EXPECT_EQ(c.unheard, 0u) << seed;
	}
}

TEST(Group, MigratedBackendTakesOverExitedBackendOnSameNode)
{
	port_ring_backend members[] = {{1, 1, 100, false}, {2, 2, 100, false}};
	port_ring_local_state view = {
		.node = {1, 1}, .claimed = 2, .place = 0, .silent = 0, .stands_in = false, .stood_in = 0};
	port_ring ring{};
	dip_group g;

	port_ring_init(&ring);
	port_ring_rebalance(&ring, members, 2);
	EXPECT_EQ(port_ring_build_datapath_table(&ring, &view, &g), 1);
	for (const dip_share &s : g.share)
		ASSERT_TRUE(s.may == 2 && s.first == 1 && s.also == 1);
}

TEST(Group, ConnectionsOfFailedBackendAreReset)
{
	Cluster c(1);
	uint32_t n = 5000;

	c.members = {{1, 1, 100, false}, {2, 2, 100, false}, {3, 3, 100, false}};
	port_ring_rebalance(&c.ring, c.members.data(), 3);
	c.settle();
	c.traffic(n, 0);
	c.members.push_back({4, 4, 300, false}); /* Many hash buckets now have two possible backends. */
	port_ring_rebalance(&c.ring, c.members.data(), 4);
	c.settle();
	c.end_of(2);
	port_ring_rebalance(&c.ring, c.members.data(), 3);
	for (auto &m : c.members)
		c.node[m.node - 1]->learn(c.ring);
	for (uint32_t i = 0; i < n; i++)
		if (c.server[i] == 2) {
			ASSERT_TRUE(c.is_reset(i)) << i;
		}
}

/* Returns the backend for each of a million new clients, as chosen by a node that is not a backend. */
std::vector<uint16_t> servers(Node &watcher, const port_ring &ring)
{
	std::vector<uint16_t> of(1000000);
	struct dip_tables t = watcher.view();

	watcher.learn(ring);
	for (uint32_t i = 0; i < of.size(); i++) {
		dip_flow f = client(i);

		of[i] = dip_steer(&t, &f, NOW).node;
	}
	return of;
}

TEST(Group, WeightedDistributionWithMinimalRemapping)
{
	Node watcher(NODES + 2);
	std::vector<uint16_t> was;
	double part_was[NODES + 1] = {};
	Cluster c(7);

	for (int round = 0; round < 12; round++) {
		double has[NODES + 1] = {}, part[NODES + 1] = {}, all = 0, moved = 0, least = 0;

		c.change();
		while (port_ring_advance_rebalance(&c.ring) ||
		       port_ring_rebalance(&c.ring, c.members.data(), c.members.size()))
			;
		for (auto &m : c.members)
			all += part[m.node] = m.ends ? 0 : m.weight;
		if (!all) /* If all weights are 0, the backends count as equal. */
			continue;
		std::vector<uint16_t> is = servers(watcher, c.ring);

		for (size_t i = 0; i < is.size(); i++) {
			has[is[i]] += 1e-6;
			moved += was.empty() || was[i] != is[i] ? 1e-6 : 0;
		}
		for (int n = 0; n <= NODES; n++) {
			part[n] /= all;
			EXPECT_NEAR(has[n], part[n], 0.02 * part[n]) << "node " << n << ", round " << round;
			least += std::max(0.0, part[n] - part_was[n]);
			part_was[n] = part[n];
		}
		EXPECT_NEAR(moved, least, 0.005) << "round " << round;
		was = is;
	}
}

TEST(Group, ChangeRemapsFewestBuckets)
{
	port_ring_backend members[] = {
		{1, 1, 100, false}, {2, 2, 100, false}, {3, 3, 100, false}, {4, 4, 100, false}};
	port_ring ring{}, was;
	auto moved = [&] {
		unsigned n = 0;

		for (int i = 0; i < RING_SHARES; i++)
			n += ring.next[i] != was.next[i];
		return n;
	};

	port_ring_init(&ring);
	EXPECT_TRUE(port_ring_rebalance(&ring, members, 3));
	EXPECT_FALSE(port_ring_rebalance(&ring, members, 3)) << "nothing changed";
	was = ring;
	port_ring_rebalance(&ring, members, 4);
	EXPECT_EQ(moved(), RING_SHARES / 4u);
	port_ring_advance_rebalance(&ring);
	port_ring_rebalance(&ring, members, 3);
	EXPECT_LE(moved(), 2u) << "the buckets return to their previous backends";
	was = ring;
	members[2].weight = 0;
	port_ring_rebalance(&ring, members, 3);
	EXPECT_EQ(port_ring_count_backend_buckets(&ring, port_ring_find_backend_slot(&ring, 3)), 0u);
	EXPECT_NEAR(moved(), RING_SHARES / 3, 1);
	members[0].weight = members[1].weight = 0;
	port_ring_rebalance(&ring, members, 3);
	EXPECT_GT(port_ring_count_backend_buckets(&ring, port_ring_find_backend_slot(&ring, 3)), 300u)
		<< "backends still serve if all weights are 0";
}

TEST(Group, MoreThanThirtyTwoServersAndNone)
{
	std::vector<port_ring_backend> members;
	port_ring ring{};

	port_ring_init(&ring);
	for (uint16_t i = 1; i <= 40; i++)
		members.push_back({i, i, 1000, false});
	port_ring_rebalance(&ring, members.data(), members.size());
	for (int i = 0; i < RING_MEMBERS; i++)
		EXPECT_EQ(port_ring_count_backend_buckets(&ring, i), RING_SHARES / 32u);
	port_ring_rebalance(&ring, nullptr, 0);
	EXPECT_EQ(ring.first[0], RING_NOBODY);
	EXPECT_EQ(ring.may[0], 0u);
}

} // namespace
