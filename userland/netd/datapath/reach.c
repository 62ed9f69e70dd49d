// SPDX-License-Identifier: GPL-2.0
/*
 * Only a test that the other node reports as done counts, so a slow or stopped node never causes an
 * alarm. The count starts again whenever the VIP's mode, director or interface changes.
 *
 * After a missed probe, this node watches its interface, and the other node sends two more frames: a probe
 * to this node's own address, and a resolution request. Which of the three arrive shows the cause. If only
 * the request does, the network filters the probe's IP protocol, which says nothing about clients.
 */
#include "reach.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include <ssi/dip_reasons.h>

#include "datapath_int.h"
#include "userland/lib/kernel/net/tcx.h"
#include "userland/lib/util/json_fields.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/director/front_hooks.h"
#include "userland/netd/host/mac.h"
#include "userland/netd/host/vips_frame.h"

#define TICK_MS	    500
#define EVERY_MS    5000
#define AGAIN_MS    1000 /* after a failed test */
#define ASK_MS	    3000
#define FILTERED_MS 300000 /* how long missed probes are ignored on a network that filters them */
#define FAILURES    5	   /* consecutive failed tests that make a fault */
#define RESOLVERS   3	   /* all nodes answer for the shared MAC, so only the first few test that */

/* What a series of tests depends on. It has no padding, so that memcmp() can compare it. */
struct setup {
	uint64_t since_ms;
	uint32_t flags, director;
	int ifindex;
	enum vip_hooks hooks;
	uint8_t mac[6];
	uint16_t mode;
};

/* The tests of one VIP. */
struct series {
	struct reach *reach;
	struct setup setup; /* all zero while the VIP cannot be tested */
	uint64_t due_ms, filtered_until_ms;
	unsigned int turn, failures;
	int tap; /* socket that watches the interface, or -1 */
	struct vip_reachability_fault fault;
	struct {
		uint32_t node; /* 0 if no test is running */
		struct link_entry link;
		bool resolves, void_result;
		uint64_t probes;
	} test;
};

struct reach {
	struct datapath *dp; /* NULL after reachability_tests_stop() */
	struct beat tick;
	int refs; /* held by the data path and by each running test */
	struct series series[DATAPATH_VIPS];
};

static const struct vip *vip_of(const struct series *s)
{
	return &s->reach->dp->vips[s - s->reach->series];
}

/* A dip module of an earlier release counts a probe as any other unknown protocol. */
static uint64_t count_probes(const struct datapath *dp, const struct vip *v)
{
	struct dip_stats stats;
	const __u64 *in = stats.reason[DIP_IN];

	dip_bpf_read_vip_stats(dp->bpf, v->slot, &stats);
	return in[DIP_R_PROBE] + in[DIP_R_PROTO_HOME] + in[DIP_R_PROTO_NOT_HOME] + in[DIP_R_FORWARD_AGAIN] +
	       in[DIP_R_LEASE_EXPIRED];
}

static struct setup setup_of(const struct datapath *dp, const struct vip *v)
{
	struct setup s = {};

	if (!dp->synced || !dp->bpf || !v->exposed || !v->link.carrier || dp->lease_ns <= uv_hrtime() ||
	    dp->xdp_turn.step == TURN_LINK || director_selection_is_pending(dp, v))
		return s;
	s = (struct setup){v->value.since_ms,		v->flags,
			   front_entry_get(dp, v).node, v->link.index,
			   .mode = v->value.mode,	.hooks = v->hooks};
	memcpy(s.mac, v->link.mac, sizeof(s.mac));
	return s;
}

/* ---- evaluating a test ---- */

__attribute__((format(printf, 2, 3))) static struct vip_reachability_fault fault(enum reach_cause cause,
										 const char *fmt, ...)
{
	struct vip_reachability_fault f = {.cause = cause};
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(f.text, sizeof(f.text), fmt, ap);
	va_end(ap);
	return f;
}

static bool is_tunnelled(const struct series *s)
{
	return vip_of(s)->far || s->test.link.far || vip_of(s)->value.mode == VIP_TUNNEL;
}

static const uint8_t *mac_for_clients(const struct vip *v)
{
	return v->flags & DIP_VIP_FRONT ? v->link.mac : v->value.mac;
}

static struct vip_reachability_fault explain_missed_probe(struct series *s, const char *from)
{
	const struct vip *v = vip_of(s);
	struct ipaddr addr = vip_ip_address(v);
	bool watched = s->tap >= 0;
	unsigned int seen = watched ? vips_frame_tap_read(s->tap, &addr, s->test.link.mac) : 0;
	char name[TCX_NAME_SIZE], mac[MAC_TEXT];

	if (seen & TAP_PROBE && tcx_ahead(v->link.index, false, name))
		return fault(REACH_TC_ORDER,
			     "the BPF program %s takes the packets on %s before the data path", name,
			     v->link.name);
	if (seen & TAP_PROBE)
		return fault(REACH_NOT_STEERED, "packets arrive on %s, but the data path does not see them",
			     v->link.name);
	if (is_tunnelled(s))
		return fault(REACH_TUNNEL, "packets from %s do not arrive through the tunnel", from);
	if (seen & TAP_CONTROL)
		return fault(REACH_SWITCH, "the network does not deliver packets for it with the MAC %s",
			     mac_text(mac_for_clients(v), mac));
	if (seen & TAP_RESOLVE || (watched && director_takeover_hooks_exist())) {
		s->filtered_until_ms = uv_now(s->reach->dp->netd->loop) + FILTERED_MS;
		return (struct vip_reachability_fault){};
	}
	return fault(REACH_SEGMENT, "no frame from %s arrives on %s", from, v->link.name);
}

/* With a director, a reply from elsewhere alone is that of a proxy, as in virtual networks. */
static struct vip_reachability_fault check_resolution(const struct vip *v, bool resolved, const char *other,
						      const char *from)
{
	int ignore;

	if (other && (resolved || !(v->flags & DIP_VIP_FRONT)))
		return fault(REACH_CONFLICT, "%.17s %sanswers ARP for it", other, resolved ? "also " : "");
	if (resolved || other)
		return (struct vip_reachability_fault){};
	ignore = vips_host_read_arp_ignore_sysctl(v);
	if (ignore > 2)
		return fault(REACH_RESOLUTION, "ARP requests get no answer, because arp_ignore is %d",
			     ignore);
	return fault(REACH_RESOLUTION, "%s from %s get no answer",
		     v->key.family == DIP_INET ? "ARP requests" : "neighbour solicitations", from);
}

static struct vip_reachability_fault evaluate(struct series *s, const struct ipaddr *client, json_t *answer)
{
	struct datapath *dp = s->reach->dp;
	const char *from = datapath_node_name(dp, s->test.node);
	const struct vip *v = vip_of(s);
	struct ipaddr addr = vip_ip_address(v);

	if (count_probes(dp, v) == s->test.probes && uv_now(dp->netd->loop) >= s->filtered_until_ms)
		return explain_missed_probe(s, from);
	if (!is_tunnelled(s) && !rtnl_route_is_local(dp->rtnl, client, &addr, v->link.index))
		return fault(REACH_ROUTING, "the kernel's routing does not accept its packets on %s",
			     v->link.name);
	if (!s->test.resolves)
		return (struct vip_reachability_fault){};
	return check_resolution(v, field_true(answer, "resolved"), field_string(answer, "other"), from);
}

static void watch_interface(struct series *s, bool on)
{
	if (on && s->tap < 0)
		s->tap = vips_frame_tap(s->setup.ifindex);
	if (on || s->tap < 0)
		return;
	close(s->tap);
	s->tap = -1;
}

/* The text names the node that tested, so it is kept while the cause stays the same. */
static void record(struct series *s, struct vip_reachability_fault found)
{
	struct ipaddr addr = vip_ip_address(vip_of(s));

	s->failures = found.cause ? s->failures + 1 : 0;
	watch_interface(s, found.cause && found.cause < REACH_ROUTING);
	if (found.cause == s->fault.cause || (found.cause && s->failures < FAILURES))
		return;
	if (found.cause)
		log_err("clients cannot reach %s on this node: %s", ipaddr_text(&addr), found.text);
	else if (vip_of(s)->used)
		log_notice("the test of %s no longer fails", ipaddr_text(&addr));
	s->fault = found;
	director_schedule_selection(s->reach->dp);
}

static void check_setup(struct series *s)
{
	struct setup is = setup_of(s->reach->dp, vip_of(s));

	if (!memcmp(&is, &s->setup, sizeof(is)))
		return;
	record(s, (struct vip_reachability_fault){});
	s->setup = is;
	s->test.void_result = true;
	s->filtered_until_ms = 0;
	s->due_ms = uv_now(s->reach->dp->netd->loop) + AGAIN_MS;
}

static void on_answer(void *arg, int status, json_t *answer)
{
	const char *from = field_string(answer, "from");
	struct series *s = arg;
	struct reach *r = s->reach;
	struct ipaddr client;

	r->refs--;
	if (!r->dp) {
		if (!r->refs)
			free(r);
		return;
	}
	check_setup(s);
	if (!s->test.void_result && from && ipaddr_parse(from, &client))
		record(s, evaluate(s, &client, answer));
	if (!s->test.void_result)
		s->due_ms = uv_now(r->dp->netd->loop) + (s->failures ? AGAIN_MS : EVERY_MS);
	s->test.node = 0;
}

/* ---- starting a test ---- */

/* Lists the other nodes that can act as a client. *before is the number of those that precede this node. */
static size_t list_clients(const struct datapath *dp, const struct vip *v, uint32_t nodes[NODES_MAX],
			   size_t *before)
{
	const struct kddm_object *obj;
	struct link_entry link;
	size_t n = 0;

	*before = 0;
	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (info->number == datapath_own_node_number(dp) || !node_is_in_datapath(info) ||
		    info->flags & NODE_AWAY || !link_entry_get(dp, v, info->number, &link))
			continue;
		nodes[n++] = info->number;
		*before += info->number < datapath_own_node_number(dp);
	}
	return n;
}

/* Takeover hooks mean that the network does not find the director by address resolution. */
static bool must_resolve(const struct series *s, size_t before)
{
	if (is_tunnelled(s))
		return false;
	if (!(s->setup.flags & DIP_VIP_FRONT))
		return before < RESOLVERS;
	return s->setup.director == datapath_own_node_number(s->reach->dp) &&
	       !director_takeover_hooks_exist();
}

/* The other nodes take turns, so that a fault of one of them does not fail consecutive tests. */
static void begin_test(struct series *s)
{
	struct datapath *dp = s->reach->dp;
	const struct vip *v = vip_of(s);
	struct ipaddr addr = vip_ip_address(v);
	uint32_t nodes[NODES_MAX];
	size_t before, n = list_clients(dp, v, nodes, &before);
	char mac[MAC_TEXT];
	json_t *request;

	if (!n) {
		record(s, (struct vip_reachability_fault){});
		s->due_ms = uv_now(dp->netd->loop) + EVERY_MS;
		return;
	}
	s->test.node = nodes[(before + s->turn++) % n];
	link_entry_get(dp, v, s->test.node, &s->test.link);
	s->test.resolves = must_resolve(s, before);
	s->test.void_result = false;
	s->test.probes = count_probes(dp, v);
	if (s->tap >= 0) /* discard earlier frames */
		vips_frame_tap_read(s->tap, &addr, s->test.link.mac);
	request = json_pack("{si,sI,ss,sb,ss*}", "index", v->value.index, "since",
			    (json_int_t)v->value.since_ms, "mac", mac_text(mac_for_clients(v), mac),
			    "resolve", s->test.resolves || s->tap >= 0, "control",
			    s->tap >= 0 ? ipaddr_text(&v->own) : NULL);
	s->reach->refs++;
	peer_call(dp->netd->peers, s->test.node, REACH_REQUEST, request, ASK_MS, on_answer, s);
	json_decref(request);
}

static void on_tick(void *arg)
{
	struct reach *r = arg;

	for (struct series *s = r->series; s < r->series + DATAPATH_VIPS; s++) {
		check_setup(s);
		if (s->setup.ifindex && !s->test.node && uv_now(r->dp->netd->loop) >= s->due_ms)
			begin_test(s);
	}
}

struct vip_reachability_fault reachability_get_local_vip_fault(const struct datapath *dp, const struct vip *v)
{
	if (v->link_lost)
		return (struct vip_reachability_fault){REACH_LINK, "the interface has no link"};
	return dp->reach ? dp->reach->series[v->value.index].fault : (struct vip_reachability_fault){};
}

int reachability_tests_start(struct datapath *dp)
{
	struct reach *r = calloc(1, sizeof(*r));

	if (!r)
		return -ENOMEM;
	*r = (struct reach){.dp = dp, .refs = 1, .tick = {.every_ms = TICK_MS, .due = on_tick, .arg = r}};
	for (int i = 0; i < DATAPATH_VIPS; i++)
		r->series[i] = (struct series){.reach = r, .tap = -1};
	beat_start(&r->tick);
	dp->reach = r;
	return reachability_peer_test_handler_start(dp);
}

void reachability_tests_stop(struct datapath *dp)
{
	struct reach *r = dp->reach;

	reachability_peer_test_handler_stop(dp);
	if (!r)
		return;
	beat_stop(&r->tick);
	for (int i = 0; i < DATAPATH_VIPS; i++)
		watch_interface(&r->series[i], false);
	dp->reach = NULL;
	r->dp = NULL;
	if (!--r->refs)
		free(r);
}
