// SPDX-License-Identifier: GPL-2.0
/* Opens and maintains the links to other nodes. */
#include "userland/streams/link.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/ask.h"
#include "userland/streams/loopback/link/tunnel.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/tcp/upkeep.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/protocol/send_queue.h"
#include "userland/streams/requests.h"
#include "userland/streams/unix/frames.h"
#include "userland/streams/wire.h"

constexpr size_t IN_ROOM = 256 << 10;
constexpr size_t SHARE = WIRE_WRITE_MAX / 3; /* of small packets, large packets and frames in one write */
constexpr int FIRST_MS = 10;	/* initial retry delay if the peer hangs up without sending anything */
constexpr int LAST_MS = 30000;	/* maximum of that delay */
constexpr int CARRIER_MS = 200; /* its maximum while frames wait, which are never repeated */
constexpr int FAILED_MS = 1000; /* retry delay if this node cannot use the stream */
constexpr int DRAIN_MS = 3000;	/* time for the peer to close a retired stream; it may have lost its access */
constexpr int STOP_MS = 5;	/* polling interval while a retired stream has unsent data */

static_assert(SHARE >= PACKET_FRAME_MAX && IN_ROOM >= 2 * PACKET_FRAME_MAX);

/* One connection of a link. A retired stream only receives packets, until the peer closes it. */
struct stream {
	LIST_ENTRY(stream) entry; /* in `retired` */
	struct link *link;
	struct wire wire;
	bool ours;	   /* this node opened the stream */
	bool heard;	   /* the peer has sent data */
	bool takes_frames; /* the peer has sent a carrier's frame */
	bool greeted;	   /* so has this node */
	bool joined;	   /* tunnel_begin() was called for this stream */
	bool expired;	   /* the next turn retires the stream */
	bool has_more;	   /* the next turn reads the input that the wire has buffered */
	bool has_stopped;  /* retired, and the end of the stream has been sent */
	int64_t began_ms;
	int64_t until_ms;     /* when a retired stream is closed */
	size_t in_at, in_len; /* the unprocessed input is in[in_at..in_len) */
	char in[IN_ROOM];
};

struct link {
	LIST_ENTRY(link) of_all, of_awake;
	char node[STREAMS_NODE_MAX];
	struct stream *stream;	 /* the stream for sending, or NULL */
	struct carrier *carrier; /* or NULL */
	bool is_awake;		 /* in `awake` */
	bool has_packets; /* it has ever carried one; UNIX sockets need neither the device nor a tunnel */
	int64_t ended_ms; /* when the last stream was lost */
	int wait_ms;	  /* from then until the next attempt */
	struct send_queue packets;
};

static LIST_HEAD(, link) links = LIST_HEAD_INITIALIZER(links);
static LIST_HEAD(, link) awake = LIST_HEAD_INITIALIZER(awake); /* the links that have work */
static LIST_HEAD(, stream) retired = LIST_HEAD_INITIALIZER(retired);

static bool is_woken; /* link_wake() was called since the last turn began */

static void ready(void *of, uint32_t events);

/* Find or create the link to a node. */
static struct link *link_to(const char *node)
{
	static struct link *last;
	struct link *l = last;

	if (!l || strcmp(l->node, node))
		for (l = LIST_FIRST(&links); l && strcmp(l->node, node);)
			l = LIST_NEXT(l, of_all);
	if (!l) {
		l = must(calloc(1, sizeof(*l)));
		snprintf(l->node, sizeof(l->node), "%s", node);
		LIST_INSERT_HEAD(&links, l, of_all);
	}
	return last = l;
}

void link_wake(struct link *l)
{
	if (!l->is_awake)
		LIST_INSERT_HEAD(&awake, l, of_awake);
	l->is_awake = is_woken = true;
}

bool links_are_woken(void)
{
	return is_woken;
}

struct link *link_set_carrier(const char *node, struct carrier *c)
{
	struct link *l = link_to(node);

	l->carrier = c;
	return l;
}

bool link_takes_frames(const struct link *l)
{
	return l->stream && l->stream->takes_frames;
}

struct wire *link_wire(struct link *l)
{
	return l->stream ? &l->stream->wire : nullptr;
}

int64_t link_open_since_ms(const char *node)
{
	const struct link *l = link_to(node);

	return l->stream ? l->stream->began_ms : INT64_MAX;
}

void links_each_open(void (*fn)(const char *node, void *arg), void *arg)
{
	const struct link *l;

	LIST_FOREACH(l, &links, of_all)
		if (l->stream && l->has_packets)
			fn(l->node, arg);
}

/* ---- setup and teardown ---- */

/* Stop sending on the current stream. UDP does not retransmit, so the peer must get all that the wire has accepted. */
static void retire_stream(struct link *l)
{
	struct stream *s = l->stream;

	if (l->carrier)
		carrier_reset(l->carrier);
	l->stream = nullptr;
	tunnel_end(l->node);
	s->has_stopped = wire_stop_writing(&s->wire);
	s->until_ms = loop_now() + DRAIN_MS;
	LIST_INSERT_HEAD(&retired, s, entry);
	link_wake(l);
}

static void free_retired(struct stream *s)
{
	LIST_REMOVE(s, entry);
	wire_end(&s->wire);
	free(s);
}

static void on_expired(void *of)
{
	struct stream *s = of;

	s->expired = true;
	link_wake(s->link);
}

void link_renew(const char *node)
{
	const struct link *l = link_to(node);

	if (l->stream)
		on_expired(l->stream);
}

/*
 * If both nodes open a stream at the same time, both keep the one opened by the node whose name sorts first. The other
 * node may have restarted instead, which a second greeting reveals.
 */
static int adopt_stream(struct link *l, int fd, bool ours)
{
	const bool we_are_first = strcmp(requests_node, l->node) < 0;
	struct stream *s;
	int err;

	link_wake(l);
	if (l->stream && l->stream->ours != ours && l->stream->ours == we_are_first) {
		l->stream->greeted = false;
		close(fd);
		return 0;
	}
	s = must(malloc(sizeof(*s)));
	memset(s, 0, offsetof(struct stream, in)); /* the buffer's pages stay untouched until needed */
	s->link = l;
	s->ours = ours;
	s->began_ms = loop_now();
	err = wire_begin(&s->wire, fd, ready, on_expired, s);
	if (err < 0) {
		free(s);
		return err;
	}
	if (l->stream)
		retire_stream(l);
	l->stream = s;
	return 0;
}

int link_take(const char *node, int fd)
{
	_close_ int stream = fd;

	return fd < 0 || !*node || strcmp(node, requests_node) == 0
		       ? -EINVAL
		       : adopt_stream(link_to(node), take_fd(stream), false);
}

/* The device is needed to deliver packets and to read the replies. An attempt to create it takes long. */
static bool join(struct stream *s)
{
	static int64_t again_ms;

	if (s->joined || !s->wire.up || loop_now() < again_ms)
		return s->joined;
	if (packets_begin() < 0) {
		again_ms = loop_now() + FAILED_MS;
		return false;
	}
	s->joined = s->link->has_packets = true;
	if (s == s->link->stream)
		tunnel_begin(s->link->node, &s->wire);
	link_wake(s->link); /* the tunnel needs a turn */
	return true;
}

int link_lend(struct link *l)
{
	struct stream *s = l->stream;
	int err;

	join(s); /* the tunnel gets its keys from OpenSSL */
	err = wire_lend(&s->wire, l->node, s->in + s->in_at, s->in_len - s->in_at);
	if (!err)
		s->in_at = s->in_len = 0;
	if (err == -EPIPE)
		on_expired(s);
	return err;
}

/* ---- connecting through netd ---- */

/* The node has failed or left, but the receivers of the queued datagrams may have migrated before. */
static void reroute_datagrams(struct bytes queued)
{
	struct packet_frame f;
	int n;

	for (size_t at = 0;
	     at < queued.len && (n = packet_frame_read(queued.data + at, queued.len - at, &f)) > 0;
	     at += (size_t)n)
		if (*f.home)
			datagrams_reroute(&f);
	bytes_free(&queued);
}

static void give_up(struct link *l)
{
	const struct bytes small = l->packets.small, large = l->packets.large;

	l->packets.small = l->packets.large = (struct bytes){};
	reroute_datagrams(small);
	reroute_datagrams(large);
	if (l->carrier)
		carrier_give_up(l->carrier);
}

static void on_netd_reply(void *of, uint32_t events)
{
	struct ask *a = of;
	struct link *l = link_to(a->is.node);
	int fd;
	const enum ask_answer is = ask_ready(a, loop_now(), &fd);

	if (is == ASK_WAITS)
		return;
	ask_free(a);
	link_wake(l);
	if (is == ASK_NO_SUCH)
		upkeep_node_ended(l->node);
	if (is == ASK_NO_SUCH && !l->stream)
		give_up(l);
	if (is == ASK_GOT && adopt_stream(l, fd, true) < 0) {
		l->ended_ms = loop_now();
		l->wait_ms = FAILED_MS;
	}
}

static bool has_frames(const struct link *l)
{
	return l->carrier && l->carrier->out.len;
}

static bool has_queued_packets(const struct link *l)
{
	return l->packets.small.len || l->packets.large.len;
}

/* Return the time at which the request is due, or INT64_MAX if it has been made. */
static int64_t request_stream(const struct link *l)
{
	const int64_t due_ms = l->ended_ms + (has_frames(l) ? MIN(l->wait_ms, CARRIER_MS) : l->wait_ms);
	struct ask_for is = {.kind = ASK_NODE};

	if (loop_now() < due_ms)
		return due_ms;
	memcpy(is.node, l->node, sizeof(is.node));
	ask_begin(&is, on_netd_reply);
	return INT64_MAX;
}

/* Ask netd at once, since the node may have failed, but back off if the peer never sent anything. */
static void reconnect(struct link *l)
{
	l->wait_ms = l->stream->heard ? 0 : MIN(2 * MAX(l->wait_ms, FIRST_MS), LAST_MS);
	l->ended_ms = loop_now();
	retire_stream(l);
	if (l->has_packets && packets_busy())
		request_stream(l);
}

/* ---- sending ---- */

void link_send(const char *node, const struct packet_frame *f)
{
	struct link *l = link_to(node);

	send_queue_add(&l->packets, f);
	l->has_packets = true;
	link_wake(l);
}

static void write_share(struct wire *w, struct bytes *queue)
{
	const size_t len = frame_span(queue->data, queue->len, SHARE);

	if (len && wire_write(w, queue->data, len))
		bytes_drop(queue, len);
}

/* A node that lacks carriers takes the greeting for an empty packet, and is sent no further frames. */
static void greet(struct stream *s)
{
	char text[FRAME_HEAD + sizeof(uint64_t)];

	s->greeted = wire_write(&s->wire, text, frame_write(text, &(struct frame){.kind = FRAME_PROBE}));
}

/* Return true if more can be sent without an event. A failed write also shows in the next read. */
static bool flush(struct link *l)
{
	struct stream *s = l->stream;
	struct bytes *frames = l->carrier && s->takes_frames ? &l->carrier->out : nullptr;
	const bool was_full = s->wire.is_full;
	const bool takes_packets = !frames || !l->carrier->offload.drains;

	if (!s->wire.up || !wire_flush(&s->wire))
		return false;
	if (was_full) /* an update of the key may have interrupted a read */
		s->has_more = wire_has_more(&s->wire);
	if (!s->greeted)
		greet(s);
	if (l->has_packets)
		join(s);
	if (takes_packets)
		write_share(&s->wire, &l->packets.small);
	if (frames)
		write_share(&s->wire, frames);
	if (takes_packets && !l->packets.small.len)
		write_share(&s->wire, &l->packets.large);
	if (frames)
		carrier_resume(l->carrier);
	return wire_flush(&s->wire) && ((takes_packets && has_queued_packets(l)) || (frames && frames->len));
}

/* ---- receiving ---- */

/* A carrier repeats what it had sent on a retired stream. */
static int take_frame(struct stream *s, const char *text, size_t len)
{
	struct frame f;
	const int n = frame_read(text, len, &f);

	if (n <= 0 || s != s->link->stream)
		return n;
	if (!s->takes_frames)
		link_wake(s->link);
	s->takes_frames = true;
	s->wire.keeps_key |= f.kind == FRAME_CONSUME;
	if (f.kind == FRAME_PROBE)
		return n;
	return frames_take(s->link->carrier ?: carrier_to(s->link->node), &f) ?: n;
}

static int take_packet(struct stream *s, const char *text, size_t len)
{
	struct packet_frame f;
	const int n = packet_frame_read(text, len, &f);

	if (n > 0 && join(s))
		packets_received(s->link->node, &f);
	return n;
}

/* Process all complete frames. Return 0, or -errno if the stream must be closed. */
static int take_all(struct stream *s)
{
	int n;

	do {
		const char *text = s->in + s->in_at;
		const size_t len = s->in_len - s->in_at;

		n = (frame_is_of_carrier(text, len) ? take_frame : take_packet)(s, text, len);
		s->in_at += (size_t)MAX(n, 0);
	} while (n > 0);
	if (s->in_at == s->in_len || IN_ROOM - s->in_len < PACKET_FRAME_MAX) {
		s->in_len -= s->in_at;
		memmove(s->in, s->in + s->in_at, s->in_len);
		s->in_at = 0;
	}
	return n;
}

/* Return a positive number or -EAGAIN if the stream stays open. A limit keeps a fast sender from stopping all other work. */
static ssize_t receive(struct stream *s)
{
	size_t total = 0;
	ssize_t n;

	do {
		n = wire_read(&s->wire, s->in + s->in_len, IN_ROOM - s->in_len);
		if (n <= 0)
			break;
		s->heard = true;
		s->in_len += (size_t)n;
		total += (size_t)n;
		if (take_all(s) < 0)
			return 0;
		s->has_more = wire_has_more(&s->wire);
	} while (s->has_more && (total < IN_ROOM || s != s->link->stream));
	s->has_more &= n > 0;
	return n;
}

/* Was the stream reset, or has it timed out? A write can consume the error, but a retired stream has no writes. */
static bool is_broken(const struct stream *s, uint32_t events, ssize_t err)
{
	return s->joined && (err == -ECONNRESET || events & (s == s->link->stream ? EPOLLHUP : EPOLLERR));
}

static void ready(void *of, uint32_t events)
{
	struct stream *s = of;
	struct link *l = s->link;
	bool broken;
	ssize_t n;

	if (events & EPOLLPRI && s == l->stream && l->carrier)
		offload_halted(l->carrier);
	if (events & EPOLLOUT)
		wire_flush(&s->wire);
	n = receive(s);
	if (events & EPOLLOUT || !s->greeted || s->has_more)
		link_wake(l);
	if (n > 0 || n == -EAGAIN)
		return;
	broken = is_broken(s, events, n);
	if (s == l->stream)
		reconnect(l);
	wire_stop_reading(&s->wire);
	if (s->has_stopped || broken)
		free_retired(s);
	if (broken) /* netd reports no failure if the node has rebooted within its lease */
		upkeep_probe_node(l->node);
}

/* ---- turns ---- */

static int64_t close_retired(int64_t now_ms, int64_t until)
{
	for (struct stream *s = LIST_FIRST(&retired), *next; s; s = next) {
		next = LIST_NEXT(s, entry);
		s->has_stopped = s->has_stopped || wire_stop_writing(&s->wire);
		if (s->until_ms <= now_ms || (s->has_stopped && s->wire.is_unwatched))
			free_retired(s);
		else
			until = MIN(until, s->has_stopped ? s->until_ms : now_ms + STOP_MS);
	}
	return until;
}

/* Return the time at which the link needs its next turn. */
static int64_t link_turn(struct link *l, int64_t now_ms)
{
	if (l->stream && l->stream->expired)
		reconnect(l);
	if (l->stream)
		return flush(l) || l->stream->has_more || l->stream->expired ? now_ms : INT64_MAX;
	return has_queued_packets(l) || has_frames(l) ? request_stream(l) : INT64_MAX;
}

int64_t links_read_turn(int64_t now_ms)
{
	struct link *l;

	LIST_FOREACH(l, &awake, of_awake)
		if (l->stream && l->stream->has_more)
			ready(l->stream, EPOLLIN);
	return INT64_MAX;
}

int64_t links_turn(int64_t now_ms)
{
	int64_t until = INT64_MAX;

	is_woken = false;
	for (struct link *l = LIST_FIRST(&awake), *next; l; l = next) {
		const int64_t again_ms = link_turn(l, now_ms);

		next = LIST_NEXT(l, of_awake);
		until = MIN(until, again_ms);
		l->is_awake = again_ms != INT64_MAX;
		if (!l->is_awake)
			LIST_REMOVE(l, of_awake);
	}
	return close_retired(now_ms, until);
}
