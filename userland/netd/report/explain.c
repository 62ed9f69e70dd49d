// SPDX-License-Identifier: GPL-2.0
/*
 * `netctl explain` shows how a packet would be steered and why. Each live node runs the same dip_steer() as
 * its BPF programs, on its live tables. The node that accepts the packet also checks the listener, the
 * return route and the firewall. The port's state is a row of `netctl ports`.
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
#include "explain_outcome.h"
#include "flow_arg.h"
#include "port_rows.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/datapath_ask.h"
#include "userland/netd/datapath/ports/datapath_opening.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/system/bpf/dip_bpf.h"
#include "userland/netd/system/bpf/dip_names.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"
#include "userland/lib/util/json/remedy.h"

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

static struct dip_tables tables_of(struct datapath *dp)
{
	const struct dip_table_pointers *mem = dip_bpf_get_tables(datapath_get_bpf(dp));

	return (struct dip_tables){mem->conf, mem->ports, mem->flows, mem->flow_mask, mem->groups};
}

static struct dip_flow flow_of(const struct flow_arg *q)
{
	return (struct dip_flow){
		.raddr = ipaddr_dip(&q->client),
		.laddr = ipaddr_dip(&q->vip),
		.rport = htons(q->client_port),
		.lport = htons(q->port),
		.family = q->vip.family,
		.proto = q->proto,
		.flags = DIP_F_ADDR,
	};
}

static struct dip_result steer(struct datapath *dp, const struct flow_arg *q)
{
	const struct dip_tables t = tables_of(dp);
	struct dip_flow f = flow_of(q);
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
	const bool has = explain_has_connection(datapath_get_sock_diag(dp), q);

	if (!has && (r.reason == DIP_R_GROUP_FIRST || r.reason == DIP_R_GROUP_DOUBT ||
		     r.reason == DIP_R_GROUP_EXCEPTION))
		return r; /* this verdict holds unless another node has the connection */
	return dip_group_found(r, true, has ? DIP_FOUND_CONN : DIP_FOUND_NONE);
}

/* The texts of the reasons describe the usual case. */
static const char *verdict_text(struct netd *n, const struct vip *v, const struct flow_arg *q,
				struct dip_result r)
{
	const struct port_claim_key k = {.vip = v->value.index, .proto = q->proto, .port = q->port};

	if (r.reason == DIP_R_HOLD && datapath_port_open_is_pending(n->datapath, &k))
		return "the port was just claimed, and opens when its default responder has applied the "
		       "claim";
	if (r.reason == DIP_R_HOLD)
		return "this node queues the packets of the port until its application runs";
	if (r.reason == DIP_R_HOLD_OTHER)
		return "another node queues the packets of the port until its application runs";
	if (v->flags == DIP_VIP_FRONT && r.verdict == DIP_DROP && r.node)
		return "the packet is for another node, and the director does not forward it here";
	return dip_reason_text(r.reason);
}

static void add_host_checks(struct netd *n, const struct vip *v, const struct flow_arg *q,
			    struct dip_result r, json_t *o)
{
	const struct dip_tables t = tables_of(n->datapath);
	const struct dip_flow f = flow_of(q);

	json_object_set_new(o, "checks",
			    explain_host(n, v, &q->client, q->proto, q->port, r.reason == DIP_R_HOME));
	explain_outcome_look_up(n, q, &t, &f, o);
}

static void on_explain(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct datapath *dp = ((struct netd *)arg)->datapath;
	struct dip_result r = {DIP_PASS, DIP_R_NOT_VIP, 0, 0};
	const struct vip *v;
	struct flow_arg q;
	json_t *o;

	if (flow_arg_parse(request, &q)) {
		peer_call_send_reply(call, error_new(KIND_FAILED, REMEDY_VERSIONS, "malformed request"));
		return;
	}
	if (datapath_get_bpf(dp))
		r = steer(dp, &q);
	if (r.verdict == DIP_LOOK)
		r = resolve_backend_verdict(dp, &q, r);
	o = ENCODE(verdict_reply, .verdict = dip_verdict_name(r.verdict), .reason = dip_reason_name(r.reason),
		   .text = dip_reason_text(r.reason), .other = r.node ? datapath_node_name(dp, r.node) : "");
	v = vips_find_by_address(dp, &q.vip);
	if (v && v->exposed)
		json_object_set_new(o, "text", json_string(verdict_text(arg, v, &q, r)));
	if (v && v->exposed && (r.verdict == DIP_ACCEPT || r.verdict == DIP_HOLD || r.verdict == DIP_LOOK))
		add_host_checks(arg, v, &q, r, o);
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

	for (size_t i = 0; i < ARRAY_SIZE(order); i++) {
		json_object_foreach(answers, node, answer)
		{
			const char *verdict = field_string(answer, "verdict");

			if (verdict && !strcmp(verdict, order[i])) {
				*out = answer;
				return node;
			}
		}
	}
	/* A witness has no reply of its own. */
	*out = json_object_get(answers, own) ?: json_object_iter_value(json_object_iter(answers));
	return "";
}

/* Returns how well a row of `ports` explains the result `o`, or 0 if the row is about something else. */
static int rank_row(json_t *row, json_t *o)
{
	const char *state = field_text(row, "state"),
		   *node = field_text(o, *field_text(o, "node") ? "node" : "for");
	const bool is_on_node = !strcmp(field_text(row, "node"), node) ||
				!strcmp(field_text(row, "next"), node);

	if (json_object_get(row, "ranges"))
		return strcmp(state, "suspended") ? 0 : 3;
	if (strcmp(field_text(row, "proto"), field_text(o, "proto")))
		return 0;
	if (!strcmp(state, "local"))
		return 1;
	if (strcmp(field_text(row, "vip"), field_text(o, "vip")))
		return 0;
	if (!strcmp(state, "closing") || !strcmp(state, "kept"))
		return 2;
	/* Of several backends, only the one that gets the client matters. */
	return !json_object_get(row, "weight") || (*node && is_on_node) ? 4 : 0;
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

/* An application claims a port only on the VIPs that its socket covers, and that publish it. */
static void note_other_vip(json_t *rows, json_t *o)
{
	json_t *row;
	size_t i;

	json_array_foreach(rows, i, row)
	{
		if (strcmp(field_text(row, "state"), "owned") ||
		    strcmp(field_text(row, "proto"), field_text(o, "proto")))
			continue;
		json_object_set_new(
			o, "note",
			json_sprintf("%s on %s serves the port on %s, but its listening address or --listen "
				     "excludes this VIP, or `netctl vips` shows it as withheld",
				     field_text(row, "app"), field_text(row, "node"),
				     field_text(row, "vip")));
		return;
	}
}

static void note_flow_exception(struct netd *n, const struct flow_arg *q, json_t *o)
{
	const struct vip *v = vips_find_by_address(n->datapath, &q->vip);
	struct tcp_flow_exception_key k = {.vip = v ? v->value.index : 0,
					   .family = q->vip.family,
					   .lport = q->port,
					   .rport = q->client_port};
	struct tcp_flow_exception_record flow;
	const struct kddm_object *obj;

	memcpy(k.raddr, q->client.addr, ipaddr_len(&q->client));
	obj = v && q->proto == IPPROTO_TCP ? kddm_find_object(n->sets.flows, &k, sizeof(k)) : nullptr;
	if (!obj)
		return;
	tables_copy_value_zero_padded(obj, &flow, sizeof(flow));
	json_object_set_new(o, "note", port_rows_describe_connection(n, &flow));
}

static void add_port_state(struct netd *n, const struct flow_arg *q, json_t *o)
{
	static const char *const fields[] = {"app", "pid", "comm", "addr", "state", "note"};
	json_auto_t *rows = port_rows_list(n, q->port, true);
	json_t *row, *best = nullptr;
	size_t i;

	json_array_foreach(rows, i, row) if (rank_row(row, o) > (best ? rank_row(best, o) : 0)) best = row;
	if (best) {
		json_object_set(o, "owner", json_object_get(best, "node"));
		for (i = 0; i < ARRAY_SIZE(fields); i++)
			json_object_set(o, fields[i], json_object_get(best, fields[i]));
		if (json_object_get(best, "weight"))
			json_object_set(o, "share", json_object_get(best, "share"));
	} else if (!strcmp(field_text(o, "outcome"), "refused") ||
		   ephemeral_ports_find_lease_holder(n->datapath, q->port)) {
		add_lessee(n->datapath, q, o);
		note_other_vip(rows, o);
	}
	note_flow_exception(n, q, o);
}

/* A node that drops the packet of another one only assumes that the other node has received it. */
static void correct_assumptions(json_t *answers)
{
	const char *node;
	json_t *answer;

	json_object_foreach(answers, node, answer)
	{
		const char *other = field_text(answer, "for");
		json_t *theirs = json_object_get(answers, other);

		if (*other && !strcmp(field_text(answer, "verdict"), "DROP") &&
		    (!theirs || json_object_get(theirs, "error")))
			json_object_set_new(answer, "text",
					    json_sprintf("the packet is for %s, which %s", other,
							 theirs ? "does not respond" : "is not up"));
	}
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

/* The wait for a failed node can outlast its lease. The other replies then describe the time before its failover. */
static bool a_node_has_died(struct netd *n, json_t *answers)
{
	const char *node;
	json_t *answer;

	json_object_foreach(answers, node, answer)
	{
		if (json_object_get(answer, "error") &&
		    !member_node_is_alive(n->member, member_find_node_by_name(n->member, node)))
			return true;
	}
	return false;
}

static void ask_nodes(struct explain_request *r);

static void on_nodes_replied(void *arg, json_t *answers)
{
	struct explain_request *r = arg;
	const char *own = member_own_node_name(r->netd->member), *node;
	json_t *answer = nullptr, *o;

	if (a_node_has_died(r->netd, answers)) {
		ask_nodes(r);
		return;
	}
	correct_assumptions(answers);
	node = select_decisive_reply(answers, own, &answer);
	o = flow_arg_json(&r->q);
	json_object_update_new(o, explain_outcome(r->netd, &r->q, answers, node));
	json_object_set_new(o, "node", json_string(node));
	json_object_update_missing(o, answer);
	if (!json_object_get(o, "checks"))
		json_object_set_new(o, "checks", json_array());
	add_port_state(r->netd, &r->q, o);
	json_object_del(o, "for");
	json_object_set_new(o, "nodes", per_node_verdicts(answers));
	ctl_reply_ok(r->ctl, json_pack("[o]", o));
	free(r);
}

static void ask_nodes(struct explain_request *r)
{
	json_auto_t *flow = flow_arg_json(&r->q);
	json_auto_t *ask = ENCODE(verdict_request, .flow = DECODE(flow_arguments, flow), .look_up = true);

	datapath_ask(r->netd->datapath, 0, explain_call.name, ask, EXPLAIN_MS, on_nodes_replied, r);
}

static void cmd_explain(void *arg, struct ctl_request *ctl, json_t *args)
{
	struct explain_request *r;
	struct netd *n = arg;
	struct flow_arg q;

	if (!flow_arg_take(n->datapath, ctl, args, "usage: netctl explain CLIENT[:PORT] VIP:PORT [tcp|udp]",
			   &q))
		return;
	r = must(calloc(1, sizeof(*r)));
	*r = (struct explain_request){.netd = n, .ctl = ctl, .q = q};
	ask_nodes(r);
}

int explain_start(struct netd *n)
{
	ctl_register_command(n->ctl, "explain", CTL_MEMBER, cmd_explain, n);
	return peer_register_call_handler(n->peers, explain_call.name, on_explain, n);
}
