// SPDX-License-Identifier: GPL-2.0
/*
 * The membership engine: callbacks for the replicated tables and for Raft, and the start and stop of all
 * components.
 */
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "member_int.h"
#include "userland/lib/util/log.h"

struct member_parts {
	enum member_engine engine; /* changed only by engine_transition() */
	void (*halted)(struct member *m);
};

/* ---- engine state ---- */

static void engine_transition(struct member *m, enum member_engine_event event)
{
	int next = member_engine_next(m->parts->engine, event);

	assert(next >= 0);
	m->parts->engine = (enum member_engine)next;
}

enum member_engine member_consensus_get_state(const struct member *m)
{
	return m->parts->engine;
}

bool member_consensus_is_running(const struct member *m)
{
	return m->parts->engine == ENGINE_RUNS;
}

bool member_belongs_to_cluster(const struct member *m)
{
	return m->parts->engine != ENGINE_OUT;
}

void member_consensus_mark_as_cluster_member(struct member *m)
{
	engine_transition(m, ENGINE_BELONGS);
}

/* ---- callbacks for the request core ---- */

static uint64_t env_now(void *arg)
{
	return member_now_ms();
}

static uint32_t env_leader(void *arg)
{
	struct member *m = arg;

	if (!m->raft)
		return 0;
	if (kddm_raft_leads(m->raft))
		return member_is_leader(m) ? member_request_number(m) : 0;
	return member_get_leader(m) == m->self ? 0 : member_get_leader(m);
}

static bool env_quorum(void *arg)
{
	struct member *m = arg;

	return member_holds_lease(m);
}

static int env_forward(void *arg, uint32_t leader, const void *entry, size_t len)
{
	struct member *m = arg;

	return peers_send(m->peers, leader, PEER_KDDM_REQUESTS, 0, entry, len);
}

static int env_propose(void *arg, const void *entry, size_t len)
{
	struct member *m = arg;

	return m->raft ? kddm_raft_propose(m->raft, entry, len) : -ENOTCONN;
}

static int env_ask_applied(void *arg, uint32_t node, uint64_t index, uint64_t id)
{
	struct member *m = arg;

	return peers_send(m->peers, node, PEER_ASK_APPLIED, id, &index, sizeof(index));
}

static int env_tell_applied(void *arg, uint32_t node, uint64_t id)
{
	struct member *m = arg;

	return peers_send(m->peers, node, PEER_TELL_APPLIED, id, nullptr, 0);
}

static const struct kddm_io_callbacks env = {
	.now_ms = env_now,
	.leader = env_leader,
	.has_quorum = env_quorum,
	.forward = env_forward,
	.propose = env_propose,
	.ask_applied = env_ask_applied,
	.tell_applied = env_tell_applied,
};

/* ---- callbacks for Raft ---- */

static int on_apply(void *arg, uint64_t index, const void *data, size_t len)
{
	struct member *m = arg;

	return kddm_apply_log_entry(m->kddm, index, data, len);
}

static int on_restore(void *arg, const void *data, size_t len)
{
	struct member *m = arg;

	return kddm_restore_snapshot(m->kddm, data, len);
}

static void on_snapshot(void *arg, struct kddm_buf *out)
{
	struct member *m = arg;

	kddm_fsm_snapshot(kddm_get_state_machine(m->kddm), out);
}

static void on_proposed(void *arg)
{
	struct member *m = arg;

	kddm_on_proposal_done(m->kddm);
}

static void on_send(void *arg, const struct raft_message *message)
{
	struct member *m = arg;

	if (m->raft)
		member_raft_send(m, message);
}

static void on_forgot(void *arg, uint64_t id, uint64_t stored)
{
	member_disk_notify_node_of_lost_entries(arg, id, stored);
}

static void on_heartbeat(void *arg)
{
	member_on_leader_heartbeat(arg);
}

static const struct kddm_raft_events raft_events = {
	.forgot = on_forgot,
	.apply = on_apply,
	.restore = on_restore,
	.snapshot = on_snapshot,
	.proposed = on_proposed,
	.send = on_send,
	.heartbeat = on_heartbeat,
};

/* ---- start and stop ---- */

static int start_listening(struct member *m)
{
	struct secure_listener *listener; /* freed together with `secure` */
	int r = secure_listen(m->secure, m->id.tcp, &listener);

	if (r < 0) {
		log_err("cannot listen on %s: %s", m->id.tcp, strerror(-r));
		return r;
	}
	if (!strcmp(m->id.tcp, m->id.address))
		return 0;
	r = secure_listen(m->secure, m->id.address, &listener);
	if (r < 0)
		log_err("cannot listen on %s: %s", m->id.address, strerror(-r));
	return r;
}

static int start_raft(struct member *m, bool bootstrap)
{
	char dir[256];
	struct kddm_raft_config c = {
		.loop = m->params.loop,
		.dir = dir,
		.id = m->id.raft_id,
		.address = m->id.address,
		.heartbeat_ms = MEMBER_HEARTBEAT_MS,
		.election_ms = m->params.election_ms ? m->params.election_ms : MEMBER_ELECTION_MS,
		.recover = m->id.recover,
		.events = &raft_events,
		.arg = m,
	};

	snprintf(dir, sizeof(dir), "%s/raft", m->state_dir);
	member_prev_term_lease_reset(m);
	return kddm_raft_start(&c, bootstrap, &m->raft);
}

static int start_bearer(struct member *m)
{
	const struct bearer_params p = {.loop = m->params.loop,
					.interface = m->id.bearer,
					.run_dir = m->run_dir,
					.secret = m->insecure ? nullptr : m->keys.key};

	/*
	 * Keep the bearer from an earlier start. It owns the nftables table, so creating a second one would
	 * fail.
	 */
	return m->bearer || strcmp(m->id.transport, "tipc") ? 0 : bearer_start(&p, &m->bearer);
}

int member_consensus_start(struct member *m, bool bootstrap)
{
	struct secure_context_params sp = {.loop = m->params.loop,
					   .insecure = m->insecure,
					   .identity = member_get_own_psk_identity,
					   .find_key = member_find_psk_by_identity,
					   .hello = member_handle_hello,
					   .arg = m};
	int r = start_bearer(m);

	if (r < 0)
		return r;
	r = secure_context_new(&sp, &m->secure);
	if (r < 0) {
		bearer_stop(m->bearer, true);
		m->bearer = nullptr;
		return r;
	}
	engine_transition(m, ENGINE_START);
	member_known_addresses_load(m);
	member_key_rotation_reset_state(m);
	member_tipc_topology_watch_start(m);
	member_fail_pending_table_requests(m);
	m->self = 0;
	peers_start(m->peers, m->secure);
	kddm_close_set_registration(m->kddm);
	member_begin_incarnation(m, false);
	r = start_listening(m);
	if (!r)
		r = start_raft(m, bootstrap);
	if (!r && m->id.recover) {
		member_schedule_failing_nodes_after_recovery(m);
		m->id.recover = false;
		r = member_identity_save(m);
	}
	member_update_own_status(m);
	return r;
}

static void on_secure_closed(void *arg)
{
	struct member *m = arg;

	m->secure = nullptr;
	engine_transition(m, ENGINE_HALTED);
	if (m->parts->halted)
		m->parts->halted(m);
	member_shutdown_tick(m); /* a shutdown may be waiting for the engine to stop */
}

static void on_raft_closed(void *arg)
{
	struct member *m = arg;

	m->raft = nullptr;
	if (m->secure)
		secure_context_close(m->secure, on_secure_closed, m);
	else
		on_secure_closed(m);
}

void member_consensus_stop(struct member *m, void (*halted)(struct member *m))
{
	struct kddm_raft *raft = m->raft;

	engine_transition(m, ENGINE_HALT);
	member_key_rotation_stop(m);
	member_tipc_topology_watch_stop(m);
	member_clone_forget_instance_ids(m);
	m->parts->halted = halted;
	member_leader_state_reset(m);
	member_voter_reconfig_stop(m);
	kddm_set_local_node_identity(m->kddm, 0, 0);
	kddm_run_done_callbacks(m->kddm);
	peers_stop(m->peers);
	member_raft_transport_stop(m);
	m->raft = nullptr;
	if (raft)
		kddm_raft_stop(raft, on_raft_closed, m);
	else
		on_raft_closed(m);
}

static void after_leaving(struct member *m)
{
	/*
	 * Use a new incarnation next time, or a leader that remembers this one's last renewal would
	 * consider the rejoined node overdue.
	 */
	member_end_incarnation(m);
	bearer_stop(m->bearer, true);
	m->bearer = nullptr;
	member_wipe_on_disk_state(m);
	member_credential_delete(m);
	if (!member_join_is_rolling_back(m) &&
	    !m->insecure) /* the administrator may have installed that key */
		keyring_delete(&m->keys);
	engine_transition(m, ENGINE_LEFT);
	m->self = 0;
	memset(&m->id, 0, sizeof(m->id));
	member_leave_finish(m);
	member_disk_on_cluster_left(m);
	member_clone_on_cluster_left(m);
	kddm_clear_all_sets(m->kddm);
	member_update_own_status(m);
	log_notice("%s; netd is idle", member_join_is_rolling_back(m)
					       ? "the failed init or join was rolled back"
					       : "this machine has left the cluster");
	member_join_leave_op_on_cluster_left(m);
}

void member_consensus_stop_and_wipe_state(struct member *m)
{
	if (member_is_stopping(m))
		return;
	if (member_consensus_get_state(m) == ENGINE_STOPPED) {
		after_leaving(m); /* the engine was not running */
	} else if (member_consensus_is_running(m)) {
		member_lease_give_up_now(m);
		member_consensus_stop(m, after_leaving);
	}
}

void member_consensus_init(struct member *m)
{
	m->parts = must(calloc(1, sizeof(*m->parts)));
	m->kddm = kddm_new(&env, m);
	m->nodes = kddm_get_nodes_table(m->kddm);
}
