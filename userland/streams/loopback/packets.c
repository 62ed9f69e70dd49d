// SPDX-License-Identifier: GPL-2.0
/* Routes loopback TCP packets between the local device, the links and the tunnels. */
#include "userland/streams/loopback/packets.h"

#include <linux/virtio_net.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "bpf/loopback/loopback_tag.h"
#include "userland/streams/loopback/link/redirect.h"
#include "userland/streams/loopback/udp/channel_in.h"
#include "userland/streams/loopback/udp/datagrams.h"
#include "userland/streams/loopback/link/away_apps.h"
#include "userland/streams/link.h"
#include "userland/streams/loopback/tcp/closed_peer.h"
#include "userland/streams/loopback/tcp/listener_moves.h"
#include "userland/streams/loopback/tcp/pending.h"
#include "userland/streams/loop.h"
#include "userland/streams/requests.h"
#include "userland/streams/loopback/tcp/tcp_call.h"
#include "userland/streams/loopback/link/tunnel.h"
#include "userland/streams/loopback/tcp/tunnel_calls.h"
#include "userland/streams/loopback/tcp/upkeep.h"
#include "userland/streams/protocol/datagram.h"
#include "userland/streams/protocol/fragments.h"

#define ROUND	    64	       /* packets per call, for fairness */
#define FAR	    (1U << 31) /* a distance between sequence numbers that exceeds every window */
#define HOPS_MAX    8	       /* limits forwarding between nodes with stale locations */
#define TAKEOVER_MS 2000 /* time for supervisors to re-register after the previous instance was killed */

/* ---- routing ---- */

static void deliver(const struct packet_frame *f, const struct packet *p)
{
	ssize_t n = closed_peer_withholds(p, f->origin) ? 0 : write(loopback_device(), f->data, f->len);

	(void)n; /* TCP retransmits a lost packet */
}

static void forward_packet(const struct end *to, const struct packet_frame *f, bool by_lo)
{
	struct packet_frame next = *f;

	if (!*to->node || strcmp(to->node, requests_node) == 0 || next.hops++ >= HOPS_MAX ||
	    strcmp(to->node, f->origin) == 0)
		return;
	if (by_lo)
		next.hops = 0;
	link_send(to->node, &next);
}

void packets_send(const struct packet *p, const char *node)
{
	char data[PACKET_SHORT];
	const struct packet_frame f = {.data = data, .len = packet_write(p, data)};

	if (!node)
		deliver(&f, p);
	else if (*node)
		link_send(node, &f);
}

/*
 * Send RST, as the kernel does for a closed socket. If p is a probe from upkeep.c, its ACK number is wrong
 * and the RST would be ignored. So also send a probe, whose reply has the right number. The reply to a
 * probe is not probed again, or two nodes that do not know the connection would never stop.
 */
static void refuse(const struct packet *p, const char *node)
{
	const struct packet reset = packet_reset(p), probe = packet_probe(&reset.pair, FAR);

	if (p->flags & TH_RST)
		return;
	packets_send(&reset, node);
	if (p->flags & TH_ACK && !p->ack && p->seq != FAR)
		packets_send(&probe, node);
}

/* Handle a packet whose connection is not, or no longer, split across nodes. */
static void route_unknown(const struct packet_frame *f, const struct packet *p, bool by_lo)
{
	if (by_lo)
		deliver(f, p);
	else
		refuse(p, f->origin);
}

/* Is this the SYN of a new connection? */
static bool is_syn(const struct packet *p)
{
	return (p->flags & (TH_SYN | TH_ACK)) == TH_SYN;
}

/*
 * A node without the socket also sends resets, the probes of refuse() and those that wake a deferred client. They can
 * arrive after the client has repeated its SYN and connected elsewhere.
 */
static bool locates_sender(const struct packet *p)
{
	return !is_syn(p) && !(p->flags & TH_RST) && (p->ack || (p->seq && p->seq != FAR));
}

/*
 * Learn the sender's node from a packet's origin, whichever node forwarded it. A sender that was presumed
 * gone had migrated before its last known node failed, and must receive the reply, even if that is a reset.
 */
static void learn_sender(struct split_conn *c, struct end *sender, const char *node)
{
	c->silent = 0;
	if ((sender->place != END_ELSEWHERE && sender->place != END_GONE) ||
	    strcmp(node, requests_node) == 0 || strcmp(node, sender->node) == 0)
		return;
	sender->place = END_ELSEWHERE;
	snprintf(sender->node, sizeof(sender->node), "%s", node);
	redirect_settle(c);
}

static void route(const struct packet_frame *f, bool by_lo)
{
	struct end *sender, *receiver;
	enum packet_way way;
	struct split_conn *c;
	struct packet p;

	if (packet_read(f->data, f->len, &p) < 0)
		return;
	c = split_find(&p.pair, &sender, &receiver);
	if (!c) { /* its report may be behind an unfinished one */
		tunnel_calls_pause();
		c = split_find(&p.pair, &sender, &receiver);
	}
	if (!c) {
		route_unknown(f, &p, by_lo);
		return;
	}
	if (!by_lo && locates_sender(&p))
		learn_sender(c, sender, f->origin);
	way = packet_way(sender->place, receiver->place, by_lo);
	if (c->pending && way != WAY_NOWHERE && way != WAY_WAITS && !pending_passes(c, &p))
		return;
	switch (way) {
	case WAY_NOWHERE:
		break;
	case WAY_HERE:
		sender->sent += p.size;
		deliver(f, &p);
		break;
	case WAY_THERE:
		sender->sent += p.size;
		forward_packet(receiver, f, by_lo);
		break;
	case WAY_WAITS:
		split_keep(c, f, by_lo);
		break;
	case WAY_REFUSED:
		/* a repeated SYN looks for the server again */
		if (!is_syn(&p) && !(by_lo && closed_peer_acknowledges(&p)))
			refuse(&p, by_lo ? nullptr : f->origin);
		break;
	}
}

/* A client on another node may be gone after a reboot. The SYN is then dropped until the probe has ended its connection. */
static void refuse_taken_ports(const struct packet *p, const char *node)
{
	struct end *caller, *called;
	struct split_conn *other = split_find(&p->pair, &caller, &called);

	if (!other || other->pending || caller->place != END_ELSEWHERE || called->place != END_HERE ||
	    upkeep_confirm(other))
		refuse(p, node);
}

/*
 * If another connection uses the ports, reset the SYN so that the client picks another port instead of
 * retrying for minutes. In case of doubt, drop the SYN, because its retransmission will be decided.
 */
static void receive_syn(const struct packet_frame *f, const struct packet *p)
{
	if (listener_moves_affect(&p->pair))
		listener_moves_defer(&p->pair, f->origin);
	else if (tcp_call_in(&p->pair, f->origin))
		route(f, false);
	else if (!tcp_call_is_ambiguous(&p->pair))
		refuse_taken_ports(p, f->origin);
}

/* The sender is on the frame's origin node or, if that field is empty, on the node that sent the frame. */
void packets_received(const char *node, const struct packet_frame *f)
{
	struct packet_frame is = *f;
	struct packet p;
	bool whole;

	loopback_rest(false); /* enable the tc program before a local socket can reply */
	if (!*is.origin)
		snprintf(is.origin, sizeof(is.origin), "%s", node);
	if (*is.home) {
		datagrams_received(&is);
		return;
	}
	tunnel_calls_catch_up();
	whole = packet_read(f->data, f->len, &p) == 0;
	if (whole && tunnel_is_probe(&p))
		tunnel_answered(node, &p);
	else if (whole && is_syn(&p))
		receive_syn(&is, &p);
	else
		route(&is, false);
}

/*
 * Handle a tunnel packet that the kernel did not deliver: a datagram, a tunnel probe, or a packet for an end that is
 * migrating or not here.
 */
static void take_from_tunnel(uint32_t interface, const struct packet_frame *f)
{
	const char *node = tunnel_from(interface);
	struct packet p;

	if (!node)
		return;
	if (packet_read(f->data, f->len, &p) < 0)
		channel_in_take(interface, f);
	else if (tunnel_is_probe(&p))
		tunnel_answer(node, &p);
	else
		packets_received(node, f);
}

/*
 * Extract and clear the ifindex of the tunnel that delivered the packet (lib/bpf/network/loopback.h). It is 0 for
 * a locally sent packet.
 */
static uint32_t take_interface(char *data)
{
	char *at = data + sizeof(struct virtio_net_hdr);
	uint32_t interface;

	memcpy(&interface, at, sizeof(interface));
	memset(at, 0, sizeof(interface));
	return interface;
}

/* A local client has the ports of an established connection. If that is its own, the SYN is obsolete. */
static void refuse_local_rival(const struct packet *p)
{
	struct end *caller, *called;

	if (split_find(&p->pair, &caller, &called) &&
	    (caller->place == END_ELSEWHERE || caller->place == END_GONE))
		refuse_taken_ports(p, nullptr);
}

/* Handle a segment that a local socket has sent. */
static void send_segment(const struct packet_frame *f)
{
	struct packet p;
	uint32_t tag;

	if (packet_read(f->data, f->len, &p) < 0)
		return;
	tunnel_calls_catch_up();
	memcpy(&tag, f->data + DATAGRAM_WORD, sizeof(tag));
	if (tag == LOOPBACK_TAG_DEFERRED)
		listener_moves_defer(&p.pair, nullptr);
	else if (tag == LOOPBACK_TAG_TAKEN)
		refuse_local_rival(&p);
	else if (!is_syn(&p) || tcp_call_out(&p.pair, tag))
		route(f, true);
}

void packets_read_device(void)
{
	static char data[PACKET_MAX];
	static struct fragments fragments;
	struct packet_frame f = {.data = data};
	uint32_t interface;
	ssize_t n;

	for (int i = 0; i < ROUND && (n = read(loopback_device(), data, sizeof(data))) > 0; i++) {
		f.len = fragments_join(&fragments, data, (size_t)n);
		if (!f.len)
			continue;
		interface = take_interface(data);
		if (interface)
			take_from_tunnel(interface, &f);
		else if (!datagrams_sent(data, f.len))
			send_segment(&f);
	}
}

/* ---- event loop ---- */

static int64_t outlives_ms = INT64_MAX;

static void read_device(void *of, uint32_t events)
{
	packets_read_device();
}

int packets_begin(void)
{
	static struct watch device = {.fd = -1, .ready = read_device};

	if (device.fd < 0) {
		outlives_ms = loopback_has_ended() ? loop_now() + TAKEOVER_MS : 0;
		device.fd = loopback_device();
	}
	loopback_rest(false);
	return device.fd < 0 ? device.fd : loop_watch(&device, EPOLLIN);
}

/* True if no local program has, or could open, a loopback connection to another node. */
static bool is_all_local(void)
{
	return !split_taken() && !datagrams_any_remote() && !away_apps_any() && !requests_away &&
	       !listener_moves_any() && outlives_ms == INT64_MAX;
}

int64_t packets_turn(int64_t now_ms)
{
	if (now_ms >= outlives_ms) {
		loopback_outlives();
		outlives_ms = INT64_MAX;
	}
	tunnel_calls_turn();
	loopback_rest(is_all_local());
	return outlives_ms;
}

void packets_changed(struct split_conn *c)
{
	split_release(c, route);
	split_settle(c);
}

static void refuse_call(const struct packet_frame *f, bool by_lo)
{
	struct packet p;

	if (by_lo && packet_read(f->data, f->len, &p) == 0)
		refuse(&p, nullptr);
}

void packets_refuse(struct split_conn *c)
{
	split_release(c, refuse_call);
	c->from = c->to = (struct end){0};
	split_settle(c);
}

bool packets_busy(void)
{
	return split_count() || places_count();
}
