// SPDX-License-Identifier: GPL-2.0
/*
 * Simulates the request core, state machine and apply callbacks of several nodes, without sockets or real
 * time. The network delays, drops, duplicates and reorders messages, the leader changes at arbitrary
 * moments, and nodes restart from a snapshot or return as a new incarnation. The test verifies that:
 *   - each request completes exactly once and takes effect at most once;
 *   - an acknowledged write is in the log at the reported index;
 *   - the replicas agree once the faults stop.
 * A seed reproduces a run. The simulation must also detect an injected bug: duplicate requests that carry a
 * different sequence number.
 */
#include <gtest/gtest.h>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <queue>
#include <random>
#include <string>
#include <vector>

extern "C" {
#include "userland/netd/tables/engine/kddm_core.h"
}

namespace {

const kddm_set_descriptor plain = {.id = 40, .name = "plain"};
constexpr uint32_t NODES = 4;

struct Sim;

struct Pending {
	std::string key;
	int answers = 0, status = 99, op = 99;
	uint64_t index = 0;
};

struct Node {
	Sim *sim;
	uint32_t number;
	uint64_t incarnation;
	kddm *k = nullptr;
	kddm_set *set = nullptr;
	uint64_t applied = 0;		   /* number of log entries applied */
	uint64_t due = 0;		   /* earliest time to apply the next entry */
	std::map<std::string, int> mirror; /* maintained by the apply callbacks */

	void create();
	void destroy();
};

struct Event {
	uint64_t at, order;
	std::function<void()> run;
	bool operator<(const Event &o) const
	{
		return at != o.at ? at > o.at : order > o.order;
	}
};

struct Sim {
	std::mt19937 rng;
	uint64_t now = 1, order = 0;
	std::priority_queue<Event> events;
	std::vector<std::string> log; /* committed entries */
	uint32_t leader = 1, term = 1;
	std::vector<std::unique_ptr<Node>> nodes;
	std::deque<Pending> requests; /* a deque keeps element addresses stable */
	bool quiet = false, rename = false;
	int faults = 0;

	explicit Sim(unsigned seed, bool rename = false) : rng(seed), rename(rename)
	{
		for (uint32_t i = 1; i <= NODES; i++) {
			nodes.push_back(std::make_unique<Node>(Node{this, i, i * 100}));
			nodes.back()->create();
		}
		for (uint32_t i = 1; i <= NODES; i++) {
			member_op(KDDM_OP_NODE_JOIN, *nodes[i - 1]);
			member_op(KDDM_OP_NODE_UP, *nodes[i - 1]);
		}
	}
	~Sim()
	{
		for (auto &n : nodes)
			n->destroy();
	}
	uint64_t dice(uint64_t n)
	{
		return rng() % n;
	}
	void later(uint64_t ms, std::function<void()> run)
	{
		events.push({now + ms, ++order, std::move(run)});
	}
	Node &node(uint32_t number)
	{
		return *nodes[number - 1];
	}
	/* Append a membership operation directly to the log, as a leader would. */
	void member_op(uint8_t kind, const Node &n)
	{
		node_info info = {};
		kddm_buf entry = {}, ops = {};
		kddm_wire_op op = {};
		kddm_wire_request req = {};

		info.number = n.number;
		info.raft_id = 1000 + n.number;
		info.incarnation = n.incarnation;
		snprintf(info.name, sizeof(info.name), "n%u", n.number);
		op.kind = kind;
		op.value_len = sizeof(info);
		kddm_op_encode(&ops, &op, nullptr, &info);
		req.n_ops = 1;
		req.bytes = static_cast<uint32_t>(ops.len);
		kddm_entry_begin(&entry);
		kddm_entry_add(&entry, &req, ops.data);
		kddm_entry_end(&entry);
		log.emplace_back(entry.data, entry.len);
		kddm_buf_free(&entry);
		kddm_buf_free(&ops);
	}
	void elect()
	{
		uint32_t old = leader;

		leader = static_cast<uint32_t>(dice(NODES)) + 1;
		term++;
		/* Each node learns of the election at a different time; see also env_leader(). */
		for (auto &n : nodes) {
			Node *p = n.get();
			later(dice(60), [p] {
				if (p->k)
					kddm_resend_pending_requests(p->k);
			});
		}
		if (node(old).k)
			kddm_on_proposal_done(node(old).k);
	}
	void crash(Node &n);
	void submit(Node &n);
	void step();
	void run(uint64_t ms);
	void settle();
	int violations();
};

uint64_t env_now(void *arg)
{
	return static_cast<Node *>(arg)->sim->now;
}

/* Return the leader. Occasionally return a wrong one, to simulate outdated information. */
uint32_t env_leader(void *arg)
{
	auto *n = static_cast<Node *>(arg);
	Sim *s = n->sim;

	if (!s->quiet && s->dice(40) == 0)
		return static_cast<uint32_t>(s->dice(NODES + 1));
	return s->leader;
}

bool env_quorum(void *)
{
	return true;
}

void copy_aligned(const std::string &bytes, const std::function<void(void *)> &use)
{
	void *copy = aligned_alloc(8, (bytes.size() + 7) & ~7ul);

	memcpy(copy, bytes.data(), bytes.size());
	use(copy);
	free(copy);
}

/* The injected bug: change the sequence numbers, so that duplicates are not recognized. */
void rename_requests(std::string &bytes)
{
	const kddm_wire_request *req = nullptr;

	while ((req = kddm_request_next(bytes.data(), req)))
		const_cast<kddm_wire_request *>(req)->seq += 1ull << 50;
}

int env_forward(void *arg, uint32_t to, const void *entry, size_t len)
{
	auto *n = static_cast<Node *>(arg);
	Sim *s = n->sim;
	std::string bytes(static_cast<const char *>(entry), len);
	int copies = s->quiet ? 1 : s->dice(5) == 0 ? 0 : s->dice(8) == 0 ? 2 : 1;

	if (to == n->number)
		return -EINVAL;
	for (int i = 0; i < copies; i++) {
		if (i && s->rename)
			rename_requests(bytes);
		s->later(s->dice(s->quiet ? 5 : 80), [s, to, from = n->number, bytes] {
			kddm *k = s->node(to).k;

			copy_aligned(bytes, [&](void *p) {
				if (k && s->leader == to)
					kddm_on_forwarded_requests(k, from, p, bytes.size());
			});
		});
	}
	return 0;
}

/*
 * Commit the entry after a delay if the term has not changed. Otherwise the next leader may or may not
 * commit it.
 */
int env_propose(void *arg, const void *entry, size_t len)
{
	auto *n = static_cast<Node *>(arg);
	Sim *s = n->sim;
	std::string bytes(static_cast<const char *>(entry), len);

	if (s->leader != n->number)
		return -EAGAIN;
	s->later(s->dice(20), [s, number = n->number, term = s->term, bytes] {
		if (s->term == term || s->dice(3) == 0)
			s->log.push_back(bytes);
		if (s->term == term && s->node(number).k)
			kddm_on_proposal_done(s->node(number).k);
	});
	return 0;
}

int env_ask(void *arg, uint32_t to, uint64_t index, uint64_t id)
{
	auto *n = static_cast<Node *>(arg);
	Sim *s = n->sim;

	s->later(s->dice(30), [s, to, from = n->number, index, id] {
		if (s->node(to).k)
			kddm_on_applied_index_query(s->node(to).k, from, index, id);
	});
	return 0;
}

int env_tell(void *arg, uint32_t to, uint64_t id)
{
	auto *n = static_cast<Node *>(arg);
	Sim *s = n->sim;

	s->later(s->dice(30), [s, to, from = n->number, id] {
		if (s->node(to).k)
			kddm_on_applied_index_report(s->node(to).k, from, id);
	});
	return 0;
}

const kddm_io_callbacks env = {env_now, env_leader, env_quorum, env_forward, env_propose, env_ask, env_tell};

std::string key_of(const kddm_object *o)
{
	return std::string(static_cast<const char *>(o->key), o->key_len);
}

void on_insert(void *arg, const kddm_object *o)
{
	static_cast<Node *>(arg)->mirror[key_of(o)] = 1;
}

void on_update(void *arg, const kddm_object *, const kddm_object *o)
{
	static_cast<Node *>(arg)->mirror[key_of(o)]++;
}

void on_remove(void *arg, const kddm_object *o)
{
	static_cast<Node *>(arg)->mirror.erase(key_of(o));
}

void on_reset(void *arg)
{
	auto *n = static_cast<Node *>(arg);
	const kddm_object *o;

	n->mirror.clear();
	kddm_for_each(n->set, o)
	{
		on_insert(n, o);
	}
}

const kddm_observer_ops linker = {on_insert, on_update, on_remove, on_reset, nullptr};

void Node::create()
{
	k = kddm_new(&env, this);
	kddm_set_register(k, &plain, &set);
	kddm_add_observer(set, &linker, this);
	kddm_close_set_registration(k);
	applied = 0;
	mirror.clear();
}

void Node::destroy()
{
	kddm_free(k);
	k = nullptr;
}

void on_done(void *arg, const kddm_batch_result *r)
{
	auto *p = static_cast<Pending *>(arg);

	p->answers++;
	p->status = r->status;
	p->op = r->n_ops ? r->op[0] : 0;
	p->index = r->index;
}

/* Each request creates a unique key, so applying it a second time would fail with EEXIST. */
void Sim::submit(Node &n)
{
	kddm_batch *b = kddm_batch_new(n.k, dice(2));
	requests.push_back({"r" + std::to_string(requests.size())});
	Pending &p = requests.back();

	kddm_require(b, kddm_put(b, n.set, p.key.data(), p.key.size(), "v", 1, KDDM_ABSENT));
	kddm_batch_submit(b, on_done, &p);
	if (dice(3) == 0)
		kddm_wait_applied_on_nodes(n.k, n.applied, nullptr, 0, 1000, [](void *, int) {}, nullptr);
}

/*
 * Crash and restart a node, which recovers from its log or from another node's snapshot. It usually keeps
 * its incarnation, as after a netd restart, but is sometimes declared dead.
 */
void Sim::crash(Node &n)
{
	faults++;
	n.destroy(); /* pending requests complete as unsent or with an unknown outcome */
	n.create();
	if (dice(3) == 0) {
		member_op(KDDM_OP_NODE_DEAD, n);
		n.incarnation++;
		member_op(KDDM_OP_NODE_UP, n);
	}
	Node &donor = node(static_cast<uint32_t>(dice(NODES)) + 1);
	if (dice(2) && &donor != &n && donor.applied) {
		kddm_buf snap = {};

		kddm_fsm_snapshot(kddm_get_state_machine(donor.k), &snap);
		EXPECT_EQ(kddm_restore_snapshot(n.k, snap.data, snap.len), 0);
		n.applied = donor.applied;
		kddm_buf_free(&snap);
	}
}

void Sim::step()
{
	now++;
	while (!events.empty() && events.top().at <= now) {
		auto run = events.top().run;

		events.pop();
		run();
	}
	for (auto &p : nodes) {
		Node &n = *p;
		const node_info *info;

		while (n.applied < log.size() && now >= n.due) {
			copy_aligned(log[n.applied], [&](void *entry) {
				EXPECT_EQ(kddm_apply_log_entry(n.k, n.applied + 1, entry,
							       log[n.applied].size()),
					  0);
			});
			n.applied++;
			n.due = now + (quiet ? 0 : dice(4) == 0 ? dice(50) : 0);
		}
		info = nodes_find_by_number(kddm_get_nodes_table(n.k), n.number);
		if (info && info->state == NODE_UP && info->incarnation == n.incarnation)
			kddm_set_local_node_identity(n.k, n.number, n.incarnation);
		if (!quiet && info && dice(15) == 0)
			submit(n);
		if (now % 50 == 0)
			kddm_tick(n.k);
		kddm_run_done_callbacks(n.k);
		kddm_send_queued_requests(n.k);
	}
	if (!quiet && dice(400) == 0)
		elect();
	if (!quiet && dice(1500) == 0)
		crash(node(static_cast<uint32_t>(dice(NODES)) + 1));
}

void Sim::run(uint64_t ms)
{
	for (uint64_t end = now + ms; now < end;)
		step();
}

void Sim::settle()
{
	quiet = true;
	run(KDDM_UNKNOWN_MS + 2000);
}

int Sim::violations()
{
	std::map<std::string, uint64_t> at; /* key -> index of the entry that created it */
	int bad = 0;

	for (size_t i = 0; i < log.size(); i++) {
		copy_aligned(log[i], [&](void *entry) {
			const kddm_wire_request *req = nullptr;

			while ((req = kddm_request_next(entry, req))) {
				const kddm_wire_op *op = req->node ? kddm_op_next(req, nullptr) : nullptr;

				if (op)
					at.emplace(std::string(static_cast<const char *>(kddm_op_key(op)),
							       op->key_len),
						   i + 1);
			}
		});
	}
	for (const Pending &p : requests) {
		bad += p.answers != 1;
		/* Keys are unique, so a request must never find that its key already exists. */
		bad += p.status == 0 && p.op != 0;
		bad += p.status == 0 && (!at.count(p.key) || at[p.key] > p.index);
		bad += p.status == 0 && !kddm_find_object(nodes[0]->set, p.key.data(), p.key.size());
		bad += (p.status == -EAGAIN || p.status == -ENOTCONN) &&
		       kddm_find_object(nodes[0]->set, p.key.data(), p.key.size()) != nullptr;
	}
	for (auto &n : nodes) {
		bad += kddm_fsm_digest(kddm_get_state_machine(n->k)) !=
		       kddm_fsm_digest(kddm_get_state_machine(nodes[0]->k));
		bad += n->mirror.size() != kddm_count_objects(n->set);
	}
	return bad;
}

TEST(KddmSim, RandomSchedules)
{
	size_t answered = 0, entries = 0, faults = 0;

	for (unsigned seed = 1; seed <= 25; seed++) {
		Sim sim(seed);

		sim.run(4000);
		sim.settle();
		ASSERT_EQ(sim.violations(), 0) << "seed " << seed;
		entries += sim.log.size();
		faults += sim.faults;
		for (const Pending &p : sim.requests)
			answered += p.status == 0;
	}
	EXPECT_GT(answered, 10000u);
	EXPECT_GT(faults, 30u);
	printf("%zu requests in %zu entries, %zu restarts\n", answered, entries, faults);
}

TEST(KddmSim, FindsInjectedBug)
{
	int found = 0;

	for (unsigned seed = 1; seed <= 5; seed++) {
		Sim sim(seed, true);

		sim.run(4000);
		sim.settle();
		found += sim.violations() > 0;
	}
	EXPECT_GT(found, 2);
}

} // namespace
