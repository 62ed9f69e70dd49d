// SPDX-License-Identifier: GPL-2.0
/*
 * `netctl explain` shows how a packet would be steered and why. Each live node runs the same dip_steer() as
 * its BPF programs, on its live tables. The node that accepts the packet also checks the listener, the
 * return route and the firewall.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <ssi/dip_front.h>
#include <ssi/dip_steer.h>

#include "explain.h"
#include "explain_host.h"
#include "flow_arg.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json_fields.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/datapath/datapath_groups.h"
#include "userland/netd/datapath/ephemeral_ports.h"
#include "userland/netd/datapath/vips.h"
#include "userland/netd/host/bpf/dip_bpf.h"
#include "userland/netd/host/bpf/dip_names.h"
#include "userland/netd/host/sockdiag.h"
#include "userland/netd/member/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/netd/sets/port_ring.h"

#define EXPLAIN_MS 5000

/* ---- one node's verdict ---- */
static uint64_t now_jiffies(struct datapath *dp)
{
	struct timespec ts;
	uint64_t jiffies = 0;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	if (dip_bpf_time_to_jiffies(datapath_get_bpf(dp), ts.tv_sec * 1000000000ull + ts.tv_nsec, &jiffies))
		return UINT64_MAX; /* without a clock, treat the lease as expired */
	return jiffies;
}

static struct dip_result steer(struct datapath *dp, const struct flow_arg *q)
{
	struct dip_table_pointers *mem = dip_bpf_get_tables(datapath_get_bpf(dp));
	struct dip_tables t = {mem->conf, mem->ports, mem->flows, mem->flow_mask, mem->groups};
	struct dip_flow f = {
		.raddr = ipaddr_dip(&q->client),
		.laddr = ipaddr_dip(&q->vip),
		.rport = htons(q->client_port),
		.lport = htons(q->port),
		.family = q->vip.family,
		.proto = q->proto,
		.flags = DIP_F_ADDR,
	};
	const struct dip_vip *vip = dip_vip_find(&t, f.family, &f.laddr);
	uint64_t now = now_jiffies(dp);
	struct dip_result r = dip_steer(&t, &f, now);

	if (r.verdict != DIP_DROP || !vip || !(vip->flags & DIP_VIP_SPEAKS))
		return r;
	dip_call(&t, &f); /* a director receives the packet at its own MAC and forwards it to the owner */
	return dip_steer(&t, &f, now);
}

/* For a load-balanced port, refine the verdict by checking whether this node has the connection. */
static struct dip_result resolve_backend_verdict(struct datapath *dp, const struct flow_arg *q,
						 struct dip_result r)
{
	struct sockdiag_sock s = {.proto = IPPROTO_TCP,
				  .family = q->vip.family == DIP_INET6 ? AF_INET6 : AF_INET,
				  .addr = q->vip,
				  .raddr = q->client,
				  .port = q->port,
				  .rport = q->client_port};
	uint64_t bytes;
	bool has = q->client_port && !sockdiag_received(datapath_get_sock_diag(dp), &s, &bytes);

	if ((r.reason == DIP_R_GROUP_FIRST || r.reason == DIP_R_GROUP_DOUBT) && !has)
		return r; /* this verdict holds unless another node has the connection */
	return dip_group_found(r, true, has ? DIP_FOUND_CONN : DIP_FOUND_NONE);
}

static void on_explain(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct datapath *dp = ((struct netd *)arg)->datapath;
	struct dip_result r = {DIP_PASS, DIP_R_NOT_VIP, 0, 0};
	const struct vip *v;
	struct flow_arg q;
	json_t *o;

	if (flow_arg_parse(request, &q)) {
		peer_call_send_reply(call,
				     json_pack("{ss,si}", "error", "malformed request", "code", CTL_FAILED));
		return;
	}
	if (datapath_get_bpf(dp))
		r = steer(dp, &q);
	if (r.verdict == DIP_LOOK)
		r = resolve_backend_verdict(dp, &q, r);
	o = json_pack("{ss,ss,ss,ss}", "verdict", dip_verdict_name(r.verdict), "reason",
		      dip_reason_name(r.reason), "text", dip_reason_text(r.reason), "for",
		      r.node ? datapath_node_name(dp, r.node) : "");
	v = vips_find_by_address(dp, &q.vip);
	if (v && v->exposed && v->flags == DIP_VIP_FRONT && r.verdict == DIP_DROP && r.node)
		json_object_set_new(
			o, "text",
			json_string(
				"the packet is for another node, and the director does not forward it here"));
	if (v && v->exposed && (r.verdict == DIP_ACCEPT || r.verdict == DIP_HOLD || r.verdict == DIP_LOOK))
		json_object_set_new(o, "checks",
				    explain_host(arg, v, &q.client, q.proto, q.port, r.reason == DIP_R_HOME));
	peer_call_send_reply(call, o);
}

/* ---- combining the verdicts of all nodes ---- */
struct explain_request {
	struct netd *netd;
	struct ctl_request *ctl;
	struct flow_arg q;
};

/*
 * Select the decisive reply: from a node that accepts the packet, else one that queues or forwards it, else
 * this node.
 */
static const char *select_decisive_reply(json_t *answers, const char *own, json_t **out)
{
	static const char *const order[] = {"ACCEPT", "LOOK", "HOLD", "FORWARD"};
	const char *node;
	json_t *answer;

	for (size_t i = 0; i < sizeof(order) / sizeof(order[0]); i++) {
		json_object_foreach(answers, node, answer)
		{
			const char *verdict = field_string(answer, "verdict");

			if (verdict && !strcmp(verdict, order[i])) {
				*out = answer;
				return node;
			}
		}
	}
	*out = json_object_get(answers, own);
	return "";
}

/*
 * Find the claim for the port on this VIP, or else the claim of a server that listens only on loopback and
 * is unreachable.
 */
static const struct kddm_object *claim_of(struct netd *n, const struct flow_arg *q, const char *node)
{
	const struct vip *v = vips_find_by_address(n->datapath, &q->vip);
	struct port_claim_key k = {
		.vip = v ? v->value.index : PORT_VIP_LOCAL, .proto = q->proto, .port = q->port};
	const struct kddm_object *obj = v ? kddm_find_object(n->sets.ports, &k, sizeof(k)) : NULL;

	if (obj && port_object_is_ring(obj)) /* use the claim of the backend that gets the client */
		return *node ? datapath_lb_find_backend_on_node(n->datapath, &k,
								member_find_node_by_name(n->member, node), 0)
			     : NULL;
	if (obj)
		return obj;
	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_claim_key *has = obj->key;

		if (has->vip == PORT_VIP_LOCAL && has->proto == q->proto && has->port == q->port)
			return obj;
	}
	return NULL;
}

/* The port has no listener, but a node may have leased it as an ephemeral port. */
static void add_lessee(struct datapath *dp, const struct flow_arg *q, json_t *o)
{
	uint32_t lessee = vips_find_by_address(dp, &q->vip) ? ephemeral_ports_find_lease_holder(dp, q->port)
							    : 0;

	if (!lessee)
		return;
	json_object_set_new(o, "owner", json_string(datapath_node_name(dp, lessee)));
	json_object_set_new(o, "state", json_string("leased"));
}

static void add_claim(struct netd *n, const struct flow_arg *q, json_t *o)
{
	static const char *const fields[] = {"app", "pid", "comm", "addr", "state"};
	const struct kddm_object *obj = claim_of(n, q, field_string(o, "node"));
	json_t *claim;

	if (!obj) {
		add_lessee(n->datapath, q, o);
		return;
	}
	claim = claims_port_claim_to_json(n, obj);
	json_object_set(o, "owner", json_object_get(claim, "node"));
	for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++)
		json_object_set(o, fields[i], json_object_get(claim, fields[i]));
	if (port_object_is_backend_claim(obj))
		json_object_set(o, "share", json_object_get(claim, "share"));
	json_decref(claim);
}

static json_t *per_node_verdicts(json_t *answers)
{
	json_t *list = json_array(), *answer;
	const char *node;

	json_object_foreach(answers, node, answer)
	{
		json_t *o = json_pack("{ss}", "node", node);

		json_object_update(o, answer);
		json_object_del(o, "checks");
		json_array_append_new(list, o);
	}
	return list;
}

static void on_nodes_replied(void *arg, json_t *answers)
{
	struct explain_request *r = arg;
	const char *own = member_own_node_name(r->netd->member), *node;
	json_t *answer = NULL, *o;

	node = select_decisive_reply(answers, own, &answer);
	o = flow_arg_json(&r->q);
	json_object_set_new(o, "node", json_string(node));
	json_object_update_missing(o, answer);
	json_object_del(o, "for");
	if (!json_object_get(o, "checks"))
		json_object_set_new(o, "checks", json_array());
	add_claim(r->netd, &r->q, o);
	json_object_set_new(o, "nodes", per_node_verdicts(answers));
	ctl_reply_ok(r->ctl, json_pack("[o]", o));
	free(r);
}

static void cmd_explain(void *arg, struct ctl_request *ctl, json_t *args)
{
	struct explain_request *r;
	struct netd *n = arg;
	struct flow_arg q;
	json_t *ask;

	if (!flow_arg_take(n->datapath, ctl, args, "usage: netctl explain CLIENT[:PORT] VIP:PORT [tcp|udp]",
			   &q))
		return;
	r = calloc(1, sizeof(*r));
	if (!r) {
		ctl_fail(ctl, CTL_FAILED, "free some memory", "out of memory");
		return;
	}
	*r = (struct explain_request){.netd = n, .ctl = ctl, .q = q};
	ask = flow_arg_json(&q);
	datapath_ask(n->datapath, 0, "explain", ask, EXPLAIN_MS, on_nodes_replied, r);
	json_decref(ask);
}

int explain_start(struct netd *n)
{
	ctl_register_command(n->ctl, "explain", CTL_MEMBER, cmd_explain, n);
	return peer_register_call_handler(n->peers, "explain", on_explain, n);
}
