// SPDX-License-Identifier: GPL-2.0
/* Opens and maintains the packet links to other nodes. */
#include "userland/streams/loopback/link.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/streams/ask.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/tunnel.h"
#include "userland/streams/requests.h"
#include "userland/streams/loopback/upkeep.h"
#include "userland/streams/wire.h"

#define IN_ROOM	 (256 << 10) /* receive buffer size */
#define OUT_ROOM (4 << 20)   /* send buffer size; more than one connection has in flight */
#define FIRST_MS 10	     /* initial retry delay if the peer hangs up without sending anything */
#define LAST_MS	 30000	     /* maximum delay; older versions always hang up */

struct link {
	struct link *next;
	char node[STREAMS_NODE_MAX];
	struct wire wire;
	bool ours;	  /* this node opened the stream */
	bool heard;	  /* the peer has sent data */
	bool joined;	  /* tunnel_begin() was called for this stream */
	int64_t again_ms; /* earliest time to reconnect */
	int wait_ms;
	char *in, *out;
	size_t in_len, out_at, out_len; /* the unsent data is out[out_at..out_len) */
};

static struct link *links;

static void ready(void *of, uint32_t events);

/* ---- setup and teardown ---- */

/* Find or create the link to a node. Return NULL if out of memory. */
static struct link *link_to(const char *node)
{
	struct link *l = links;

	while (l && strcmp(l->node, node))
		l = l->next;
	if (l || !(l = calloc(1, sizeof(*l))))
		return l;
	l->in = malloc(IN_ROOM);
	l->out = malloc(OUT_ROOM);
	if (!l->in || !l->out) {
		free(l->in);
		free(l->out);
		free(l);
		return NULL;
	}
	snprintf(l->node, sizeof(l->node), "%s", node);
	l->wire = WIRE_NONE;
	l->wait_ms = FIRST_MS;
	l->next = links;
	links = l;
	return l;
}

/* A stream that never came up has sent nothing, so the next one sends its datagrams. */
static void hang_up(struct link *l)
{
	if (l->wire.up || l->out_at)
		l->out_at = l->out_len = 0;
	tunnel_end(l->node);
	l->joined = false;
	wire_end(&l->wire);
	l->in_len = 0;
}

/*
 * If both nodes open a stream at the same time, both keep the one opened by the node whose name sorts
 * first.
 */
static int adopt_stream(struct link *l, int fd, bool ours)
{
	bool we_are_first = strcmp(requests_node, l->node) < 0;
	int err = packets_begin(); /* the device is needed to deliver packets and read the replies */

	if (err < 0 || (l->wire.watch.fd >= 0 && l->ours != ours && l->ours == we_are_first)) {
		close(fd);
		return err;
	}
	if (l->wire.watch.fd >= 0)
		hang_up(l);
	l->ours = ours;
	l->heard = false;
	return wire_begin(&l->wire, fd, ready, l);
}

int link_take(const char *node, int fd)
{
	struct link *l = *node ? link_to(node) : NULL;

	if (fd >= 0 && l)
		return adopt_stream(l, fd, false);
	if (fd >= 0)
		close(fd);
	return -EINVAL;
}

/* ---- connecting through netd ---- */

static void on_netd_reply(void *of, uint32_t events)
{
	struct ask *a = of;
	struct link *l = link_to(a->is.node);
	int fd;

	(void)events;
	switch (ask_ready(a, loop_now(), &fd)) {
	case ASK_WAITS:
		return;
	case ASK_GOT:
		if (l)
			adopt_stream(l, fd, true);
		break;
	case ASK_NO_SUCH:
		if (l && l->wire.watch.fd < 0)
			l->out_len = 0;
		upkeep_node_ended(a->is.node);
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

/*
 * The stream broke. Ask netd at once, since the node may have failed, but back off if the peer never sent
 * anything.
 */
static void on_link_lost(struct link *l)
{
	hang_up(l);
	l->wait_ms = l->heard ? FIRST_MS : l->wait_ms * 2 < LAST_MS ? l->wait_ms * 2 : LAST_MS;
	l->again_ms = l->heard ? 0 : loop_now() + l->wait_ms;
	if (packets_busy())
		request_stream(l);
}

/* ---- sending ---- */

static void make_room(struct link *l)
{
	if (OUT_ROOM - l->out_len >= PACKET_FRAME_MAX || !l->out_at)
		return;
	l->out_len -= l->out_at;
	memmove(l->out, l->out + l->out_at, l->out_len);
	l->out_at = 0;
}

void link_send(const char *node, const struct packet_frame *f)
{
	struct link *l = link_to(node);

	if (!l)
		return;
	if (l->wire.watch.fd < 0)
		request_stream(l);
	make_room(l);
	/*
	 * Use the actual length, so that short packets such as tunnel probe replies still fit when a long
	 * one does not.
	 */
	if (OUT_ROOM - l->out_len >= PACKET_FRAME_MAX - PACKET_MAX + f->len)
		l->out_len += packet_frame_write(l->out + l->out_len, f);
}

static void flush(struct link *l)
{
	ssize_t n = 1;

	while (l->out_at < l->out_len &&
	       (n = wire_write(&l->wire, l->out + l->out_at, l->out_len - l->out_at)) > 0)
		l->out_at += (size_t)n;
	if (l->out_at == l->out_len)
		l->out_at = l->out_len = 0;
	wire_watch(&l->wire);
}

void links_flush(void)
{
	for (struct link *l = links; l; l = l->next)
		if (l->wire.watch.fd >= 0 && l->out_len && !wire_is_full(&l->wire))
			flush(l);
}

/* ---- receiving ---- */

/* Process all complete frames. Return 0, or -errno if the link must be closed. */
static int take_all(struct link *l)
{
	struct packet_frame f;
	size_t at = 0;
	int r;

	while ((r = packet_frame_read(l->in + at, l->in_len - at, &f)) > 0) {
		packets_received(l->node, &f);
		at += (size_t)r;
	}
	l->in_len -= at;
	memmove(l->in, l->in + at, l->in_len);
	return r;
}

static void ready(void *of, uint32_t events)
{
	struct link *l = of;
	ssize_t n;

	if (events & EPOLLOUT)
		flush(l);
	do {
		n = wire_read(&l->wire, l->in + l->in_len, IN_ROOM - l->in_len);
		l->heard |= n > 0;
		l->in_len += n > 0 ? (size_t)n : 0;
		if (n > 0 && take_all(l) < 0)
			n = 0;
	} while (n > 0 && wire_has_more(&l->wire));
	if (l->wire.up && !l->joined) {
		l->joined = true;
		tunnel_begin(l->node, &l->wire);
	}
	if (n <= 0 && n != -EAGAIN)
		on_link_lost(l);
}
