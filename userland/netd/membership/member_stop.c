// SPDX-License-Identifier: GPL-2.0
/* Shutdown of netd. A planned shutdown first obtains an extended lease and transfers leadership. */
#include "member_int.h"
#include "userland/lib/util/log.h"

#define STOP_TIMEOUT_MS 3000
#define TOGETHER_MS	300
#define LEADERLESS_MS	200

struct member_ending {
	enum member_stop step;
	bool waits;	      /* the engine was already stopping; its completion needs all of netd */
	uint64_t deadline_ms; /* deadline of the current step */
	uint32_t hold_ms;     /* requested lease time */
	uint64_t away_ms;     /* when a node last announced its shutdown */
	uint64_t orphan_ms;   /* since when there has been no leader, or 0 */
	void (*stopped)(void *arg);
	void *arg;
};

void member_shutdown_state_init(struct member *m)
{
	m->ending = must(calloc(1, sizeof(*m->ending)));
}

bool member_is_stopping(const struct member *m)
{
	return m->ending->step != STOP_NOT;
}

bool member_awaits_extended_lease(const struct member *m)
{
	return m->ending->step == STOP_HOLDS;
}

void member_on_peer_shutdown(struct member *m)
{
	m->ending->away_ms = member_now_ms();
}

static void on_loop_closed(struct member *m)
{
	kddm_run_done_callbacks(m->kddm); /* complete pending requests while all subsystems still exist */
	m->ending->stopped(m->ending->arg);
}

static void close_loop(struct member *m)
{
	member_event_loop_close_handles(m, on_loop_closed);
}

/*
 * Returns true if no leader is left to grant the extended lease. Restarting quickly is then the best
 * option.
 */
static bool is_leaderless(struct member *m, uint64_t now)
{
	struct member_ending *e = m->ending;

	if (member_is_leader(m) || member_get_leader(m))
		e->orphan_ms = 0;
	else if (!e->orphan_ms)
		e->orphan_ms = now;
	return e->orphan_ms && now - e->orphan_ms > LEADERLESS_MS;
}

static struct member_stop_facts gather_facts(struct member *m, uint64_t now)
{
	const struct member_ending *e = m->ending;
	const struct node_info *self = nodes_find_by_number(m->nodes, m->self);
	/*
	 * Announce the shutdown even if the normal lease is long enough, or other nodes would take it for a
	 * failure.
	 */
	const bool announced = !e->hold_ms || !self || self->flags & NODE_AWAY;
	const bool busy = m->params.events->busy && m->params.events->busy(m->params.arg);

	return (struct member_stop_facts){
		/* Wait so that nodes that stop at the same time can get their extended lease too. */
		.held = announced && member_get_own_lease(m)->lease_ms >= e->hold_ms &&
			now - e->away_ms > TOGETHER_MS && !busy,
		.alone = is_leaderless(m, now),
		.handed_on = (!member_is_leader(m) || kddm_count_objects(m->nodes) < 2) && !busy,
		.late = now >= e->deadline_ms,
		.broken = m->raft && kddm_raft_broken(m->raft), /* see kddm_log.h */
	};
}

static long long own_lease_left_ms(const struct member *m)
{
	return ((long long)member_lease_expiry_ns(m) - (long long)member_now_ns()) / 1000000;
}

static void enter_step(struct member *m, enum member_stop step, uint64_t now)
{
	m->ending->step = step;
	if (step == STOP_HALTS) {
		member_consensus_stop(m, close_loop);
		return;
	}
	log_info("the lease is valid for another %lld ms", own_lease_left_ms(m));
	m->ending->deadline_ms = now + STOP_TIMEOUT_MS / 3;
	if (m->raft && member_is_leader(m))
		member_start_leadership_transfer(m);
}

void member_shutdown_tick(struct member *m)
{
	struct member_ending *e = m->ending;
	uint64_t now = member_now_ms();
	enum member_stop next;

	if (e->waits && member_consensus_get_state(m) != ENGINE_STOPPING) {
		e->waits = false;
		close_loop(m);
	}
	while (e->step == STOP_HOLDS || e->step == STOP_TRANSFERS) {
		const struct member_stop_facts facts = gather_facts(m, now);

		next = member_stop_next(e->step, &facts);
		if (next == e->step)
			return;
		enter_step(m, next, now);
	}
}

void member_stop(struct member *m, bool planned, unsigned int hold_ms, void (*stopped)(void *arg), void *arg)
{
	struct member_ending *e = m->ending;

	e->stopped = stopped;
	e->arg = arg;
	if (!member_consensus_is_running(m)) {
		e->step = STOP_HALTS;
		e->waits = member_consensus_get_state(m) == ENGINE_STOPPING;
		if (!e->waits)
			close_loop(m);
	} else if (!planned || member_get_own_status(m) != MEMBER_LIVE) {
		enter_step(m, STOP_HALTS, 0);
	} else {
		e->step = STOP_HOLDS;
		e->deadline_ms = member_now_ms() + STOP_TIMEOUT_MS;
		e->hold_ms = hold_ms;
		member_lease_extend_for_restart(m, hold_ms);
	}
}
