// SPDX-License-Identifier: GPL-2.0
/*
 * The `stats` command: packet counters per VIP and verdict reason, each with an explanation, and traffic
 * counters per port.
 */
#include "stats.h"

#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include <ssi/dip_reasons.h>

#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/system/bpf/dip_bpf.h"
#include "userland/netd/system/bpf/dip_names.h"
#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/tables/records/port_ring.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/messages/report.h"

#define STATS_MS 5000

static const char *vip_text(const struct vip *v)
{
	struct ipaddr a = vip_ip_address(v);

	return ipaddr_text(&a);
}

static json_t *reason_row(int dir, int r, const char *vip, uint64_t packets)
{
	static const char *const dirs[] = {"in", "out"};

	return json_pack("{ss,ss,ss,ss,sI,ss}", "dir", dirs[dir], "vip", vip, "reason", dip_reason_name(r),
			 "verdict", dip_reason_verdict(r), "packets", (json_int_t)packets, "text",
			 dip_reason_text(r));
}

static void add_reasons(json_t *list, const char *vip, const struct dip_stats *s)
{
	for (int d = 0; d < 2; d++)
		for (int r = 0; r < DIP_REASON_COUNT; r++)
			if (s->reason[d][r])
				json_array_append_new(list, reason_row(d, r, vip, s->reason[d][r]));
}

json_t *stats_reasons(struct netd *n)
{
	struct dip_bpf *bpf = datapath_get_bpf(n->datapath);
	json_t *list = json_array();
	struct dip_stats s;

	if (!bpf)
		return list;
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = vips_find_by_index(n->datapath, i);

		if (v && v->exposed && !dip_bpf_read_vip_stats(bpf, (unsigned int)v->slot, &s))
			add_reasons(list, vip_text(v), &s);
	}
	if (dip_bpf_read_vip_stats(bpf, DIP_STATS_NO_VIP, &s))
		return list;
	add_reasons(list, "", &s);
	if (s.events_lost)
		json_array_append_new(list, json_pack("{ss,ss,ss,ss,sI,ss}", "dir", "", "vip", "", "reason",
						      "EVENTS_LOST", "verdict", "", "packets",
						      (json_int_t)s.events_lost, "text",
						      "socket events lost because the ring buffer was full; "
						      "the sockets are rescanned"));
	return list;
}

static json_t *port_row(struct netd *n, struct dip_bpf *bpf, const struct kddm_object *obj)
{
	const struct port_claim_key *k = obj->key;
	const struct vip *v = vips_find_by_index(n->datapath, k->vip);
	struct dip_port_stats s;
	struct port_claim_record pv;

	/* For a load-balanced port, a node counts only the traffic of its own backend. */
	if (!v || !v->exposed || port_object_is_ring(obj) ||
	    (port_object_is_backend_claim(obj) && obj->owner != datapath_own_node_number(n->datapath)) ||
	    dip_bpf_read_port_stats(bpf, (unsigned int)v->slot, k->proto == IPPROTO_UDP, k->port, &s))
		return nullptr;
	tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
	return json_pack("{ss,ss,si,ss,sI,sI,sI,sI}", "vip", vip_text(v), "proto",
			 k->proto == IPPROTO_UDP ? "udp" : "tcp", "port", (int)k->port, "app", pv.app,
			 "packets_in", (json_int_t)s.packets[DIP_IN], "bytes_in", (json_int_t)s.bytes[DIP_IN],
			 "packets_out", (json_int_t)s.packets[DIP_OUT], "bytes_out",
			 (json_int_t)s.bytes[DIP_OUT]);
}

json_t *stats_ports(struct netd *n)
{
	struct dip_bpf *bpf = datapath_get_bpf(n->datapath);
	const struct kddm_object *obj;
	json_t *list = json_array(), *row;

	if (!bpf)
		return list;
	kddm_for_each(n->sets.ports, obj)
	{
		row = port_row(n, bpf, obj);
		if (row)
			json_array_append_new(list, row);
	}
	return list;
}

static void on_stats(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct netd *n = arg;
	json_auto_t *rows = DECODE(stats_arguments, request).ports ? stats_ports(n) : stats_reasons(n);

	peer_call_send_reply(call, ENCODE(stats_reply, .rows = rows));
}

struct stats_request {
	struct ctl_request *ctl;
	bool one; /* the request named a single node */
};

static void on_nodes_replied(void *arg, json_t *answers)
{
	struct stats_request *r = arg;
	json_t *list = json_array(), *answer, *item;
	const char *node, *error = nullptr;
	size_t i;

	json_object_foreach(answers, node, answer)
	{
		error = field_string(answer, "error");
		if (error && !r->one)
			ctl_send_event_to_client(r->ctl,
						 json_pack("{ss,ss}", "node", node, "missing", error));
		json_array_foreach(DECODE(stats_reply, answer).rows, i, item)
		{
			json_t *o = json_pack("{ss}", "node", node);

			json_object_update(o, item);
			json_array_append_new(list, o);
		}
	}
	if (error && r->one) {
		ctl_fail(r->ctl, CTL_FAILED, "see `netctl nodes`", "%s", error);
		json_decref(list);
	} else {
		ctl_reply_ok(r->ctl, list);
	}
	free(r);
}

static void cmd_stats(void *arg, struct ctl_request *ctl, json_t *args)
{
	struct netd *n = arg;
	const char *node = DECODE(stats_arguments, args).node;
	uint32_t only = node ? member_find_node_by_name(n->member, node) : 0;
	json_auto_t *request = ENCODE(stats_arguments, .ports = DECODE(stats_arguments, args).ports);
	struct stats_request *r;

	if (node && !only) {
		ctl_fail(ctl, CTL_FAILED, "`netctl nodes` lists the nodes", "there is no node %s", node);
		return;
	}
	r = must(calloc(1, sizeof(*r)));
	r->ctl = ctl;
	r->one = only;
	datapath_ask(n->datapath, only, stats_call.name, request, STATS_MS, on_nodes_replied, r);
}

int stats_start(struct netd *n)
{
	ctl_register_command(n->ctl, "stats", CTL_MEMBER, cmd_stats, n);
	return peer_register_call_handler(n->peers, stats_call.name, on_stats, n);
}
