// SPDX-License-Identifier: GPL-2.0
/*
 * Leaving a cluster. The leader commits the leave and removes the node from the Raft configuration. A
 * leaving leader must transfer leadership first.
 */
#include <string.h>

#include "member_job.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/proto/messages/cluster.h"

#define LEAVE_MS       20000
#define LEAVE_ASK_MS   300
#define LEAVE_ALONE_MS 6000 /* after the leave commits, how long to wait for a confirmation */

/* State of a node whose leave is committed but whose vote may still be needed. */
struct member_departure {
	uint64_t out_ms; /* when the leave was committed; 0: not left */
	struct retry ask;
};

bool member_has_left_cluster(const struct member *m)
{
	return m->departure->out_ms;
}

void member_leave_finish(struct member *m)
{
	memset(m->departure, 0, sizeof(*m->departure));
}

static json_t *take_out(struct member *m, uint32_t from, const struct removal_request *t)
{
	const struct node_info *info = nodes_find_by_number(m->nodes, t->node);

	if (!member_is_leader(m))
		return ENCODE(removal_reply);
	if (!info)
		return member_build_refusal_reply(1, "see `netctl nodes`", "there is no such node");
	if (t->raft_id && t->raft_id != info->raft_id)
		return ENCODE(removal_reply, .gone = kddm_raft_role(m->raft, t->raft_id) < 0);
	if (info->state == NODE_UP && from != t->node && !t->force)
		return member_build_refusal_reply(1, "run `netctl leave` on that node, or add --force",
						  "%s is up", info->name);
	if (info->state != NODE_LEFT) {
		if (t->node == m->self)
			member_lease_give_up_now(m);
		member_leader_remove_node(m, info, t->node == m->self || (t->silent && from == t->node));
		return ENCODE(removal_reply);
	}
	return ENCODE(removal_reply, .gone = kddm_raft_role(m->raft, info->raft_id) < 0);
}

static void handle_leave(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	const struct removal_request t = DECODE(removal_request, request);

	peer_call_send_reply(call, take_out(arg, from, &t));
}

static void leave_answered(struct member *m, json_t *answer)
{
	const char *error = field_string(answer, "error");
	struct member_join_leave_op *j = member_join_leave_op_get_running(m, JOB_LEAVE);

	if (!j)
		return;
	if (error)
		member_join_leave_op_fail_with_reply(m, 0, answer);
	else if (DECODE(removal_reply, answer).gone && j->node != m->self)
		member_join_leave_op_finish(m, nullptr);
	else if (DECODE(removal_reply, answer).gone)
		member_leave_on_own_removal_confirmed(
			m); /* removed before the leave entry arrived, so it never will */
}

static void on_leave_answer(void *arg, int status, json_t *answer)
{
	if (!status)
		leave_answered(arg, answer);
}

void member_leave_request_node_removal(struct member *m)
{
	struct member_join_leave_op *j = m->job;
	json_t *request;

	if (j->node == m->self) /* stop answering first: the commit releases this node's resources */
		member_lease_give_up_now(m);
	if (member_is_leader(m)) {
		const struct removal_request t = {j->node, j->raft_id, j->force, true};
		json_t *answer = take_out(m, m->self, &t);

		leave_answered(m, answer);
		json_decref(answer);
	} else if (member_get_leader(m)) {
		request = ENCODE(removal_request, .node = j->node, .raft_id = j->raft_id, .force = j->force,
				 .silent = j->node == m->self);
		peer_call(m->peers, member_get_leader(m), member_leave_call.name, request, 2000,
			  on_leave_answer, m);
		json_decref(request);
	}
}

static unsigned int others_up(struct member *m)
{
	const struct kddm_object *obj;
	unsigned int n = 0;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		n += info->state == NODE_UP && info->number != m->self;
	}
	return n;
}

/* Returns true if other nodes are up, but none of them could take over this node's vote. */
static bool is_last_to_vote(struct member *m)
{
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_UP && info->number != m->self &&
		    !member_raft_id_is_permanent_nonvoter(info->raft_id))
			return false;
	}
	return others_up(m) && kddm_raft_role(m->raft, m->id.raft_id) == RAFT_VOTER;
}

static uint32_t lease_of(struct member *m, const struct node_info *info)
{
	uint32_t ms = member_max_outstanding_lease_ms(m);

	return info && info->lease_ms > ms ? info->lease_ms : ms;
}

void member_remove_node_from_cluster(struct member *m, uint32_t node, bool force, member_done_fn *done,
				     void *arg)
{
	const struct node_info *info;
	struct member_join_leave_op *j;

	if (!member_belongs_to_cluster(m)) {
		member_call_done_with_error(done, arg, 4, "run `netctl init` or `netctl join`",
					    "this machine is not in a cluster");
		return;
	}
	if (member_has_caught_up(m) && m->self && (!node || node == m->self) && !force && !others_up(m)) {
		member_call_done_with_error(
			done, arg, 1, "bring the other nodes back first, or use --force to confirm",
			"no other node is up: leaving would destroy the cluster with its VIPs and settings");
		return;
	}
	if (member_has_caught_up(m) && m->self && (!node || node == m->self) && is_last_to_vote(m)) {
		member_call_done_with_error(
			done, arg, 1, "add a node that can vote, or remove the other nodes first",
			"all other nodes that are up joined with --no-vote, so none can take over");
		return;
	}
	j = member_join_leave_op_new(m, JOB_LEAVE, LEAVE_MS, done, arg);
	if (!j)
		return;
	j->node = node ? node : m->self;
	j->own = j->node == m->self;
	j->force = force;
	info = nodes_find_by_number(m->nodes, j->node);
	j->raft_id = info ? info->raft_id : 0;
	j->retry.until_ms += lease_of(m, info); /* the node's lease may have to expire first */
	if (!j->node || (j->node == m->self && !member_consensus_is_running(m)))
		member_consensus_stop_and_wipe_state(
			m); /* never registered or not running: no node depends on this one */
}

static void on_gone_answer(void *arg, int status, json_t *answer)
{
	struct member *m = arg;

	if (!status && DECODE(removal_reply, answer).gone)
		member_consensus_stop_and_wipe_state(m);
}

/* Returns true if the live voters form a quorum without this node. */
static bool others_have_quorum(struct member *m)
{
	const struct raft_configuration *conf = kddm_raft_members(m->raft);
	unsigned int all = 0, up = 0;

	for (unsigned int i = 0; i < conf->n; i++) {
		const struct node_info *info = nodes_find_by_raft_id(m->nodes, conf->servers[i].id);

		if (conf->servers[i].role != RAFT_VOTER)
			continue;
		all++;
		up += info && info->state == NODE_UP && info->number != m->self;
	}
	return up * 2 > all;
}

static bool other_members_exist(struct member *m)
{
	const struct kddm_object *obj;
	unsigned int n = 0;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		n += info->state != NODE_LEFT && info->number != m->self;
	}
	return n > 0;
}

/*
 * Returns true if this node may stop. The last voter has the only authoritative log, so it stays while dead
 * members exist, because they may return. --force overrides this.
 */
static bool may_stop(struct member *m)
{
	bool forced = m->job && m->job->kind == JOB_LEAVE && m->job->force;

	if (kddm_raft_role(m->raft, m->id.raft_id) < 0)
		return true;
	if (!others_up(m))
		return forced || !other_members_exist(m);
	return others_have_quorum(m) && member_now_ms() - m->departure->out_ms > LEAVE_ALONE_MS;
}

static void ask_whether_gone(struct member *m, uint32_t node)
{
	json_t *request = ENCODE(removal_request, .node = m->self, .raft_id = m->id.raft_id);

	peer_call(m->peers, node, member_leave_call.name, request, 2000, on_gone_answer, m);
	json_decref(request);
}

/* A node outside the Raft configuration does not learn who the leader is, so ask all nodes. */
static void ask_all_whether_gone(struct member *m)
{
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state == NODE_UP && info->number != m->self)
			ask_whether_gone(m, info->number);
	}
}

/* The leave is committed. Keep running until the other nodes no longer need this node's vote. */
void member_leave_finish_when_safe(struct member *m)
{
	uint64_t now = member_now_ms();

	if (!m->departure->out_ms) {
		m->departure->out_ms = now;
		member_lease_give_up_now(m);
		member_fail_pending_table_requests(m);
	}
	if (may_stop(m)) {
		member_consensus_stop_and_wipe_state(m);
		return;
	}
	if (retry_step(&m->departure->ask, LEAVE_ASK_MS, now) != RETRY_TRY)
		return;
	if (member_is_leader(m))
		member_start_leadership_transfer(m);
	else if (member_get_leader(m))
		ask_whether_gone(m, member_get_leader(m));
	else if (now - m->departure->out_ms > LEAVE_ALONE_MS)
		ask_all_whether_gone(m);
}

/*
 * Accept another node's report that this node has left. The leave entry may never arrive once this node is
 * outside the Raft configuration.
 */
void member_leave_on_own_removal_confirmed(struct member *m)
{
	if (member_leave_is_pending(m))
		m->job->step = JOB_ACCEPTED;
}

bool member_leave_is_pending(const struct member *m)
{
	const struct member_join_leave_op *j = member_join_leave_op_get_running(m, JOB_LEAVE);

	return j && j->node == m->self;
}

void member_leave_init(struct member *m)
{
	m->departure = must(calloc(1, sizeof(*m->departure)));
	peer_register_call_handler(m->peers, member_leave_call.name, handle_leave, m);
}
