// SPDX-License-Identifier: GPL-2.0
/*
 * The leader's duties: grant leases, declare nodes dead, and notify requesters when their entries are on
 * the leader's disk. Every node runs this code, but only the leader's decisions take effect.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"

#define END_RETRY_MS	   500
#define REMOVAL_REQUEST_MS 5000 /* lifetime of a removal request; requesters repeat it more often */
#define LEASE_RETRY_MS	   200
#define JOIN_LIMIT_MS	   60000

/* A node whose request the leader is writing to disk. */
struct asker {
	uint32_t node;
	uint64_t told; /* last stored index reported to the node */
};

/* Pending actions for one node in this term. */
struct charge {
	struct retry end;		 /* retry of the entry that declares it dead or removed */
	uint64_t joining_id, joining_ms; /* Raft ID of a joining node, and since when it is joining */
	uint64_t out_id, out_ms;	 /* Raft ID and time of the last removal request */
};

struct member_leadership {
	/* The leader as seen by this node. */
	uint64_t raft_id;
	uint32_t number; /* 0: none, or not in the `nodes` table */
	bool ours;
	struct {		 /* the last leader other than this node */
		uint32_t number; /* 0: none, or its lease was already backdated */
		uint64_t incarnation;
	} former;
	/* Valid on the leader only. */
	uint64_t elected_index; /* last log index at election */
	uint64_t elected_ms;
	struct lease_grantor grantor;
	struct charge charge[NODES_MAX + 1];
	struct retry lease; /* rate limit for changes to a node's lease_ms */
	struct asker askers[2];
};

static uint64_t grantor_now_ns(void)
{
	return (uint64_t)clock_read_ns(CLOCK_MONOTONIC_RAW);
}

void member_leader_state_init(struct member *m)
{
	m->lead = must(calloc(1, sizeof(*m->lead)));
}

/* ---- leadership ---- */

bool member_is_leader(const struct member *m)
{
	return m->lead->ours;
}

uint32_t member_get_leader(const struct member *m)
{
	return m->lead->number;
}

uint64_t member_leader_raft_id(const struct member *m)
{
	return m->lead->raft_id;
}

uint64_t member_leader_since_ms(const struct member *m)
{
	return m->lead->elected_ms;
}

void member_leader_state_reset(struct member *m)
{
	m->lead->ours = false;
	m->lead->number = 0;
	m->lead->raft_id = 0;
	lease_grantor_on_resigned(&m->lead->grantor);
}

/* Map the leader's Raft ID to its node number, which requests and leases use. */
static void note_leader(struct member *m)
{
	uint64_t id = m->raft ? kddm_raft_leader(m->raft) : 0;
	const struct node_info *info = id ? nodes_find_by_raft_id(m->nodes, id) : nullptr;
	uint32_t number = info ? info->number : 0;

	if (id == m->lead->raft_id && number == m->lead->number)
		return;
	m->lead->raft_id = id;
	m->lead->number = number;
	if (number)
		log_info("%s is the leader", info->name);
	if (number && number != m->self) {
		m->lead->former.number = number;
		m->lead->former.incarnation = info->incarnation;
	}
	kddm_resend_pending_requests(m->kddm);
	member_lease_mark_renewal_due(m); /* renew with the new leader immediately */
}

static size_t list_voters(struct member *m, uint32_t *out)
{
	const struct raft_configuration *conf = kddm_raft_members(m->raft);
	size_t n = 0;

	for (unsigned int i = 0; i < conf->n && n < LEASE_VOTERS_MAX; i++) {
		const struct node_info *info;

		if (conf->servers[i].role != RAFT_VOTER)
			continue;
		info = nodes_find_by_raft_id(m->nodes, conf->servers[i].id);
		out[n++] = info ? info->number : UINT32_MAX;
	}
	return n;
}

static void note_leadership(struct member *m)
{
	bool leads = m->raft && kddm_raft_leads(m->raft);
	struct member_leadership *l = m->lead;
	uint32_t voters[LEASE_VOTERS_MAX];

	if (leads && l->grantor.leading && l->grantor.term != kddm_raft_term(m->raft))
		l->ours = false; /* leadership was lost and regained between two checks */
	if (leads == l->ours)
		return;
	l->ours = leads;
	kddm_on_leadership_changed(m->kddm);
	if (!leads) {
		lease_grantor_on_resigned(&l->grantor);
		return;
	}
	lease_grantor_on_elected(&l->grantor, kddm_raft_term(m->raft), grantor_now_ns());
	memset(l->charge, 0, sizeof(l->charge));
	l->elected_index = kddm_raft_last_index(m->raft);
	l->elected_ms = member_now_ms();
	if (l->former.number)
		member_prev_term_lease_query_voters(m, voters, list_voters(m, voters));
	kddm_resend_pending_requests(m->kddm);
	/* Entries from earlier terms are committed only together with an entry of this term. */
	kddm_raft_barrier(m->raft);
}

/* ---- leases ---- */

static void give_grant(struct member *m, const struct node_info *info)
{
	struct lease_grant g;

	if (!lease_grantor_take_confirmed_grant(&m->lead->grantor, info, member_lease_duration_ms(m), &g))
		return;
	g.applied = kddm_get_state_machine(m->kddm)->index;
	if (info->number == m->self)
		member_on_lease_granted(m, &g);
	else
		peers_send(m->peers, info->number, PEER_LEASE_GRANT, 0, &g, sizeof(g));
}

void member_leader_on_lease_poll_ack(struct member *m, uint32_t from, uint64_t poll, uint64_t term)
{
	const struct kddm_object *obj;

	if (!member_is_leader(m) || !lease_grantor_on_voter_ack(&m->lead->grantor, from, poll, term))
		return;
	kddm_for_each(m->nodes, obj) give_grant(m, obj->value);
}

/*
 * Grant no lease until an entry of this term is applied. Before that, an entry from an earlier term may
 * still declare a node dead, and a node with such an entry may still win an election.
 */
bool member_leader_may_grant_lease(const struct member *m)
{
	return kddm_raft_applied(m->raft) > m->lead->elected_index;
}

static void run_poll(struct member *m)
{
	uint32_t voters[LEASE_VOTERS_MAX];
	size_t n = list_voters(m, voters);
	uint64_t term = m->lead->grantor.term, poll;

	if (!member_leader_may_grant_lease(m) ||
	    !lease_grantor_start_quorum_poll(&m->lead->grantor, voters, n, member_lease_duration_ms(m),
					     grantor_now_ns()))
		return;
	poll = m->lead->grantor.poll;
	for (size_t i = 0; i < n; i++)
		if (voters[i] != m->self && voters[i] != UINT32_MAX)
			peers_send(m->peers, voters[i], PEER_POLL, poll, &term, sizeof(term));
	member_record_lease_poll_confirmed(m);
	member_leader_on_lease_poll_ack(m, m->self, poll, kddm_raft_term(m->raft));
}

/* Returns true if a poll could start now, but would not cover all nodes. */
static bool expects_renewals(struct member *m)
{
	const struct lease_grantor *k = &m->lead->grantor;
	const struct kddm_object *obj;
	size_t up = 0;

	if (!k->waiting || k->poll_begun_ns)
		return false;
	kddm_for_each(m->nodes, obj) up += ((const struct node_info *)obj->value)->state == NODE_UP;
	return k->waiting < up;
}

void member_leader_on_lease_renew_request(struct member *m, uint32_t from,
					  const struct lease_renew_request *r)
{
	if (!member_is_leader(m))
		return;
	lease_grantor_on_renew_request(&m->lead->grantor, nodes_find_by_number(m->nodes, from), r,
				       grantor_now_ns());
}

static void adjust_lease(struct member *m, const struct node_info *info, uint64_t now_ns)
{
	struct node_info change = *info;
	uint32_t wanted;
	int away;

	if (info->state != NODE_UP)
		return;
	wanted = lease_grantor_node_entry_lease_ms(&m->lead->grantor, info, member_lease_duration_ms(m),
						   now_ns);
	away = lease_grantor_node_is_restarting(&m->lead->grantor, info);
	if (away < 0)
		away = !!(info->flags & NODE_AWAY);
	if (wanted == info->lease_ms && away == !!(info->flags & NODE_AWAY))
		return;
	if (retry_step(&m->lead->lease, LEASE_RETRY_MS, now_ns / 1000000) != RETRY_TRY)
		return;
	change.lease_ms = wanted;
	change.flags = (info->flags & ~NODE_AWAY) | (away ? NODE_AWAY : 0);
	kddm_submit_membership_op(m->kddm, KDDM_OP_NODE_LEASE, &change, nullptr, nullptr);
}

bool member_leader_is_caught_up(const struct member *m)
{
	return kddm_raft_applied(m->raft) >= m->lead->elected_index;
}

bool member_leader_has_node_renewed_lease(const struct member *m, uint32_t node)
{
	return m->lead->grantor.node[node].sent_ns;
}

bool member_node_has_not_renewed_lease_yet(const struct member *m, uint32_t node)
{
	return member_is_leader(m) && node != m->self && !member_leader_has_node_renewed_lease(m, node);
}

uint64_t member_leader_node_applied_index(const struct member *m, uint32_t node)
{
	return m->lead->grantor.node[node].applied;
}

uint64_t member_leader_node_lease_left_ms(struct member *m, const struct node_info *info)
{
	return lease_grantor_lease_remaining_ms(&m->lead->grantor, info, member_max_outstanding_lease_ms(m),
						grantor_now_ns());
}

bool member_leader_is_node_renewal_late(struct member *m, const struct node_info *info)
{
	uint64_t basis = m->lead->grantor.node[info->number].basis_ns, now = grantor_now_ns();

	return basis && now > basis && (now - basis) / 1000000 > member_lease_duration_ms(m) / 2;
}

bool member_leader_is_any_renewal_late(struct member *m)
{
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_UP && member_leader_is_node_renewal_late(m, info))
			return true;
	}
	return false;
}

/* ---- node failures ---- */

static void declare_dead(struct member *m, const struct node_info *info, uint64_t now_ms)
{
	struct member_cluster_status cluster;
	struct node_info dead = *info;

	if (retry_step(&m->lead->charge[info->number].end, END_RETRY_MS, now_ms) != RETRY_TRY)
		return;
	log_warn("%s did not renew its lease in time: declared dead", info->name);
	dead.changed_ms = member_unix_time_ms();
	if (member_get_setting_uint(m, "suspend_ms")) {
		member_get_cluster_status(m, &cluster);
		dead.flags |= NODE_SUSPENDS;
		dead.lease_ms = cluster.generation;
	}
	lease_grantor_stop_granting_to_node(&m->lead->grantor,
					    info); /* a renewal could arrive before the entry commits */
	kddm_submit_membership_op(m->kddm, KDDM_OP_NODE_DEAD, &dead, nullptr, nullptr);
}

static void submit_leave(struct member *m, const struct node_info *info, uint64_t now_ms)
{
	struct node_info left = *info;

	if (retry_step(&m->lead->charge[info->number].end, END_RETRY_MS, now_ms) != RETRY_TRY)
		return;
	left.changed_ms = member_unix_time_ms();
	kddm_submit_membership_op(m->kddm, KDDM_OP_NODE_LEAVE, &left, nullptr, nullptr);
}

/*
 * Removing a node releases its resources immediately, so the node must have stopped answering: either it
 * has said so or its lease has expired. Until then it gets no new lease.
 */
void member_leader_remove_node(struct member *m, const struct node_info *info, bool silent)
{
	uint64_t now = member_now_ms();

	m->lead->charge[info->number].out_ms = now;
	m->lead->charge[info->number].out_id = info->raft_id;
	if (info->state == NODE_UP)
		lease_grantor_stop_granting_to_node(&m->lead->grantor, info);
	if (info->state != NODE_UP || silent)
		submit_leave(m, info, now);
}

bool member_leader_is_node_removal_requested(const struct member *m, const struct node_info *info)
{
	const struct charge *c = &m->lead->charge[info->number];

	return c->out_id == info->raft_id && c->out_ms && member_now_ms() - c->out_ms < REMOVAL_REQUEST_MS;
}

static void remove_or_declare_dead(struct member *m, const struct node_info *info, uint64_t now_ms)
{
	if (member_leader_is_node_removal_requested(m, info))
		submit_leave(m, info, now_ms);
	else if (!member_failover_off_ms(m) || m->lead->grantor.node[info->number].doomed)
		declare_dead(m, info, now_ms);
}

/* Remove a node whose join never completes, so that it does not count as a node forever. */
static void expire_join(struct member *m, const struct node_info *info, uint64_t now_ms)
{
	struct charge *c = &m->lead->charge[info->number];
	struct node_info left = *info;

	if (c->joining_id != info->raft_id) {
		c->joining_id = info->raft_id;
		c->joining_ms = now_ms;
	}
	if (now_ms - c->joining_ms < JOIN_LIMIT_MS)
		return;
	c->joining_ms = now_ms;
	log_warn("%s never finished joining: removed", info->name);
	left.changed_ms = member_unix_time_ms();
	kddm_submit_membership_op(m->kddm, KDDM_OP_NODE_LEAVE, &left, nullptr, nullptr);
}

/* Backdate only the previous leader's lease. The other nodes could not renew because there was no leader. */
static void backdate_former_leader(struct member *m, uint64_t now_ns)
{
	struct member_leadership *l = m->lead;
	const struct node_info *info = nodes_find_by_number(m->nodes, l->former.number);
	uint64_t since_ns = member_prev_term_lease_latest_start_ns(m);

	if (!info || !since_ns)
		return;
	/* That time comes from clocks that may be 10 % fast. */
	since_ns = now_ns - (member_now_ns() - since_ns) / 10 * 9;
	if (info->state == NODE_UP && info->incarnation == l->former.incarnation)
		lease_grantor_backdate_lease_start(&l->grantor, info, since_ns,
						   member_max_outstanding_lease_ms(m), now_ns);
	l->former.number = 0;
}

static void check_node_leases(struct member *m)
{
	uint64_t now = grantor_now_ns();
	const struct kddm_object *obj;

	lease_grantor_tick(&m->lead->grantor, now);
	if (!member_leader_is_caught_up(m)) /* entries from earlier terms may still extend a lease */
		return;
	backdate_former_leader(m, now);
	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_JOINING)
			expire_join(m, info, member_now_ms());
		if (info->state != NODE_UP || info->number == m->self)
			continue;
		if (lease_grantor_is_lease_expired(&m->lead->grantor, info,
						   member_max_outstanding_lease_ms(m), now))
			remove_or_declare_dead(m, info, member_now_ms());
	}
	kddm_for_each(m->nodes, obj) adjust_lease(m, obj->value, now);
}

/* ---- requesters waiting for the leader's disk ---- */

void member_leader_add_log_persist_waiter(struct member *m, uint32_t node)
{
	if (m->lead->askers[0].node == node || m->lead->askers[1].node == node)
		return;
	m->lead->askers[1] = m->lead->askers[0];
	m->lead->askers[0] = (struct asker){.node = node, .told = kddm_raft_last_index(m->raft)};
}

/*
 * Tell requesters how far the leader has stored the log. A requester that has also stored the entry then
 * knows that it is committed.
 */
void member_leader_notify_log_persist_waiters(struct member *m)
{
	uint64_t term = kddm_raft_term(m->raft), index;

	for (size_t i = 0; i < 2; i++) {
		struct asker *a = &m->lead->askers[i];
		const struct node_info *info = a->node ? nodes_find_by_number(m->nodes, a->node) : nullptr;

		index = info ? kddm_raft_stored(m->raft, info->raft_id) : 0;
		if (!index || index == a->told)
			continue;
		if (!peers_send(m->peers, a->node, PEER_STORED, index, &term, sizeof(term)))
			kddm_raft_stored_told(m->raft, info->raft_id, index);
		a->told = index;
		if (index == kddm_raft_last_index(m->raft))
			a->node = 0;
	}
}

/* ---- loop hooks ---- */

void member_track_leader_and_run_lease_poll(struct member *m)
{
	note_leadership(m);
	note_leader(m);
	if (!member_is_leader(m))
		return;
	if (!member_should_delay_lease_poll(m, expects_renewals(m)))
		run_poll(m);
	kddm_raft_notify_commits(m->raft);
}

/* The first node of a cluster registers itself. Later nodes are registered by member_join.c. */
static void register_first_node(struct member *m)
{
	struct node_info info;

	if (kddm_count_objects(m->nodes) || !kddm_has_no_pending_proposals(m->kddm))
		return;
	member_fill_own_node_info(m, &info);
	kddm_submit_membership_op(m->kddm, KDDM_OP_NODE_JOIN, &info, nullptr, nullptr);
}

void member_leader_tick(struct member *m)
{
	if (!member_is_leader(m))
		return;
	if (!member_leader_may_grant_lease(m))
		kddm_raft_barrier(m->raft);
	register_first_node(m);
	check_node_leases(m);
	member_forget_old_lease_duration(m);
	member_end_expired_failover_off(m);
	member_voter_reconfig_tick(m);
}
