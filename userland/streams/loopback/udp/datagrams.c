// SPDX-License-Identifier: GPL-2.0
/* Routes loopback UDP datagrams and ICMP errors between nodes. */
#include "userland/streams/loopback/udp/datagrams.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/uio.h>

#include "userland/streams/loop.h"
#include "userland/streams/loopback/state/reserve.h"
#include "userland/streams/protocol/datagram.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/link.h"
#include "userland/streams/loopback/packets.h"
#include "userland/streams/loopback/link/port_ask.h"
#include "userland/streams/loopback/state/local_socket.h"
#include "userland/streams/loopback/udp/arrival.h"
#include "userland/streams/loopback/udp/channel_in.h"
#include "userland/streams/loopback/udp/channel_out.h"
#include "userland/streams/loopback/udp/rivals.h"
#include "userland/streams/requests.h"

#define IDLE_MS	   120000 /* after this idle time, replies no longer reach a remote sender */
#define SHORT_MS   2000	  /* shorter timeout while the table is filling up */
#define LATE_MS	   3000	  /* how long datagrams may still arrive that a socket sent before it migrated here */
#define HOPS_MAX   8	  /* limits forwarding between nodes with stale locations */
#define HOPS_AGAIN 4	  /* the count with which a refused datagram is routed a second time */
#define FRESH_MS   100	  /* a location of this age is used even without a stream to its node */
#define NOBODY_MS  200	  /* how long the answer "no listener" is cached */

static int64_t arrivals_end_ms; /* when the first entry with END_HERE expires, or 0 */

static void route(const struct packet_frame *f, bool by_lo);

/* ---- local delivery ---- */

/* The tc program returns the datagram as refused if no local socket with the same home accepts it. */
static void deliver(const struct packet_frame *f)
{
	const struct loopback_meta word = {.home = (uint16_t)away_app_number(f->home), .hops = f->hops};
	char head[PACKET_IP];
	const struct iovec iov[] = {{head, sizeof(head)},
				    {(char *)f->data + sizeof(head), f->len - sizeof(head)}};
	ssize_t n;

	if (!word.home && strcmp(f->home, requests_node)) /* the table of home numbers is full */
		return;
	memcpy(head, f->data, sizeof(head));
	memcpy(head + DATAGRAM_WORD, &word, sizeof(word));
	n = writev(loopback_device(), iov, 2);
	(void)n; /* UDP tolerates loss */
}

static void deliver_waiting(const struct packet_frame *f, bool by_lo)
{
	deliver(f);
}

/*
 * Send ICMP port unreachable as the kernel would, so that a connected sender gets ECONNREFUSED. node is the
 * sender's node, or NULL to route the reply normally.
 */
static void refuse(const struct packet_frame *f, const char *node)
{
	char data[DATAGRAM_REFUSAL];
	struct packet_frame answer = {.data = data};

	answer.len = datagram_refuse(f->data, f->len, data);
	memcpy(answer.home, f->home, sizeof(answer.home));
	if (node)
		link_send(node, &answer);
	else
		route(&answer, false);
}

void datagrams_send_probe(const char *node, const char *home, const struct datagram_probe *probe)
{
	char data[PACKET_SHORT];
	struct packet_frame f = {.data = data, .len = datagram_write_probe(probe, data)};

	channels_out_close(node); /* a probe must follow all earlier datagrams */
	snprintf(f.home, sizeof(f.home), "%s", home);
	link_send(node, &f);
}

void datagrams_send_message(const char *node, const char *home, const struct channel_message *m)
{
	char data[CHANNEL_MESSAGE_MAX];
	struct packet_frame f = {.data = data, .len = channel_message_write(m, data)};

	snprintf(f.home, sizeof(f.home), "%s", home);
	link_send(node, &f);
}

/* ---- locating the receiver ---- */

static void apply_port_answer(struct place *p, void *arg)
{
	const struct port_answer *a = arg;

	if (p->is.place != END_SOUGHT || memcmp(&p->at, &a->at, sizeof(a->at)) || strcmp(p->home, a->home))
		return;
	p->used_ms = loop_now();
	/* deliver locally; the kernel refuses it if the port is closed */
	if (a->node && strcmp(a->node, requests_node) == 0) {
		packet_queue_release(&p->waits, deliver_waiting);
		place_forget(p);
		return;
	}
	/*
	 * netd does not know the ports of client-only sockets, so keep the last known node of an
	 * application's socket.
	 */
	if (a->node || !*p->is.app)
		snprintf(p->is.node, sizeof(p->is.node), "%s", a->node ?: "");
	p->is.place = *p->is.node ? END_ELSEWHERE : END_GONE;
	datagrams_release(p);
}

void datagrams_found(const struct port_answer *a)
{
	places_each(apply_port_answer, (void *)a);
}

static struct place *query_location(const char *home, const struct loopback_end *at)
{
	struct place *p = place_get(home, at);

	if (!p)
		return nullptr;
	channel_out_close(p);
	p->is.place = END_SOUGHT;
	port_ask(home, "", at, true);
	return p;
}

/* ---- routing ---- */

/*
 * A server may have been replaced by one on another node. A node that only forwards would never notice, because it
 * sees neither replies nor refusals. A local sender would notice, but only by a refusal of its first datagram.
 * A node whose stream has ended may have left and joined again, and then no longer knows where its sockets went.
 */
static bool needs_confirmation(const struct place *p, bool by_lo)
{
	bool client = reserve_is_ephemeral(ntohs(p->at.port));

	if (p->is.place != END_ELSEWHERE || (client && !*p->is.app)) /* netd may not know such a socket */
		return false;
	if (p->settled_ms + FRESH_MS <= loop_now() && p->settled_ms < link_open_since_ms(p->is.node))
		return true;
	return !client && p->settled_ms + LATE_MS <= loop_now() &&
	       (!by_lo || p->used_ms + LATE_MS <= loop_now());
}

/* Has a program on this node taken the port of a server that has left or was missing? */
static bool is_replaced_here(const struct place *p)
{
	uint64_t cgroup;

	if ((p->is.place != END_ELSEWHERE && p->is.place != END_GONE) ||
	    reserve_is_ephemeral(ntohs(p->at.port)))
		return false;
	cgroup = local_udp_receiver(&p->at);
	return cgroup && cgroup != p->left_cgroup && !strcmp(away_app_home_of_cgroup(cgroup), p->home);
}

/* Look up the receiver's location. A negative answer expires after NOBODY_MS. */
static struct place *receiver(const char *home, const struct loopback_end *at, bool by_lo)
{
	struct place *p = place_find(home, at);

	if (p && !by_lo && is_replaced_here(p)) { /* the tc program has checked that for a local sender */
		place_forget(p);
		return nullptr;
	}
	if (p && p->is.place == END_GONE && loop_now() - p->used_ms > NOBODY_MS)
		p = nullptr;
	if (p ? needs_confirmation(p, by_lo) : by_lo)
		return query_location(home, at);
	if (p && p->is.place != END_HERE && p->is.place != END_GONE)
		p->used_ms = loop_now();
	return p;
}

/*
 * Forward even to the datagram's origin: the receiver may have migrated there, and UDP does not retransmit.
 * If the receiver is closed, two nodes may each expect it on the other. The last one then lets its kernel decide.
 */
static void forward_datagram(const struct end *to, const struct packet_frame *f)
{
	struct packet_frame next = *f;

	if (next.hops++ >= HOPS_MAX)
		deliver(f);
	else if (*to->node && strcmp(to->node, requests_node))
		link_send(to->node, &next);
}

/* A sender that gets no reply would use this node for ever, and lose its datagrams when this node stops. */
static void correct_origin(const struct place *to, const struct packet_frame *f)
{
	if (*f->origin && strcmp(f->origin, requests_node) && strcmp(f->origin, to->is.node))
		datagrams_send_probe(f->origin, f->home, &(struct datagram_probe){PROBE_LEFT, to->at});
}

static void route(const struct packet_frame *f, bool by_lo)
{
	struct datagram d;
	struct place *to;

	if (datagram_read(f->data, f->len, &d) < 0)
		return;
	to = receiver(f->home, &d.pair.to, by_lo);
	if (to)
		channel_out_close(to);
	if (to && udp_arrival_holds(to, f, by_lo))
		return;
	switch (packet_way(END_HERE, to ? to->is.place : END_HERE, by_lo)) {
	case WAY_NOWHERE:
		break;
	case WAY_HERE:
		deliver(f);
		break;
	case WAY_THERE:
		forward_datagram(&to->is, f);
		correct_origin(to, f);
		if (by_lo && !f->hops && !d.refusal)
			channel_out_note(to, f->len);
		break;
	case WAY_WAITS:
		packet_queue_keep(&to->waits, f, by_lo);
		break;
	case WAY_REFUSED:
		if (!d.refusal)
			refuse(f, nullptr);
		break;
	}
}

void datagrams_reroute(const struct packet_frame *f)
{
	route(f, true);
}

/* The entry remains for LATE_MS, without its application and its previous node. */
static void note_arrival(struct place *p)
{
	p->is = (struct end){.place = END_HERE};
	p->used_ms = loop_now();
	arrivals_end_ms = arrivals_end_ms ?: p->used_ms + LATE_MS;
	udp_arrival_begin(p);
	place_settle(p);
}

void datagrams_release(struct place *p)
{
	struct packet_queue waits = p->waits;

	p->waits = (struct packet_queue){0};
	if (p->is.place == END_HERE) {
		packet_queue_release(&waits, deliver_waiting);
		note_arrival(p);
	} else if (place_settle(p)) {
		packet_queue_release(&waits, route);
	} else { /* another local program has the port; deliver locally, as a new lookup would loop */
		packet_queue_release(&waits, deliver_waiting);
	}
}

/* The entry may describe an earlier socket with this port, or one of another home. The reply must not go there. */
void datagrams_note_local_sender(struct place *p)
{
	if (p && p->is.place == END_ELSEWHERE && !p->reserved)
		place_forget(p);
}

/* No local socket has accepted the datagram. A server may have been replaced on another node, so it is looked up once. */
static void on_undelivered(struct packet_frame *f, const struct datagram *d)
{
	struct place *to = place_find(f->home, &d->pair.to);
	const struct place *from = place_find(f->home, &d->pair.from);

	if (d->word.hops >= HOPS_AGAIN || reserve_is_ephemeral(ntohs(d->pair.to.port))) {
		refuse(f, nullptr);
		return;
	}
	if (from && from->is.place == END_ELSEWHERE)
		memcpy(f->origin, from->is.node, sizeof(f->origin));
	f->hops = HOPS_AGAIN;
	if (to && to->is.place == END_HERE && !*to->arrival.source)
		place_forget(to);
	route(f, true);
}

bool datagrams_sent(const char *data, size_t len)
{
	struct packet_frame f = {.data = data, .len = len};
	struct datagram d;

	if (datagram_read(data, len, &d) < 0)
		return false;
	snprintf(f.home, sizeof(f.home), "%s", away_app_home(d.word.home));
	if (!d.word.refused && !d.refusal)
		datagrams_note_local_sender(place_find(f.home, &d.pair.from));
	if (d.word.refused)
		on_undelivered(&f, &d);
	else
		route(&f, true);
	return true;
}

/*
 * Record the sender's node, so that replies go there. This is not needed for a VIP. Return false if a local
 * program with the same home already uses the port. That program may be the sender itself, if it has just
 * migrated here and its previous node was holding the datagram for a frozen receiver.
 */
static bool learn_sender(const struct packet_frame *f, const struct loopback_end *at)
{
	/* sent from this node and forwarded back to it */
	bool back = strcmp(f->origin, requests_node) == 0;
	struct place *from;

	if (back || !loopback_is_localhost(at))
		return true;
	place_forget_if_closed(f->home, at);
	if (!place_find(f->home, at) && rivals_is_local(f->home, at))
		return false;
	from = place_get(f->home, at);
	if (!from || end_moves(from->is.place) || from->is.place == END_HERE)
		return true;
	udp_arrival_elsewhere(from, f->origin);
	from->used_ms = loop_now();
	from->unconfirmed = false;
	from->is.place = END_ELSEWHERE;
	snprintf(from->is.node, sizeof(from->is.node), "%s", f->origin);
	return place_settle(from);
}

/* Has this socket migrated away from this, its home node? Its entry then lasts as long as its application. */
static bool has_left(const struct place *p)
{
	return *p->is.app && strcmp(p->home, requests_node) == 0;
}

/* The last known node refused a datagram, so look up the socket again. It may have migrated once more. */
static void relocate_socket(const char *home, const struct loopback_end *at)
{
	struct place *p = place_find(home, at);

	if (!p || end_moves(p->is.place) || *p->arrival.source)
		return;
	if (has_left(p)) /* keep its port reserved in the meantime */
		query_location(home, at);
	else
		place_forget(p);
}

void datagrams_reject(const struct packet_frame *f)
{
	refuse(f, f->origin);
}

void datagrams_admit(const struct packet_frame *f, bool locates_sender)
{
	struct datagram d;

	if (!locates_sender || (datagram_read(f->data, f->len, &d) == 0 && learn_sender(f, &d.pair.from)))
		route(f, false);
	else
		datagrams_reject(f);
}

/* Does the entry name another remote node for the sender? The socket has then migrated, or there are two. */
static bool contradicts(const struct place *from, const struct packet_frame *f)
{
	return from->is.place == END_ELSEWHERE && *from->is.node && strcmp(from->is.node, f->origin) &&
	       strcmp(f->origin, requests_node);
}

static void receive_probe(const struct packet_frame *f, const struct datagram_probe *probe)
{
	struct place *p = place_find(f->home, &probe->at);
	const bool is_elsewhere = p && p->is.place == END_ELSEWHERE;

	if (probe->kind == PROBE_FOLLOWS && is_elsewhere && f->hops < HOPS_MAX)
		forward_datagram(&p->is, f);
	else if (probe->kind == PROBE_FOLLOWS && strcmp(f->origin, requests_node))
		datagrams_send_probe(f->origin, f->home,
				     &(struct datagram_probe){PROBE_FORWARDED, probe->at});
	else if (probe->kind <= PROBE_LACKS)
		rivals_probe_received(f, probe);
	else if (probe->kind == PROBE_LEFT && p)
		udp_arrival_left(p, f->origin);
	else if (probe->kind == PROBE_FOLLOWS && is_elsewhere) /* two nodes expect the socket on each other */
		udp_arrival_release(p);
	else if (is_elsewhere || (p && !strcmp(p->arrival.source, f->origin)))
		udp_arrival_followed(p, f->origin);
}

static void receive_control(const struct packet_frame *f)
{
	struct datagram_probe probe;
	struct channel_message m;

	if (datagram_read_probe(f->data, f->len, &probe) == 0)
		receive_probe(f, &probe);
	else if (channel_message_read(f->data, f->len, &m) == 0)
		(m.kind < CHANNEL_GRANT ? channel_in_received : channel_out_received)(f, &m);
}

void datagrams_received(const struct packet_frame *f)
{
	const struct place *from;
	struct datagram d;

	channels_out_catch_up();
	if (datagram_read(f->data, f->len, &d) < 0) {
		receive_control(f);
		return;
	}
	if (d.refusal)
		relocate_socket(f->home, &d.pair.from);
	from = d.refusal ? nullptr : place_find(f->home, &d.pair.from);
	if (from && contradicts(from, f))
		rivals_examine(from, f);
	else
		datagrams_admit(f, !d.refusal);
}

/* ---- expiry ---- */

static int64_t idle_ms(void)
{
	return places_count() > LOOPBACK_PLACES / 4 ? SHORT_MS : IDLE_MS;
}

static void expire_if_idle(struct place *p, void *before_ms)
{
	const int64_t end_ms = p->used_ms + LATE_MS;

	if (p->is.place == END_HERE
		    ? end_ms <= loop_now()
		    : !has_left(p) && !end_moves(p->is.place) && p->used_ms < *(int64_t *)before_ms)
		place_forget(p);
	else if (p->is.place == END_HERE && (!arrivals_end_ms || end_ms < arrivals_end_ms))
		arrivals_end_ms = end_ms;
}

static int64_t expire_places(int64_t now_ms)
{
	static int64_t last_ms;
	int64_t next_ms = last_ms + idle_ms() / 4, before_ms = now_ms - idle_ms();

	if (!places_count())
		return INT64_MAX;
	if (now_ms >= next_ms || (arrivals_end_ms && now_ms >= arrivals_end_ms)) {
		arrivals_end_ms = 0;
		places_each(expire_if_idle, &before_ms);
		last_ms = now_ms;
		next_ms = now_ms + idle_ms() / 4;
	}
	return arrivals_end_ms && arrivals_end_ms < next_ms ? arrivals_end_ms : next_ms;
}

int64_t datagrams_turn(int64_t now_ms)
{
	const int64_t channels_ms = channels_out_turn(now_ms), rivals_ms = rivals_turn(now_ms),
		      order_ms = udp_arrivals_turn(now_ms), places_ms = expire_places(now_ms);

	return MIN(MIN(rivals_ms, order_ms), MIN(channels_ms, places_ms));
}

static void note_if_remote(struct place *p, void *any)
{
	*(bool *)any |= p->is.place != END_HERE;
}

bool datagrams_any_remote(void)
{
	bool any = places_count() && !arrivals_end_ms;

	if (arrivals_end_ms)
		places_each(note_if_remote, &any);
	return any || udp_arrivals_any();
}

/* The held datagrams join the link's queue, which is routed again. */
static void release_if_on_node(struct place *p, void *node)
{
	if (p->is.place == END_ELSEWHERE && strcmp(p->is.node, node) == 0)
		udp_arrival_release(p);
}

static void forget_if_on_node(struct place *p, void *node)
{
	if (p->is.place == END_ELSEWHERE && strcmp(p->is.node, node) == 0)
		place_forget(p);
}

void datagrams_node_ended(const char *node)
{
	char name[STREAMS_NODE_MAX]; /* copy the name, because its entry may be freed */

	snprintf(name, sizeof(name), "%s", node);
	places_each(release_if_on_node, name);
	places_each(forget_if_on_node, name);
}
