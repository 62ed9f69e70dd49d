/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A deterministic cluster simulation without sockets or disks. Membership, leases, requests, the state
 * machine and libraft are the real code. Only clocks, the event loop, connections and files are simulated
 * (kddm_world_machine.h). Everything runs in one thread and is determined by the seed.
 */
#ifndef KDDM_WORLD_H
#define KDDM_WORLD_H

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <queue>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "tests/unit/cluster/engine/kddm_played_log.h"

extern "C" {
#include "userland/netd/membership/member_int.h"
#include "userland/netd/tables/records/objects.h"
}

constexpr uint64_t MS = 1000000;
constexpr uint32_t PORTS = 6;

struct World;
struct Node;

/* Injected bugs. Three more require modified product sources and are separate builds; see kddm.mk. */
struct Bugs {
	bool fresh_id = false;	  /* use a new Raft ID on each boot */
	bool old_id = false;	  /* keep the old Raft ID after the log was wiped */
	bool mark_unread = false; /* accept a log that lost its tail as a shorter valid log */
};

struct Mark {
	uint64_t index = 0, term = 0, vote = 0, old_term = 0, old_vote = 0;
};

/* Persistent state, which survives process exit and power loss. */
struct Disk : PlayedLog {
	bool has_id = false, has_mark = false;
	raft_id id = 0, lost_id = 0;
	Mark mark, mark_synced;
	std::vector<std::string> peers;
	struct cluster_generation generation = {}; /* as stored in STATE_DIR/identity */
	bool recover = false;
	std::string diverged;
};

struct Timer {
	void (*cb)(uv_timer_t *);
	uint64_t repeat_ms, turn;
};

struct DiskOp {
	std::function<void(Disk &)> write;
	std::function<void(int)> done;
};

/* One simulated netd process. */
struct Process {
	Node *node;
	uint64_t serial;
	bool muted = false; /* the process was killed; its actions have no effect */
	struct member *m = nullptr;
	struct kddm_set *set = nullptr;
	bool synced = false;
	std::map<uv_timer_t *, Timer> timers;
	std::map<uv_handle_t *, void (*)(void *)> hooks;
	uv_prepare_t *prepare = nullptr;
	uv_prepare_cb on_prepare = nullptr;
	uv_check_t *check = nullptr;
	uv_check_cb on_check = nullptr;
	std::deque<std::function<void()>> closing;
	/* Raft state */
	raft_io *io = nullptr;
	raft_io_tick_cb tick = nullptr;
	raft_io_recv_cb recv = nullptr;
	std::deque<DiskOp> writes;
	bool writing = false;
	uint64_t log_life = 0; /* number of times the log was closed */
	bool log_broken = false;
	/* peer connection state */
	peers_params pp = {};
	uint32_t self = 0;
	std::map<std::string, std::pair<peer_handler_fn *, void *>> handlers;
	std::map<uint64_t, std::pair<peer_answer_fn *, void *>> calls;
	std::map<uint64_t, struct secure_connect_params> connects;
	uint64_t next_call = 1;
	/* named applications */
	replicated_tables tables = {};
	bool settling = false; /* a write of settle_apps() is pending */

	void register_apps();
	bool settle_apps(); /* resume or release the suspended applications; true when none is left */
};

struct App {
	uint64_t newest = 0;	 /* the instance that has started last */
	uint64_t claimed = 0;	 /* the instance that has got the name last */
	uint64_t claimed_at = 0; /* log index */
};

struct Socket {
	uint64_t id;
	bool acked = false, asking = false;
};

struct Node {
	World *w;
	uint32_t n; /* the node's address is 10.0.0.n */
	Disk disk;
	std::unique_ptr<Process> p;
	bool power = true, stopped = false;
	bool out = false;	    /* the node was asked to leave */
	uint64_t stop_ms = 0;	    /* pause for this long after sending the next renewal */
	uint64_t disk_ms = 0;	    /* minimum latency of a disk write */
	bool disk_fails = false;    /* every log write fails */
	uint64_t log_failed_ms = 0; /* passed to the restarted netd */
	int listens = 0;	    /* result of secure_listen(): 0 or -errno */
	std::deque<std::function<void()>> deferred;
	double rate = 1;
	uint64_t offset_ns = 0, boot = 1, generation = 1;
	int64_t unix_ms = 0;
	/* Kernel state, which survives a netd restart but not a power loss. */
	uint64_t lease_ns = 0;
	std::map<uint32_t, uint32_t> table; // port -> node
	std::map<uint32_t, Socket> sockets;
	std::map<std::string, uint64_t> instances; /* by application; frozen without a lease */
	bool suspended = false;			   /* the instances stay frozen even with a lease */

	uint64_t clock() const;
	std::string address() const;
	bool answers(uint32_t port) const;
};

/* A pending request to remove the node with this Raft ID from the cluster. */
struct Leave {
	Node *n;
	raft_id id;
};

struct Event {
	uint64_t at, order;
	std::function<void()> run;
	bool operator<(const Event &o) const
	{
		return at != o.at ? at > o.at : order > o.order;
	}
};

struct World {
	std::mt19937_64 rng;
	Bugs bugs;
	uint64_t now = 1000000000, order = 0, serial = 0, next_id = 1;
	std::priority_queue<Event> events;
	std::deque<Node> nodes; // nodes[i].n == i + 1
	std::deque<Leave> leaves;
	std::set<std::pair<uint32_t, uint32_t>> cuts, late;
	std::deque<std::function<void()>> waiting; /* messages held back on the `late` links */
	bool greedy = false;			   /* nodes claim every free port */
	double loss = 0, twice = 0, slow = 0;
	bool whole = true; /* the cluster has fully recovered since the last disk loss or departure */
	std::vector<std::string> violations;
	/* log index -> hash of the applied entry */
	std::map<raft_index, uint64_t> entries;
	/* write ID -> log index at which it took effect */
	std::map<uint64_t, raft_index> effects;
	std::map<std::pair<uint32_t, uint64_t>, uint32_t> owners; // port, epoch -> node
	std::map<std::string, unsigned> did;
	std::map<std::string, App> apps;
	std::set<uint64_t> started; /* all instances so far */
	std::set<uint64_t> doomed;  /* those whose successor was ready to run */
	std::set<uint64_t>
		incomplete; /* those still in APP_STARTING, which the death of a node does not suspend */

	World(uint64_t seed, unsigned n_nodes, Bugs bugs);
	~World();
	uint64_t dice(uint64_t n)
	{
		return rng() % n;
	}
	bool chance(double p)
	{
		return static_cast<double>(rng() % 1000000) < p * 1e6;
	}
	Node &node(uint32_t n)
	{
		return nodes[n - 1];
	}
	void at(uint64_t delay_ns, std::function<void()> run);
	/* Schedule `run` in process `p`. It is deferred while `p` is paused and dropped if `p` has exited. */
	void at(Process *p, uint64_t delay_ns, std::function<void()> run);
	/*
	 * Send a message to another process, subject to network faults. With `stream` (libraft's
	 * connections), a message may be lost or delayed but is never duplicated.
	 */
	void carry(Process *from, uint32_t to, const std::function<void(Process *)> &deliver,
		   bool stream = false);
	void run(uint64_t ms);
	void inside(Process *p, const std::function<void()> &run);
	enum member_status status(Node &n); /* current status; the node must have a process */
	void start(Node &n);
	void kill(Node &n); /* kill the node's netd process */
	void power_off(Node &n);
	void wipe(Node &n);
	void lose_end(Node &n);
	void forget(Node &n, size_t lost); /* drop the last log entries and their record in the mark */
	void leave_somehow();
	void enter_anew(Node &n, raft_id was);
	void look_for_left();
	/*
	 * Have `by` remove `n` from the cluster; both may be the same node. `n` then rejoins as a new node.
	 */
	void leave(Node &n, Node &by);
	void stop(Node &n, bool stopped);
	void renewed(Node &n);
	void look();
	void act(Node &n);
	void act_on_apps(Node &n);
	void check_apps();
	void fault();
	void late_answers();
	void break_disk(Node &n);
	void slow_disks(uint64_t ms);
	void arrive();
	void lose_disk(Node &n, Node &late);
	void cut(Node &a, Node &b, bool cut);
	void heal();
	bool settled();
	unsigned voters();
	std::string state();
	void violation(const char *fmt, ...) __attribute__((format(printf, 2, 3)));
};

/* Run the simulation for one seed: inject faults, then repair them. Return the violations, if any. */
std::vector<std::string> world_run(uint64_t seed, Bugs bugs, std::map<std::string, unsigned> *did);
extern World *the_world;

#endif
