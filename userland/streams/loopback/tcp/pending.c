// SPDX-License-Identifier: GPL-2.0
/* Keeps the records of unaccepted connections and replays them; see pending.h. */
#include "userland/streams/loopback/tcp/pending.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <sys/uio.h>

#include "bpf/loopback/loopback_tag.h"
#include "userland/lib/bpf/inspect/handshakes.h"
#include "userland/lib/bpf/network/loopback_accept.h"
#include "userland/lib/proto/formats/queued_text.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/streams/loop.h"
#include "userland/streams/loopback/state/local_socket.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/state/split_list.h"
#include "userland/streams/loopback/tcp/upkeep.h"
#include "userland/streams/protocol/datagram.h"

#define FIRST_MS   20 /* initial retransmission interval; doubles up to LAST_MS */
#define LAST_MS	   320
#define GIVE_UP_MS 64000 /* the kernel abandons a handshake after the same time */
#define DETACH_MS  1000	 /* detaching blocks the event loop, so the released packets go first */
#define SEGMENT	   32768 /* large segments take the least space in the receive buffer */
#define BURST	   4	 /* segments per retransmission */

enum pending_state {
	PENDING_HANDSHAKE, /* the client may not have received the SYN-ACK */
	PENDING_ABSENT,	   /* the client is connected, but the server's socket does not exist */
	PENDING_REPLAYS,   /* the socket exists and has not acknowledged all recorded data */
	PENDING_DONE,
};

struct pending {
	TAILQ_ENTRY(pending) entry;
	struct loopback_pair own; /* the direction from the server */
	enum pending_state state;
	struct queued q;
	uint8_t *data;
	uint32_t acked;	     /* recorded bytes, including a FIN, that the server has acknowledged */
	uint32_t client_ack; /* the client's latest acknowledgement number */
	int64_t due_ms, until_ms;
	int wait_ms;
};

/* in the order of the accept queues */
static TAILQ_HEAD(, pending) all = TAILQ_HEAD_INITIALIZER(all);

static uint32_t length_of(const struct queued *q)
{
	return q->len + !!q->fin;
}

/* Return NULL if the connection has been forgotten, or replaced by a new one with the same ports. */
static struct split_conn *connection_of(const struct pending *p, struct end **server, struct end **client)
{
	struct split_conn *c = split_find(&p->own, server, client);

	return c && c->pending == p ? c : nullptr;
}

/* ---- records ---- */

/*
 * This function takes ownership of `data`. If the replay of an earlier record is incomplete, that record has
 * more data than the socket, and is kept.
 */
static void store(struct split_conn *c, const struct loopback_pair *own, const struct queued *q,
		  uint8_t *data)
{
	struct pending *old = c->pending, *p = must(calloc(1, sizeof(*p)));
	bool longer = old && old->state != PENDING_DONE && length_of(&old->q) > length_of(q);

	*p = (struct pending){.own = *own, .q = *q, .data = data, .client_ack = q->agreed.snt_isn + 1};
	p->state = q->kind == QUEUED_HALF_OPEN ? PENDING_HANDSHAKE : PENDING_ABSENT;
	if (longer) {
		p->q.len = old->q.len;
		p->q.fin = old->q.fin;
		p->data = old->data;
		old->data = data;
	}
	TAILQ_INSERT_TAIL(&all, p, entry);
	c->pending = p;
}

int pending_load(struct split_conn *c, const struct loopback_pair *own, json_t *entry)
{
	const char *text = field_string(entry, "record");
	struct queued q;
	uint8_t *data = text ? queued_from_text(text, &q) : nullptr;

	if (!data)
		return text ? -EINVAL : 0;
	store(c, own, &q, data);
	/* The application has accepted this connection, so it must never be created a second time. */
	if (!json_object_get(entry, "pending"))
		c->pending->state = PENDING_REPLAYS;
	return 0;
}

static struct loopback_end end_of(const union dip_addr *addr, uint8_t family, __be16 port)
{
	struct loopback_end e = {.addr = {[10] = 0xff, [11] = 0xff}, .port = port};

	if (family == DIP_INET6)
		memcpy(e.addr, addr, sizeof(e.addr));
	else
		memcpy(e.addr + 12, &addr->a4, sizeof(addr->a4));
	return e;
}

static void store_handshake(void *arg, const struct half_open *h)
{
	const struct loopback_pair own = {.from = end_of(&h->laddr, h->family, htons(h->lport)),
					  .to = end_of(&h->raddr, h->family, h->rport)};
	const struct queued q = {.kind = QUEUED_HALF_OPEN, .agreed = h->agreed, .clock = h->clock};
	struct end *server, *client;
	struct split_conn *c = split_find(&own, &server, &client);

	if (c && server->place == END_FROZEN)
		store(c, &own, &q, nullptr);
}

/* The iterator is loaded on first use, because few migrations meet a handshake. */
static int store_handshakes(json_t *list)
{
	static int iterator = -1;
	bool any = false;
	json_t *entry;
	size_t i;

	json_array_foreach(list, i, entry)
	{
		any |= strcmp(field_text(entry, "pending"), "handshake") == 0 &&
		       !json_object_get(entry, "record");
	}
	if (!any)
		return 0;
	if (iterator < 0)
		iterator = handshakes_open();
	return handshakes_each(iterator, store_handshake, nullptr);
}

static int save_entry(json_t *entry)
{
	struct end *server, *client;
	_free_ char *text = nullptr;
	struct loopback_pair own;
	struct split_conn *c = split_list_pair(entry, &own) == 0 ? split_find(&own, &server, &client)
								 : nullptr;
	const struct pending *p = c ? c->pending : nullptr;

	if (!p || p->state == PENDING_DONE || memcmp(&p->own, &own, sizeof(own)))
		return 0;
	text = queued_to_text(&p->q, p->data);
	return text && json_object_set_new(entry, "record", json_string_nocheck(text)) == 0 ? 0 : -ENOMEM;
}

int pending_save(json_t *list)
{
	int err = store_handshakes(list);
	json_t *entry;
	size_t i;

	json_array_foreach(list, i, entry) err = err ?: save_entry(entry);
	return err;
}

/* An end that is frozen already is in the list. */
void pending_list_absent(const char *app, json_t *list)
{
	struct end *server, *client;
	const struct pending *p;
	json_t *added;

	TAILQ_FOREACH(p, &all, entry) {
		if (p->state >= PENDING_REPLAYS || !connection_of(p, &server, &client) ||
		    server->place != END_HERE || strcmp(server->app, app))
			continue;
		added = split_list_entry(&p->own);
		json_object_set_new(added, "pending", json_string("queued"));
		json_array_append_new(list, added);
	}
}

/* ---- acting as the client ---- */

/* Build the headers of a segment that has `len` bytes from offset `at` of the data. Return their length. */
static size_t write_headers(const struct pending *p, uint32_t at, uint32_t len, char out[PACKET_SHORT])
{
	const struct loopback_pair back = {.from = p->own.to, .to = p->own.from};
	bool fin = p->state == PENDING_REPLAYS && p->q.fin && at + len == p->q.len;
	const struct tcphdr tcp = {.th_sport = back.from.port,
				   .th_dport = back.to.port,
				   .th_seq = htonl(p->q.agreed.rcv_isn + 1 + at),
				   .th_ack = htonl(p->client_ack),
				   .th_off = sizeof(tcp) / 4,
				   .th_flags = fin ? TH_ACK | TH_FIN : TH_ACK,
				   .th_win = htons(p->q.window)};
	size_t head = packet_write_head(&back, IPPROTO_TCP, sizeof(tcp) + len,
					offsetof(struct tcphdr, th_sum), out);

	memcpy(out + head, &tcp, sizeof(tcp));
	return head + sizeof(tcp);
}

static void inject(const char *headers, size_t size, const void *rest, size_t len)
{
	const struct iovec iov[] = {{(void *)headers, size}, {(void *)rest, len}};
	ssize_t n = writev(loopback_device(), iov, 2);

	(void)n; /* a lost segment is sent again */
}

static void send_final_ack(const struct pending *p)
{
	const struct loopback_handshake h = {
		.pair = {.from = p->own.to, .to = p->own.from}, .agreed = p->q.agreed, .clock = p->q.clock};
	const uint32_t tag = LOOPBACK_TAG_HANDSHAKE;
	char headers[PACKET_SHORT];
	size_t size = write_headers(p, 0, 0, headers);

	memcpy(headers + DATAGRAM_WORD, &tag, sizeof(tag));
	loopback_accept_attach(true);
	inject(headers, size, &h, sizeof(h));
}

static void send_data(const struct pending *p)
{
	char headers[PACKET_SHORT];
	uint32_t at = p->acked;
	int left = BURST;

	do {
		uint32_t len = p->q.len - at < SEGMENT ? p->q.len - at : SEGMENT;

		inject(headers, write_headers(p, at, len, headers), len ? p->data + at : nullptr, len);
		at += len;
	} while (at < p->q.len && --left);
}

/* A connected client answers with an ACK, and one that is still connecting repeats its SYN. */
static void probe_client(const struct pending *p, const struct end *client)
{
	const struct packet probe = packet_probe(&p->own, p->client_ack + (1U << 30));

	if (client->place == END_HERE || client->place == END_ELSEWHERE)
		packets_send(&probe, client->place == END_HERE ? nullptr : client->node);
}

/* A socket in TIME_WAIT is destroyed, because it would block the new one. */
static bool has_socket(const struct pending *p)
{
	int state = local_socket(&p->own);

	if (state == TCP_TIME_WAIT && p->state != PENDING_REPLAYS)
		local_socket_destroy(&p->own);
	return state > 0 && state != TCP_TIME_WAIT;
}

/* Send whatever the state requires, and set the time of the next attempt. */
static void advance(struct pending *p, const struct end *client)
{
	bool exists = has_socket(p);

	if (p->state == PENDING_HANDSHAKE && exists) /* the migration was rolled back */
		p->state = PENDING_DONE;
	if (p->state == PENDING_HANDSHAKE)
		probe_client(p, client);
	if (p->state == PENDING_ABSENT && !exists) {
		send_final_ack(p);
		exists = has_socket(p); /* false if the accept queue is full */
	}
	if (p->state == PENDING_ABSENT && exists)
		p->state = PENDING_REPLAYS;
	if (p->state == PENDING_REPLAYS && exists && p->acked < length_of(&p->q))
		send_data(p);
	else if (p->state == PENDING_REPLAYS)
		p->state = PENDING_DONE;
	p->wait_ms = !p->wait_ms ? FIRST_MS : p->wait_ms < LAST_MS ? 2 * p->wait_ms : LAST_MS;
	p->due_ms = loop_now() + p->wait_ms;
}

void pending_resume(const char *app)
{
	struct end *server, *client;
	struct pending *p;

	TAILQ_FOREACH(p, &all, entry) {
		if (!connection_of(p, &server, &client) || !end_moves(server->place) ||
		    strcmp(server->app, app))
			continue;
		p->until_ms = loop_now() + GIVE_UP_MS;
		advance(p, client);
	}
}

/* ---- observing the packets ---- */

static void note_server_packet(struct pending *p, const struct packet *from)
{
	uint32_t acked = from->ack - (p->q.agreed.rcv_isn + 1);

	if (p->state == PENDING_HANDSHAKE || p->state == PENDING_DONE || !(from->flags & TH_ACK))
		return;
	p->state = PENDING_REPLAYS;
	if ((int32_t)(acked - p->acked) <= 0)
		return;
	p->acked = acked;
	p->due_ms = p->wait_ms = 0;
}

bool pending_passes(struct split_conn *c, const struct packet *from)
{
	struct pending *p = c->pending;
	struct end *server, *client;
	/* the acknowledgement number of a probe is 0 */
	bool acks = (from->flags & (TH_ACK | TH_RST | TH_SYN)) == TH_ACK && from->ack;

	if (!connection_of(p, &server, &client) || server->place != END_HERE)
		return true;
	if (memcmp(&from->pair, &p->own, sizeof(p->own)) == 0) {
		note_server_packet(p, from);
		return true;
	}
	if (p->state == PENDING_HANDSHAKE && from->flags & TH_SYN) {
		/* A queued SYN is obsolete if the SYN-ACK has arrived meanwhile. */
		if (client->place != END_HERE || local_socket(&from->pair) == TCP_SYN_SENT)
			p->state = PENDING_DONE;
	} else if (p->state == PENDING_HANDSHAKE && acks && from->ack == p->client_ack) {
		p->q.kind = QUEUED_CONNECTION;
		p->state = PENDING_ABSENT;
		advance(p, client);
	} else if (p->state == PENDING_REPLAYS && acks && (int32_t)(from->ack - p->client_ack) > 0) {
		p->client_ack = from->ack;
	}
	return p->state >= PENDING_REPLAYS; /* the listener would answer with RST */
}

bool pending_has_fin(const struct split_conn *c, const struct loopback_pair *own)
{
	return c->pending && c->pending->q.fin && !memcmp(&c->pending->own, own, sizeof(*own));
}

/* ---- event loop ---- */

static bool is_hopeless(const struct pending *p, int64_t now_ms)
{
	return p->state < PENDING_REPLAYS && (now_ms >= p->until_ms || !local_listener(&p->own.from));
}

/* Return false if the record is no longer needed. */
static bool tend(struct pending *p, int64_t now_ms)
{
	struct end *server, *client;
	struct split_conn *c = connection_of(p, &server, &client);

	if (!c)
		return false;
	if (server->place == END_COMES) /* this overlaps with the restore */
		loopback_accept_attach(true);
	if (end_moves(server->place)) {
		p->due_ms = INT64_MAX;
		return true;
	}
	if (server->place == END_HERE && now_ms >= p->due_ms && is_hopeless(p, now_ms)) {
		if (p->state == PENDING_ABSENT)
			log_warn("%s: resetting a localhost connection to port %u that waited for accept() "
				 "during a migration: the listener is closed or its queue stays full",
				 server->app, ntohs(p->own.from.port));
		server->place = END_GONE;
		upkeep_probe(c);
	}
	if (server->place == END_HERE && now_ms >= p->due_ms)
		advance(p, client);
	if (server->place == END_HERE && p->state != PENDING_DONE)
		return true;
	c->pending = nullptr;
	split_settle(c);
	return false;
}

int64_t pending_turn(int64_t now_ms)
{
	static int64_t detach_ms = INT64_MAX;
	int64_t until = INT64_MAX;

	for (struct pending *p = TAILQ_FIRST(&all), *next; p; p = next) {
		next = TAILQ_NEXT(p, entry);
		detach_ms = now_ms + DETACH_MS;
		if (tend(p, now_ms)) {
			until = p->due_ms < until ? p->due_ms : until;
			continue;
		}
		TAILQ_REMOVE(&all, p, entry);
		free(p->data);
		free(p);
	}
	if (now_ms >= detach_ms) {
		loopback_accept_attach(false);
		detach_ms = INT64_MAX;
	}
	return TAILQ_EMPTY(&all) ? detach_ms : until;
}
