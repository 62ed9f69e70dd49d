// SPDX-License-Identifier: GPL-2.0
/*
 * Hooks on libraft's incoming and outgoing messages. They detect duplicate leaders and diverged logs,
 * notify followers of commits, and let a follower detect a commit early in clusters of up to three voters.
 */
#include <stdlib.h>

#include "kddm_history.h"
#include "kddm_message.h"
#include "kddm_raft_int.h"
#include "userland/lib/util/log.h"

#define REPEAT_RESULT_MS 30		    /* well below the heartbeat interval */
#define UNUSED_TICK_MS	 (24 * 3600 * 1000) /* libraft's timer cannot be switched off */

static struct kddm_raft *raft_of(struct raft_io *io)
{
	struct raft *r = io->data;

	return r->data;
}

static void note_term(struct kddm_raft *kr)
{
	bool leads = kr->leads && raft_state(&kr->raft) == RAFT_LEADER;

	kddm_tell_term(&kr->tell, leads ? raft_current_term(&kr->raft) : 0, raft_last_index(&kr->raft));
}

static bool is_sole_voter(const struct kddm_raft *kr)
{
	const struct raft_configuration *conf = &kr->raft.configuration;
	unsigned int voters = 0;

	for (unsigned int i = 0; i < conf->n; i++)
		voters += conf->servers[i].role == RAFT_VOTER;
	return voters == 1;
}

/*
 * libraft lets a sole voter become leader without an election, in the same term as before. An entry that it
 * had sent to non-voters but not stored itself could then be replaced, undetected, by another with the same
 * index and term. Start a new term to prevent this. Nothing has been appended yet at this point.
 */
static int begin_term(struct kddm_raft *kr)
{
	raft_term term = kr->raft.current_term + 1;
	int rv = kr->log.io.set_term(&kr->log.io, term);

	if (!rv)
		rv = kr->log.io.set_vote(&kr->log.io, kr->raft.id);
	if (rv) {
		log_err("cannot start a new Raft term: %s", raft_strerror(rv));
		return rv;
	}
	kr->raft.current_term = term;
	kr->raft.voted_for = kr->raft.id;
	return 0;
}

int kddm_raft_update_leader_state(struct kddm_raft *kr)
{
	bool leads = raft_state(&kr->raft) == RAFT_LEADER;
	int rv = leads && !kr->leads && is_sole_voter(kr) ? begin_term(kr) : 0;

	kr->leads = leads && !rv;
	if (kr->leads) {
		kr->led.term = kr->raft.current_term;
		kr->led.by = kr->raft.id;
	}
	return rv;
}

/*
 * Suppress an unchanged reply to a commit notification. The leader also uses replies as a sign of life, but
 * an occasional one is enough.
 */
static bool is_redundant_result(struct kddm_raft *kr, const struct raft_message *m)
{
	const struct raft_append_entries_result *is = &m->append_entries_result,
						*was = &kr->last_result.result;
	uint64_t now = kr->log.io.time(&kr->log.io);

	if (kr->told && m->server_id == kr->last_result.to &&
	    now - kr->last_result.at_ms < REPEAT_RESULT_MS && !is->rejected && !was->rejected &&
	    is->term == was->term && is->last_log_index == was->last_log_index &&
	    is->capacity == was->capacity)
		return true;
	kr->last_result.to = m->server_id;
	kr->last_result.at_ms = now;
	kr->last_result.result = *is;
	return false;
}

/*
 * libraft answers a pre-vote request with the request's term, even if its own term is higher. A node with
 * the longest log and an old term would never learn the new term and would be rejected forever, although it
 * is the only electable node. Reply with the local term instead.
 */
static struct raft_message with_own_term(struct kddm_raft *kr, const struct raft_message *m)
{
	struct raft_message copy = *m;
	struct raft_request_vote_result *v = &copy.request_vote_result;

	if (m->type == RAFT_REQUEST_VOTE_RESULT && v->pre_vote && !v->vote_granted &&
	    v->term < raft_current_term(&kr->raft))
		v->term = raft_current_term(&kr->raft);
	return copy;
}

/*
 * libraft uses the term of the snapshot that it meant to send. Replace it with the term of the snapshot
 * that was loaded.
 */
static struct raft_message with_snapshot_term(const struct kddm_raft *kr, const struct raft_message *m)
{
	struct raft_message copy = *m;

	if (m->type == RAFT_INSTALL_SNAPSHOT)
		copy.install_snapshot.last_term = kr->log.loaded.term;
	return copy;
}

/*
 * Returns true if the message must be dropped, because it depends on a failed write or on a snapshot that
 * could not be loaded.
 */
static bool must_drop(struct kddm_raft *kr, const struct raft_message *m)
{
	return kddm_log_broken(&kr->log) || (m->type == RAFT_INSTALL_SNAPSHOT && !kr->log.loaded.term);
}

static void send_message(struct kddm_raft *kr, const struct raft_message *m)
{
	const struct raft_append_entries *a = &m->append_entries;
	struct raft_message own;

	if (must_drop(kr, m))
		return;
	note_term(kr);
	if (m->type == RAFT_APPEND_ENTRIES_RESULT && is_redundant_result(kr, m))
		return;
	if (m->type == RAFT_APPEND_ENTRIES)
		kddm_tell_sent(&kr->tell, m->server_id, a->prev_log_index, a->n_entries, a->leader_commit);
	own = with_own_term(kr, m);
	own = with_snapshot_term(kr, &own);
	kr->events->send(kr->arg, &own);
}

/* The message is copied or sent immediately, so complete the request at once. */
static int on_send(struct raft_io *io, struct raft_io_send *req, const struct raft_message *m,
		   raft_io_send_cb cb)
{
	send_message(raft_of(io), m);
	if (cb)
		cb(req, 0);
	return 0;
}

static struct raft_server *own_server(struct kddm_raft *kr)
{
	struct raft_configuration *conf = &kr->raft.configuration;

	for (unsigned int i = 0; i < conf->n; i++)
		if (conf->servers[i].id == kr->raft.id)
			return &conf->servers[i];
	return nullptr;
}

/*
 * A node that has a leader does not vote. libraft forgets a silent leader only when the node becomes a
 * candidate, which a non-voter or a node waiting for its disk never does. Forget the leader here after two
 * election timeouts.
 */
static void forget_silent_leader(struct kddm_raft *kr)
{
	struct raft *r = &kr->raft;

	if (r->state != RAFT_FOLLOWER || !r->follower_state.current_leader.id ||
	    kr->log.io.time(&kr->log.io) - kr->led.heard_ms < 2 * r->election_timeout)
		return;
	raft_free(r->follower_state.current_leader.address);
	r->follower_state.current_leader.address = nullptr;
	r->follower_state.current_leader.id = 0;
}

/*
 * The candidate's configuration, not the local one, determines whether this node is a voter. A
 * just-promoted non-voter may not know of its promotion, and a leader that failed at that moment could
 * never be re-elected. libraft ignores vote requests on a non-voter, so set the role to voter while it
 * handles the request. This is safe: there is still one persisted vote per term, and a candidate counts
 * only the voters in its configuration.
 */
static void recv_vote_request(struct kddm_raft *kr, struct raft_io *io, struct raft_message *m)
{
	struct raft_server *own = own_server(kr);
	int role = own ? own->role : RAFT_VOTER;

	forget_silent_leader(kr);
	if (own)
		own->role = RAFT_VOTER;
	kr->recv(io, m);
	own = own_server(kr);
	if (own)
		own->role = role;
}

static raft_term leaders_term(const struct raft_message *m)
{
	return m->type == RAFT_APPEND_ENTRIES	  ? m->append_entries.term
	       : m->type == RAFT_INSTALL_SNAPSHOT ? m->install_snapshot.term
						  : 0;
}

/*
 * Detect a second leader in the same term, which voters that lost their votes can elect. The entries of the
 * two leaders would be indistinguishable.
 */
static bool is_second_leader(struct kddm_raft *kr, const struct raft_message *m)
{
	raft_term term = leaders_term(m);

	if (term > kr->led.term) {
		kr->led.term = term;
		kr->led.by = m->server_id;
	}
	return term && term == kr->led.term && m->server_id != kr->led.by;
}

static bool diverges(struct kddm_raft *kr, const struct raft_message *m)
{
	raft_index index;

	if (kr->diverged)
		return true;
	index = kddm_history_conflict(&kr->raft, m);
	if (index)
		kddm_raft_fail(
			kr, "entry %llu is committed on this node, but the leader at %s has a different one",
			(unsigned long long)index, m->server_address);
	else if (is_second_leader(kr, m))
		kddm_raft_fail(kr, "%s is the leader in term %llu, which already had another leader",
			       m->server_address, (unsigned long long)kr->led.term);
	else
		return false;
	kr->diverged = true;
	return true;
}

/*
 * Drop a snapshot that arrives while another is being written. libraft would leak memory or treat the
 * pending snapshot as installed. The leader will resend it.
 */
static bool snapshot_in_progress(const struct kddm_raft *kr, const struct raft_message *m)
{
	return m->type == RAFT_INSTALL_SNAPSHOT &&
	       (kr->raft.snapshot.installing || kr->raft.legacy.snapshot_taking);
}

static void on_recv(struct raft_io *io, struct raft_message *m)
{
	const struct raft_append_entries_result *a = &m->append_entries_result;
	struct kddm_raft *kr = raft_of(io);
	raft_term change_term = 0;
	const raft_index change = kddm_history_find_change(m, &change_term);

	if (kddm_log_broken(&kr->log) || diverges(kr, m) || snapshot_in_progress(kr, m)) {
		kddm_message_clear(m);
		return;
	}
	note_term(kr);
	if (leaders_term(m) && leaders_term(m) >= raft_current_term(&kr->raft))
		kr->led.heard_ms = kr->log.io.time(io);
	if (m->type == RAFT_APPEND_ENTRIES_RESULT &&
	    !kddm_tell_stored(&kr->tell, m->server_id, a->term, a->rejected, a->last_log_index)) {
		if (a->last_log_index < a->rejected)
			kr->events->forgot(kr->arg, m->server_id, a->rejected);
		return;
	}
	kr->told = m->type == RAFT_APPEND_ENTRIES && !m->append_entries.n_entries;
	if (kr->told && kr->events->heartbeat)
		kr->events->heartbeat(kr->arg);
	if (m->type == RAFT_REQUEST_VOTE)
		recv_vote_request(kr, io, m);
	else
		kr->recv(io, m);
	kr->told = false;
	kddm_history_correct_change(&kr->raft, change, change_term);
	kddm_raft_update_leader_state(kr);
}

void kddm_raft_set_election_ms(struct kddm_raft *kr, unsigned int ms)
{
	if (kr->raft.election_timeout != ms)
		raft_set_election_timeout(&kr->raft, ms);
}

uint64_t kddm_raft_leaderless_ms(struct kddm_raft *kr)
{
	return kr->log.io.time(&kr->log.io) - kr->led.heard_ms;
}

void kddm_raft_tick(struct kddm_raft *kr)
{
	if (!kr->tick || kr->diverged || kddm_log_broken(&kr->log))
		return;
	kddm_log_snapshots_tick(&kr->log);
	kddm_raft_settle_configuration(kr);
	kddm_raft_erase_tick(kr);
	kr->tick(&kr->log.io);
	kddm_raft_fail_stuck_config_change(kr);
	kddm_raft_update_leader_state(kr);
}

static void on_tick(struct raft_io *io)
{
	kddm_raft_tick(raft_of(io));
}

static int on_start(struct raft_io *io, unsigned int msecs, raft_io_tick_cb tick, raft_io_recv_cb recv)
{
	struct kddm_raft *kr = raft_of(io);

	kr->tick = tick;
	kr->recv = recv;
	return kr->io_start(io, UNUSED_TICK_MS, on_tick, on_recv);
}

void kddm_raft_install_io_hooks(struct kddm_raft *kr)
{
	kr->io_start = kr->log.io.start;
	kr->log.io.send = on_send;
	kr->log.io.start = on_start;
}

void kddm_raft_receive(struct kddm_raft *kr, struct raft_message *m)
{
	if (kr->recv)
		on_recv(&kr->log.io, m);
	else
		kddm_message_clear(m); /* the engine failed to start */
}

/*
 * Send an empty AppendEntries that commits up to `index` and no further. libraft commits up to the leader's
 * commit index as far as its log reaches, and the follower's entries above `index` may come from another
 * leader.
 */
static void send_commit(struct kddm_raft *kr, const struct raft_server *server, uint64_t index)
{
	struct raft_message m = {
		.type = RAFT_APPEND_ENTRIES, .server_id = server->id, .server_address = server->address};

	m.append_entries = (struct raft_append_entries){.term = kr->tell.term,
							.prev_log_index = index,
							.prev_log_term = kr->tell.term,
							.leader_commit = index};
	send_message(kr, &m);
}

void kddm_raft_notify_commits(struct kddm_raft *kr)
{
	const struct raft_configuration *conf = &kr->raft.configuration;
	uint64_t index;

	note_term(kr);
	for (unsigned int i = 0; i < conf->n; i++)
		if (conf->servers[i].id != kr->raft.id &&
		    kddm_tell_due(&kr->tell, conf->servers[i].id, raft_commit_index(&kr->raft), &index))
			send_commit(kr, &conf->servers[i], index);
}

/* ---- early commit detection on a follower ---- */

void kddm_raft_leader_stored(struct kddm_raft *kr, uint64_t id, uint64_t term, uint64_t index)
{
	if (kr->diverged || term != kr->raft.current_term)
		return; /* from an old leader, or from a new one whose term is not known yet */
	kr->lead_stored.id = id;
	kr->lead_stored.term = term;
	kr->lead_stored.index = index;
}

/*
 * Returns true if this node and `other` are a majority in the newest local configuration. A newer
 * configuration on the leader is harmless: any leader elected under it has that entry in its log, and thus
 * all earlier entries.
 */
static bool pair_is_majority(const struct raft *r, raft_id other)
{
	const struct raft_configuration *conf = &r->configuration;
	unsigned int voters = 0, both = 0;

	for (unsigned int i = 0; i < conf->n; i++) {
		const struct raft_server *s = &conf->servers[i];

		voters += s->role == RAFT_VOTER;
		both += s->role == RAFT_VOTER && (s->id == other || s->id == r->id);
	}
	return !r->configuration_uncommitted_index && both == 2 && voters <= 3;
}

uint64_t kddm_raft_stored(const struct kddm_raft *kr, uint64_t id)
{
	const struct raft *r = &kr->raft;

	if (r->state != RAFT_LEADER || kr->log.stored.term != r->current_term || !pair_is_majority(r, id))
		return 0;
	return kr->log.stored.index;
}

void kddm_raft_stored_told(struct kddm_raft *kr, uint64_t id, uint64_t index)
{
	note_term(kr);
	kddm_tell_assume_known(&kr->tell, id, index);
}

/*
 * An entry of the current term that a majority has stored is committed. If the local log ends in that term,
 * it matches the leader's log up to there. Report the commit to libraft as a synthetic AppendEntries.
 */
void kddm_raft_settle(struct kddm_raft *kr)
{
	struct raft *r = &kr->raft;
	raft_index ours = kr->log.stored.index, theirs = kr->lead_stored.index;
	raft_index index = ours < theirs ? ours : theirs;
	struct raft_message m = {.type = RAFT_APPEND_ENTRIES, .server_id = kr->lead_stored.id};

	if (!kr->recv || kr->diverged || kddm_log_broken(&kr->log) || r->state != RAFT_FOLLOWER ||
	    index <= r->commit_index || index <= r->last_applied || kr->lead_stored.term != r->current_term ||
	    kr->log.stored.term != r->current_term ||
	    r->follower_state.current_leader.id != kr->lead_stored.id ||
	    !pair_is_majority(r, kr->lead_stored.id))
		return;
	m.server_address = r->follower_state.current_leader.address;
	m.append_entries = (struct raft_append_entries){.term = r->current_term,
							.prev_log_index = index,
							.prev_log_term = r->current_term,
							.leader_commit = index};
	kr->told = true;
	kr->recv(&kr->log.io, &m);
	kr->told = false;
}
