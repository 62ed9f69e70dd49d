// SPDX-License-Identifier: GPL-2.0
/*
 * Acts as a client of a VIP for the node that asks. The frames have the data path's mark, so that this node does
 * not steer them.
 */
#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <ssi/dip_front.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/netd/datapath/datapath_int.h"
#include "reach.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/net/tcx.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/json/remedy.h"
#include "userland/netd/system/net/mac.h"
#include "userland/netd/system/vip/vips_frame.h"

#define WAIT_MS 200

struct test {
	struct test *next;
	struct peer_call *call;
	int index;
	uint64_t sent_ms;
	struct ipaddr from;
	uint8_t mac[6], other[6];
	bool resolved, has_other;
	uint64_t adverts; /* see adverts() */
};

struct reach_client {
	struct datapath *dp;
	struct beat tick;
	struct test *tests;
	struct client_socket {
		int fd, ifindex; /* `ifindex` is 0 while it is closed */
		struct ipaddr addr;
	} sockets[DATAPATH_VIPS];
};

static void refuse(struct peer_call *call, bool unsent)
{
	json_t *reply = error_new(KIND_FAILED, REMEDY_BY_CALLER, "this node cannot test the VIP now");

	json_object_update_new(reply, ENCODE(vip_reach_reply, .unsent = unsent));
	peer_call_send_reply(call, reply);
}

/* The data path drops the other nodes' neighbour advertisements before a socket sees them, but counts them. */
static uint64_t adverts(const struct datapath *dp)
{
	struct dip_stats stats;

	return dp->bpf && !dip_bpf_read_vip_stats(dp->bpf, DIP_STATS_NO_VIP, &stats)
		       ? stats.reason[DIP_IN][DIP_R_ND_OTHER]
		       : 0;
}

/* Passes the ARP replies that have arrived to all running tests of the VIP. */
static void read_replies(struct reach_client *c, int index)
{
	const struct client_socket *s = &c->sockets[index];
	uint8_t data[VIPS_FRAME_MAX];
	ssize_t n;

	while (s->ifindex && (n = recv(s->fd, data, sizeof(data), MSG_DONTWAIT)) >= 0) {
		const uint8_t *mac = vips_frame_owner(data, n, &s->addr);

		for (struct test *t = c->tests; t && mac; t = t->next) {
			if (t->index != index)
				continue;
			if (!memcmp(mac, t->mac, 6)) {
				t->resolved = true;
				continue;
			}
			t->has_other = true;
			memcpy(t->other, mac, 6);
		}
	}
}

static void finish(struct reach_client *c, struct test *t)
{
	char other[MAC_TEXT], ahead[TCX_NAME_SIZE];
	bool resolved = t->resolved;

	/* If this node's own data path may have missed the advertisement, the asking node is not at fault. */
	if (t->from.family == DIP_INET6)
		resolved = adverts(c->dp) != t->adverts ||
			   tcx_ahead(c->dp->vips[t->index].link.index, false, ahead);
	peer_call_send_reply(t->call,
			     ENCODE(vip_reach_reply, .from = ipaddr_text(&t->from), .resolved = resolved,
				    .other = t->has_other ? mac_text(t->other, other) : nullptr));
	free(t);
}

/* Closing a packet socket takes milliseconds, so it stays open as long as it fits the VIP. */
static void close_stale(struct client_socket *s, const struct vip *v)
{
	struct ipaddr addr = vip_ip_address(v);

	if (!s->ifindex || (v->exposed && v->link.index == s->ifindex && ipaddr_equal(&addr, &s->addr)))
		return;
	close(s->fd);
	s->ifindex = 0;
}

static void on_tick(void *arg)
{
	struct reach_client *c = arg;

	for (struct test **at = &c->tests, *t; (t = *at);) {
		if (uv_now(c->dp->netd->loop) - t->sent_ms < WAIT_MS) {
			at = &t->next;
			continue;
		}
		read_replies(c, t->index);
		*at = t->next;
		finish(c, t);
	}
	for (int i = 0; i < DATAPATH_VIPS; i++)
		close_stale(&c->sockets[i], &c->dp->vips[i]);
}

static int socket_for(struct reach_client *c, const struct vip *v)
{
	struct client_socket *s = &c->sockets[v->value.index];

	close_stale(s, v);
	if (s->ifindex)
		return s->fd;
	s->addr = vip_ip_address(v);
	s->fd = vips_frame_reply_socket(&s->addr, v->link.index);
	s->ifindex = s->fd < 0 ? 0 : v->link.index;
	return s->fd;
}

/* With a director, the probe takes the way of a forwarded packet. */
static int send_frames(struct reach_client *c, const struct vip *v, uint32_t node, const uint8_t mac[6],
		       bool resolve, const struct ipaddr *control)
{
	const struct dip_conf *conf = dip_bpf_get_tables(c->dp->bpf)->conf;
	struct ipaddr addr = vip_ip_address(v);
	int fd = socket_for(c, v), err;
	struct vips_frame frame;
	struct dip_hop hop;

	if (fd < 0 || !dip_hop(conf, v->slot, node, &hop))
		return -ENETUNREACH;
	frame = vips_frame_reach(&v->own, &addr, hop.tunnel ? hop.from.mac : v->link.mac, mac);
	if (hop.tunnel)
		return vips_frame_send(fd, &frame, (int)hop.tunnel, 0);
	err = vips_frame_send(fd, &frame, v->link.index, conf->mark);
	if (!err && resolve) {
		frame = vips_frame_resolve(&v->own, &addr, v->link.mac);
		err = vips_frame_send(fd, &frame, v->link.index, conf->mark);
	}
	if (!err && control->family == addr.family) {
		frame = vips_frame_reach(&v->own, control, v->link.mac, hop.to.mac);
		err = vips_frame_send(fd, &frame, v->link.index, conf->mark);
	}
	return err;
}

static void on_request(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct datapath *dp = ((struct netd *)arg)->datapath;
	struct reach_client *c = dp ? dp->reach_client : nullptr;
	const struct vip_reach_request asked = DECODE(vip_reach_request, request);
	const struct vip *v = c && dp->bpf ? vips_find_by_index(dp, asked.index) : nullptr;
	struct test t = {.call = call, .index = asked.index};
	struct ipaddr control = {};

	if (!v || !v->exposed || !v->link.running || v->value.since_ms != asked.since_ms ||
	    !mac_parse(asked.mac, t.mac) || (asked.control && !ipaddr_parse(asked.control, &control))) {
		refuse(call, false);
		return;
	}
	if (asked.doubt)
		reach_note_doubt(dp, v);
	read_replies(c, t.index);
	t.adverts = v->key.family == DIP_INET6 ? adverts(dp) : 0;
	if (send_frames(c, v, from, t.mac, asked.resolve, &control)) {
		refuse(call, true);
		return;
	}
	t.from = v->own;
	t.sent_ms = uv_now(dp->netd->loop);
	t.next = c->tests;
	c->tests = must(malloc(sizeof(t)));
	*c->tests = t;
}

int reachability_peer_test_handler_start(struct datapath *dp)
{
	struct reach_client *c = must(calloc(1, sizeof(*c)));

	c->dp = dp;
	c->tick = (struct beat){.every_ms = WAIT_MS, .due = on_tick, .arg = c};
	beat_start(&c->tick);
	dp->reach_client = c;
	return peer_register_call_handler(dp->netd->peers, REACH_REQUEST, on_request, dp->netd);
}

void reachability_peer_test_handler_stop(struct datapath *dp)
{
	struct reach_client *c = dp->reach_client;

	if (!c)
		return;
	beat_stop(&c->tick);
	for (struct test *t; (t = c->tests); free(t)) {
		c->tests = t->next;
		refuse(t->call, false);
	}
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (c->sockets[i].ifindex)
			close(c->sockets[i].fd);
	free(c);
	dp->reach_client = nullptr;
}
