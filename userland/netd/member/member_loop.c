// SPDX-License-Identifier: GPL-2.0
/* Event loop hooks of the membership subsystem: per-iteration and periodic work. */
#include <sys/param.h>

#include "member_int.h"
#include "userland/lib/util/log.h"
#include "userland/netd/host/beat.h"

#define STALL_MS      500
#define IDLE_MS	      150  /* longer than the engine's tick, so that only the engine wakes the process */
#define LEASE_IDLE_MS 1200 /* shorter leases are renewed more often than the engine ticks */

struct member_loop {
	uv_timer_t tick;
	uv_prepare_t prepare;
	uv_check_t check;
	uint64_t ticked_ms;
	bool soon;			 /* run the tick in this iteration */
	bool drop[NODES_MAX + 1], drops; /* nodes whose connections are to be closed */
	int open;			 /* number of handles still being closed */
	void (*closed)(struct member *m);
};

static void drop_links(struct member *m)
{
	struct member_loop *l = m->loop;

	if (!l->drops)
		return;
	l->drops = false;
	for (uint32_t i = 1; i <= NODES_MAX; i++) {
		if (l->drop[i])
			peers_drop(m->peers, i);
		l->drop[i] = false;
	}
}

void member_drop(struct member *m, uint32_t node)
{
	m->loop->drop[node] = m->loop->drops = true;
}

static void on_check(uv_check_t *h)
{
	struct member *m = h->data;

	drop_links(m);
	if (m->raft) {
		member_lead_check(m);
		member_self_check(m);
	}
	kddm_reap(m->kddm);
}

/* A stalled netd cannot renew its lease. Log the stall to explain a lost lease. */
static void note_stall(struct member *m)
{
	uint64_t now = member_now_ms(), gap = now - m->loop->ticked_ms;

	if (m->raft && m->loop->ticked_ms && gap > STALL_MS)
		log_warn("netd was stalled for %llu ms", (unsigned long long)gap);
	m->loop->ticked_ms = now;
}

/*
 * Returns the election timeout. No lease is granted without a leader, and an election takes up to twice
 * this time, so it must be short enough to finish before a 1 s lease expires.
 */
static unsigned int election_ms(struct member *m)
{
	return m->params.election_ms
		       ?: MIN(MEMBER_ELECTION_MS, MAX(member_lease_ms(m) / 3, 3 * MEMBER_HEARTBEAT_MS));
}

static void on_tick(uv_timer_t *t)
{
	struct member *m = t->data;
	unsigned int ms = m->raft && member_lease_ms(m) >= LEASE_IDLE_MS ? IDLE_MS : MEMBER_TICK_MS;

	uv_timer_start(t, on_tick, ms, 0);
	note_stall(m);
	peers_tick(m->peers);
	member_raft_tick(m);
	if (m->raft) {
		kddm_raft_set_election_ms(m->raft, election_ms(m));
		kddm_tick(m->kddm);
		member_self_tick(m);
	}
	if (m->raft)
		member_lead_tick(m);
	member_known_tick(m);
	member_rotate_tick(m);
	member_update_status(m);
	member_job_tick(m);
	member_generation_tick(m);
	member_clone_tick(m);
	member_disk_tick(m);
	member_self_watch(m);
	member_stop_tick(m);
	beat(m->loop->ticked_ms);
}

void member_loop_soon(struct member *m)
{
	m->loop->soon = true;
}

static void on_prepare(uv_prepare_t *h)
{
	struct member *m = h->data;

	if (m->loop->soon) {
		m->loop->soon = false;
		on_tick(&m->loop->tick);
	}
	if (m->raft)
		kddm_raft_settle(m->raft);
	kddm_reap(m->kddm);
	if (m->raft)
		kddm_flush(m->kddm);
	if (m->raft && member_is_leader(m))
		member_lead_stored(m);
	member_raft_flush(m);
	peers_flush(m->peers);
}

void member_loop_new(struct member *m)
{
	struct member_loop *l = m->loop = member_part(sizeof(*l));

	uv_timer_init(m->params.loop, &l->tick);
	uv_prepare_init(m->params.loop, &l->prepare);
	uv_check_init(m->params.loop, &l->check);
	l->tick.data = l->prepare.data = l->check.data = m;
	uv_timer_start(&l->tick, on_tick, MEMBER_TICK_MS, 0);
	uv_prepare_start(&l->prepare, on_prepare);
	uv_check_start(&l->check, on_check);
}

static void on_closed(uv_handle_t *h)
{
	struct member *m = h->data;

	if (!--m->loop->open)
		m->loop->closed(m);
}

void member_loop_close(struct member *m, void (*closed)(struct member *m))
{
	m->loop->open = 3;
	m->loop->closed = closed;
	uv_close((uv_handle_t *)&m->loop->tick, on_closed);
	uv_close((uv_handle_t *)&m->loop->prepare, on_closed);
	uv_close((uv_handle_t *)&m->loop->check, on_closed);
}
