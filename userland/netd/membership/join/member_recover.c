// SPDX-License-Identifier: GPL-2.0
/*
 * Rebuilds a cluster that has permanently lost a majority of its voters.
 *
 * One surviving node restarts as the only voter, from its own copy of the replicated tables, in a new
 * *generation* of the cluster (member_generation.c). All other nodes are declared dead and their resources
 * are released. Nodes of an older generation are refused. If the old majority was only partitioned, both
 * clusters run until the partition heals. The command warns about this risk.
 */
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/lib/proto/messages/cluster.h"

#define ASK_MS 1500

/* ---- the command ---- */

struct copy {
	uint64_t term, last, commit; /* `term` and `last`: term and index of the last entry */
};

struct survivor {
	uint32_t node;
	bool answered, leased;
	struct copy copy;
};

struct recovery {
	struct member *m;
	bool force;
	member_recover_fn *done;
	void *arg;
	size_t n, pending;
	struct survivor of[NODES_MAX];
};

struct question {
	struct recovery *r;
	struct survivor *s;
};

static void fail(struct recovery *r, int code, const char *remedy, const char *fmt, ...)
	__attribute__((format(printf, 4, 5)));
static void fail(struct recovery *r, int code, const char *remedy, const char *fmt, ...)
{
	struct member_error e = {.code = code};
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(e.text, sizeof(e.text), fmt, ap);
	va_end(ap);
	snprintf(e.remedy, sizeof(e.remedy), "%s", remedy);
	r->done(r->arg, &e, nullptr, nullptr);
	free(r);
}

static bool is_voter(struct member *m, uint32_t node)
{
	const struct node_info *info = nodes_find_by_number(m->nodes, node);

	return info && kddm_raft_role(m->raft, info->raft_id) == RAFT_VOTER;
}

static void count_voters(struct recovery *r, unsigned int *all, unsigned int *here)
{
	const struct raft_configuration *conf = kddm_raft_members(r->m->raft);

	*all = 0;
	for (unsigned int i = 0; i < conf->n; i++)
		*all += conf->servers[i].role == RAFT_VOTER;
	*here = is_voter(r->m, r->m->self);
	for (size_t i = 0; i < r->n; i++)
		*here += r->of[i].answered && is_voter(r->m, r->of[i].node);
}

static struct copy own_copy(const struct member *m)
{
	return (struct copy){kddm_raft_last_term(m->raft), kddm_raft_last_index(m->raft),
			     kddm_raft_commit_index(m->raft)};
}

/*
 * Compare as in a Raft election, term first. A partitioned leader may have a long log of entries that were
 * never committed.
 */
static bool is_newer(const struct copy *a, const struct copy *than)
{
	if (a->term != than->term)
		return a->term > than->term;
	return a->last != than->last ? a->last > than->last : a->commit > than->commit;
}

/* Returns the survivor with the most up-to-date log, or NULL if none is newer than this node's. */
static const struct survivor *better_copy(const struct recovery *r)
{
	const struct survivor *best = nullptr;
	struct copy copy = own_copy(r->m);

	for (size_t i = 0; i < r->n; i++) {
		const struct survivor *s = &r->of[i];

		if (!s->answered || !is_newer(&s->copy, &copy))
			continue;
		best = s;
		copy = s->copy;
	}
	return best;
}

static json_t *names(const struct recovery *r, bool answered)
{
	json_t *list = json_array();

	for (size_t i = 0; i < r->n; i++)
		if (r->of[i].answered == answered)
			json_array_append_new(list, json_string(member_node_name(r->m, r->of[i].node)));
	return list;
}

static void report_risk(struct recovery *r)
{
	char text[160] = "";

	for (size_t i = 0; i < r->n; i++) {
		size_t len = strlen(text);

		if (!r->of[i].answered)
			snprintf(text + len, sizeof(text) - len, "%s%s", len ? ", " : "",
				 member_node_name(r->m, r->of[i].node));
	}
	fail(r, 1, "make sure that those nodes are off and stay off, then run `netctl recover --force` here",
	     "this abandons %s: state that only they have is lost and their applications are "
	     "terminated; if they are still running as a cluster, both clusters will answer",
	     r->m->self ? text : "all other nodes, even reachable ones with a newer log");
}

static void start_recovery(struct recovery *r)
{
	json_t *given_up = names(r, false), *rejoining = names(r, true);
	struct member *m = r->m;
	struct cluster_generation was = m->id.generation;
	int err = cluster_generation_advance(&m->id.generation);

	m->id.recover = true;
	if (!err)
		err = member_identity_save(m);
	if (err < 0) {
		m->id.generation = was;
		m->id.recover = false;
		fail(r, 1, "make the directory writable", "%s: %s", m->state_dir, strerror(-err));
	} else {
		log_warn("rebuilding the cluster from this node's log as generation %u; netd is restarting",
			 m->id.generation.number);
		r->done(r->arg, nullptr, given_up, rejoining);
		free(r);
		m->params.events->restart(m->params.arg);
	}
	json_decref(given_up);
	json_decref(rejoining);
}

/* Called when every node has replied or timed out. */
static void evaluate_replies(struct recovery *r)
{
	const struct survivor *better = better_copy(r);
	unsigned int all, here;

	count_voters(r, &all, &here);
	for (size_t i = 0; i < r->n; i++) {
		if (!r->of[i].leased)
			continue;
		fail(r, 1, "repair the network connection to that node; no rebuild is needed",
		     "%s holds a lease, so the cluster still has a quorum",
		     member_node_name(r->m, r->of[i].node));
		return;
	}
	if (here * 2 > all)
		fail(r, 1, "wait for them to elect a leader; see `netctl status`",
		     "%u of %u voters are reachable, which is a quorum", here, all);
	else if (better)
		fail(r, 1, "run `netctl recover` on that node",
		     "%s has a newer copy of the log than this node", member_node_name(r->m, better->node));
	else if (!r->force)
		report_risk(r);
	else
		start_recovery(r);
}

static void on_answer(void *arg, int status, json_t *answer)
{
	struct question *q = arg;
	struct recovery *r = q->r;
	const struct survivor_reply reply = DECODE(survivor_reply, answer);

	if (reply.last.given) {
		q->s->answered = true;
		q->s->copy.term = reply.term;
		q->s->copy.last = (uint64_t)reply.last.value;
		q->s->copy.commit = reply.commit;
		q->s->leased = reply.leased;
	}
	free(q);
	if (!--r->pending)
		evaluate_replies(r);
}

void member_recover_from_quorum_loss(struct member *m, bool force, member_recover_fn *done, void *arg)
{
	struct recovery *r = must(calloc(1, sizeof(*r)));
	const struct kddm_object *obj;
	json_t *request;

	*r = (struct recovery){.m = m, .force = force, .done = done, .arg = arg, .pending = 1};
	/* Without a snapshot, the tables stay empty until a quorum commits the log, so no other node can be asked. */
	if (!m->raft || (!m->self && kddm_raft_role(m->raft, m->id.raft_id) < 0)) {
		fail(r, 4, "run `netctl init` or `netctl join`", "this machine has no cluster to rebuild");
		return;
	}
	/* A non-voter starts no election, so it remembers a failed leader indefinitely. */
	if (member_holds_lease(m) || member_is_leader(m) ||
	    (member_get_leader(m) && kddm_raft_leaderless_ms(m->raft) < member_lease_duration_ms(m))) {
		fail(r, 1, "no rebuild is needed; see `netctl status`", "the cluster still has a quorum");
		return;
	}
	request = json_object();
	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;
		struct question *q;

		if (info->state == NODE_LEFT || info->number == m->self || r->n >= NODES_MAX)
			continue;
		q = must(calloc(1, sizeof(*q)));
		q->r = r;
		q->s = &r->of[r->n++];
		q->s->node = info->number;
		r->pending++;
		peer_call(m->peers, info->number, member_survivor_call.name, request, ASK_MS, on_answer, q);
	}
	json_decref(request);
	if (!--r->pending)
		evaluate_replies(r);
}

static void handle_survivor(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct member *m = arg;
	struct copy copy = m->raft ? own_copy(m) : (struct copy){0};

	peer_call_send_reply(call,
			     ENCODE(survivor_reply, .term = copy.term, .last = {true, (int64_t)copy.last},
				    .commit = copy.commit, .leased = member_holds_lease(m)));
}

/* ---- the first leader of a generation ---- */

struct member_recovery {
	bool settles;			 /* the other nodes must be declared dead first */
	struct retry end[NODES_MAX + 1]; /* per-node retry of that declaration */
};

void member_quorum_recovery_init(struct member *m)
{
	m->recovery = must(calloc(1, sizeof(*m->recovery)));
	peer_register_call_handler(m->peers, member_survivor_call.name, handle_survivor, m);
}

void member_schedule_failing_nodes_after_recovery(struct member *m)
{
	m->recovery->settles = true;
}

bool member_recovery_is_settling(const struct member *m)
{
	return m->recovery->settles;
}

bool member_fail_other_nodes_after_recovery(struct member *m)
{
	const struct kddm_object *obj;
	uint64_t now = member_now_ms();
	bool settled = true;

	if (!m->recovery->settles)
		return true;
	kddm_for_each(m->nodes, obj)
	{
		struct node_info info = *(const struct node_info *)obj->value;

		if (info.raft_id == m->id.raft_id || (info.state != NODE_UP && info.state != NODE_JOINING))
			continue;
		settled = false;
		if (retry_step(&m->recovery->end[info.number], ASK_MS, now) != RETRY_TRY)
			continue;
		info.changed_ms = member_unix_time_ms();
		kddm_submit_membership_op(m->kddm,
					  info.state == NODE_UP ? KDDM_OP_NODE_DEAD : KDDM_OP_NODE_LEAVE,
					  &info, nullptr, nullptr);
	}
	m->recovery->settles = !settled;
	return settled;
}
