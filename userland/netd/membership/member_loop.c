// SPDX-License-Identifier: GPL-2.0
/*
 * Event loop hooks of the membership subsystem: per-iteration and periodic work.
 *
 * Waking up is most of the cost of an idle netd, so one timer drives Raft, the leases and beat.h. While the
 * cluster is idle, the leader ticks less often, the followers tick when its heartbeat arrives, and one poll
 * confirms the renewals of all nodes. The normal tick resumes long before an election timeout or a lease
 * can expire, so failures are detected as early as in a busy cluster.
 */
#include <sys/param.h>

#include "member_int.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/loop/beat.h"

#define STALL_MS       500
#define SHORT_LEASE_MS 1200 /* shorter leases need MEMBER_TICK_MS */
#define IDLE_AFTER_MS  2000 /* without a new log entry */
#define IDLE_TICK_MS   (MEMBER_ELECTION_MS / 3)
#define OVERDUE_MS     (IDLE_TICK_MS + 30) /* an idle follower waits this long for a heartbeat */
#define GATHER_MS      10		   /* an idle leader waits this long for the other renewals */

enum loop_pace {
	PACE_TIMER,	/* the timer causes the ticks */
	PACE_HEARTBEAT, /* a heartbeat has made the next tick due */
	PACE_FOLLOWING, /* the timer expires only if the next heartbeat is overdue */
};

enum gather { GATHER_NONE, GATHER_RUNNING, GATHER_EXPIRED };

struct member_loop {
	uv_timer_t tick, gather_timer;
	uv_prepare_t prepare;
	uv_check_t check;
	uint64_t ticked_ms;
	uint64_t index, index_ms; /* the last log index, and when it was first seen */
	bool idle;
	enum loop_pace pace;
	enum gather gather;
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
			peers_close_links_to_node(m->peers, i);
		l->drop[i] = false;
	}
}

void member_disconnect_peer_deferred(struct member *m, uint32_t node)
{
	m->loop->drop[node] = m->loop->drops = true;
}

static void on_check(uv_check_t *h)
{
	struct member *m = h->data;

	drop_links(m);
	if (m->raft) {
		member_track_leader_and_run_lease_poll(m);
		member_own_node_go_live_if_caught_up(m);
		member_key_rotation_follow(m);
	}
	kddm_run_done_callbacks(m->kddm);
}

/* A stalled netd cannot renew its lease. Log the stall to explain a lost lease. */
static void note_stall(struct member *m)
{
	uint64_t now = member_now_ms(), gap = now - m->loop->ticked_ms;

	if (m->raft && m->loop->ticked_ms && gap > STALL_MS)
		log_warn("netd was stalled for %llu ms", (unsigned long long)gap);
	m->loop->ticked_ms = now;
}

static bool holds_for_majority(const struct member *m, bool (*test)(const struct member *m, uint64_t id))
{
	const struct raft_configuration *conf = kddm_raft_members(m->raft);
	unsigned int voters = 0, passed = 0;

	for (const struct raft_server *s = conf->servers; s < conf->servers + conf->n; s++) {
		if (s->role != RAFT_VOTER)
			continue;
		voters++;
		passed += s->id == m->id.raft_id || test(m, s->id);
	}
	return 2 * passed > voters;
}

bool member_hears_leader(const struct member *m)
{
	if (!m->raft || !member_get_leader(m))
		return false;
	return kddm_raft_leads(m->raft) ? holds_for_majority(m, member_raft_was_just_heard)
					: kddm_raft_leaderless_ms(m->raft) < MEMBER_SILENT_MS;
}

/* Returns true if a silence between the leader and its followers may only mean that a machine is slow. */
static bool is_leader_connected(struct member *m)
{
	return kddm_raft_leads(m->raft) ? holds_for_majority(m, member_raft_has_inbound_link)
					: member_raft_sends_as_leader(m, kddm_raft_leader(m->raft));
}

/*
 * Returns the election timeout. No lease is granted without a leader, and an election takes up to twice
 * this time, so it must be short enough to finish before the leases expire.
 */
static unsigned int election_ms(struct member *m)
{
	const unsigned int lease_ms = member_lease_duration_ms(m);

	if (m->params.election_ms)
		return m->params.election_ms;
	if (lease_ms > LEASE_MS_DEFAULT && m->raft && is_leader_connected(m))
		return lease_ms / ELECTIONS_PER_LEASE;
	return MIN(MEMBER_ELECTION_MS, MAX(lease_ms / 3, 3 * MEMBER_HEARTBEAT_MS));
}

static bool is_idle(struct member *m)
{
	struct member_loop *l = m->loop;
	uint64_t index = m->raft ? kddm_raft_last_index(m->raft) : 0;

	if (!index || index != l->index) {
		l->index = index;
		l->index_ms = l->ticked_ms;
	}
	return l->ticked_ms - l->index_ms >= IDLE_AFTER_MS && member_get_own_status(m) == MEMBER_LIVE &&
	       member_lease_duration_ms(m) >= LEASE_MS_DEFAULT && election_ms(m) >= 3 * IDLE_TICK_MS &&
	       beat_shortest_ms() >= IDLE_TICK_MS &&
	       !(member_is_leader(m) && member_leader_is_any_renewal_late(m));
}

/* Advances the pace, and returns the time until the next tick. */
static unsigned int next_tick_ms(struct member *m)
{
	struct member_loop *l = m->loop;
	enum loop_pace was = l->pace;

	l->idle = is_idle(m);
	l->pace = l->idle && was == PACE_HEARTBEAT ? PACE_FOLLOWING : PACE_TIMER;
	if (l->pace == PACE_FOLLOWING)
		return OVERDUE_MS;
	if (!m->raft || member_lease_duration_ms(m) < SHORT_LEASE_MS)
		return MEMBER_TICK_MS;
	/* Followers that kept ticking in step would start elections together and split the vote. */
	if (was != PACE_TIMER)
		return 1 + member_now_ns() / 1000 % MEMBER_HEARTBEAT_MS;
	return l->idle && member_is_leader(m) ? IDLE_TICK_MS : MEMBER_HEARTBEAT_MS;
}

static void on_tick(uv_timer_t *t)
{
	struct member *m = t->data;

	note_stall(m);
	uv_timer_start(t, on_tick, next_tick_ms(m), 0);
	if (m->raft)
		kddm_raft_tick(m->raft);
	peers_tick(m->peers);
	member_raft_transport_tick(m);
	if (m->raft) {
		kddm_raft_set_election_ms(m->raft, election_ms(m));
		kddm_tick(m->kddm);
		member_own_node_tick(m);
	}
	if (m->raft)
		member_leader_tick(m);
	member_feature_level_tick(m);
	member_known_addresses_save_changes(m);
	member_key_rotation_tick(m);
	member_update_own_status(m);
	member_join_leave_op_tick(m);
	member_cluster_generation_tick(m);
	member_clone_detection_tick(m);
	member_disk_monitor_tick(m);
	member_own_node_report_if_lagging(m);
	member_shutdown_tick(m);
	beat(m->loop->ticked_ms);
}

void member_on_leader_heartbeat(struct member *m)
{
	if (!m->loop->idle)
		return;
	m->loop->pace = PACE_HEARTBEAT;
	uv_timer_start(&m->loop->tick, on_tick, 0, 0);
}

static void on_gather_expired(uv_timer_t *t)
{
	struct member *m = t->data;

	m->loop->gather = GATHER_EXPIRED;
	if (m->raft)
		member_track_leader_and_run_lease_poll(m);
}

bool member_should_delay_lease_poll(struct member *m, bool more)
{
	struct member_loop *l = m->loop;

	if (!more || !l->idle) {
		uv_timer_stop(&l->gather_timer);
		l->gather = GATHER_NONE;
	} else if (l->gather == GATHER_NONE) {
		uv_timer_start(&l->gather_timer, on_gather_expired, GATHER_MS, 0);
		l->gather = GATHER_RUNNING;
	}
	return l->gather == GATHER_RUNNING;
}

static void on_prepare(uv_prepare_t *h)
{
	struct member *m = h->data;

	if (m->raft)
		kddm_raft_settle(m->raft);
	kddm_run_done_callbacks(m->kddm);
	if (m->raft)
		kddm_send_queued_requests(m->kddm);
	if (m->raft && member_is_leader(m))
		member_leader_notify_log_persist_waiters(m);
	member_raft_flush_messages(m);
	peers_flush(m->peers);
}

void member_event_loop_init_handles(struct member *m)
{
	struct member_loop *l = m->loop = must(calloc(1, sizeof(*l)));

	uv_timer_init(m->params.loop, &l->tick);
	uv_timer_init(m->params.loop, &l->gather_timer);
	uv_prepare_init(m->params.loop, &l->prepare);
	uv_check_init(m->params.loop, &l->check);
	l->tick.data = l->gather_timer.data = l->prepare.data = l->check.data = m;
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

void member_event_loop_close_handles(struct member *m, void (*closed)(struct member *m))
{
	m->loop->open = 4;
	m->loop->closed = closed;
	uv_close((uv_handle_t *)&m->loop->tick, on_closed);
	uv_close((uv_handle_t *)&m->loop->gather_timer, on_closed);
	uv_close((uv_handle_t *)&m->loop->prepare, on_closed);
	uv_close((uv_handle_t *)&m->loop->check, on_closed);
}
