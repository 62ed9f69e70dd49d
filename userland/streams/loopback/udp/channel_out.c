// SPDX-License-Identifier: GPL-2.0
/* See channel_out.h. */
#include "userland/streams/loopback/udp/channel_out.h"

#include <arpa/inet.h>
#include <linux/virtio_net.h>
#include <netinet/udp.h>
#include <poll.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "userland/lib/util/cleanup.h"
#include "userland/streams/loop.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/loopback/link/tunnel.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/requests.h"

constexpr unsigned int BUSY_COUNT =
	16; /* with fewer datagrams in IDLE_MS, a channel costs more than it saves */
constexpr int64_t IDLE_MS = 1000;
constexpr int64_t ASK_MS = 100;	       /* the interval of acknowledgements */
constexpr int64_t REOPEN_MS = 100;     /* the pause after a channel was closed */
constexpr int64_t FAILED_MS = 2000;    /* the same after a loss or a refusal */
constexpr int64_t PROBING_MS = 10000;  /* how long the tunnels are probed for a busy socket */
constexpr int64_t COPY_WAIT_MS = 1000; /* limits the wait for a tc program that is running on another CPU */
/* The copies of all channels must fit into the link's buffer, and their numbers into half of the 16 bits. */
constexpr size_t KEPT_BYTES_MAX = 1 << 20;

struct copy {
	TAILQ_ENTRY(copy) entry;
	uint16_t number;
	size_t len;
	char packet[];
};

struct channel {
	struct place *to; /* NULL if the slot is free */
	char node[STREAMS_NODE_MAX];
	struct loopback_socket key;
	uint32_t id;
	bool is_open; /* false while the grant is awaited */
	bool has_asked;
	uint16_t remote_slot;
	uint16_t kept_end; /* the first number, plus the count of the copies that have been read */
	uint16_t due;	   /* the value of kept_end at the last acknowledgement */
	int64_t used_ms;
	TAILQ_HEAD(copies, copy) copies; /* sorted by number */
};

static struct channel channels[LOOPBACK_CHANNELS];
static size_t count, kept_bytes;
static int64_t probing_until_ms;
static bool has_local_senders; /* some entry has channel_use.is_local */

static size_t slot_of(const struct channel *c)
{
	return (size_t)(c - channels);
}

static struct loopback_outbound *shared(const struct channel *c)
{
	return &loopback_channels()->out[slot_of(c)];
}

static void tell(const struct channel *c, enum channel_message_kind kind, const struct copy *copy)
{
	struct channel_message m = {kind, c->to->at, c->id, c->remote_slot};

	if (copy) {
		m.number = copy->number;
		m.copy = copy->packet;
		m.copy_len = copy->len;
	}
	datagrams_send_message(c->node, c->to->home, &m);
}

/* ---- copies ---- */

/* As on lo, the checksum is left to a device that never computes it. */
static struct copy *make_copy(const struct loopback_copy *from, struct loopback_pair *pair)
{
	struct virtio_net_hdr head = {.flags = VIRTIO_NET_HDR_F_NEEDS_CSUM,
				      .csum_offset = offsetof(struct udphdr, uh_sum)};
	struct copy *copy = must(malloc(sizeof(*copy) + sizeof(head) + from->len));
	size_t udp;

	copy->number = from->number;
	copy->len = sizeof(head) + from->len;
	memcpy(copy->packet + sizeof(head), from->frame, from->len);
	udp = packet_transport_offset(copy->packet, copy->len, IPPROTO_UDP, pair);
	head.csum_start = (uint16_t)(udp - sizeof(head));
	memcpy(copy->packet, &head, sizeof(head));
	memcpy(&pair->from.port, copy->packet + udp, sizeof(pair->from.port));
	return copy;
}

/* The copies from two CPUs can be out of order. */
static void insert_copy(struct channel *c, struct copy *copy)
{
	struct copy *before = TAILQ_LAST(&c->copies, copies);

	while (before && channel_is_before(copy->number, before->number))
		before = TAILQ_PREV(before, copies, entry);
	if (before)
		TAILQ_INSERT_AFTER(&c->copies, before, copy, entry);
	else
		TAILQ_INSERT_HEAD(&c->copies, copy, entry);
	kept_bytes += sizeof(*copy) + copy->len;
	c->kept_end++;
}

static void keep_copy(const struct loopback_copy *from)
{
	struct channel *c = &channels[from->slot];
	struct loopback_pair pair = {};
	struct place *sender;

	if (!c->is_open)
		return;
	insert_copy(c, make_copy(from, &pair));
	sender = place_find(c->to->home, &pair.from);
	if (sender)
		has_local_senders = sender->use.is_local = true;
	c->used_ms = c->to->used_ms = loop_now();
}

static void free_copy(struct channel *c, struct copy *copy)
{
	TAILQ_REMOVE(&c->copies, copy, entry);
	kept_bytes -= sizeof(*copy) + copy->len;
	free(copy);
}

static void note_if_local(struct place *p, void *arg)
{
	if (!p->use.is_local)
		return;
	p->use.is_local = false;
	datagrams_note_local_sender(p);
}

void channels_out_catch_up(void)
{
	if (count)
		loopback_copies_read();
	if (!has_local_senders)
		return;
	has_local_senders = false;
	places_each(note_if_local, nullptr);
}

/* ---- closing ---- */

static void repeat_copies(struct channel *c)
{
	const uint16_t end =
		(uint16_t)__atomic_exchange_n(&shared(c)->state, LOOPBACK_CHANNEL_PASSED, __ATOMIC_SEQ_CST);
	const int64_t until_ms = loop_now() + COPY_WAIT_MS;

	for (loopback_copies_read(); c->kept_end != end && loop_now() < until_ms; loopback_copies_read())
		sched_yield();
	for (struct copy *copy = TAILQ_FIRST(&c->copies), *next; copy; copy = next) {
		next = TAILQ_NEXT(copy, entry);
		tell(c, CHANNEL_COPY, copy);
		free_copy(c, copy);
	}
}

static void close_channel(struct channel *c, int64_t pause_ms)
{
	if (c->is_open) {
		repeat_copies(c);
		tell(c, CHANNEL_CLOSE, nullptr);
	}
	loopback_channel_remove(&c->key);
	c->to->use.channel = nullptr;
	c->to->use.pause_until_ms = loop_now() + pause_ms;
	*c = (struct channel){};
	count--;
}

void channel_out_close(struct place *to)
{
	if (to->use.channel)
		close_channel(to->use.channel, REOPEN_MS);
}

void channel_out_check(struct place *to)
{
	if (to->use.channel && (to->is.place != END_ELSEWHERE || strcmp(to->is.node, to->use.channel->node)))
		channel_out_close(to);
}

void channels_out_close(const char *node)
{
	for (struct channel *c = channels; count && c < channels + LOOPBACK_CHANNELS; c++)
		if (c->to && (!node || !strcmp(c->node, node)))
			close_channel(c, REOPEN_MS);
}

/* ---- opening ---- */

/* The event only ends the wait, so that channels_out_turn() runs before the ring is full. */
static void on_copies(void *of, uint32_t events)
{
}

static int watch_copies(void)
{
	static struct watch ring = {.ready = on_copies};

	ring.fd = loopback_copies_open(keep_copy);
	return ring.fd < 0 ? ring.fd : loop_watch(&ring, EPOLLIN | EPOLLET);
}

static void request_channel(struct place *to, struct tunnel_way way)
{
	static uint32_t requests;
	const struct loopback_socket key = {to->at, (uint16_t)away_app_number(to->home)};
	struct channel *c = channels;

	if (count == LOOPBACK_CHANNELS || (!key.home && strcmp(to->home, requests_node)) ||
	    watch_copies() < 0)
		return;
	while (c->to)
		c++;
	*shared(c) = (struct loopback_outbound){.interface = way.interface, .room = way.room};
	if (loopback_channel_add(&key, (uint32_t)slot_of(c)) < 0)
		return;
	*c = (struct channel){.to = to, .key = key, .used_ms = loop_now()};
	c->id = ((uint32_t)requests_instance + ++requests) * LOOPBACK_CHANNELS + (uint32_t)slot_of(c);
	memcpy(c->node, to->is.node, sizeof(c->node));
	TAILQ_INIT(&c->copies);
	to->use.channel = c;
	count++;
	tell(c, CHANNEL_OPEN, nullptr);
}

void channel_out_note(struct place *to, size_t len)
{
	struct channel_use *u = &to->use;
	const int64_t now_ms = to->used_ms;
	struct tunnel_way way;

	if (!u->count || now_ms - u->since_ms > IDLE_MS) {
		u->since_ms = now_ms;
		u->count = u->largest = 0;
	}
	u->largest = MAX(u->largest, (uint32_t)(len - sizeof(struct virtio_net_hdr)));
	if (++u->count < BUSY_COUNT)
		return;
	u->count = 0;
	probing_until_ms = now_ms + PROBING_MS;
	way = tunnel_to(to->is.node);
	if (way.interface && u->largest <= MIN(way.room, LOOPBACK_CHANNEL_MAX) &&
	    now_ms >= u->pause_until_ms && !*to->arrival.source)
		request_channel(to, way);
}

/*
 * The grant has followed the datagrams on the link. None may have been sent since: the tc program has recorded those after the
 * request, and earlier ones would still be in the device.
 */
static void open_channel(struct channel *c, const struct channel_message *grant)
{
	struct pollfd device = {loopback_device(), POLLIN};
	uint32_t unused = 0;

	c->remote_slot = grant->slot;
	c->kept_end = c->due = grant->number;
	shared(c)->remote_slot = htons(grant->slot);
	c->is_open = poll(&device, 1, 0) == 0 &&
		     __atomic_compare_exchange_n(&shared(c)->state, &unused,
						 LOOPBACK_CHANNEL_OPEN | grant->number, false,
						 __ATOMIC_SEQ_CST, __ATOMIC_SEQ_CST);
	if (c->is_open)
		return;
	tell(c, CHANNEL_CLOSE, nullptr);
	close_channel(c, REOPEN_MS);
}

/* ---- acknowledgements ---- */

/* The link can be faster than the tunnel, so only the second acknowledgement without a datagram shows its loss. */
static void take_ack(struct channel *c, uint16_t next)
{
	for (struct copy *copy = TAILQ_FIRST(&c->copies), *later;
	     copy && channel_is_before(copy->number, next); copy = later) {
		later = TAILQ_NEXT(copy, entry);
		free_copy(c, copy);
	}
	c->has_asked = false;
	if (channel_is_before(next, c->due))
		close_channel(c, FAILED_MS);
	else
		c->due = c->kept_end;
}

void channel_out_received(const struct packet_frame *f, const struct channel_message *m)
{
	struct channel *c = &channels[m->id % LOOPBACK_CHANNELS];

	if (!c->to || c->id != m->id || strcmp(c->node, f->origin)) {
		if (m->kind == CHANNEL_GRANT)
			datagrams_send_message(f->origin, f->home,
					       &(struct channel_message){CHANNEL_CLOSE, m->at, m->id,
									 m->slot});
	} else if (m->kind == CHANNEL_STOP) {
		close_channel(c, FAILED_MS);
	} else if (m->kind == CHANNEL_GRANT && !c->is_open) {
		open_channel(c, m);
	} else if (m->kind == CHANNEL_ACK && c->is_open) {
		take_ack(c, m->number);
	}
}

static void check_channel(struct channel *c, int64_t now_ms)
{
	const struct tunnel_way way = tunnel_to(c->node);

	if (way.interface != shared(c)->interface || way.room != shared(c)->room ||
	    now_ms - c->used_ms > IDLE_MS) {
		close_channel(c, c->is_open ? REOPEN_MS : FAILED_MS);
	} else if (!TAILQ_EMPTY(&c->copies) && !c->has_asked) {
		c->has_asked = true;
		tell(c, CHANNEL_ASK, nullptr);
	}
}

int64_t channels_out_turn(int64_t now_ms)
{
	static int64_t next_ms;

	channels_out_catch_up();
	if (kept_bytes > KEPT_BYTES_MAX)
		channels_out_close(nullptr);
	if (!count)
		return INT64_MAX;
	if (now_ms < next_ms && kept_bytes < KEPT_BYTES_MAX / 4)
		return next_ms;
	for (struct channel *c = channels; c < channels + LOOPBACK_CHANNELS; c++)
		if (c->to)
			check_channel(c, now_ms);
	probing_until_ms = now_ms + PROBING_MS;
	next_ms = now_ms + ASK_MS;
	return next_ms;
}

bool channels_out_need_tunnel(void)
{
	return count || loop_now() < probing_until_ms;
}
