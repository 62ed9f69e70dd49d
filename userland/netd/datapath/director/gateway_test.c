// SPDX-License-Identifier: GPL-2.0
/*
 * A layer 3 switch may flood between the nodes, and yet send what it routes to only one port. Other routers
 * reject the shared MAC. Each node therefore sends probes to the VIP through each of its gateways, and
 * observes whether they come back (gateway_rules.h). A node that misses them gives the VIP a director.
 *
 * That result is final until the operator changes the mode. A gateway knows only one MAC for the VIP, so
 * another test would have to withdraw the director and lock the clients out again.
 */
#include "gateway_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "gateway_rules.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/system/vip/gateway_probe.h"
#include "userland/netd/system/net/gateways.h"

#define TRIAL_MS     200
#define PAUSE_MS     3000 /* between the trials while no gateway is in doubt */
#define PER_NODE_MS  1000 /* a longer pause limits the probes of a large cluster */
#define PER_ROUTE_MS 10	  /* a large routing table is read less often */
/* Failed trials until a VIP without a result gets a director. */
#define FAILURES_FIRST 4
/* The same later. This outlasts the test between the nodes, whose result is not final. */
#define FAILURES_LATER 25

/* The test of one VIP. */
struct series {
	enum { SERIES_OFF, SERIES_PAUSES, SERIES_LISTENS } state;
	int fd; /* SERIES_LISTENS: the packet socket */
	int ifindex;
	uint64_t since_ms;	   /* vip_record.since_ms, which identifies this instance of the VIP */
	uint64_t next_ms, list_ms; /* times of the next trial and of the next reading of the routes */
	unsigned int trials;	   /* since the pause */
	bool unresolved;	   /* the MAC of a gateway was unknown in this trial */
	struct gateway_prober prober;
	struct gateways gateways;
	struct gateway_record records[GATEWAYS_MAX];
};

struct gateway_test {
	struct datapath *dp;
	struct beat tick;
	struct series series[DATAPATH_VIPS];
};

static struct kddm_set *nodes_of(const struct datapath *dp)
{
	return kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID);
}

/* A write that loses against another node's is not repeated, since that node has written the same. */
static void write_way(struct datapath *dp, const struct vip *v, const struct way_entry *way)
{
	struct kddm_batch *b = kddm_batch_new(dp->netd->kddm, true);

	if (b && way_entry_put(dp, b, v, way) > 0)
		kddm_batch_submit(b, nullptr, nullptr);
	else if (b)
		kddm_batch_free(b);
}

static void request_director(struct datapath *dp, const struct vip *v, const struct ipaddr *gateway)
{
	struct way_entry way = {.way = WAY_DIRECTOR};
	struct ipaddr addr = vip_ip_address(v);

	snprintf(way.why, sizeof(way.why),
		 "the gateway %.46s does not deliver packets for the shared MAC to %.64s",
		 ipaddr_text(gateway), datapath_node_name(dp, datapath_own_node_number(dp)));
	log_notice("%s switches to director mode: %s", ipaddr_text(&addr), way.why);
	write_way(dp, v, &way);
}

/* ---- one trial ---- */

static void list_gateways(struct datapath *dp, struct series *s, const struct vip *v)
{
	struct gateway_record records[GATEWAYS_MAX] = {};
	uint64_t now = uv_now(dp->netd->loop);
	struct gateways found;

	if (now < s->list_ms || gateways_list(dp->rtnl, v->link.index, v->key.family, &found))
		return;
	for (size_t i = 0; i < found.n; i++)
		for (size_t was = 0; was < s->gateways.n; was++)
			if (ipaddr_equal(&found.addr[i], &s->gateways.addr[was]))
				records[i] = s->records[was];
	memcpy(s->records, records, sizeof(records));
	s->gateways = found;
	s->list_ms = now + found.routes * PER_ROUTE_MS;
}

/* A node that routes, for example for its containers, consumes the probes instead of forwarding them. */
static bool is_cluster_mac(const struct datapath *dp, const struct vip *v, const uint8_t mac[6])
{
	const struct kddm_object *obj;
	struct link_entry link;

	kddm_for_each(nodes_of(dp), obj)
	{
		const struct node_info *info = obj->value;

		if (link_entry_get(dp, v, info->number, &link) && !memcmp(link.mac, mac, 6))
			return true;
	}
	return !memcmp(v->value.mac, mac, 6);
}

static void send_trial(struct datapath *dp, struct series *s, const struct vip *v)
{
	s->trials++;
	s->unresolved = false;
	for (size_t i = 0; i < s->gateways.n; i++) {
		const struct ipaddr *gateway = &s->gateways.addr[i];
		unsigned int due = gateway_probes_due(&s->records[i]);
		uint8_t mac[6];

		/* XDP drops an echo reply to the VIP on all nodes but one, before the socket sees it. */
		if (gateway->family != v->key.family || strcmp(v->xdp, "none"))
			due &= ~(PROBE_ECHO | PROBE_ECHO_CONTROL);
		if (!gateways_get_mac(dp->rtnl, s->ifindex, gateway, mac)) {
			s->unresolved = true;
			continue;
		}
		if (is_cluster_mac(dp, v, mac))
			continue;
		/* A probe precedes its control, so that a rate limit does not count against the gateway. */
		for (unsigned int kind = PROBE_ROUTED; kind <= PROBE_ECHO_CONTROL; kind <<= 1) {
			struct vips_frame frame;

			if (!(due & kind))
				continue;
			frame = gateway_probe_frame(&s->prober, kind, gateway, mac, i);
			vips_frame_send(s->fd, &frame, s->ifindex, dip_bpf_get_tables(dp->bpf)->conf->mark);
		}
	}
}

/* Returns true if another trial must follow at once. */
static bool evaluate_trial(struct datapath *dp, struct series *s, const struct vip *v)
{
	unsigned int limit = way_entry_get(dp, v).way ? FAILURES_LATER : FAILURES_FIRST;
	unsigned int arrived[UINT8_MAX + 1] = {};
	bool again = s->unresolved && s->trials == 1;
	uint8_t data[VIPS_FRAME_MAX];
	ssize_t n;

	while ((n = recv(s->fd, data, sizeof(data), MSG_DONTWAIT)) >= 0) {
		uint8_t number = 0;
		unsigned int kind = gateway_probe_parse(&s->prober, data, n, &number);

		arrived[number] |= kind;
	}
	for (size_t i = 0; i < s->gateways.n; i++) {
		if (!gateway_record_trial(&s->records[i], arrived[i]))
			continue;
		if (s->records[i].failures >= limit) {
			request_director(dp, v, &s->gateways.addr[i]);
			return false;
		}
		again = true;
	}
	return again;
}

/* ---- a series of trials ---- */

static void on_socket_closed(uv_fs_t *request)
{
	uv_fs_req_cleanup(request);
	free(request);
}

/* The socket exists only during the trials. A worker closes it, because that waits for an RCU grace period. */
static void pause_series(struct datapath *dp, struct series *s)
{
	const struct kddm_object *obj;
	uint64_t pause = 0;

	if (s->state == SERIES_LISTENS) {
		uv_fs_t *request = malloc(sizeof(*request));

		if (!request || uv_fs_close(dp->netd->loop, request, s->fd, on_socket_closed)) {
			close(s->fd);
			free(request);
		}
	}
	kddm_for_each(nodes_of(dp), obj) pause += PER_NODE_MS;
	if (pause < PAUSE_MS)
		pause = PAUSE_MS;
	s->state = SERIES_PAUSES;
	/* The clock counts from each node's boot, which spreads the nodes' trials over the pause. */
	s->next_ms = (uv_now(dp->netd->loop) / pause + 1) * pause;
}

/* Without a lease, this node does not answer the gateway's ARP requests, and XDP drops the probes. */
static bool can_test(const struct datapath *dp, const struct vip *v)
{
	return dp->bpf && v->exposed && dp->lease_ns > uv_hrtime();
}

static void begin_trials(struct datapath *dp, struct series *s, const struct vip *v)
{
	list_gateways(dp, s, v);
	s->prober = (struct gateway_prober){.vip = vip_ip_address(v), .own = v->own, .nonce = arc4random()};
	memcpy(s->prober.mac, v->link.mac, sizeof(s->prober.mac));
	s->fd = s->gateways.n ? gateway_probe_open(&s->prober, s->ifindex) : -1;
	if (s->fd < 0) {
		pause_series(dp, s);
		return;
	}
	s->state = SERIES_LISTENS;
	s->trials = 0;
	s->next_ms = uv_now(dp->netd->loop) + TRIAL_MS / 2;
	send_trial(dp, s, v);
}

static void advance(struct datapath *dp, struct series *s, const struct vip *v)
{
	if (s->state == SERIES_OFF || uv_now(dp->netd->loop) < s->next_ms)
		return;
	if (s->state == SERIES_PAUSES) {
		if (can_test(dp, v))
			begin_trials(dp, s, v);
	} else if (can_test(dp, v) && evaluate_trial(dp, s, v)) {
		send_trial(dp, s, v);
	} else {
		pause_series(dp, s);
	}
}

static void on_tick(void *arg)
{
	struct gateway_test *t = arg;

	for (int i = 0; i < DATAPATH_VIPS; i++)
		advance(t->dp, &t->series[i], &t->dp->vips[i]);
}

void gateway_test_update(struct gateway_test *t, int index, bool wanted)
{
	const struct vip *v = &t->dp->vips[index];
	struct series *s = &t->series[index];

	if (t->dp->synced && v->used && v->value.mode != VIP_AUTO) {
		struct way_entry way = way_entry_get(t->dp, v);

		if (gateway_test_has_failed(&way))
			write_way(t->dp, v, nullptr);
	}
	if (s->state != SERIES_OFF &&
	    (!wanted || s->ifindex != v->link.index || s->since_ms != v->value.since_ms)) {
		pause_series(t->dp, s);
		*s = (struct series){};
	}
	if (s->state != SERIES_OFF || !wanted)
		return;
	*s = (struct series){.state = SERIES_PAUSES, .ifindex = v->link.index, .since_ms = v->value.since_ms};
	advance(t->dp, s, v);
}

bool gateway_test_has_gateways(const struct gateway_test *t, int index)
{
	return t->series[index].gateways.n;
}

struct gateway_test *gateway_test_new(struct datapath *dp)
{
	struct gateway_test *t = calloc(1, sizeof(*t));

	if (!t)
		return nullptr;
	t->dp = dp;
	t->tick = (struct beat){.every_ms = TRIAL_MS, .due = on_tick, .arg = t};
	beat_start(&t->tick);
	return t;
}

void gateway_test_free(struct gateway_test *t)
{
	beat_stop(&t->tick);
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (t->series[i].state == SERIES_LISTENS)
			close(t->series[i].fd);
	free(t);
}
