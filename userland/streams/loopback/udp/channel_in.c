// SPDX-License-Identifier: GPL-2.0
/* See channel_in.h. */
#include "userland/streams/loopback/udp/channel_in.h"

#include <arpa/inet.h>
#include <string.h>

#include "userland/streams/loop.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/loopback/link/tunnel.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/requests.h"

constexpr int64_t REFRESH_MS = 1000;	 /* the entries of senders must see a datagram before they expire */
constexpr int64_t ABANDONED_MS = 600000; /* the sending node has presumably failed */
constexpr uint16_t NUMBERS_APART =
	1 << 14; /* a late datagram of a slot's previous channel counts as delivered */

struct inbound {
	char node[STREAMS_NODE_MAX], home[STREAMS_NODE_MAX];
	struct loopback_end at;
	uint32_t id;
	int64_t free_ms; /* when the slot may be reused; until then, and until it is, copies are accepted */
};

static struct inbound channels[LOOPBACK_CHANNELS];
static size_t slots_used;

static uint16_t slot_of(const struct inbound *c)
{
	return (uint16_t)(c - channels);
}

static struct loopback_inbound *shared(const struct inbound *c)
{
	return &loopback_channels()->in[slot_of(c)];
}

static void set_interface(const struct inbound *c, uint32_t interface)
{
	__atomic_store_n(&shared(c)->interface, interface, __ATOMIC_SEQ_CST);
}

static void tell(const struct inbound *c, enum channel_message_kind kind)
{
	const uint16_t next = (uint16_t)__atomic_load_n(&shared(c)->state, __ATOMIC_SEQ_CST);

	datagrams_send_message(c->node, c->home,
			       &(struct channel_message){kind, c->at, c->id, slot_of(c), next});
}

static void stop(const struct inbound *c)
{
	if (!shared(c)->interface)
		return;
	set_interface(c, 0);
	tell(c, CHANNEL_STOP);
}

void channels_in_stop(const struct place *to)
{
	for (const struct inbound *c = channels; c < channels + slots_used; c++)
		if (!memcmp(&c->at, &to->at, sizeof(c->at)) && !strcmp(c->home, to->home))
			stop(c);
}

/* ---- senders ---- */

void channel_in_forget_sender(struct place *from)
{
	if (from->use.interface)
		loopback_sender_expect(&(struct loopback_socket){from->at, from->use.home}, 0);
	from->use.interface = 0;
}

void channel_in_check_sender(struct place *from)
{
	if (from->use.interface &&
	    (from->is.place != END_ELSEWHERE || tunnel_interface(from->is.node) != from->use.interface))
		channel_in_forget_sender(from);
}

static void expect_sender(const struct inbound *c, const struct loopback_end *at)
{
	const struct loopback_inbound *is = shared(c);
	struct place *from = place_find(c->home, at);

	if (!from || from->is.place != END_ELSEWHERE || strcmp(from->is.node, c->node) || !is->interface ||
	    from->use.interface ||
	    loopback_sender_expect(&(struct loopback_socket){*at, is->home}, is->interface) < 0)
		return;
	from->use.interface = is->interface;
	from->use.home = is->home;
}

static void forget_sender(struct place *p, void *arg)
{
	channel_in_forget_sender(p);
}

static void refresh_senders(void)
{
	static int64_t next_ms;

	if (loop_now() < next_ms)
		return;
	next_ms = loop_now() + REFRESH_MS;
	places_each(forget_sender, nullptr);
}

/* ---- datagrams ---- */

/* Route a datagram unless it is a duplicate. Nothing can fill a gap before a copy, because the copies come last. */
static void take_datagram(const struct inbound *c, struct packet_frame f, uint16_t number, bool is_copy)
{
	uint16_t next =
		(uint16_t)__atomic_fetch_or(&shared(c)->state, LOOPBACK_CHANNEL_BUSY, __ATOMIC_SEQ_CST);
	const bool has_gap = channel_is_before(next, number);
	struct datagram d;

	f.hops = 1; /* as over the link; udp_arrival_holds() recognizes a forwarded datagram by that */
	memcpy(f.origin, c->node, sizeof(f.origin));
	memcpy(f.home, c->home, sizeof(f.home));
	if (has_gap && !is_copy) {
		stop(c);
	} else if ((has_gap || number == next) && datagram_read(f.data, f.len, &d) == 0) {
		datagrams_received(&f);
		if (!is_copy)
			expect_sender(c, &d.pair.from);
		next = (uint16_t)(number + 1);
	}
	__atomic_store_n(&shared(c)->state, next, __ATOMIC_SEQ_CST);
}

void channel_in_take(uint32_t interface, const struct packet_frame *f)
{
	struct loopback_label label;
	const struct inbound *c;

	memcpy(&label, f->data + DATAGRAM_WORD, sizeof(label));
	c = &channels[ntohs(label.slot) % LOOPBACK_CHANNELS];
	if (shared(c)->interface == interface)
		take_datagram(c, *f, ntohs(label.number), false);
}

/* ---- messages ---- */

/* Return the slot that has been free for the longest time, or NULL. */
static struct inbound *free_slot(void)
{
	struct inbound *oldest = channels;

	for (struct inbound *c = channels; c < channels + LOOPBACK_CHANNELS; c++)
		oldest = c->free_ms < oldest->free_ms ? c : oldest;
	return oldest->free_ms <= loop_now() ? oldest : nullptr;
}

static void grant(const struct packet_frame *f, const struct channel_message *m)
{
	const uint32_t interface = tunnel_interface(f->origin), home = away_app_number(f->home);
	struct inbound *c = free_slot();
	struct loopback_inbound *is;

	if (!c || !interface || place_find(f->home, &m->at) || (!home && strcmp(f->home, requests_node))) {
		datagrams_send_message(f->origin, f->home,
				       &(struct channel_message){CHANNEL_STOP, m->at, m->id});
		return;
	}
	*c = (struct inbound){.at = m->at, .id = m->id, .free_ms = loop_now() + ABANDONED_MS};
	memcpy(c->node, f->origin, sizeof(c->node));
	memcpy(c->home, f->home, sizeof(c->home));
	slots_used += slot_of(c) == slots_used;
	is = shared(c);
	*is = (struct loopback_inbound){(uint16_t)(is->state + NUMBERS_APART), 0, m->at.port, (uint16_t)home};
	set_interface(c, interface);
	tell(c, CHANNEL_GRANT);
}

void channel_in_received(const struct packet_frame *f, const struct channel_message *m)
{
	struct inbound *c = &channels[m->slot];

	if (m->kind == CHANNEL_OPEN) {
		grant(f, m);
	} else if (c->id != m->id || strcmp(c->node, f->origin)) { /* ssi-streams has restarted */
		if (m->kind == CHANNEL_ASK)
			datagrams_send_message(f->origin, f->home,
					       &(struct channel_message){CHANNEL_STOP, m->at, m->id});
	} else if (m->kind == CHANNEL_ASK) {
		c->free_ms = loop_now() + ABANDONED_MS;
		refresh_senders();
		tell(c, CHANNEL_ACK);
	} else if (m->kind == CHANNEL_COPY) {
		take_datagram(c, (struct packet_frame){.data = m->copy, .len = m->copy_len}, m->number, true);
	} else {
		set_interface(c, 0);
		c->free_ms = loop_now();
	}
}
