// SPDX-License-Identifier: GPL-2.0
/* Fault injection for the cluster simulation (kddm_world.h), and the main loop of a run. */
#include "kddm_world.h"

void World::fault()
{
	Node &n = nodes[dice(nodes.size())];
	Node &o = nodes[dice(nodes.size())];

	switch (dice(13)) {
	case 0:
	case 1:
		did["killed"]++;
		kill(n);
		at(dice(1500) * MS, [this, &n] { start(n); });
		break;
	case 2:
		did["power cut"]++;
		power_off(n);
		at(dice(5000) * MS, [this, &n] {
			n.power = true;
			start(n);
		});
		break;
	case 3:
		did["power cut of all"]++;
		for (Node &each : nodes) {
			power_off(each);
			at(dice(3000) * MS, [this, &each] {
				each.power = true;
				start(each);
			});
		}
		break;
	case 4:
	case 5:
		did["stopped"]++;
		n.stop_ms = dice(6000);
		if (dice(2))
			renewed(n);
		break;
	case 6: /* isolate the node in one or both directions */
	case 7:
		did["cut off"]++;
		for (Node &each : nodes) {
			uint64_t way = dice(3);

			if (way != 1)
				cuts.insert({n.n, each.n});
			if (way != 2)
				cuts.insert({each.n, n.n});
		}
		at(dice(6000) * MS, [this, &n] {
			for (Node &each : nodes) {
				cuts.erase({n.n, each.n});
				cuts.erase({each.n, n.n});
			}
		});
		break;
	case 8:
		did["link cut"]++;
		cuts.insert({n.n, o.n});
		if (dice(2))
			cuts.insert({o.n, n.n});
		at(dice(6000) * MS, [this, &n, &o] {
			cuts.erase({n.n, o.n});
			cuts.erase({o.n, n.n});
		});
		break;
	case 9:
		did["bad network"]++;
		loss = dice(2) ? 0.2 : 0.02;
		twice = 0.1;
		slow = dice(2) ? 0.3 : 0.02;
		at(dice(4000) * MS, [this] { loss = twice = slow = 0; });
		break;
	case 10:
		did["clock set"]++;
		n.unix_ms += static_cast<int64_t>(dice(7200000)) - 3600000;
		break;
	default:
		lose_disk(n, o);
		break;
	}
}

/*
 * Destroy a node's log or its tail. A quorum tolerates the loss of one copy, so the next loss is allowed
 * only after the cluster has fully recovered. In the worst case, the node `late` lags behind and returns
 * while the third node is down.
 */
void World::lose_disk(Node &n, Node &late)
{
	bool lags = &n != &late && dice(4);

	if (!whole)
		return;
	whole = false;
	if (lags && dice(2))
		stop(late, true);
	for (Node &each : nodes)
		if (lags)
			cut(late, each, true);
	for (int i = 0; i < 10; i++) {
		act(nodes[dice(nodes.size())]);
		run(20 + dice(100));
	}
	kill(n);
	if (dice(2)) {
		did["disk wiped"]++;
		wipe(n);
	} else {
		did["log cut short"]++;
		lose_end(n);
	}
	for (Node &each : nodes) {
		cut(late, each, false);
		if (lags && &each != &n && &each != &late) {
			kill(each);
			at((500 + dice(5000)) * MS, [this, &each] { start(each); });
		}
	}
	stop(late, false);
	run(dice(300));
	start(n);
	for (int i = 0; i < 20; i++) {
		act(nodes[dice(nodes.size())]);
		run(dice(300));
	}
}

void World::cut(Node &a, Node &b, bool cut)
{
	if (cut) {
		cuts.insert({a.n, b.n});
		cuts.insert({b.n, a.n});
	} else {
		cuts.erase({a.n, b.n});
		cuts.erase({b.n, a.n});
	}
}

void World::heal()
{
	cuts.clear();
	late.clear();
	arrive();
	loss = twice = slow = 0;
	for (Node &n : nodes) {
		n.stop_ms = n.disk_ms = 0;
		n.disk_fails = false;
		n.power = true;
		stop(n, false);
		start(n);
	}
}

/*
 * Make log writes fail for a while. netd restarts at the first failure, and keeps restarting until the disk
 * works again.
 */
void World::break_disk(Node &n)
{
	did["disk fails"]++;
	n.disk_fails = true;
	at(dice(4000) * MS, [&n] { n.disk_fails = false; });
}

/*
 * Slow down all disks. Decisions about leases then take long to commit, while renewals, which need no disk,
 * continue.
 */
void World::slow_disks(uint64_t ms)
{
	did["slow disks"]++;
	for (Node &n : nodes)
		n.disk_ms = 50 + dice(500);
	at(ms * MS, [this] {
		for (Node &n : nodes)
			n.disk_ms = 0;
	});
}

/*
 * Create the worst case for a lease. A node that owns a port sends a renewal, and the grant is delayed by a
 * process pause or by the network. Meanwhile the node is declared dead and other nodes claim its ports.
 */
void World::late_answers()
{
	uint32_t port = static_cast<uint32_t>(dice(PORTS));
	uint64_t ms = 2400 + dice(2600);

	for (Node &n : nodes)
		if (n.stopped || n.stop_ms || !n.p || !late.empty())
			return;
	for (Node &n : nodes) {
		if (!n.answers(port))
			continue;
		if (dice(2))
			slow_disks(ms + 1500);
		if (dice(2)) {
			did["stopped"]++;
			n.stop_ms = ms;
			return;
		}
		did["late network"]++;
		for (Node &each : nodes) {
			late.insert({n.n, each.n});
			late.insert({each.n, n.n});
		}
		at(ms * MS, [this, &n] {
			for (Node &each : nodes) {
				late.erase({n.n, each.n});
				late.erase({each.n, n.n});
			}
			arrive();
		});
		return;
	}
}

/* Wipe a node that has left the cluster, and let it join again. */
void World::enter_anew(Node &n, raft_id was)
{
	if (!n.out || n.disk.id != was)
		return; /* the node has already rejoined */
	n.out = false;
	kill(n);
	wipe(n);
	n.sockets.clear();
	n.table.clear();
	n.lease_ns = 0;
	n.generation++;
	start(n);
}

static void on_left(void *arg, const member_error *e)
{
	auto *l = static_cast<Leave *>(arg);

	if (!e)
		l->n->w->at(MS, [l] { l->n->w->enter_anew(*l->n, l->id); });
}

/* A node that was removed by another keeps serving until its lease expires, so wait before wiping it. */
static void on_taken_out(void *arg, const member_error *e)
{
	auto *l = static_cast<Leave *>(arg);

	if (!e)
		l->n->w->at((4000 + l->n->w->dice(3000)) * MS, [l] { l->n->w->enter_anew(*l->n, l->id); });
}

/* Rejoin the nodes that have left although their leave request did not report success. */
void World::look_for_left()
{
	const node_info *info;

	for (Node &n : nodes) {
		if (n.p && status(n) == MEMBER_IDLE)
			enter_anew(n, n.disk.id);
		for (Node &by : nodes) {
			info = by.p && member_is_leader(by.p->m)
				       ? nodes_find_by_raft_id(by.p->m->nodes, n.disk.id)
				       : nullptr;
			if (info && info->state == NODE_LEFT)
				enter_anew(n, n.disk.id);
		}
	}
}

void World::leave(Node &n, Node &by)
{
	bool own = &n == &by;
	uint32_t number = 0;

	if (!by.p || by.stopped || by.p->m->job || status(by) != MEMBER_LIVE)
		return;
	if (!own)
		number = member_find_node_by_name(by.p->m, ("n" + std::to_string(n.n)).c_str());
	if (!own && !number)
		return;
	did[own ? "left" : "taken out"]++;
	whole = false; /* the log has one copy fewer */
	n.out = true;
	leaves.push_back({&n, n.disk.id});
	inside(by.p.get(), [&] {
		member_remove_node_from_cluster(by.p->m, number, !own, own ? on_left : on_taken_out,
						&leaves.back());
	});
}

/*
 * Create the worst case for leaving: the departing node is partitioned or paused while other nodes claim
 * its ports.
 */
void World::leave_somehow()
{
	Node &n = nodes[dice(nodes.size())];
	Node &by = dice(2) ? n : nodes[dice(nodes.size())];
	uint64_t ms = dice(5000);

	if (!settled())
		return;
	if (dice(2))
		for (Node &each : nodes)
			if (&n != &by)
				cut(n, each, true);
	leave(n, by);
	if (dice(2)) {
		run(dice(100));
		stop(n, true);
	}
	at(ms * MS, [this, &n] {
		for (Node &each : nodes)
			cut(n, each, false);
		stop(n, false);
	});
}

std::vector<std::string> world_run(uint64_t seed, Bugs bugs, std::map<std::string, unsigned> *did)
{
	World w(seed, 3 + static_cast<unsigned>(seed % 3), bugs);
	/* These seeds stress leases: every free port is claimed immediately, and grants arrive too late. */
	bool around_renewals = seed % 4 == 0;
	bool leaving = seed % 8 == 5, failing_disks = seed % 8 == 3;
	bool with_apps = seed % 8 == 2 || seed % 8 == 4 || seed % 8 == 7;

	w.greedy = around_renewals || leaving;
	for (int i = 0; i < 120 && w.violations.empty(); i++) {
		w.run(20 + w.dice(120));
		for (size_t k = w.dice(4); k; k--)
			w.act(w.nodes[w.dice(w.nodes.size())]);
		for (int k = 0; with_apps && k < 2; k++)
			w.act_on_apps(w.nodes[w.dice(w.nodes.size())]);
		w.whole = w.whole || (w.settled() && w.voters() == 3);
		if (around_renewals && w.dice(8) == 0)
			w.late_answers();
		else if (leaving)
			w.leave_somehow();
		else if (failing_disks && w.dice(4) == 0)
			w.break_disk(w.nodes[w.dice(w.nodes.size())]);
		else if (w.dice(around_renewals ? 40 : 8) == 0)
			w.fault();
	}
	/* Run the scheduled events that undo the faults. */
	w.run(6500);
	w.heal();
	for (int i = 0; i < 200 && !w.settled() && w.violations.empty(); i++) {
		w.look_for_left();
		w.run(200);
	}
	if (w.violations.empty() && !w.settled())
		w.violation("cluster not recovered 40 s after the last fault: %s", w.state().c_str());
	for (Node &n : w.nodes) { /* each port that was granted and not released must still be owned */
		for (auto &s : n.sockets) {
			auto *o = n.p ? kddm_find_object(n.p->set, &s.first, sizeof(s.first)) : nullptr;

			if (w.violations.empty() && s.second.acked && (!o || o->owner != n.p->m->self))
				w.violation("n%u was granted port %u and does not have it", n.n, s.first);
		}
	}
	if (did)
		for (auto &d : w.did)
			(*did)[d.first] += d.second;
	return w.violations;
}
