// SPDX-License-Identifier: GPL-2.0
/* Executes the requests that arrive on the control socket of ssi-streams. */
#include "userland/streams/requests.h"

#include <errno.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/bpf/network/loopback_accept.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fdpass.h"
#include "userland/lib/util/log.h"
#include "userland/streams/ask.h"
#include "userland/streams/unix/carrier.h"
#include "userland/streams/loopback/udp/datagram_moves.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/unix/arrival.h"
#include "userland/streams/unix/call_order.h"
#include "userland/streams/unix/handover.h"
#include "userland/streams/unix/holders.h"
#include "userland/streams/unix/outcome.h"
#include "userland/streams/unix/pipe/flush.h"
#include "userland/streams/unix/pipe/named_move.h"
#include "userland/streams/unix/pipe/named_pipe.h"
#include "userland/streams/unix/dgram/dgram_unconnected.h"
#include "userland/streams/unix/dgram/sender_name.h"
#include "userland/streams/link.h"
#include "userland/streams/unix/listen/listener.h"
#include "userland/streams/listing.h"
#include "userland/streams/names.h"
#include "userland/streams/names/aliases.h"
#include "userland/streams/names/covers.h"
#include "userland/streams/names/kept.h"
#include "userland/streams/names/lists.h"
#include "userland/streams/names/pipes.h"
#include "userland/streams/names/visitors.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/splitting.h"
#include "userland/streams/unix/listen/proxy_listener.h"
#include "userland/streams/supervisor.h"
#include "userland/streams/unix/dgram/unix_datagrams.h"
#include "userland/streams/wire.h"

#define FDS	2
#define POLL_MS 1 /* polling interval; there is no event when an application has read its data */

uint64_t requests_instance;
char requests_node[STREAMS_NODE_MAX];
bool requests_away, requests_left;
enum streams_mode requests_mode;

static void answer(int to, int32_t err, bool recreates_pending, int fd)
{
	struct streams_reply reply = {err, recreates_pending};

	/* Some clients do not wait for the reply. */
	fdpass_send(to, &reply, recreates_pending ? sizeof(reply) : sizeof(err), &fd, fd >= 0, MSG_DONTWAIT);
}

uint64_t requests_number(void)
{
	static uint64_t last;

	return ++last;
}

/* ---- STREAMS_LISTENS: the application has been dumped ---- */

static int handle_listens(const struct streams_request *rq, int sock)
{
	if (sock < 0)
		return -EINVAL;
	if (rq->name.type == SOCK_DGRAM && strcmp(rq->node, requests_node) != 0 &&
	    !listener_has_local_clients(rq->node, &rq->name, sock))
		return -EALREADY;
	return listener_take(rq->app, rq->node, &rq->name, sock);
}

/* ---- outcome of a migration ---- */

/* Apply the outcome of a migration. node is the target node for STREAMS_WENT, or NULL if unknown. */
static void apply_outcome(const char *name, enum streams_op op, const char *node)
{
	const bool gone = op == STREAMS_WENT || op == STREAMS_UNDONE;

	supervisor_forget(name);
	ask_cancel(ASK_PLACE, name);
	splitting_over(name, op, node);
	if (op == STREAMS_WENT)
		away_app_forget(name);
	listeners_decide(name, op, node);
	if (gone) {
		visitor_forget(name);
		proxy_listeners_forget(name);
	}
	listeners_release();
	outcome_apply(name, op, node ?: "");
	named_move_decide(name, op, node ?: "");
	if (gone)
		pipes_left();
	if (op == STREAMS_RUNS) /* the application may open a path at once */
		pipes_follow();
}

/* ---- recovery when the supervisor does not report the outcome ---- */

/*
 * Treat netd's answer like the supervisor's report. The first call applies if this node is the source, the
 * second if it is the target.
 */
static void on_location_reply(void *ask, uint32_t events)
{
	struct ask *a = ask;
	char app[STREAMS_APP_MAX], node[STREAMS_NODE_MAX];
	int none = -1;
	enum ask_answer is = ask_ready(a, loop_now(), &none);

	if (is == ASK_WAITS)
		return;
	memcpy(app, a->is.app, sizeof(app)); /* copy first, because the query is freed below */
	memcpy(node, a->node, sizeof(node));
	apply_outcome(app, is == ASK_GOT ? STREAMS_WENT : STREAMS_STAYS, node);
	apply_outcome(app, is == ASK_GOT ? STREAMS_UNDONE : STREAMS_RUNS, node);
}

/*
 * The supervisor was killed while the application was frozen. Ask netd whether the application exited here
 * or continues on another node.
 */
static void on_supervisor_exit(void *supervisor, uint32_t events)
{
	struct ask_for place = {.kind = ASK_PLACE};

	memcpy(place.app, ((struct supervisor *)supervisor)->app, sizeof(place.app));
	supervisor_forget(place.app);
	ask_begin(&place, on_location_reply);
}

/* Expect the outcome from the process at the other end of `from`. */
static void watch_supervisor(const char *app, int from)
{
	ask_cancel(ASK_PLACE, app);
	supervisor_note(app, from, on_supervisor_exit);
}

/* The same, unless a process is watched already. */
static void expect_outcome(const char *app, int from)
{
	if (!supervisor_is_known(app))
		watch_supervisor(app, from);
}

/* ---- STREAMS_LEAVES: drain in-flight data before the freeze ---- */

static struct {
	int to; /* the waiting client's connection, or -1 */
	char app[STREAMS_APP_MAX];
	int64_t look_ms, until_ms;
} waiting = {.to = -1};

/* Only an outcome clears the mark, and a supervisor may have exited while it waited for the reply. */
static void mark_leaving(const char *name)
{
	if (supervisor_is_known(name))
		app_get(name)->leaves = true;
}

int64_t requests_turn(int64_t now_ms)
{
	if (waiting.to < 0)
		return INT64_MAX;
	if (now_ms < waiting.look_ms)
		return waiting.look_ms;
	waiting.look_ms = now_ms + POLL_MS;
	if (now_ms < waiting.until_ms && outcome_is_draining(waiting.app, now_ms))
		return waiting.look_ms;
	mark_leaving(waiting.app);
	answer(waiting.to, 0, false, -1);
	close(waiting.to);
	waiting.to = -1;
	return INT64_MAX;
}

/*
 * Ask the peers to pause, and return true if the reply is deferred. Only one migration at a time is
 * drained; a concurrent one proceeds without waiting.
 */
static bool quiesce(const struct streams_request *rq, int from)
{
	watch_supervisor(rq->app, from);
	holders_forget();
	pipes_prepare(rq->app);
	dgrams_attribute(rq->app, rq->node);
	if (!outcome_prepare(rq->app, rq->node) || waiting.to >= 0)
		return false;
	waiting.to = from;
	waiting.look_ms = loop_now();
	waiting.until_ms = waiting.look_ms + (endpoints_dgrams ? DRAIN_DGRAMS_MS : DRAIN_MS);
	memcpy(waiting.app, rq->app, sizeof(waiting.app));
	return true;
}

/* ---- STREAMS_ARRIVES and STREAMS_HOLDS ---- */

static int handle_arrives(const struct streams_request *rq, int from, int sock)
{
	if (requests_mode == STREAMS_STAY)
		return -ENOSYS;
	if (sock < 0)
		return listener_is_wanted(rq->app, rq->node, &rq->name) ? 0 : -EALREADY;
	expect_outcome(rq->app, from);
	return listener_arrives(rq->app, rq->node, rq->inode, &rq->name, sock);
}

/* A query by inode matches only listening sockets, because STREAMS_GIVE can find no others by inode. */
static bool holds(const struct streams_request *rq)
{
	bool was_ours = sender_name_yield(&rq->name);

	return listener_holds(rq->app, rq->inode, &rq->name) ||
	       (!rq->inode && (was_ours || unix_datagrams_held(rq->app, &rq->name)));
}

/* ---- request dispatch ---- */

static int recv_request(int from, struct streams_request *rq, int fds[FDS])
{
	ssize_t n = fdpass_recv(from, rq, sizeof(*rq), fds, FDS, MSG_DONTWAIT);

	if (n != sizeof(*rq) || rq->name.len > sizeof(rq->name.text) || rq->version != STREAMS_VERSION ||
	    !memchr(rq->app, '\0', sizeof(rq->app)) || !memchr(rq->node, '\0', sizeof(rq->node)))
		return -EPROTO;
	return 0;
}

void requests_here(const char *node, const char *mode, bool away)
{
	int named = streams_mode_named(mode), err;

	requests_mode = named < 0 ? STREAMS_AUTO : (enum streams_mode)named;
	/* Loading the BPF programs is slow, so it must not wait until an application is frozen. */
	err = away || requests_mode != STREAMS_STAY ? packets_begin() : 0;
	snprintf(requests_node, sizeof(requests_node), "%s", node);
	requests_away = away;
	if (err < 0)
		log_err("cannot relay loopback traffic, so local programs cannot reach migrated applications "
			"on localhost: %s",
			strerror(-err));
}

static int dispatch_request(const struct streams_request *rq, int from, int fds[FDS], int *given)
{
	switch (rq->op) {
	case STREAMS_TAKE:
	case STREAMS_TAKE_READ:
	case STREAMS_TAKE_WRITTEN:
		return handover_take(rq, from, fds);
	case STREAMS_PIPES:
		return handover_pipes(rq, fds[0]);
	case STREAMS_HAS_PIPE:
		return named_pipe_belongs_to(rq->node, &rq->name) ? 0 : -ENOENT;
	case STREAMS_CLAIM_PIPE:
		return named_move_claim(rq->app, fds[0], rq->inode);
	case STREAMS_TAKE_CLOSED_PIPE:
		return named_move_take_closed(rq->app, fds[0]);
	case STREAMS_GIVE_CLOSED_PIPE:
		expect_outcome(rq->app, from);
		return named_move_give_closed(rq->app, from, fds[0]);
	case STREAMS_FLUSH_PIPES:
		return flush_inlets(rq->app, rq->inode);
	case STREAMS_TAKE_HOME_PIPES:
		return pipes_save_home(rq->app, fds[0]);
	case STREAMS_GIVE_HOME_PIPES:
		expect_outcome(rq->app, from);
		return pipes_restore_home(rq->app, fds[0]);
	case STREAMS_GIVE:
		expect_outcome(rq->app, from);
		return fds[0] < 0 ? listener_give(rq->app, rq->inode, given)
				  : arrival_give(rq, from, fds[0], given);
	case STREAMS_STAYS:
	case STREAMS_WENT:
	case STREAMS_RUNS:
	case STREAMS_UNDONE:
		apply_outcome(rq->app, (enum streams_op)rq->op, rq->node);
		return 0;
	case STREAMS_PART:
	case STREAMS_MEET:
		expect_outcome(rq->app, from);
		return splitting_begin(rq->app, (enum streams_op)rq->op, fds[0], rq->inode);
	case STREAMS_PACKETS:
		return link_take(rq->node, take_fd(fds[0]));
	case STREAMS_GUEST:
		return away_app_note(rq->app, rq->node, !rq->inode, fds[0], from)
			       ?: visitor_begin(rq->app, fds[0]);
	case STREAMS_LISTENS:
		return handle_listens(rq, fds[0]);
	case STREAMS_EXPECTS:
		expect_outcome(rq->app, from);
		return call_order_has_unanswered(rq->app, &rq->name) ? -EINPROGRESS : 0;
	case STREAMS_ARRIVES:
		return handle_arrives(rq, from, fds[0]);
	case STREAMS_SERVES:
		away_app_reports_sockets(rq->app);
		return visitor_report(rq->app, fds[0]);
	case STREAMS_STANDS_IN:
		return proxy_listener_take(rq->app, rq->node, &rq->name, fds[0]);
	case STREAMS_PLACE:
		return proxy_listener_place(rq->app, rq->node, &rq->name, given);
	case STREAMS_COVERS:
		return covers_join(rq->app, rq->node, rq->inode, fds[0], given);
	case STREAMS_IS_PAIRED:
		return handover_is_paired(fds[0]) ? 0 : -ENOENT;
	case STREAMS_PLACED:
		proxy_listeners_placed(rq->app);
		if (visitor_find(rq->app)) /* it may have got a new cover */
			pipes_follow();
		return 0;
	case STREAMS_HIDDEN:
		return lists_write_hidden(rq->node, fds[0]);
	case STREAMS_NODE_SOCKETS:
		return names_write_node_sockets(fds[0]);
	case STREAMS_ALIAS:
		return alias_add(rq->node, &rq->name) ? 0 : -ENOSYS;
	case STREAMS_NAMES:
		names_changed();
		return 0;
	case STREAMS_HOLDS_BELOW:
		return listeners_are_below(&rq->name) ? 0 : -ENOENT;
	case STREAMS_KEEPS_LINK:
		return kept_take_link(rq->app, rq->node, &rq->name) ? 0 : -ENOENT;
	case STREAMS_HOLDS:
		if (!holds(rq))
			return -ENOENT;
		if (rq->inode)
			expect_outcome(rq->app, from);
		return 0;
	case STREAMS_LEFT:
		listeners_ended(nullptr);
		proxy_listeners_forget(nullptr);
		pipes_ended(nullptr);
		requests_left = true;
		return 0;
	case STREAMS_IN_ORDER:
		return outcome_leaves_datagrams_unread(rq->app) ? -EBUSY : 0;
	case STREAMS_UNREAD:
		return listener_unread(rq->app, &rq->name, rq->inode, fds[0]);
	case STREAMS_ENDED:
		listeners_ended(rq->app);
		datagrams_ended(rq->app);
		outcome_ended(rq->app);
		pipes_ended(rq->app);
		visitor_forget(rq->app);
		proxy_listeners_forget(rq->app);
		pipes_left();
		return 0;
	case STREAMS_KEPT_OUT:
		wires_renew(rq->inode);
		return 0;
	case STREAMS_HERE:
		requests_here(rq->node, rq->app, rq->inode);
		return 0;
	case STREAMS_FILTERED:
		return offload_filtered(rq->app, from);
	case STREAMS_LIST:
		return listing_write(fds[0]);
	default:
		return -ENOSYS;
	}
}

/* The priority is the lowest real-time one, so netd and the supervisors still come first. */
static void set_realtime_priority(bool on)
{
	sched_setscheduler(0, on ? SCHED_RR | SCHED_RESET_ON_FORK : SCHED_OTHER,
			   &(struct sched_param){.sched_priority = on});
}

void requests_take(int from)
{
	struct streams_request rq = {0};
	int fds[FDS] = {-1, -1}, given = -1, err = recv_request(from, &rq, fds);
	bool waits = !err && rq.op == STREAMS_LEAVES && quiesce(&rq, from);
	/* A frozen application waits for these requests, whose work grows with its connections. */
	const bool is_urgent = !err && (rq.op == STREAMS_PART || rq.op == STREAMS_MEET);

	if (is_urgent)
		set_realtime_priority(true);
	if (!err && rq.op != STREAMS_LEAVES)
		err = dispatch_request(&rq, from, fds, &given);
	else if (!err && !waits)
		mark_leaving(rq.app);
	if (!waits) {
		answer(from, err, rq.op == STREAMS_HERE && loopback_accept_works(), given);
		close(from);
	}
	if (is_urgent)
		set_realtime_priority(false);
	close_fd(&given);
	for (int i = 0; i < FDS; i++)
		close_fd(&fds[i]);
}
