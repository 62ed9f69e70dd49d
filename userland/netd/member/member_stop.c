// SPDX-License-Identifier: GPL-2.0
/* The end of this netd: a planned one gets a longer lease first, and hands leadership on. */
#include "member_int.h"
#include "userland/lib/log.h"

#define PATIENCE_MS 3000
#define TOGETHER_MS 300
#define ORPHAN_MS   200

struct member_ending {
	enum member_stop step;
	bool waits;	      /* the engine was ending already: what follows that needs all parts of netd */
	uint64_t deadline_ms; /* of this step */
	uint32_t hold_ms;     /* the lease that it wants */
	uint64_t away_ms;     /* somebody was last seen to be about to stop */
	uint64_t orphan_ms;   /* since when nobody leads, 0 */
	void (*stopped)(void *arg);
	void *arg;
};

void member_stop_new(struct member *m)
{
	m->ending = member_part(sizeof(*m->ending));
}

bool member_stops(const struct member *m)
{
	return m->ending->step != STOP_NOT;
}

void member_stop_away(struct member *m)
{
	m->ending->away_ms = member_now_ms();
}

static void on_loop_closed(struct member *m)
{
	kddm_reap(m->kddm); /* who waits for an entry is told while all parts are there */
	m->ending->stopped(m->ending->arg);
}

static void close_loop(struct member *m)
{
	member_loop_close(m, on_loop_closed);
}

/* Nobody is left who could grant it: the sooner we are back, the better. */
static bool is_alone(struct member *m, uint64_t now)
{
	struct member_ending *e = m->ending;

	if (member_is_leader(m) || member_leader(m))
		e->orphan_ms = 0;
	else if (!e->orphan_ms)
		e->orphan_ms = now;
	return e->orphan_ms && now - e->orphan_ms > ORPHAN_MS;
}

static struct member_stop_facts look(struct member *m, uint64_t now)
{
	const struct member_ending *e = m->ending;
	const struct node_info *self = nodes_get(m->nodes, m->self);
	/* Also where the lease is long enough: else others take its silence for a failure. */
	const bool announced = !e->hold_ms || !self || self->flags & NODE_AWAY;

	return (struct member_stop_facts){
		/* Whoever stops at the same time has had the time to get one, too. */
		.held = announced && member_lease(m)->lease_ms >= e->hold_ms &&
			now - e->away_ms > TOGETHER_MS,
		.alone = is_alone(m, now),
		.handed_on = !member_is_leader(m) || kddm_count(m->nodes) < 2,
		.late = now >= e->deadline_ms,
		.broken = m->raft && kddm_raft_broken(m->raft), /* kddm_log.h */
	};
}

static long long own_lease_left_ms(const struct member *m)
{
	return ((long long)member_lease_expiry_ns(m) - (long long)member_now_ns()) / 1000000;
}

static void enter(struct member *m, enum member_stop step, uint64_t now)
{
	m->ending->step = step;
	if (step == STOP_HALTS) {
		member_halt(m, close_loop);
		return;
	}
	log_info("the lease runs for %lld ms", own_lease_left_ms(m));
	m->ending->deadline_ms = now + PATIENCE_MS / 3;
	if (m->raft && member_is_leader(m))
		member_hand_over(m);
}

void member_stop_tick(struct member *m)
{
	struct member_ending *e = m->ending;
	uint64_t now = member_now_ms();
	enum member_stop next;

	if (e->waits && member_engine(m) != ENGINE_ENDS) {
		e->waits = false;
		close_loop(m);
	}
	while (e->step == STOP_HOLDS || e->step == STOP_HANDS_ON) {
		const struct member_stop_facts facts = look(m, now);

		next = member_stop_next(e->step, &facts);
		if (next == e->step)
			return;
		enter(m, next, now);
	}
}

void member_stop(struct member *m, bool planned, unsigned int hold_ms, void (*stopped)(void *arg), void *arg)
{
	struct member_ending *e = m->ending;

	e->stopped = stopped;
	e->arg = arg;
	if (!member_runs(m)) {
		e->step = STOP_HALTS;
		e->waits = member_engine(m) == ENGINE_ENDS;
		if (!e->waits)
			close_loop(m);
	} else if (!planned || member_status(m) != MEMBER_LIVE) {
		enter(m, STOP_HALTS, 0);
	} else {
		e->step = STOP_HOLDS;
		e->deadline_ms = member_now_ms() + PATIENCE_MS;
		e->hold_ms = hold_ms;
		member_lease_last(m, hold_ms);
	}
}
