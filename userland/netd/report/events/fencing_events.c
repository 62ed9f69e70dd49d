// SPDX-License-Identifier: GPL-2.0
/*
 * A node without a lease stops its service but cannot write to the tables, so it records that time afterwards. A provisional
 * event is kept from the beginning, in case the node is restarted before it has a lease again.
 */
#include <fcntl.h>

#include "events.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/netd/apps/failure/fence.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/membership/state/member_shutdown.h"
#include "userland/netd/paths.h"
#include "userland/netd/system/loop/beat.h"

#define TICK_MS	 500
#define STALL_NS (3 * TICK_MS * 1000000LL) /* without a tick */
/* The only node of a cluster has no deadline for its applications, but its VIPs still need the lease. */
#define SOLE_LEASE NETD_RUN_DIR "/sole-lease"

static struct {
	struct netd *netd;
	struct beat tick;
	struct fence_term term; /* of the last lease; the deadline is 0 if there is none */
	int64_t ticked_ns;
	bool is_sole;	 /* the term is that of SOLE_LEASE */
	bool is_noticed; /* the deadline has passed, and the provisional event exists */
	bool is_planned;
	char cause[SENTENCE_SIZE];
} fencing;

static struct event event_of_term(void)
{
	const char *self = member_own_node_name(fencing.netd->member);

	return (struct event){
		.id = event_id("fenced", self, (uint64_t)fencing.term.deadline_ns),
		.time_ms = (uint64_t)(realtime_ms() - (monotonic_ns() - fencing.term.deadline_ns) / 1000000),
		.type = "node",
		.object = self,
		.event = "fenced",
		.node = self,
		.cause = fencing.cause};
}

static bool is_planned_now(void)
{
	struct member *m = fencing.netd->member;

	return member_failover_off_ms(m) || member_node_refuses_apps(m, member_own_node_number(m));
}

/* A netd that was absent or stalled at the deadline does not know whether the network has worked. */
static void find_cause(void)
{
	struct member *m = fencing.netd->member;
	const bool is_off = member_failover_off_ms(m);
	struct member_cluster_key_info key;
	struct member_cluster_status cluster;
	char text[EVENT_TEXT_SIZE];
	struct event earlier;

	member_get_cluster_status(m, &cluster);
	member_get_cluster_key_info(m, &key);
	fencing.is_noticed = true;
	fencing.is_planned = is_planned_now();
	if (history_find_unwritten(event_of_term().id, &earlier, text))
		events_format(fencing.cause, "%s", earlier.cause);
	else if (monotonic_ns() - fencing.ticked_ns > STALL_NS)
		events_format(fencing.cause, "netd was not running, or was stalled, when the lease expired");
	else
		events_format(fencing.cause, "%s%s",
			      cluster.failure ?: key.failure ?: "the node had no contact with a quorum of the voters",
			      is_off ? " while failover was off" : "");
}

static bool is_overdue(void)
{
	return fencing.term.deadline_ns && fencing.term.deadline_ns < monotonic_ns();
}

/* Keeps the expiry for the next netd. 0 removes it. */
static void set_sole_lease(int64_t expiry_ns)
{
	_close_ int fd = expiry_ns ? open(SOLE_LEASE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600) : -1;

	if (expiry_ns ? write(fd, &expiry_ns, sizeof(expiry_ns)) != sizeof(expiry_ns) : fencing.is_sole)
		unlink(SOLE_LEASE);
	fencing.is_sole = expiry_ns;
}

static void record_beginning(void)
{
	struct event e = event_of_term();

	find_cause();
	e.detail = "the node served no clients, and was restarted before it had a lease again";
	history_record_provisional(&e);
}

/* The last nodes of a cluster that was shut down always lose their quorum, which stops no service. */
static void on_tick(void *arg)
{
	struct member *m = fencing.netd->member;
	const bool is_new = is_overdue() && !fencing.is_noticed;

	if (member_get_own_status(m) == MEMBER_IDLE || (is_new && member_cluster_is_shut_down(m))) {
		fencing.term.deadline_ns = 0;
		set_sole_lease(0);
	} else if (is_new) {
		record_beginning();
	}
	fencing.ticked_ns = monotonic_ns();
}

/* The death of a node has raised an alarm already. A new netd knows only now whether the outage was planned. */
static void record_end(uint64_t incarnation)
{
	const double seconds = (double)(monotonic_ns() - fencing.term.deadline_ns) / 1e9;
	const bool was_dead = incarnation && !fencing.is_sole && incarnation != fencing.term.incarnation;
	struct event e = event_of_term();

	if (!fencing.is_noticed)
		find_cause();
	e.important = !was_dead && !fencing.is_planned && !is_planned_now();
	e.cause = SENTENCE("%s%s", fencing.cause, was_dead ? ", and the node was declared dead" : "");
	e.detail = SENTENCE("the node served no clients for %.1f s%s", seconds,
			    fencing.is_sole ? "" : ", and its applications were frozen");
	history_record(&e);
}

static bool serves_vips(struct netd *n)
{
	return !member_node_is_witness(n->member, member_own_node_number(n->member)) &&
	       kddm_count_objects(n->sets.vips);
}

void fencing_events_on_lease(uint64_t expiry_ns)
{
	const struct fence_term term = fence_current_term();

	if ((int64_t)expiry_ns <= monotonic_ns() || (term.deadline_ns && term.deadline_ns <= monotonic_ns()))
		return;
	if (is_overdue())
		record_end(term.incarnation);
	set_sole_lease(!term.deadline_ns && serves_vips(fencing.netd) ? (int64_t)expiry_ns : 0);
	fencing.term = term;
	if (fencing.is_sole)
		fencing.term = (struct fence_term){(int64_t)expiry_ns};
	fencing.is_noticed = false;
}

void fencing_events_start(struct netd *n)
{
	_close_ int fd = open(SOLE_LEASE, O_RDONLY | O_CLOEXEC);

	fencing.netd = n;
	fencing.term = fence_current_term();
	fencing.is_sole = !fencing.term.deadline_ns &&
			  read(fd, &fencing.term.deadline_ns, sizeof(int64_t)) > 0;
	fencing.tick = (struct beat){.every_ms = TICK_MS, .due = on_tick};
	beat_start(&fencing.tick);
}

void fencing_events_stop(void)
{
	beat_stop(&fencing.tick);
}
