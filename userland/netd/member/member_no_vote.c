// SPDX-License-Identifier: GPL-2.0
/*
 * Admits a node that must never vote. A leader of an earlier release would promote it like any other node, so the
 * contacted member first asks every node that is up and may lead whether it knows the mark.
 */
#include "member_job.h"

#define ASK_MS 3000

struct admission {
	struct member *m;
	struct secure_conn *conn;
	json_t *reply;
	unsigned int pending;
};

struct question {
	struct admission *admission;
	uint32_t node;
};

static void count_answer(struct admission *a)
{
	if (--a->pending)
		return;
	secure_answer(a->conn, a->reply);
	free(a);
}

static void on_answer(void *arg, int status, json_t *answer)
{
	struct question *q = arg;
	struct admission *a = q->admission;
	const char *name = member_name(a->m, q->node);

	if (status || json_object_get(answer, "error")) {
		json_decref(a->reply);
		a->reply = status ? member_refusal(1, "try again", "%s does not answer", name)
				  : member_refusal(1, "upgrade that node first",
						   "%s runs a release that ignores --no-vote", name);
	}
	free(q);
	count_answer(a);
}

void member_no_vote_admit(struct member *m, struct secure_conn *c, json_t *reply)
{
	struct admission *a = member_part(sizeof(*a));
	json_t *request = json_object();
	const struct kddm_object *obj;

	*a = (struct admission){.m = m, .conn = c, .reply = reply, .pending = 1};
	json_object_set_new(reply, "no_vote", json_true());
	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;
		struct question *q;

		if (info->state != NODE_UP || info->number == m->self || member_never_votes(info->raft_id))
			continue;
		q = member_part(sizeof(*q));
		*q = (struct question){.admission = a, .node = info->number};
		a->pending++;
		peer_call(m->peers, info->number, "member.no_vote", request, ASK_MS, on_answer, q);
	}
	json_decref(request);
	count_answer(a);
}

static void handle_question(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	(void)arg;
	(void)from;
	(void)request;
	peer_call_answer(call, json_object());
}

void member_no_vote_new(struct member *m)
{
	peer_handle(m->peers, "member.no_vote", handle_question, m);
}
