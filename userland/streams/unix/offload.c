// SPDX-License-Identifier: GPL-2.0
/* Attaches busy proxy endpoints to the dynstream module and detaches them again. */
#include "userland/lib/util/cleanup.h"
#include "userland/streams/unix/offload.h"

#include <errno.h>
#include <fcntl.h>
#include <ssi/carrier.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/log.h"
#include "userland/streams/unix/frames.h"
#include "userland/streams/unix/reader.h"
#include "userland/streams/unix/pipe/endpoint_pipe.h"
#include "userland/streams/wire.h"

#define BUSY_TURNS   16 /* busy: this many passes, or BUSY_BYTES, within CHECK_MS */
#define BUSY_BYTES   (32 << 10)
#define CHECK_MS     1000
#define IDLE_MS	     5000
#define STOP_MS	     5	   /* polling interval; there is no event when the module has sent everything */
#define BROKEN_MS    60000 /* backoff after an attempt that broke a carrier */
#define ATTACHED_MAX 128   /* each attached endpoint uses two windows of kernel memory */

#ifndef SO_PASSPIDFD
#define SO_PASSPIDFD 76
#endif

static_assert(FRAME_DATA_IS == SSI_CARRIER_DATA && FRAME_TAKEN == SSI_CARRIER_TAKEN &&
		      FRAME_HEAD == sizeof(struct ssi_carrier_frame) && FRAME_DATA == SSI_CARRIER_PAYLOAD &&
		      FLOW_WINDOW == SSI_CARRIER_WINDOW && FLOW_WINDOW > SSI_CARRIER_TELL &&
		      STREAMS_APP_MAX <= SSI_CARRIER_NAME && PACKET_FRAME_MAX <= SSI_CARRIER_FRAME_MAX,
	      "ssi-streams and dynstream must use the same frame format and limits");

struct filtered {
	LIST_ENTRY(filtered) entry;
	struct watch watch;
	char app[STREAMS_APP_MAX];
};

static LIST_HEAD(, carrier) offloading = LIST_HEAD_INITIALIZER(offloading);
static LIST_HEAD(, filtered) filtered = LIST_HEAD_INITIALIZER(filtered);
static size_t n_taken;	 /* number of WANTED and ATTACHED endpoints */
static int64_t again_ms; /* no offload is attempted before this time */

static bool is_filtered(const struct app *app)
{
	const struct filtered *f;

	LIST_FOREACH(f, &filtered, entry)
		if (app && strcmp(f->app, app->name) == 0)
			return true;
	return false;
}

/* ---- selecting endpoints ---- */

static bool reads(const struct endpoint *h)
{
	return !h->out.end && !h->out.closed;
}

static bool writes(const struct endpoint *h)
{
	return !h->in.end && !h->in.closed;
}

/* Each direction must be either open, or finished with no control frame pending. */
static bool flows_are_steady(const struct endpoint *h)
{
	bool in_reported = flow_in_over(&h->in) &&
			   (h->in.closed || h->in.told == h->in.base + h->in.end_gone) &&
			   h->in.closed == h->in.closed_told;

	return (reads(h) || writes(h)) &&
	       (reads(h) ? h->out.kept.len <= SSI_CARRIER_WINDOW : flow_out_over(&h->out)) &&
	       (writes(h) ? h->in.waits.len <= SSI_CARRIER_WINDOW : in_reported);
}

static bool is_steady(const struct endpoint *h)
{
	bool accepted = !h->caller && (!h->is_callee || h->in.read || flow_out_have(&h->out));
	bool moves = h->is_paused || h->asked_pause || (h->app && h->app->leaves) ||
		     !endpoint_flows(h->state);

	return endpoint_can_peek(h) && accepted && !moves && h->sends && h->receives && !h->in.repeated &&
	       !h->out.has_jumped && !h->hung_up && !h->has_shut && h->in.urgent <= h->in.base &&
	       !h->in.authors.len && !h->out.authors.len && (!h->must_close_out || h->out.closed) &&
	       flows_are_steady(h);
}

/*
 * An original socket has the application's options. The module cannot distinguish the control
 * messages that these options enable from passed descriptors.
 */
static bool gets_control_data(const struct endpoint *h)
{
	static const int options[] = {SO_PASSPIDFD, SO_PASSSEC, SO_TIMESTAMP, SO_TIMESTAMPNS};
	socklen_t len = sizeof(int);
	int on = h->passes;

	for (size_t i = 0; !h->pipe && !on && i < ARRAY_SIZE(options); i++)
		getsockopt(h->watch.fd, SOL_SOCKET, options[i], &on, &len);
	return on;
}

/* The module does not see who writes, so the remote program would not notice when a writer drops root. */
static bool may_change_author(const struct endpoint *h)
{
	return !h->pipe && reads(h) && !h->out_author.uid;
}

static void request_offload(struct endpoint *h)
{
	struct carrier *c = h->by;

	if (h->offload.state != OFFLOAD_PUMPED || n_taken == ATTACHED_MAX || c->is_local || !is_steady(h) ||
	    gets_control_data(h) || may_change_author(h))
		return;
	if (!c->offload.entry.le_prev)
		LIST_INSERT_HEAD(&offloading, c, offload.entry);
	LIST_INSERT_HEAD(&c->offload.wanted, h, offload.entry);
	h->offload.state = OFFLOAD_WANTED;
	n_taken++;
}

static uint64_t total_bytes(const struct endpoint *h)
{
	uint64_t in, out;

	offload_count(h, &in, &out);
	return in + out;
}

void offload_note(struct endpoint *h, int64_t now_ms)
{
	struct endpoint_offload *o = &h->offload;
	uint64_t passed = total_bytes(h);

	if (!o->turns || (now_ms - o->since_ms >= CHECK_MS && !is_filtered(h->peer))) {
		o->since_ms = now_ms;
		o->passed = passed;
		o->turns = 0;
	}
	if (++o->turns < BUSY_TURNS && passed - o->passed < BUSY_BYTES)
		return;
	o->turns = 0;
	if (now_ms >= again_ms)
		request_offload(h);
}

/* ---- attaching and detaching ---- */

static int module_ioctl(const struct carrier *c, unsigned long what, void *arg)
{
	return ioctl(wire_module(link_wire(c->link)), what, arg) < 0 ? -errno : 0;
}

static struct ssi_carrier_flow flow_of(uint64_t base, uint64_t mark, const struct bytes *b)
{
	return (struct ssi_carrier_flow){base, mark, (uintptr_t)b->data, (uint32_t)b->len};
}

/* h must be in state WANTED, and all of its frames must already have been written to the module. */
static int attach(struct endpoint *h, int64_t now_ms)
{
	struct ssi_carrier_stream s = {.number = h->id, .end = h->watch.fd};
	int err;

	if (reads(h) && !endpoint_discard(h, flow_out_have(&h->out)))
		return -EBUSY;
	if (reads(h)) {
		s.flags |= SSI_CARRIER_READS;
		s.out = flow_of(h->out.base, h->out.base + h->out.sent, &h->out.kept);
	}
	if (writes(h)) {
		s.flags |= SSI_CARRIER_WRITES;
		s.in = flow_of(h->in.base, h->in.told, &h->in.waits);
	}
	if (!h->pipe) /* the module names the socket's owner as the author */
		fchown(h->watch.fd, h->in_author.uid, h->in_author.gid);
	endpoint_release(h);
	err = module_ioctl(h->by, SSI_CARRIER_ATTACH, &s);
	if (err < 0) {
		endpoint_claim(h);
		return err;
	}
	reader_forget(h);
	loop_unwatch(&h->watch);
	bytes_free(&h->out.kept);
	bytes_free(&h->in.waits);
	LIST_REMOVE(h, offload.entry);
	LIST_INSERT_HEAD(&h->by->offload.attached, h, offload.entry);
	h->offload.state = OFFLOAD_ATTACHED;
	h->offload.since_ms = now_ms;
	return 0;
}

static void unattach(struct endpoint *h)
{
	static char out[SSI_CARRIER_WINDOW], in[SSI_CARRIER_WINDOW];
	struct ssi_carrier_stream s = {.number = h->id, .out.data = (uintptr_t)out, .in.data = (uintptr_t)in};
	int err = module_ioctl(h->by, SSI_CARRIER_UNATTACH, &s);

	if (err < 0)
		log_err("closing a connection of %s: cannot detach it from the dynstream module: %s",
			h->peer ? h->peer->name : h->node, strerror(-err));
	if (s.flags & SSI_CARRIER_READS) {
		h->out.base = s.out.base;
		h->out.sent = (size_t)(s.out.mark - s.out.base);
		bytes_add(&h->out.kept, out, s.out.len);
		h->consumed = flow_out_have(&h->out);
	}
	if (s.flags & SSI_CARRIER_WRITES) {
		h->in.base = s.in.base;
		h->in.read = h->in.told = h->read_mark = s.in.mark;
		bytes_add(&h->in.waits, in, s.in.len);
	}
	endpoint_claim(h);
	h->is_readable = true;
	h->is_full = false;
	h->pushed_ms = loop_now();
	endpoint_due(h);
	if (err < 0 || s.state == SSI_CARRIER_HALT_CONTROL) /* descriptors cannot be relayed */
		endpoint_break(h);
}

void offload_take_back(struct endpoint *h)
{
	if (h->offload.state == OFFLOAD_PUMPED)
		return;
	if (h->offload.state == OFFLOAD_ATTACHED)
		unattach(h);
	LIST_REMOVE(h, offload.entry);
	h->offload = (struct endpoint_offload){0};
	n_taken--;
}

void offload_halted(struct carrier *c)
{
	struct ssi_carrier_stream s;
	struct endpoint *h;

	while (module_ioctl(c, SSI_CARRIER_WAIT, &s) == 0) {
		LIST_FOREACH(h, &c->offload.attached, offload.entry)
			if (h->id == s.number)
				break;
		if (!h)
			return;
		offload_take_back(h);
	}
}

static void take_all_back(struct carrier *c)
{
	struct endpoint *h;

	while ((h = LIST_FIRST(&c->offload.wanted) ?: LIST_FIRST(&c->offload.attached)))
		offload_take_back(h);
}

bool offload_is_active(const struct carrier *c)
{
	return c->offload.entry.le_prev;
}

void offload_end(struct carrier *c)
{
	take_all_back(c);
	if (c->offload.entry.le_prev)
		LIST_REMOVE(c, offload.entry);
	c->offload = (struct carrier_offload){0};
}

void offload_count(const struct endpoint *h, uint64_t *in, uint64_t *out)
{
	struct ssi_carrier_stream s = {.number = h->id};

	if (h->offload.state == OFFLOAD_ATTACHED)
		module_ioctl(h->by, SSI_CARRIER_QUERY, &s);
	*in = s.flags & SSI_CARRIER_WRITES ? s.in.base + s.in.len : flow_in_have(&h->in);
	*out = s.flags & SSI_CARRIER_READS ? s.out.base + s.out.len : h->out.base + h->out.kept.len;
}

/* ---- filters ---------------------------------------------------------------------------------------- */

static void filter_ended(void *of, uint32_t events)
{
	struct filtered *f = of;

	LIST_REMOVE(f, entry);
	loop_unwatch(&f->watch);
	close(f->watch.fd);
	free(f);
}

int offload_filtered(const char *app, int sock)
{
	const struct app *is = app_find(app);
	struct filtered *f = is ? must(calloc(1, sizeof(*f))) : nullptr;
	struct endpoint *h;

	if (!f)
		return -ESRCH;
	snprintf(f->app, sizeof(f->app), "%s", app);
	f->watch = (struct watch){.fd = fcntl(sock, F_DUPFD_CLOEXEC, 0), .ready = filter_ended, .of = f};
	LIST_INSERT_HEAD(&filtered, f, entry);
	if (loop_watch(&f->watch, 0) < 0) {
		filter_ended(f, 0);
		return -EMFILE;
	}
	LIST_FOREACH(h, &is->facing, of_peer)
		if (h->by)
			request_offload(h);
	return 0;
}

/* ---- periodic work ---- */

static bool is_idle(struct endpoint *h, int64_t now_ms)
{
	uint64_t passed = total_bytes(h);

	if (passed != h->offload.passed)
		h->offload.since_ms = now_ms;
	h->offload.passed = passed;
	return now_ms - h->offload.since_ms >= IDLE_MS && !is_filtered(h->peer);
}

/*
 * Detach idle endpoints, or all of them if the module is to be unloaded. Release the module when none is
 * left.
 */
static void detach_idle(struct carrier *c, int64_t now_ms)
{
	c->offload.look_ms = now_ms + CHECK_MS;
	if (!wire_is_wanted(link_wire(c->link)))
		take_all_back(c);
	for (struct endpoint *h = LIST_FIRST(&c->offload.attached), *next; h; h = next) {
		next = LIST_NEXT(h, offload.entry);
		if (is_idle(h, now_ms))
			offload_take_back(h);
	}
	c->offload.returns = LIST_EMPTY(&c->offload.attached);
}

/* c->out must be empty. Errors are as for wire_lend(). */
static int lend(struct carrier *c, int64_t now_ms)
{
	int err = link_lend(c->link);

	if (err < 0 && err != -EAGAIN)
		again_ms = now_ms + (err == -EPIPE ? BROKEN_MS : CHECK_MS);
	c->offload.look_ms = now_ms + CHECK_MS;
	return err;
}

/* Return true if frames must be sent before the module takes the endpoints. */
static bool announce_consumption(struct carrier *c)
{
	struct endpoint *h;

	LIST_FOREACH(h, &c->offload.wanted, offload.entry) {
		if (!h->consumes)
			frames_tell(h, FRAME_CONSUME, 0);
		h->consumes = true;
	}
	return c->out.len;
}

/* The module must have all frames of the carrier. */
static void attach_wanted(struct carrier *c, int64_t now_ms)
{
	int err = wire_module(link_wire(c->link)) < 0 ? lend(c, now_ms) : 0;
	struct endpoint *h;

	if (err == -EAGAIN || (!err && announce_consumption(c))) /* the next turn retries */
		return;
	while ((h = LIST_FIRST(&c->offload.wanted)))
		if (err < 0 || !endpoint_pipe_settle(h) || !is_steady(h) || attach(h, now_ms) < 0)
			offload_take_back(h);
}

/*
 * Frames must stay whole and in order, so the carrier flushes its send buffer before anything passes to or
 * from the module.
 */
static int64_t carrier_turn(struct carrier *c, int64_t now_ms)
{
	struct carrier_offload *o = &c->offload;
	const bool drained = o->drains;

	if (wire_module(link_wire(c->link)) >= 0 && now_ms >= o->look_ms)
		detach_idle(c, now_ms);
	o->returns &= LIST_EMPTY(&o->attached);
	o->drains = (c->out.len || link_wire(c->link)->has_unsent) && (o->returns || !LIST_EMPTY(&o->wanted));
	if (o->drains)
		return now_ms + CHECK_MS;
	if (!LIST_EMPTY(&o->wanted))
		attach_wanted(c, now_ms);
	if (o->returns && LIST_EMPTY(&o->attached)) {
		o->drains = wire_recall(link_wire(c->link)) == -EAGAIN;
		o->returns = o->drains;
	}
	if (o->drains)
		return now_ms + STOP_MS;
	carrier_resume(c);
	if (drained)
		link_wake(c->link);
	if (wire_module(link_wire(c->link)) >= 0)
		return o->look_ms;
	if (LIST_EMPTY(&o->wanted))
		offload_end(c);
	return INT64_MAX;
}

int64_t offload_turn(int64_t now_ms)
{
	int64_t until = INT64_MAX;

	for (struct carrier *c = LIST_FIRST(&offloading), *next; c; c = next) {
		int64_t again;

		next = LIST_NEXT(c, offload.entry);
		again = carrier_turn(c, now_ms);
		until = again < until ? again : until;
	}
	return until;
}
