// SPDX-License-Identifier: GPL-2.0
/*
 * Acts on this node's own entry in the `nodes` table: comes up, renews the lease, detects that the node is
 * lagging, and fences the node when it is declared dead.
 */
#include <arpa/inet.h>
#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "member_int.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/messages/cluster.h"

#define CATCH_UP_MS 15000
#define BEHIND_MS   500
#define UP_RETRY_MS 300

struct member_own_life {
	enum member_life life; /* changed only by life_transition() */
	enum member_status status;
	struct lease_holder holder;
	uint64_t silent_ns;	      /* ignore grants for renewals sent up to this time */
	uint32_t named;		      /* number in the request core, else KDDM_LEADER_UNNUMBERED */
	uint64_t ready_index;	      /* the leader's applied index in the first grant */
	uint64_t waiting_ms;	      /* since when the node has been catching up, or 0 */
	struct retry up;	      /* retry of the "member.up" request to the leader */
	char up_refused[80];	      /* the leader's last refusal, already logged */
	uint64_t owed_index, owed_ms; /* index applied by the leader but not here, and since when */
	bool behind;		      /* lagging for at least BEHIND_MS */
	bool has_loaded;	      /* an incarnation has caught up since the engine was started */
	bool renews;		      /* the node was renewing its lease at the last tick */
	int serving;		      /* data path: 1 ready, 0 not ready, -1 not known yet */
};

/* ---- incarnation and lease ---- */

static void life_transition(struct member *m, enum member_life_event event)
{
	int next = member_life_next(m->own->life, event);

	assert(next >= 0);
	m->own->life = (enum member_life)next;
}

bool member_has_caught_up(const struct member *m)
{
	return m->own->life == LIFE_ACTIVE;
}

const struct lease_holder *member_get_own_lease(const struct member *m)
{
	return &m->own->holder;
}

bool member_holds_lease(const struct member *m)
{
	return lease_holder_has_valid_lease(&m->own->holder, member_now_ns());
}

uint64_t member_lease_expiry_ns(const struct member *m)
{
	return m->own->holder.expiry_ns;
}

bool member_are_tables_up_to_date(struct member *m)
{
	return member_get_own_status(m) == MEMBER_LIVE && member_hears_leader(m) && !m->own->behind;
}

bool member_awaits_tables(const struct member *m)
{
	return member_get_own_status(m) != MEMBER_IDLE && !m->own->has_loaded;
}

void member_lease_mark_renewal_due(struct member *m)
{
	m->own->holder.sent_ns = 0;
}

void member_request_extended_lease(struct member *m, unsigned int ms)
{
	if (!member_is_stopping(m))
		m->own->holder.want_ms = ms;
}

void member_lease_extend_for_restart(struct member *m, unsigned int ms)
{
	m->own->holder.want_ms = ms;
	member_lease_mark_renewal_due(m);
}

void member_lease_give_up_now(struct member *m)
{
	m->params.events->lease(m->params.arg, 0);
	m->own->holder.expiry_ns = 0;
	m->own->silent_ns = member_now_ns();
}

uint32_t member_request_number(const struct member *m)
{
	return m->own->named;
}

void member_fail_pending_table_requests(struct member *m)
{
	kddm_set_local_node_identity(m->kddm, 0, 0);
	m->own->named = KDDM_LEADER_UNNUMBERED;
}

/* ---- this node's entry ---- */

const struct node_info *member_own_node_info(struct member *m)
{
	return m->id.raft_id ? nodes_find_by_raft_id(m->nodes, m->id.raft_id) : nullptr;
}

/* Until the state of the data path is known, keep NODE_SERVES as it was when netd started. */
static uint8_t own_flags(struct member *m)
{
	const struct node_info *own = member_own_node_info(m);
	bool serves = m->own->serving < 0 ? own && (own->flags & NODE_SERVES) : m->own->serving;

	serves &= !m->own->behind;
	return (m->id.witness ? NODE_WITNESS : 0) | (serves ? NODE_SERVES : 0);
}

void member_set_datapath_ready(struct member *m, bool serving)
{
	m->own->serving = serving;
}

void member_fill_own_node_info(struct member *m, struct node_info *info)
{
	char host[64];

	memset(info, 0, sizeof(*info));
	info->number = m->self;
	info->raft_id = m->id.raft_id;
	info->incarnation = m->incarnation;
	info->joined_ms = info->changed_ms = member_unix_time_ms();
	snprintf(info->name, sizeof(info->name), "%s", m->id.name);
	snprintf(info->address, sizeof(info->address), "%s", m->id.address);
	info->flags = own_flags(m);
	snprintf(host, sizeof(host), "%s", m->id.tcp[0] == '[' ? m->id.tcp + 1 : m->id.tcp);
	if (m->id.tcp[0] == '[') {
		host[strcspn(host, "]")] = 0;
		inet_pton(AF_INET6, host, info->ipv6);
	} else {
		host[strcspn(host, ":")] = 0;
		inet_pton(AF_INET, host, &info->ipv4);
	}
}

static void set_status(struct member *m, enum member_status status)
{
	if (status == m->own->status)
		return;
	if (status == MEMBER_FENCED)
		log_err("no lease: this node is partitioned or the cluster has no quorum; it serves no "
			"traffic until it has a lease again");
	else if (m->own->status == MEMBER_FENCED && status == MEMBER_LIVE)
		log_notice("this node holds a lease again");
	m->own->status = status;
	if (m->params.events->status)
		m->params.events->status(m->params.arg, status);
}

/* Compute the current status from the lease and the replicated tables. */
static enum member_status compute_status(const struct member *m)
{
	const struct member_facts facts = {
		.engine = member_consensus_get_state(m),
		.life = m->own->life,
		.leased = member_holds_lease(m),
		.wants_out = member_leave_is_pending(m),
		.out = member_has_left_cluster(m),
	};

	return member_status_next(m->own->status, &facts);
}

/* A lease can expire between two ticks, so recompute a LIVE status instead of returning the cached value. */
enum member_status member_get_own_status(const struct member *m)
{
	return m->own->status == MEMBER_LIVE ? compute_status(m) : m->own->status;
}

void member_update_own_status(struct member *m)
{
	set_status(m, compute_status(m));
}

/*
 * Report a node that does not catch up. Raft does not refill a log that lost acknowledged entries. The node
 * serves no traffic, which is safe, but an administrator must intervene.
 */
static void note_slow_start(struct member *m)
{
	uint64_t now = member_now_ms();

	if (m->own->life != LIFE_CATCHES_UP) {
		m->own->waiting_ms = 0;
		return;
	}
	if (!m->own->waiting_ms)
		m->own->waiting_ms = now;
	if (now - m->own->waiting_ms < CATCH_UP_MS)
		return;
	m->own->waiting_ms = now;
	log_err("still at log entry %llu, but the cluster was at %llu when this node came up; if "
		"there is no progress, the log is damaged: stop netd, remove %s/raft and "
		"%s/identity, and join again",
		(unsigned long long)kddm_get_state_machine(m->kddm)->index,
		(unsigned long long)m->own->ready_index, m->state_dir, m->state_dir);
}

/*
 * The first grant of an incarnation contains the leader's applied index. The replicated tables are current
 * once this node has reached that index.
 */
void member_own_node_go_live_if_caught_up(struct member *m)
{
	if (m->own->life != LIFE_CATCHES_UP || kddm_get_state_machine(m->kddm)->index < m->own->ready_index)
		return;
	if (m->params.events->may_go_live && !m->params.events->may_go_live(m->params.arg))
		return;
	life_transition(m, LIFE_CAUGHT_UP);
	m->own->has_loaded = true;
	m->params.events->ready(m->params.arg);
	m->params.events->lease(m->params.arg, m->own->holder.expiry_ns);
	member_update_own_status(m);
	log_notice("%s is a live member (node %u)", m->id.name, m->self);
}

/*
 * A node that does not apply committed entries must not be the default responder for ports, because it
 * would refuse clients of ports that other nodes have claimed since. Raft reports the commit index only up
 * to what the local disk has stored, so use the index in lease grants.
 */
static void check_lagging(struct member *m)
{
	uint64_t applied = kddm_get_state_machine(m->kddm)->index, owed = m->own->owed_index;
	bool behind;

	if (applied >= owed)
		m->own->owed_index = 0;
	behind = member_has_caught_up(m) && m->own->owed_index &&
		 member_now_ms() - m->own->owed_ms >= BEHIND_MS;
	if (behind == m->own->behind)
		return;
	m->own->behind = behind;
	if (behind)
		log_err("this node is behind: the cluster was at log entry %llu, this node is at %llu; other "
			"nodes now answer for unclaimed ports",
			(unsigned long long)owed, (unsigned long long)applied);
	else
		log_notice("this node has caught up with the cluster");
	if (m->params.events->behind)
		m->params.events->behind(m->params.arg, behind);
}

static void note_leader_applied(struct member *m, const struct lease_grant *g)
{
	if (m->own->owed_index || g->applied <= kddm_get_state_machine(m->kddm)->index)
		return;
	m->own->owed_index = g->applied;
	m->own->owed_ms = member_now_ms();
}

void member_on_lease_granted(struct member *m, const struct lease_grant *g)
{
	note_leader_applied(m, g);
	if (g->sent_ns <= m->own->silent_ns || !lease_holder_handle_grant(&m->own->holder, g))
		return;
	if (m->own->life == LIFE_COMES_UP)
		m->own->ready_index = g->applied;
	life_transition(m, LIFE_GRANTED);
	if (member_has_caught_up(m))
		m->params.events->lease(m->params.arg, m->own->holder.expiry_ns);
	member_update_own_status(m);
}

void member_end_incarnation(struct member *m)
{
	member_load_or_bump_incarnation(m, true);
	life_transition(m, LIFE_BEGINS);
}

void member_own_node_fence(struct member *m)
{
	member_end_incarnation(m);
	member_lease_give_up_now(m);
	m->params.events->fenced(m->params.arg);
}

void member_begin_incarnation(struct member *m, bool next)
{
	m->incarnation = member_load_or_bump_incarnation(m, next);
	m->own->has_loaded &= next; /* a node that was declared dead keeps its tables */
	lease_holder_init(&m->own->holder, m->incarnation);
	life_transition(m, LIFE_BEGINS);
	retry_now(&m->own->up);
}

/* This node was declared dead while it was running. Release everything that the incarnation owned. */
static void fence_self(struct member *m)
{
	log_err("%s was declared dead; releasing its resources and rejoining as a new incarnation",
		m->id.name);
	member_fail_pending_table_requests(m);
	member_lease_give_up_now(m);
	(m->params.events->suspended ?: m->params.events->fenced)(m->params.arg);
	member_begin_incarnation(m, true);
	member_update_own_status(m);
}

static void on_up_answer(void *arg, int status, json_t *answer)
{
	struct member *m = arg;
	const char *error = field_string(answer, "error");

	if (status || !error || !strcmp(error, m->own->up_refused))
		return;
	snprintf(m->own->up_refused, sizeof(m->own->up_refused), "%s", error);
	log_warn("the leader refused to mark this node as up: %s", error);
}

static void request_node_up(struct member *m)
{
	struct node_info info;
	char text[2 * sizeof(info) + 1];
	json_t *request;

	if ((!member_is_leader(m) && !member_get_leader(m)) ||
	    retry_step(&m->own->up, UP_RETRY_MS, member_now_ms()) != RETRY_TRY)
		return;
	member_fill_own_node_info(m, &info);
	if (member_is_leader(m)) {
		kddm_submit_membership_op(m->kddm, KDDM_OP_NODE_UP, &info, nullptr, nullptr);
	} else {
		member_encode_hex(&info, sizeof(info), text);
		request = ENCODE(node_announcement, .info = text);
		peer_call(m->peers, member_get_leader(m), member_up_call.name, request, 2000, on_up_answer,
			  m);
		json_decref(request);
	}
}

/*
 * Returns true if `nodes` already matches `info`. A node repeats its "member.up" request until it has
 * applied the entry.
 */
static bool is_already_up(struct member *m, const struct node_info *info)
{
	const struct node_info *known = nodes_find_by_number(m->nodes, info->number);

	return known && known->state == NODE_UP && known->incarnation == info->incarnation &&
	       known->raft_id == info->raft_id && known->ipv4 == info->ipv4 &&
	       !((known->flags ^ info->flags) & NODE_SERVES) &&
	       !memcmp(known->ipv6, info->ipv6, sizeof(known->ipv6));
}

static void handle_up(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const char *text = DECODE(node_announcement, request).info;
	struct member *m = arg;
	struct node_info info;

	if (!member_is_leader(m) || !text || strlen(text) != 2 * sizeof(info) ||
	    member_decode_hex(text, &info, sizeof(info)) < 0 || info.number != from) {
		peer_call_send_reply(call, error_new(KIND_FAILED, "the request is retried automatically",
						     "the contacted node is not the leader"));
		return;
	}
	info.changed_ms = member_unix_time_ms();
	if (!is_already_up(m, &info))
		kddm_submit_membership_op(m->kddm, KDDM_OP_NODE_UP, &info, nullptr, nullptr);
	peer_call_send_reply(call, json_object());
}

/* Send a renewal if one is due within `early_ms`. */
static void renew_lease(struct member *m, uint64_t early_ms)
{
	uint64_t now = member_now_ns();
	struct lease_renew_request r;

	if (!lease_holder_renewal_is_due(&m->own->holder, now + early_ms * 1000000,
					 member_lease_duration_ms(m)) ||
	    (!member_is_leader(m) && !member_get_leader(m)))
		return;
	r = lease_holder_build_renew_request(&m->own->holder, now);
	r.applied = kddm_get_state_machine(m->kddm)->index;
	r.term = kddm_raft_term(m->raft);
	r.flags = LEASE_STORED | (member_is_stopping(m) ? 0 : LEASE_HERE) |
		  (member_has_caught_up(m) && (m->own->serving > 0 || m->id.witness) ? LEASE_SETTLED : 0);
	if (member_is_leader(m))
		member_leader_on_lease_renew_request(m, m->self, &r);
	else if (peers_send(m->peers, member_get_leader(m), PEER_LEASE_RENEW, 0, &r, sizeof(r)) < 0)
		member_lease_mark_renewal_due(m);
}

/*
 * Renew early when another node renews, because the leader needs only one confirmation poll for renewals
 * that arrive together. Skip this while a renewal is pending: a newer one would replace it and wait for the
 * next poll, possibly forever.
 */
void member_lease_mark_due_unless_just_renewed(struct member *m)
{
	const struct lease_holder *h = &m->own->holder;

	if (m->own->renews && h->granted_ns >= h->sent_ns)
		renew_lease(m, member_lease_duration_ms(m) / RENEWALS_PER_LEASE * 3 / 5);
}

void member_own_node_tick(struct member *m)
{
	const struct node_info *own = member_own_node_info(m);

	m->own->renews = false;
	if (!own)
		return;
	if (own->number != m->self) {
		m->self = own->number;
		peers_set_own_node_number(m->peers, m->self);
	}
	if (own->state == NODE_LEFT) {
		member_leave_finish_when_safe(m);
		return;
	}
	if (own->state == NODE_DEAD && own->incarnation == m->incarnation) {
		fence_self(m);
		return;
	}
	if (own->state != NODE_UP || own->incarnation != m->incarnation) {
		if (!member_leave_is_pending(m))
			request_node_up(m);
		return;
	}
	m->own->named = m->self;
	m->own->up_refused[0] = 0;
	kddm_set_local_node_identity(m->kddm, m->self, m->incarnation);
	m->own->renews = !member_leave_is_pending(m);
	if (m->own->renews)
		renew_lease(m, MEMBER_TICK_MS); /* the next tick may be late */
	else
		member_lease_give_up_now(m);
	member_own_node_go_live_if_caught_up(m);
	if (member_has_caught_up(m) && m->own->serving >= 0 && ((own_flags(m) ^ own->flags) & NODE_SERVES))
		request_node_up(m); /* publishes the changed flag */
}

void member_own_node_report_if_lagging(struct member *m)
{
	note_slow_start(m);
	check_lagging(m);
}

/* Allocate this file's state. member_begin_incarnation() starts an incarnation. */
void member_own_node_state_init(struct member *m)
{
	m->own = must(calloc(1, sizeof(*m->own)));
	m->own->serving = -1;
	peer_register_call_handler(m->peers, member_up_call.name, handle_up, m);
}
