// SPDX-License-Identifier: GPL-2.0
/* See requests.h. */
#include "userland/run/streams/requests.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/cleanup.h"
#include "userland/lib/fdpass.h"
#include "userland/lib/log.h"
#include "userland/run/streams/ask.h"
#include "userland/run/streams/halves/carrier.h"
#include "userland/run/streams/packets/datagram_moves.h"
#include "userland/run/streams/packets/guests.h"
#include "userland/run/streams/halves/handover.h"
#include "userland/run/streams/halves/letters.h"
#include "userland/run/streams/packets/link.h"
#include "userland/run/streams/halves/listener.h"
#include "userland/run/streams/listing.h"
#include "userland/run/streams/names.h"
#include "userland/run/streams/packets/packets.h"
#include "userland/run/streams/packets/parting.h"
#include "userland/run/streams/halves/stand_in.h"
#include "userland/run/streams/supervisor.h"
#include "userland/run/streams/halves/unix_datagrams.h"
#include "userland/run/streams/wire.h"

#define FDS	   2
#define DRAIN_MS   100	/* the clients of the application wait as long */
#define LETTERS_MS 1000 /* at home nothing can be put before what waits there in a socket for datagrams */
#define LOOK_MS	   1	/* whether an application has read: the kernel tells nobody */

uint64_t requests_home;
char requests_node[STREAMS_NODE_MAX];
bool requests_away, requests_left;

static void answer(int to, int32_t err, int fd)
{
	struct iovec iov = {&err, sizeof(err)};
	struct msghdr m = {.msg_iov = &iov, .msg_iovlen = 1};
	FDPASS_BUFFER(control, 1);

	fdpass_put(&m, control.buf, &fd, fd >= 0);
	sendmsg(to, &m, MSG_NOSIGNAL | MSG_DONTWAIT); /* not everybody waits for it */
}

uint64_t requests_number(void)
{
	static uint64_t last;

	return ++last;
}

/* ---- LISTENS: it was dumped ------------------------------------------------------------------------- */

/* What it has not accepted by now is in no image: the home calls again where it runs then. */
static void keep_still(struct app *app)
{
	struct half *h;

	carriers_end(app);
	LIST_FOREACH(h, &app->halves, of_app)
		if (h->state == HALF_APP)
			half_become(h, HALF_STILL);
}

static int listens(const struct streams_request *rq, int sock)
{
	struct app *app = app_find(rq->app);

	if (app)
		keep_still(app);
	if (sock < 0 || strcmp(rq->node, requests_node) != 0)
		return sock < 0 ? -EINVAL : -EALREADY;
	return listener_take(rq->app, &rq->name, sock);
}

/* ---- what becomes of it ----------------------------------------------------------------------------- */

/* node: of WENT; NULL: not known. */
static void decide(const char *name, enum streams_op op, const char *node)
{
	struct app *app = app_find(name);
	bool changed = false;

	supervisor_forget(name);
	ask_place_over(name);
	parting_over(name, op, node);
	if (op == STREAMS_WENT)
		guest_forget(name);
	listeners_decide(name, op, node);
	if (op == STREAMS_WENT || op == STREAMS_UNDONE)
		stand_ins_forget(name);
	if (app && (op == STREAMS_RUNS || op == STREAMS_WENT))
		app->here = op == STREAMS_RUNS;
	if (app)
		app->leaves = false;
	for (struct half *h = app ? LIST_FIRST(&app->halves) : NULL, *next; h; h = next) {
		enum half_state was = h->state, is = half_after(was, op);

		next = LIST_NEXT(h, of_app);
		/* One that has closed its end stays here, and needs to hear nothing. */
		changed |= is != was || (h->hush && op != STREAMS_WENT);
		if (op == STREAMS_WENT && node)
			snprintf(h->node, sizeof(h->node), "%s", node);
		if (was == HALF_TAKEN && is == HALF_HOME)
			half_begin(h);
		if (h->caller || h->letters)
			half_due(h);
		if (is == HALF_OVER)
			half_free(h);
		else if (is != was)
			half_become(h, is);
	}
	if (changed)
		carriers_end(app);
}

/* ---- nobody says what becomes of it ----------------------------------------------------------------- */

/* It is as if the supervisor had said it. What is frozen here is the source's, what is restored the target's. */
static void place_heard(void *ask, uint32_t events)
{
	struct ask *a = ask;
	char app[STREAMS_APP_MAX], node[STREAMS_NODE_MAX];
	int none = -1;
	enum ask_answer is = ask_ready(a, loop_now(), &none);

	(void)events;
	if (is == ASK_WAITS)
		return;
	memcpy(app, a->is.app, sizeof(app)); /* the question is over with that */
	memcpy(node, a->node, sizeof(node));
	decide(app, is == ASK_GOT ? STREAMS_WENT : STREAMS_STAYS, node);
	decide(app, is == ASK_GOT ? STREAMS_UNDONE : STREAMS_RUNS, node);
}

/* The supervisor was killed while the application stood still. netd knows on which node that ended by it, or goes on. */
static void unsaid(void *supervisor, uint32_t events)
{
	struct ask_for place = {.kind = ASK_PLACE};

	(void)events;
	memcpy(place.app, ((struct supervisor *)supervisor)->app, sizeof(place.app));
	supervisor_forget(place.app);
	ask_begin(&place, place_heard);
}

/* From now on it is `from` who will say it. */
static void listen_to(const char *app, int from)
{
	ask_place_over(app);
	supervisor_note(app, from, unsaid);
}

/* ---- LEAVES: what is on its way comes first --------------------------------------------------------- */

static struct {
	int to; /* -1: nobody */
	char app[STREAMS_APP_MAX];
	int64_t look_ms, until_ms;
} waiting = {.to = -1};

static bool is_silent(const struct half *h)
{
	return h->hushed || flow_in_over(&h->in);
}

/* Datagrams that are still to be read at home would be overtaken there. */
static int64_t patience(const struct half *h)
{
	return h->letters ? LETTERS_MS : DRAIN_MS;
}

/* Is it worth while to wait on? Not for one that has had the time to read what came last, and did not. */
static bool comes_more(int64_t now_ms)
{
	const struct app *a = app_find(waiting.app);
	const struct half *h = a ? LIST_FIRST(&a->halves) : NULL;

	while (h && (h->state != HALF_APP || !h->by || !h->hush ||
		     (is_silent(h) && (now_ms >= h->pushed_ms + patience(h) || half_drained(h)))))
		h = LIST_NEXT(h, of_app);
	return h;
}

static void leave(const char *name)
{
	struct app *app = app_find(name);

	if (app)
		app->leaves = true;
}

int64_t requests_turn(int64_t now_ms)
{
	if (waiting.to < 0)
		return INT64_MAX;
	if (now_ms < waiting.look_ms)
		return waiting.look_ms;
	waiting.look_ms = now_ms + LOOK_MS;
	if (now_ms < waiting.until_ms && comes_more(now_ms))
		return waiting.look_ms;
	leave(waiting.app);
	answer(waiting.to, 0, -1);
	close(waiting.to);
	waiting.to = -1;
	return INT64_MAX;
}

/* One move at a time is waited for; another is only not as smooth. */
static bool hush(const struct streams_request *rq, int from)
{
	const struct app *a = app_find(rq->app);

	listen_to(rq->app, from);
	if (!a || !carriers_hush(a, rq->node) || waiting.to >= 0)
		return false;
	waiting.to = from;
	waiting.look_ms = loop_now();
	waiting.until_ms = waiting.look_ms + (halves_letters ? LETTERS_MS : DRAIN_MS);
	memcpy(waiting.app, rq->app, sizeof(waiting.app));
	return true;
}

/* ---- HOLDS ------------------------------------------------------------------------------------------ */

/* By an inode GIVE finds a listening socket, and nothing else. */
static bool holds(const struct streams_request *rq)
{
	bool was_ours = letters_yield(&rq->name);

	return listener_holds(rq->app, rq->inode, &rq->name) ||
	       (!rq->inode && (was_ours || unix_datagrams_hold(rq->app, &rq->name)));
}

/* ---- one request ------------------------------------------------------------------------------------ */

static int hear(int from, struct streams_request *rq, int fds[FDS])
{
	FDPASS_BUFFER(control, FDS);
	struct iovec iov = {rq, sizeof(*rq)};
	struct msghdr m = {.msg_iov = &iov,
			   .msg_iovlen = 1,
			   .msg_control = control.buf,
			   .msg_controllen = sizeof(control.buf)};
	ssize_t n = recvmsg(from, &m, MSG_CMSG_CLOEXEC | MSG_DONTWAIT);
	struct cmsghdr *c = n > 0 ? CMSG_FIRSTHDR(&m) : NULL;

	if (c && c->cmsg_type == SCM_RIGHTS)
		memcpy(fds, CMSG_DATA(c), c->cmsg_len - CMSG_LEN(0));
	if (n < (ssize_t)offsetof(struct streams_request, name) || rq->name.len > sizeof(rq->name.text) ||
	    rq->version != STREAMS_VERSION || !memchr(rq->app, '\0', sizeof(rq->app)) ||
	    !memchr(rq->node, '\0', sizeof(rq->node)))
		return -EPROTO;
	return 0;
}

void requests_here(const char *node, bool away)
{
	int err = away ? packets_begin() : 0;

	snprintf(requests_node, sizeof(requests_node), "%s", node);
	requests_away = away;
	if (err < 0)
		log_err("programs here do not reach applications that went elsewhere over the loopback: %s",
			strerror(-err));
}

/* home: ours, if that is here; 0: who calls by it has its home there. */
static int take_carrier(const struct streams_request *rq, int fd, uint64_t home)
{
	struct carrier *c = fd < 0 ? NULL : carrier_new(rq->app, fd, home);

	if (!c)
		return -EINVAL;
	memcpy(c->node, rq->node, sizeof(c->node));
	return 0;
}

/* While it is not known where the application runs, no carrier leads to it: it asks again. */
static int calls(const struct streams_request *rq, int fd)
{
	const struct app *app = app_find(rq->app);

	if (!app || !app->undecided)
		return take_carrier(rq, fd, requests_home);
	close_fd(&fd);
	return -EAGAIN;
}

static int carry_out(const struct streams_request *rq, int from, int fds[FDS], int *given)
{
	switch (rq->op) {
	case STREAMS_TAKE:
	case STREAMS_TAKE_READ:
	case STREAMS_TAKE_WRITTEN:
		return handover_take(rq, fds);
	case STREAMS_PIPES:
		return handover_pipes(rq, fds[0]);
	case STREAMS_GIVE:
		if (!supervisor_is_known(rq->app))
			listen_to(rq->app, from);
		return fds[0] < 0 ? listener_give(rq->app, rq->inode, given)
				  : handover_give(rq, from, fds[0], given);
	case STREAMS_CARRIER:
		return take_carrier(rq, take_fd(fds[0]), 0);
	case STREAMS_CALLS:
		return calls(rq, take_fd(fds[0]));
	case STREAMS_STAYS:
	case STREAMS_WENT:
	case STREAMS_RUNS:
	case STREAMS_UNDONE:
		decide(rq->app, (enum streams_op)rq->op, rq->node);
		return 0;
	case STREAMS_PART:
	case STREAMS_MEET:
		if (!supervisor_is_known(rq->app))
			listen_to(rq->app, from);
		return parting_begin(rq->app, (enum streams_op)rq->op, fds[0]);
	case STREAMS_PACKETS:
		return link_take(rq->node, take_fd(fds[0]));
	case STREAMS_GUEST:
		names_begin(rq->app, rq->node);
		return guest_note(rq->app, rq->node, fds[0], from);
	case STREAMS_LISTENS:
		return listens(rq, fds[0]);
	case STREAMS_STANDS_IN:
		return stand_in_take(rq->app, rq->node, &rq->name, fds[0]);
	case STREAMS_HOLDS:
		return holds(rq) ? 0 : -ENOENT;
	case STREAMS_LEFT:
		listeners_ended(NULL);
		stand_ins_forget(NULL);
		requests_left = true;
		return 0;
	case STREAMS_UNREAD:
		return listener_unread(rq->app, &rq->name, fds[0]);
	case STREAMS_ENDED:
		listeners_ended(rq->app);
		datagrams_ended(rq->app);
		stand_ins_forget(rq->app);
		return 0;
	case STREAMS_KEPT_OUT:
		wires_renew(rq->inode);
		return 0;
	case STREAMS_HERE:
		requests_here(rq->node, rq->inode);
		return 0;
	case STREAMS_FILTERED:
		return offload_filtered(rq->app, from);
	case STREAMS_LIST:
		return listing_write(fds[0]);
	default:
		return -ENOSYS;
	}
}

void requests_take(int from)
{
	struct streams_request rq = {0};
	int fds[FDS] = {-1, -1}, given = -1, err = hear(from, &rq, fds);
	bool waits = !err && rq.op == STREAMS_LEAVES && hush(&rq, from);

	if (!err && rq.op != STREAMS_LEAVES)
		err = carry_out(&rq, from, fds, &given);
	else if (!err && !waits)
		leave(rq.app);
	if (!waits) {
		answer(from, err, given);
		close(from);
	}
	close_fd(&given);
	for (int i = 0; i < FDS; i++)
		close_fd(&fds[i]);
}
