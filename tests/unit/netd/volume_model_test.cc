// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the real rules of volumes against a model of DRBD, through every order of steps, migrations and faults. A node
 * may wrongly take the other for dead at any time, no application is fenced by its lease, and a proposal may be
 * committed after its node has restarted. Both nodes always read the latest record.
 */
#include <gtest/gtest.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <string_view>
#include <unordered_map>
#include <vector>

extern "C" {
#include "userland/netd/volumes/volume_rules.h"
}

namespace {
enum Defect {
	NONE,
	NO_HOLD,
	NO_FLUSH,
	TRUSTS_REATTACHED,
	NO_COMPARE,
	NO_KILL,
	SOURCE_RESUMES,
	NO_PARTING,
	NO_SURVEY,
	NO_PAUSE
};
/*
 * A mirror with a write cache acknowledges early. One copy can be destroyed while the other has every commit. The first
 * node can have an unreadable block in free space; migrations, verifications, shutdowns and other disk errors are then left
 * out, and so is a mirror that meets the block while it updates an owner, from which the rules do not recover.
 */
enum Disks { CACHED = 1, DESTRUCTIBLE = 2, BAD_SECTOR = 4 };
const volume_survey_result GAP = {.gaps = {1, 1, {{0, 1}}}};
enum App : uint8_t { ABSENT, RUNS, FROZEN, RESTORED };
enum Offer : uint8_t { NO_OFFER, PROPOSED, RECORDED };
constexpr uint64_t SESSION = 3;
enum Listening : uint8_t { DEAF, OLD_SECRET, NEW_SECRET };

struct Record {
	volume_phase phase;
	uint8_t owner;
	bool parted, blank_mirror;
	bool reattached[2], damaged[2];
	bool has_gap, has_base;
};

struct Node {
	bool has;      /* every acknowledged commit */
	bool cached;   /* some of them are lost in a power cut */
	bool diverged; /* DRBD has begun a new data generation since the last resynchronization */
	bool torn;     /* partly resynchronized */
	uint8_t disk;
	bool primary, held, isolated, tried, damaged;
	bool marks_gap; /* its bitmap has the unreadable block */
	bool surveyed, has_failed, pauses;
	Listening listening;
	Offer offer;
	App app;
	Record proposal; /* its phase is 0 if there is none */
	bool pairs;
};

struct World {
	Node node[2];
	Record record;
	bool linked, was_damaged;
	uint8_t user; /* node number, or 0 */
	uint8_t move, source;

	std::string_view bytes() const
	{
		return {(const char *)this, sizeof(*this)};
	}
};

volume_copy copy_of(const Record &r, int k)
{
	return {.bytes = r.owner == k || !r.blank_mirror,
		.node = k + 1u,
		.generation = 1,
		.reattached = r.reattached[k],
		.report = {.failed = r.damaged[k] ? COPY_DAMAGED : COPY_WORKS}};
}

volume_table_record value_of(const World &w)
{
	volume_table_record v = {.bytes = 1, .session = SESSION, .phase = w.record.phase, .copies = 2};

	if (w.record.parted)
		v.session = VOLUME_SESSION_ENDS;
	v.owner = copy_of(w.record, w.record.owner);
	v.mirror = copy_of(w.record, !w.record.owner);
	if (w.record.has_gap) {
		v.findings.unreadable[0] = {.node = 1, .blocks = 1};
		v.survey = {.base = w.record.has_base, .node = 1, .gaps = GAP.gaps};
	}
	return v;
}

Record record_of(const volume_table_record &v)
{
	Record r = {v.phase, (uint8_t)(v.owner.node - 1), v.session == VOLUME_SESSION_ENDS, !v.mirror.bytes};

	for (const volume_copy &copy : {v.owner, v.mirror}) {
		r.reattached[copy.node - 1] = copy.reattached;
		r.damaged[copy.node - 1] = copy.report.failed;
	}
	r.has_gap = v.survey.node;
	r.has_base = v.survey.base;
	return r;
}

volume_decision_inputs facts_of(const World &w, int i)
{
	const Node &n = w.node[i], &peer = w.node[!i];
	volume_decision_inputs f = {.self = i + 1u,
				    .user = w.user,
				    .health = n.damaged ? HEALTH_DAMAGED : HEALTH_SOUND,
				    .offer = n.offer == RECORDED ? SESSION : uint64_t{n.offer},
				    .isolated = n.isolated,
				    .mounted = n.app != ABSENT,
				    .tried = n.primary && (n.tried || n.app != ABSENT),
				    .other_up = true,
				    .reads_much = n.marks_gap || peer.marks_gap,
				    .meets_gaps = i == 0 && (n.marks_gap || peer.marks_gap),
				    .surveyed = n.surveyed || i == 1,
				    .has_failed = n.has_failed};

	f.drbd = {.disk = (drbd_disk)n.disk,
		  .link = n.listening ? DRBD_CONNECTING : DRBD_STANDALONE,
		  .primary = n.primary,
		  .held = n.held};
	if (w.linked) {
		f.drbd.link = n.torn || peer.torn ? DRBD_SYNCING : DRBD_CONNECTED;
		f.drbd.peer_disk = (drbd_disk)peer.disk;
		f.drbd.peer_primary = peer.primary;
		f.drbd.paused = f.drbd.link == DRBD_SYNCING && (n.pauses || peer.pauses);
	}
	f.overdue = !w.linked &&
		    !(n.listening == NEW_SECRET && (peer.listening == NEW_SECRET || peer.offer == RECORDED));
	if (w.move)
		f.migration = w.source == i ? VOLUME_LEAVES : n.app == RUNS ? VOLUME_STAYS : VOLUME_ARRIVES;
	return f;
}

class Explorer {
      public:
	Explorer(Defect defect, int disks) : defect(defect), disks(disks)
	{
	}

	/* Returns the events that lead to a lost commit or to the detachment of a copy in use, or "". */
	std::string explore()
	{
		World start = {.record = {VOLUME_ALONE, 0}};

		start.node[0].has = start.node[1].torn = true;
		add(start, "start", true);
		for (at = 0; at < states.size(); at++)
			for (i = 0; i < 2; i++) {
				if (!commit(states[at].world) ||
				    (meets_gap(states[at].world) && states[at].world.node[i].primary))
					return history(at);
				expand(states[at].world);
			}
		return "";
	}

	/* Returns the events that lead to a state from which the cluster cannot recover by itself, or "". */
	std::string find_stuck()
	{
		std::vector<bool> recovers(states.size());
		std::vector<size_t> todo;

		for (size_t s = 0; s < states.size(); s++)
			if ((recovers[s] = is_healthy(states[s].world)))
				todo.push_back(s);
		for (size_t k = 0; k < todo.size(); k++)
			for (size_t before : states[todo[k]].calm_predecessors)
				if (!recovers[before]) {
					recovers[before] = true;
					todo.push_back(before);
				}
		for (size_t s = 0; s < states.size(); s++)
			if (!recovers[s])
				return history(s);
		return "";
	}

	size_t size() const
	{
		return states.size();
	}
	bool has_seen(std::string_view event) const
	{
		return std::any_of(states.begin(), states.end(),
				   [&](const State &s) { return event == s.event; });
	}

      private:
	struct State {
		World world;
		size_t parent;
		const char *event;
		int node;
		std::vector<uint32_t> calm_predecessors;
	};

	const Defect defect;
	const int disks;
	std::deque<State> states;
	std::unordered_map<std::string_view, size_t> known;
	size_t at = 0; /* the state that is being expanded ... */
	int i = 0;     /* ... for this node */

	static bool is_healthy(const World &w)
	{
		return w.record.phase == VOLUME_MIRRORED && w.linked && w.node[w.record.owner].app == RUNS &&
		       w.node[0].disk == DRBD_UP_TO_DATE && w.node[1].disk == DRBD_UP_TO_DATE;
	}

	std::string history(size_t s) const
	{
		return s ? history(states[s].parent) + ", n" + std::to_string(states[s].node + 1) + " " +
				       states[s].event
			 : "start";
	}

	void add(const World &w, const char *event, bool is_fault = false)
	{
		auto found = known.find(w.bytes());

		if (found == known.end()) {
			states.push_back({w, at, event, i});
			found = known.emplace(states.back().world.bytes(), states.size() - 1).first;
		}
		if (!is_fault)
			states[found->second].calm_predecessors.push_back(at);
	}

	void expand(const World &w)
	{
		volume_decision_inputs f = facts_of(w, i);

		f.reads_much &= defect != NO_SURVEY;
		if (disks & BAD_SECTOR)
			survey(w, f);
		step(w, f, meets_gap(w)); /* a recovery must not depend on being faster than DRBD */
		f.drbd.unsynced_bytes = !(disks & BAD_SECTOR); /* a verification has found differences */
		step(w, f, true);
		f.drbd.unsynced_bytes = 0;
		f.overdue = true;
		step(w, f, true);
		f.other_up = false;
		step(w, f, true);
		commit_proposal(w);
		handshake(w);
		resynchronize(w);
		start_or_stop(w);
		if (!(disks & BAD_SECTOR)) {
			migrate(w);
			end_migration(w);
			break_disk(w);
			shut_down(w);
		}
		cut_link(w);
		destroy_copy(w);
		report_damage(w);
		restart(w);
	}

	/* ---- DRBD ---- */

	void unlink(World &w) const
	{
		for (int k = 0; w.linked && k < 2; k++)
			w.node[k].held = w.node[k].primary && w.node[!k].disk != DRBD_INCONSISTENT &&
					 defect != NO_HOLD;
		w.linked = false;
	}

	void disconnect(World &w) const
	{
		unlink(w);
		w.node[i].listening = DEAF;
		w.node[i].pauses = false;
	}

	static bool can_write(const World &w, int k)
	{
		return !w.node[k].held && (w.node[k].disk == DRBD_UP_TO_DATE ||
					   (w.linked && w.node[!k].disk == DRBD_UP_TO_DATE));
	}

	/* Returns false if the application builds on data that lacks a commit. */
	bool commit(World w)
	{
		Node &n = w.node[i], &peer = w.node[!i];
		const bool local = n.disk == DRBD_UP_TO_DATE;

		if (n.app != RUNS || !can_write(w, i))
			return true;
		if (!(local ? n : peer).has)
			return false;
		n.has = local;
		peer.has &= w.linked && peer.disk > DRBD_DISKLESS;
		n.cached &= local;
		peer.cached = peer.has && local && disks & CACHED;
		add(w, "commits");
		return true;
	}

	/* This node becomes the source if its data is the only complete one, the newer one, or else the owner's. */
	void handshake(World w)
	{
		Node &n = w.node[i], &peer = w.node[!i];

		if (w.linked || !n.listening || n.listening != peer.listening || n.disk < DRBD_CONSISTENT ||
		    peer.disk <= DRBD_DISKLESS || peer.primary ||
		    !(peer.torn || (n.diverged == peer.diverged ? w.record.owner == i : n.diverged)))
			return;
		w.linked = peer.torn = true;
		n.disk = DRBD_UP_TO_DATE;
		peer.disk = DRBD_INCONSISTENT;
		n.held = n.cached = peer.has = peer.cached = peer.diverged = false;
		add(w, "begins to resynchronize");
	}

	bool is_source(const World &w) const
	{
		const Node &n = w.node[i], &peer = w.node[!i];

		return w.linked && n.disk == DRBD_UP_TO_DATE && peer.disk == DRBD_INCONSISTENT && !n.pauses &&
		       !peer.pauses;
	}

	bool meets_gap(const World &w) const
	{
		return i == 0 && w.record.owner == 0 && is_source(w) &&
		       (w.node[0].marks_gap || w.node[1].marks_gap);
	}

	void resynchronize(World w)
	{
		Node &n = w.node[i], &peer = w.node[!i];

		if (!is_source(w))
			return;
		if (meets_gap(w)) {
			n.disk = DRBD_DISKLESS;
			n.marks_gap = n.has_failed = true;
			return add(w, "meets the unreadable block");
		}
		n.marks_gap = peer.marks_gap = n.surveyed = false;
		peer.disk = DRBD_UP_TO_DATE;
		peer.has = n.has;
		peer.torn = n.diverged = false;
		add(w, "has resynchronized");
	}

	/* ---- netd ---- */

	void survey(World w, const volume_decision_inputs &f)
	{
		volume_table_record v = value_of(w);

		if (!volume_is_writable_on_this_node(&v, &f) || !volume_needs_survey(&v, &f))
			return;
		volume_record_survey(&v, &GAP);
		w.node[i].surveyed = true;
		write_record(w, record_of(v), false);
		add(w, "surveys its copy");
	}

	void isolate(World &w) const
	{
		disconnect(w);
		w.node[i].isolated = true;
		w.node[i].cached &= defect == NO_FLUSH;
	}

	/*
	 * The attempt can also fail, which is the same as losing the link first. DRBD may take the consent from an earlier
	 * request, and the mirror then knows nothing of it.
	 */
	void disconnect_with_consent(World w, bool is_fault)
	{
		Node &n = w.node[i], &peer = w.node[!i];

		n.diverged = true;
		w.linked = false;
		isolate(w);
		add(w, "disconnects with a stale consent", true);
		peer.disk = std::min<uint8_t>(peer.disk, DRBD_OUTDATED);
		add(w, "disconnects with consent", is_fault);
	}

	static void promote(Node &n)
	{
		n.primary = n.diverged = true;
		n.disk = DRBD_UP_TO_DATE;
	}

	void evict(World &w) const
	{
		Node &n = w.node[i];

		disconnect(w);
		if (defect != NO_KILL &&
		    !(w.move && n.app != RUNS && (w.source == i) == (w.move == MOVE_FLIPPED)))
			n.app = ABSENT;
		n.diverged |= n.held && n.disk > DRBD_DISKLESS;
		n.held = false;
		n.primary = n.app != ABSENT;
		n.tried = false;
	}

	const char *run(World &w, volume_step step, volume_table_record &v,
			const volume_decision_inputs &f) const
	{
		Node &n = w.node[i];

		switch (step) {
		case VOLUME_CREATE:
			n.damaged = w.record.blank_mirror = w.record.reattached[i] = n.diverged = false;
			n.torn = true;
			n.marks_gap = disks & BAD_SECTOR && !w.record.has_base;
			write_record(w, w.record, false);
			return "creates its copy";
		case VOLUME_TRY_MOUNT:
			n.tried = true;
			return "mounts for a test";
		case VOLUME_ATTACH:
			if (n.damaged)
				return "fails to attach";
			n.disk = n.torn			       ? DRBD_INCONSISTENT
				 : defect == TRUSTS_REATTACHED ? DRBD_UP_TO_DATE
							       : DRBD_CONSISTENT;
			return "attaches";
		case VOLUME_OMIT:
			n.marks_gap = false;
			volume_record_omission(&v, 1);
			write_record(w, record_of(v), false);
			return "omits the unreadable block";
		case VOLUME_UNPAUSE:
			n.pauses = false;
			return "lets the resynchronization run";
		case VOLUME_CONNECT:
			n.pauses = defect != NO_PAUSE && volume_must_pause_resync(&v, &f);
			n.listening = NEW_SECRET;
			n.isolated = false;
			return "connects";
		case VOLUME_ISOLATE:
			isolate(w);
			return "isolates";
		case VOLUME_SPLIT:
			isolate(w);
			promote(n);
			return "splits";
		case VOLUME_PROMOTE:
			promote(n);
			return "promotes";
		case VOLUME_RESUME:
			n.held = false;
			n.diverged = true;
			return "resumes";
		case VOLUME_DEMOTE:
			n.primary = n.tried = false;
			return "demotes";
		case VOLUME_EVICT:
			evict(w);
			return "evicts";
		default:
			EXPECT_EQ(step, VOLUME_DETACH);
			disconnect(w);
			n.disk = DRBD_ABSENT;
			n.isolated = false;
			return "detaches";
		}
	}

	void step(World w, volume_decision_inputs f, bool is_fault)
	{
		volume_table_record v = value_of(w);
		const volume_step step = volume_decide_next_step(&v, &f);
		Node &n = w.node[i], &peer = w.node[!i];

		if (step == VOLUME_WAIT)
			return;
		if (w.linked && n.primary &&
		    (defect == NO_PARTING ? step == VOLUME_PART
					  : step == VOLUME_ISOLATE && w.record.owner == i &&
						    volume_may_disconnect_gracefully(&v, &f)))
			return disconnect_with_consent(w, is_fault);
		if (step != VOLUME_ISOLATE)
			n.offer = NO_OFFER;
		if (step == VOLUME_PAIR) {
			const volume_decision_inputs other = facts_of(w, !i);

			if (peer.primary || peer.damaged ||
			    volume_decide_next_step(&v, &other) != VOLUME_WAIT)
				return;
			n.offer = peer.offer = PROPOSED;
			peer.listening = peer.listening ? OLD_SECRET : DEAF;
		}
		if (!volume_apply_step_to_record(&v, step, &f, 0)) {
			const char *event = run(w, step, v, f);

			return add(w, event, is_fault);
		}
		n.proposal = record_of(v);
		n.pairs = step == VOLUME_PAIR;
		add(w,
		    n.pairs		      ? "proposes a session"
		    : step == VOLUME_CONFIRM  ? "proposes mirrored"
		    : step == VOLUME_GO_ALONE ? "proposes alone"
		    : step == VOLUME_PART     ? "proposes to part"
					      : "proposes a change",
		    is_fault);
	}

	void write_record(World &w, Record record, bool pairs) const
	{
		w.record = record;
		for (Node &n : w.node) {
			if (pairs || n.offer == PROPOSED)
				n.offer = pairs && n.offer == PROPOSED ? RECORDED : NO_OFFER;
			if (defect != NO_COMPARE || &n == &w.node[i]) {
				n.proposal = {};
				n.pairs = false;
			}
		}
	}

	void give(World &w, volume_phase phase) const
	{
		volume_table_record v = value_of(w);

		volume_record_set_sole_current_copy(&v, i + 1, phase, 0);
		write_record(w, record_of(v), false);
	}

	void commit_proposal(World w)
	{
		if (!w.node[i].proposal.phase)
			return;
		write_record(w, w.node[i].proposal, w.node[i].pairs);
		add(w, "has its proposal committed");
	}

	/* ---- applications ---- */

	void start_or_stop(World w)
	{
		const volume_table_record v = value_of(w);
		const volume_decision_inputs f = facts_of(w, i);
		Node &n = w.node[i];

		if (n.app != ABSENT && !n.held) {
			n.app = ABSENT;
			add(w, "unmounts");
		} else if (!w.move && w.user != f.self) {
			w.user = f.self;
			add(w, "gets the application");
		} else if (!w.move && volume_is_writable_on_this_node(&v, &f) && v.phase != VOLUME_HANDOVER) {
			n.app = RUNS;
			add(w, "starts");
		}
	}

	void migrate(World w)
	{
		const volume_table_record v = value_of(w);
		const volume_decision_inputs f = facts_of(w, i);
		const bool is_owner = w.record.owner == i, is_target = w.move && w.source != i;
		Node &n = w.node[i];

		if (!w.move && n.app == RUNS && w.user == f.self && can_write(w, i)) {
			n.app = FROZEN;
			w.move = MOVE_IMAGE_COMPLETE;
			w.source = i;
			add(w, "dumps", true);
		} else if (is_target && n.app == ABSENT &&
			   (volume_mirror_is_split_for_migration(&v, &f) ||
			    volume_is_writable_on_this_node(&v, &f))) {
			n.app = RESTORED;
			add(w, "restores");
		} else if (is_target && n.app == RESTORED && w.move != MOVE_FLIPPED &&
			   (is_owner || volume_mirror_is_split_for_migration(&v, &f))) {
			if (!is_owner)
				give(w, VOLUME_HANDOVER);
			w.move = MOVE_FLIPPED;
			w.user = f.self;
			add(w, "switches over");
		} else if (is_target && n.app == RESTORED && w.move == MOVE_FLIPPED && is_owner) {
			n.app = RUNS;
			w.move = w.source = 0;
			add(w, "resumes the application");
		}
	}

	void end_migration(World w)
	{
		const volume_table_record v = value_of(w);
		const volume_decision_inputs f = facts_of(w, i);
		const bool returns = w.move == MOVE_FLIPPED && w.record.owner != i;
		Node &n = w.node[i];

		if (!w.move)
			return;
		if (w.source != i) {
			w.move = MOVE_FLIPPED;
			w.user = f.self;
			return add(w, "inherits the application from a dead source", true);
		}
		if (returns && volume_may_undo_switchover(&v, &f))
			give(w, VOLUME_ALONE);
		else if (returns)
			n.app = ABSENT;
		n.app = n.app == FROZEN ? RUNS : n.app;
		n.held &= defect != SOURCE_RESUMES;
		w.user = f.self;
		w.move = w.source = 0;
		add(w, returns ? "takes the application back" : "rolls back");
	}

	/* ---- faults ---- */

	void cut_link(World w)
	{
		unlink(w);
		add(w, "loses the link", true);
	}

	void break_disk(World w)
	{
		Node &peer = w.node[!i];

		if (w.node[i].disk <= DRBD_DISKLESS)
			return;
		w.node[i].disk = DRBD_DISKLESS;
		if (w.linked && peer.disk == DRBD_UP_TO_DATE && (peer.primary || w.node[i].primary)) {
			peer.diverged = true;
			peer.cached = false;
		}
		add(w, "has a disk error", true);
	}

	/* The mirror's cache is not flushed in time, because its node can lose power at the same instant. */
	void destroy_copy(World w)
	{
		Node &n = w.node[i], &peer = w.node[!i];

		if (!(disks & DESTRUCTIBLE) || w.was_damaged || !is_healthy(w) || n.proposal.phase || w.move)
			return;
		w.was_damaged = n.damaged = peer.diverged = true;
		n.has = n.cached = false;
		n.disk = DRBD_DISKLESS;
		add(w, "has its copy destroyed", true);
	}

	void report_damage(World w)
	{
		if (!w.node[i].damaged || w.record.damaged[i] ||
		    (w.record.owner != i && w.record.blank_mirror))
			return;
		w.record.damaged[i] = true;
		write_record(w, w.record, false);
		add(w, "reports its damage");
	}

	/* A mirror leaves with the owner's consent. The application is killed before held writes are completed. */
	void shut_down(World w)
	{
		Node &n = w.node[i], &peer = w.node[!i];

		if (w.linked && peer.primary && peer.disk == DRBD_UP_TO_DATE) {
			peer.diverged = true;
			w.linked = false;
		}
		n.diverged |= n.held && n.disk > DRBD_DISKLESS;
		n.cached = false;
		lose_power(w, "shuts down");
	}

	void restart(World w)
	{
		Node &n = w.node[i];

		n.offer = NO_OFFER;
		n.isolated = false;
		n.tried = n.surveyed = n.has_failed = false;
		add(w, "restarts netd", true);
		lose_power(w, "loses power");
	}

	void lose_power(World w, const char *event)
	{
		Node &n = w.node[i];

		unlink(w);
		n = {.has = n.has && !n.cached,
		     .diverged = n.diverged,
		     .torn = n.torn,
		     .damaged = n.damaged,
		     .marks_gap = n.marks_gap || (disks & BAD_SECTOR && n.primary),
		     .proposal = n.proposal,
		     .pairs = n.pairs};
		add(w, event, true);
	}
};

TEST(VolumeModel, LosesNoCommitAndAlwaysRecovers)
{
	for (int disks : getenv("FULL") ? std::vector<int>{DESTRUCTIBLE, CACHED} : std::vector<int>{0}) {
		Explorer model(NONE, disks);

		ASSERT_EQ(model.explore(), "");
		EXPECT_EQ(model.find_stuck(), "");
		for (const char *event :
		     {"splits", "switches over", "rolls back", "takes the application back", "evicts",
		      "demotes", "proposes to part", "disconnects with a stale consent"})
			EXPECT_TRUE(model.has_seen(event)) << event;
		EXPECT_EQ(model.has_seen("creates its copy"), disks == DESTRUCTIBLE);
		printf("%zu states\n", model.size());
	}
}

TEST(VolumeModel, RebuildsAndRecoversAroundAnUnreadableBlock)
{
	Explorer model(NONE, BAD_SECTOR | (getenv("FULL") ? DESTRUCTIBLE : 0));

	ASSERT_EQ(model.explore(), "");
	EXPECT_EQ(model.find_stuck(), "");
	for (const char *event : {"omits the unreadable block", "meets the unreadable block"})
		EXPECT_TRUE(model.has_seen(event)) << event;
	printf("%zu states\n", model.size());
}

TEST(VolumeModel, NeedsTheSurveyAndThePause)
{
	Explorer unpaused(NO_PAUSE, BAD_SECTOR);

	EXPECT_NE(Explorer(NO_SURVEY, BAD_SECTOR).explore(), "");
	if (getenv("FULL")) {
		ASSERT_EQ(unpaused.explore(), "");
		EXPECT_NE(unpaused.find_stuck(), "");
	}
}

TEST(VolumeModel, NeedsEverySafeguard)
{
	std::vector<Defect> defects = {NO_HOLD};

	if (getenv("FULL"))
		defects.insert(defects.end(),
			       {NO_FLUSH, TRUSTS_REATTACHED, NO_COMPARE, NO_KILL, SOURCE_RESUMES});
	for (Defect defect : defects)
		EXPECT_NE(Explorer(defect, CACHED).explore(), "") << "defect " << defect;
}

TEST(VolumeModel, NeedsSynchronousCopies)
{
	const std::string events = Explorer(NONE, CACHED | DESTRUCTIBLE).explore();

	EXPECT_NE(events.find("has its copy destroyed"), std::string::npos) << events;
	EXPECT_NE(events.find("loses power"), std::string::npos) << events;
}

TEST(VolumeModel, NeedsPartingBeforeConsent)
{
	const std::string events = Explorer(NO_PARTING, 0).explore();

	EXPECT_NE(events.find("stale consent"), std::string::npos) << events;
}
} // namespace
