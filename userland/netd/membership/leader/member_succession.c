// SPDX-License-Identifier: GPL-2.0
/*
 * Determines when the previous leader's lease has certainly expired. Counting from the election is safe,
 * but then a dead leader's ports stay unavailable for an election plus a full lease time.
 *
 * Every grant follows a poll that a majority confirmed, and is counted from before that poll (lease.h).
 * Any current majority contains a voter that confirmed that poll, and that voter never confirms an earlier
 * term again. The new leader therefore asks the voters when they last confirmed a poll, and counts from
 * the latest time that a majority reports.
 *
 * Majorities of configurations that differ by two changes need not overlap. However, any poll in such a
 * configuration began before this node last heard from an earlier leader, so that time is included too.
 */
#include <sys/param.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/proto/messages/cluster.h"

#define ASK_MS 1000
#define MS     1000000ull

/*
 * When this node last confirmed a poll. Confirmations before netd started are unknown, so the start time
 * is assumed.
 */
struct confirmed {
	uint64_t term;
	uint64_t latest_ns;  /* last confirmation in `term` or earlier */
	uint64_t earlier_ns; /* last confirmation before `term` */
};

struct member_succession {
	struct confirmed confirmed;
	/* Valid on the leader only. */
	uint64_t term;
	size_t missing;	    /* replies still needed for a majority */
	uint64_t latest_ns; /* latest time reported so far */
};

/* Returns the time of the last confirmation before `term`, which is this node's current term. */
static uint64_t confirmed_before(const struct confirmed *c, uint64_t term)
{
	return c->term < term ? c->latest_ns : c->earlier_ns;
}

void member_record_lease_poll_confirmed(struct member *m)
{
	struct confirmed *c = &m->succession->confirmed;
	uint64_t term = kddm_raft_term(m->raft);

	*c = (struct confirmed){term, member_now_ns(), confirmed_before(c, term)};
}

static void handle_question(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct member *m = arg;
	uint64_t term = m->raft ? kddm_raft_term(m->raft) : 0;
	uint64_t ago_ms = (member_now_ns() - confirmed_before(&m->succession->confirmed, term)) / MS;

	if (term != DECODE(confirmation_request, request).term)
		peer_call_send_reply(call, json_object());
	else
		peer_call_send_reply(call, ENCODE(confirmation_reply, .term = (int64_t)term,
						  .ago_ms = {true, (int64_t)ago_ms}));
}

/* The reply's transit time makes the result later than the true time, which is safe. */
static void note_ago(struct member_succession *s, uint64_t ago_ms)
{
	uint64_t now = member_now_ns();

	if (ago_ms < now / MS)
		s->latest_ns = MAX(s->latest_ns, now - ago_ms * MS);
}

static void on_answer(void *arg, int status, json_t *answer)
{
	struct member *m = arg;
	struct member_succession *s = m->succession;
	const struct confirmation_reply reply = DECODE(confirmation_reply, answer);

	if (!reply.ago_ms.given || (uint64_t)reply.term != s->term || !s->missing)
		return;
	note_ago(s, (uint64_t)reply.ago_ms.value);
	s->missing--;
}

void member_prev_term_lease_query_voters(struct member *m, const uint32_t *voters, size_t n)
{
	struct member_succession *s = m->succession;
	json_t *request = ENCODE(confirmation_request, .term = kddm_raft_term(m->raft));

	s->term = kddm_raft_term(m->raft);
	s->missing = n / 2 + 1;
	s->latest_ns = confirmed_before(&s->confirmed, s->term);
	note_ago(s, kddm_raft_leaderless_ms(m->raft));
	for (size_t i = 0; i < n; i++)
		if (voters[i] != UINT32_MAX)
			peer_call(m->peers, voters[i], member_confirmed_call.name, request, ASK_MS, on_answer,
				  m);
	json_decref(request);
}

uint64_t member_prev_term_lease_latest_start_ns(const struct member *m)
{
	const struct member_succession *s = m->succession;

	return s->term == kddm_raft_term(m->raft) && !s->missing ? s->latest_ns : 0;
}

void member_prev_term_lease_reset(struct member *m)
{
	uint64_t now = member_now_ns();

	*m->succession = (struct member_succession){.confirmed = {.latest_ns = now, .earlier_ns = now}};
}

void member_prev_term_lease_init(struct member *m)
{
	m->succession = must(calloc(1, sizeof(*m->succession)));
	peer_register_call_handler(m->peers, member_confirmed_call.name, handle_question, m);
}
