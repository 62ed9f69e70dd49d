// SPDX-License-Identifier: GPL-2.0
/* Opens and maintains the packet links to other nodes. */
#include "userland/streams/link.h"

#include <errno.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/ask.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/link/tunnel.h"
#include "userland/streams/requests.h"
#include "userland/streams/loopback/tcp/upkeep.h"
#include "userland/streams/wire.h"

#define IN_ROOM	  (256 << 10) /* receive buffer size */
#define OUT_ROOM  (4 << 20)   /* send buffer size; more than one connection has in flight */
#define FIRST_MS  10	      /* initial retry delay if the peer hangs up without sending anything */
#define LAST_MS	  30000	      /* maximum of that delay */
#define FAILED_MS 1000	      /* retry delay if this node cannot use the stream */
#define DRAIN_MS  3000	      /* time for the peer to close a retired stream; it may have lost its access */

/* One connection of a link. A retired stream only receives, until the peer closes it. */
struct stream {
	LIST_ENTRY(stream) entry; /* in `retired` */
	struct link *link;
	struct wire wire;
	bool ours;    /* this node opened the stream */
	bool heard;   /* the peer has sent data */
	bool joined;  /* tunnel_begin() was called for this stream */
	bool expired; /* the next turn retires the stream */
	int64_t began_ms;
	int64_t until_ms; /* when a retired stream is closed */
	size_t in_len;
	char in[IN_ROOM];
};

struct link {
	struct link *next;
	char node[STREAMS_NODE_MAX];
	struct stream *stream; /* the stream for sending, or NULL */
	int64_t again_ms;      /* earliest time to reconnect */
	int wait_ms;
	size_t out_at, out_len; /* `out` begins with a frame, and the unsent data is out[out_at..out_len) */
	char out[OUT_ROOM];
};

static struct link *links;
static LIST_HEAD(, stream) retired = LIST_HEAD_INITIALIZER(retired);

static void ready(void *of, uint32_t events);

/* Find or create the link to a node.  */
static struct link *link_to(const char *node)
{
	struct link *l = links;

	while (l && strcmp(l->node, node))
		l = l->next;
	if (l)
		return l;
	l = must(malloc(sizeof(*l)));
	memset(l, 0, offsetof(struct link, out)); /* the buffer's pages stay untouched until needed */
	snprintf(l->node, sizeof(l->node), "%s", node);
	l->wait_ms = FIRST_MS;
	l->next = links;
	links = l;
	return l;
}

/* Remove the frames that were sent completely. */
static void drop_sent_frames(struct link *l)
{
	struct packet_frame f;
	size_t sent = 0;
	int n;

	while ((n = packet_frame_read(l->out + sent, l->out_at - sent, &f)) > 0)
		sent += (size_t)n;
	if (!sent)
		return;
	l->out_at -= sent;
	l->out_len -= sent;
	memmove(l->out, l->out + sent, l->out_len);
}

/* ---- setup and teardown ---- */

/*
 * Stop sending on the current stream. UDP does not retransmit, so nothing may be lost: the peer reads the
 * sent frames before the end of the stream, and the next stream repeats a partly sent frame.
 */
static void retire_stream(struct link *l)
{
	struct stream *s = l->stream;

	drop_sent_frames(l);
	l->out_at = 0;
	l->stream = nullptr;
	tunnel_end(l->node);
	wire_stop_writing(&s->wire);
	s->until_ms = loop_now() + DRAIN_MS;
	LIST_INSERT_HEAD(&retired, s, entry);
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
}

int64_t link_open_since_ms(const char *node)
{
	const struct link *l = link_to(node);

	return l->stream ? l->stream->began_ms : INT64_MAX;
}

void links_each_open(void (*fn)(const char *node, void *arg), void *arg)
{
	for (const struct link *l = links; l; l = l->next)
		if (l->stream)
			fn(l->node, arg);
}

void link_renew(const char *node)
{
	const struct link *l = link_to(node);

	if (l->stream)
		on_expired(l->stream);
}

/*
 * If both nodes open a stream at the same time, both keep the one opened by the node whose name sorts
 * first.
 */
static int adopt_stream(struct link *l, int fd, bool ours)
{
	bool we_are_first = strcmp(requests_node, l->node) < 0;
	int err = packets_begin(); /* the device is needed to deliver packets and read the replies */
	struct stream *s;

	if (err < 0 || (l->stream && l->stream->ours != ours && l->stream->ours == we_are_first)) {
		close(fd);
		return err;
	}
	s = must(malloc(sizeof(*s)));
	memset(s, 0, offsetof(struct stream, in));
	s->link = l;
	s->ours = ours;
	s->began_ms = loop_now();
	err = wire_begin(&s->wire, fd, ready, s);
	if (err < 0) {
		free(s);
		return err;
	}
	s->wire.expired = on_expired;
	if (l->stream)
		retire_stream(l);
	l->stream = s;
	return 0;
}

int link_take(const char *node, int fd)
{
	struct link *l = *node ? link_to(node) : nullptr;

	if (fd >= 0 && l)
		return adopt_stream(l, fd, false);
	if (fd >= 0)
		close(fd);
	return -EINVAL;
}

/* ---- connecting through netd ---- */

/* The node has failed or left, but the receivers of the queued datagrams may have migrated before. */
static void reroute_datagrams(struct link *l)
{
	size_t len = l->out_len;
	_free_ char *queued = len ? must(malloc(len)) : nullptr;
	struct packet_frame f;
	int n;

	l->out_len = 0;
	if (!queued)
		return;
	memcpy(queued, l->out, len);
	for (size_t at = 0; (n = packet_frame_read(queued + at, len - at, &f)) > 0; at += (size_t)n)
		if (*f.home)
			datagrams_reroute(&f);
}

static void on_netd_reply(void *of, uint32_t events)
{
	struct ask *a = of;
	struct link *l = link_to(a->is.node);
	int fd;

	switch (ask_ready(a, loop_now(), &fd)) {
	case ASK_WAITS:
		return;
	case ASK_GOT:
		if (adopt_stream(l, fd, true) < 0)
			l->again_ms = loop_now() + FAILED_MS;
		break;
	case ASK_NO_SUCH:
		upkeep_node_ended(a->is.node);
		if (!l->stream)
			reroute_datagrams(l);
		break;
	}
	ask_free(a);
}

static void request_stream(const struct link *l)
{
	struct ask_for is = {.kind = ASK_NODE};

	memcpy(is.node, l->node, sizeof(is.node));
	if (loop_now() >= l->again_ms)
		ask_begin(&is, on_netd_reply);
}

/* Ask netd at once, since the node may have failed, but back off if the peer never sent anything. */
static void reconnect(struct link *l)
{
	bool heard = l->stream->heard;

	retire_stream(l);
	l->wait_ms = heard ? FIRST_MS : l->wait_ms * 2 < LAST_MS ? l->wait_ms * 2 : LAST_MS;
	l->again_ms = heard ? 0 : loop_now() + l->wait_ms;
	if (packets_busy())
		request_stream(l);
}

/* ---- sending ---- */

void link_send(const char *node, const struct packet_frame *f)
{
	struct link *l = link_to(node);

	if (!l->stream)
		request_stream(l);
	if (OUT_ROOM - l->out_len < PACKET_FRAME_MAX)
		drop_sent_frames(l);
	/*
	 * Use the actual length, so that short packets such as tunnel probe replies still fit when a long
	 * one does not.
	 */
	if (OUT_ROOM - l->out_len >= PACKET_FRAME_MAX - PACKET_MAX + f->len)
		l->out_len += packet_frame_write(l->out + l->out_len, f);
}

static void flush(struct link *l)
{
	struct wire *w = &l->stream->wire;
	ssize_t n;

	while (l->out_at < l->out_len && (n = wire_write(w, l->out + l->out_at, l->out_len - l->out_at)) > 0)
		l->out_at += (size_t)n;
	if (l->out_at == l->out_len)
		l->out_at = l->out_len = 0;
	wire_watch(w);
}

void links_flush(void)
{
	for (struct link *l = links; l; l = l->next)
		if (l->stream && l->out_len && !wire_is_full(&l->stream->wire))
			flush(l);
}

/* ---- receiving ---- */

/* Process all complete frames. Return 0, or -errno if the stream must be closed. */
static int take_all(struct stream *s)
{
	struct packet_frame f;
	size_t at = 0;
	int r;

	while ((r = packet_frame_read(s->in + at, s->in_len - at, &f)) > 0) {
		packets_received(s->link->node, &f);
		at += (size_t)r;
	}
	s->in_len -= at;
	memmove(s->in, s->in + at, s->in_len);
	return r;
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

	if (s == l->stream && events & EPOLLOUT)
		flush(l);
	do {
		n = wire_read(&s->wire, s->in + s->in_len, IN_ROOM - s->in_len);
		s->heard |= n > 0;
		s->in_len += n > 0 ? (size_t)n : 0;
		if (n > 0 && take_all(s) < 0)
			n = 0;
	} while (n > 0 && wire_has_more(&s->wire));
	if (s == l->stream && s->wire.up && !s->joined) {
		s->joined = true;
		tunnel_begin(l->node, &s->wire);
	}
	if (n > 0 || n == -EAGAIN)
		return;
	broken = is_broken(s, events, n);
	if (s == l->stream)
		reconnect(l);
	free_retired(s);
	if (broken) /* netd reports no failure if the node has rebooted within its lease */
		upkeep_probe_node(l->node);
}

/* ---- timers ---- */

int64_t links_turn(int64_t now_ms)
{
	int64_t until = INT64_MAX;

	for (struct link *l = links; l; l = l->next) {
		if (l->stream && l->stream->expired)
			reconnect(l);
		if (l->stream || !l->out_len)
			continue;
		request_stream(l);
		if (l->again_ms > now_ms && l->again_ms < until)
			until = l->again_ms;
	}
	for (struct stream *s = LIST_FIRST(&retired), *next; s; s = next) {
		next = LIST_NEXT(s, entry);
		if (s->until_ms <= now_ms)
			free_retired(s);
		else if (s->until_ms < until)
			until = s->until_ms;
	}
	return until;
}
