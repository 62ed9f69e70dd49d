// SPDX-License-Identifier: GPL-2.0
#include "explain_outcome.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>

#include <ssi/dip_expected.h>

#include "flow_arg.h"
#include "userland/lib/proto/options/listen.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/ports/datapath_opening.h"
#include "userland/netd/datapath/director/director.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/system/bpf/dip_names.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"

/* ---- the socket lookup of the accepting node ---- */

/* In ascending order of precedence. The numbers are sent between nodes. */
enum socket_match { SOCKET_NONE, SOCKET_UNKNOWN, SOCKET_FILTERED, SOCKET_FOUND };

struct lookup {
	const struct flow_arg *q;
	int local; /* the result of dip_local() */
	enum socket_match match;
};

static enum socket_match match_socket(const struct lookup *l, const struct sockdiag_sock *s)
{
	const struct flow_arg *q = l->q;
	const union dip_addr vip = ipaddr_dip(&q->vip);
	const bool wildcard = ipaddr_any(&s->addr);
	struct listen_list list;
	char app[APP_NAME_MAX];
	bool of_app;

	if (s->port != q->port ||
	    !(wildcard ? s->addr.family == q->vip.family || (s->addr.family == DIP_INET6 && !s->only6)
		       : ipaddr_equal(&s->addr, &q->vip)))
		return SOCKET_NONE;
	if (s->rport) /* the kernel finds a connected socket before it runs the sk_lookup program */
		return s->rport == q->client_port && ipaddr_equal(&s->raddr, &q->client) ? SOCKET_FOUND
											 : SOCKET_NONE;
	of_app = claims_find_app_of_cgroup(s->cgroup, app);
	if (!l->local || (l->local == 2 && !of_app))
		return SOCKET_NONE;
	if (l->local == 1 && wildcard && of_app && claims_read_listen_list(app, &list) &&
	    !listen_list_has(&list, q->vip.family, &vip))
		return SOCKET_FILTERED;
	return SOCKET_FOUND;
}

static void on_socket(void *arg, const struct sockdiag_sock *s)
{
	struct lookup *l = arg;
	const enum socket_match match = match_socket(l, s);

	if (match > l->match)
		l->match = match;
}

bool explain_has_connection(struct sockdiag *diag, const struct flow_arg *q)
{
	struct sockdiag_sock s = {
		.addr = q->vip, .raddr = q->client, .port = q->port, .rport = q->client_port};

	return q->proto == IPPROTO_TCP && q->client_port && !sockdiag_find_tcp(diag, &s) &&
	       s.state != TCP_TIME_WAIT;
}

void explain_outcome_look_up(struct netd *n, const struct flow_arg *q, const struct dip_tables *t,
			     const struct dip_flow *f, json_t *reply)
{
	const struct vip *v = vips_find_by_address(n->datapath, &q->vip);
	const struct port_claim_key k = {.vip = v->value.index, .proto = q->proto, .port = q->port};
	const uint32_t responder = datapath_port_remote_responder(n->datapath, &k), vip = v->slot;
	struct sockdiag *diag = datapath_get_sock_diag(n->datapath);
	struct lookup l = {q, dip_local(t, f, vip),
			   explain_has_connection(diag, q) ? SOCKET_FOUND : SOCKET_NONE};

	if (sockdiag_dump(diag, q->proto, q->proto == IPPROTO_TCP ? SOCKDIAG_LISTEN : SOCKDIAG_UDP, on_socket,
			  &l) &&
	    l.match != SOCKET_FOUND)
		l.match = SOCKET_UNKNOWN;
	if (datapath_port_open_is_pending(n->datapath, &k))
		json_object_set_new(reply, "responder",
				    json_string(datapath_node_name(n->datapath, responder)));
	json_object_set_new(reply, "socket", json_integer(l.match));
	json_object_set_new(reply, "expected", json_boolean(dip_expects_listener(t, f, vip)));
}

/* ---- the conclusion ---- */

static bool has_reason(json_t *reply, enum dip_reason reason)
{
	return !strcmp(field_text(reply, "reason"), dip_reason_name(reason));
}

static bool has_verdict(json_t *reply, enum dip_verdict verdict)
{
	return !strcmp(field_text(reply, "verdict"), dip_verdict_name(verdict));
}

static bool is_silent(json_t *reply)
{
	return json_object_get(reply, "error");
}

static bool serves_vip(json_t *reply)
{
	return reply && !is_silent(reply) && !has_reason(reply, DIP_R_LEASE_EXPIRED) &&
	       !has_reason(reply, DIP_R_NOT_VIP);
}

static json_t *find_check(json_t *reply, const char *what)
{
	json_t *check;
	size_t i;

	json_array_foreach(json_object_get(reply, "checks"), i,
			   check) if (!strcmp(field_text(check, "what"), what)) return check;
	return nullptr;
}

static bool check_fails(json_t *reply, const char *what)
{
	return json_is_false(json_object_get(find_check(reply, what), "ok"));
}

static json_t *conclude(const char *outcome, json_t *effect)
{
	return json_pack("{ss,so}", "outcome", outcome, "effect", effect);
}

/* Returns the reason for which the hooks keep the stack's refusal from the client, or DIP_R_NONE. */
static enum dip_reason refusal_suppressed_by(const struct flow_arg *q, json_t *reply)
{
	if (q->proto != IPPROTO_TCP)
		return DIP_R_NONE;
	if (has_reason(reply, DIP_R_FLOW_HERE))
		return DIP_R_FLOW_OVER;
	if (has_reason(reply, DIP_R_GROUP_HERE) || has_verdict(reply, DIP_LOOK))
		return DIP_R_GROUP_LEFT;
	return field_true(reply, "expected") ? DIP_R_RESTARTING : DIP_R_NONE;
}

static json_t *conclude_without_socket(const struct flow_arg *q, json_t *reply, const char *node)
{
	const enum dip_reason reason = refusal_suppressed_by(q, reply);

	if (!reason)
		return conclude("refused",
				json_sprintf("no socket receives the packet, so %s sends %s", node,
					     q->proto == IPPROTO_TCP ? "a reset" : "ICMP port unreachable"));
	json_object_update_new(reply, json_pack("{ss,ss,ss}", "verdict", dip_reason_verdict(reason), "reason",
						dip_reason_name(reason), "text", dip_reason_text(reason)));
	return conclude("dropped", json_sprintf("%s has no listener for this client and sends no reply, so "
						"the client waits and retries",
						node));
}

static json_t *conclude_accepted(const struct flow_arg *q, json_t *reply, const char *node)
{
	if (check_fails(reply, "link") || check_fails(reply, "rp_filter"))
		return conclude("dropped",
				json_sprintf("a check fails on %s, so the client times out", node));
	if (has_verdict(reply, DIP_HOLD))
		return conclude("held", json_sprintf("%s queues the packet, so the client waits", node));
	if (check_fails(reply, "route"))
		return conclude("unknown", json_sprintf("the reply of %s may not reach the client", node));
	switch (field_int(reply, "socket")) {
	case SOCKET_FOUND:
		return conclude("delivered", json_sprintf("a socket on %s receives the packet", node));
	case SOCKET_FILTERED:
		return conclude(
			"dropped",
			json_sprintf("the server on %s lacks this VIP in --listen, so the client times out",
				     node));
	case SOCKET_NONE:
		return conclude_without_socket(q, reply, node);
	}
	return conclude("unknown", json_sprintf("%s cannot list its sockets", node));
}

/* The data path of a silent node works for as long as its lease, if only its netd or its link to this node is down. */
static json_t *conclude_lost(struct netd *n, json_t *replies, const char *role, const char *node)
{
	json_t *reply = json_object_get(replies, node);

	if (is_silent(reply))
		return conclude(
			"unknown",
			json_sprintf("%s %s, which does not respond; if that node has failed or is fenced, "
				     "the client times out",
				     role, node));
	return conclude(
		"dropped",
		json_sprintf("%s %s, which %s, so the client times out", role, node,
			     !member_node_is_alive(n->member, member_find_node_by_name(n->member, node))
				     ? "is dead"
			     : has_reason(reply, DIP_R_LEASE_EXPIRED) ? "is fenced"
								      : "does not accept it"));
}

static json_t *conclude_unaccepted(struct netd *n, json_t *replies)
{
	bool any_serves = false, any_silent = false;
	const char *node;
	json_t *reply;

	json_object_foreach(replies, node, reply)
	{
		if (*field_text(reply, "for"))
			return conclude_lost(n, replies, "the packet is for", field_text(reply, "for"));
		any_serves |= serves_vip(reply);
		any_silent |= is_silent(reply);
	}
	if (any_silent && !any_serves)
		return conclude("unknown",
				json_string("no node that responds serves the VIP; ask a node that has a "
					    "quorum"));
	return conclude("dropped", json_string("every node drops the packet, so the client times out"));
}

/* Returns NULL unless the VIP has a director that does not pass the packet on. Applications need no director. */
static json_t *conclude_at_director(struct netd *n, const struct flow_arg *q, json_t *replies)
{
	const struct vip *v = vips_find_by_address(n->datapath, &q->vip);
	uint32_t director;
	const char *name;
	json_t *reply;

	if (!v || !v->exposed || !(v->flags & DIP_VIP_FRONT) || ipaddr_equal(&q->client, &q->vip))
		return nullptr;
	if (routed_is_unannounced(n->datapath, v))
		return conclude("dropped",
				json_string("no node announces the VIP, so the client cannot reach it"));
	if (vip_is_routed(v))
		return nullptr;
	director = director_get_primary_and_backup(n->datapath, v).director;
	if (!director)
		return conclude("dropped", json_string("the VIP has no director, so the client times out"));
	name = member_node_name(n->member, director);
	reply = json_object_get(replies, name);
	return serves_vip(reply) && !has_reason(reply, DIP_R_NO_PEER)
		       ? nullptr
		       : conclude_lost(n, replies, "the packet goes to the director", name);
}

/* Returns NULL unless the reachability tests fail on the packet's path. Such a fault need not affect every client. */
static json_t *conclude_unreachable(struct netd *n, const struct flow_arg *q, json_t *reply, const char *node)
{
	const struct vip *v = vips_find_by_address(n->datapath, &q->vip);
	uint32_t path[2] = {member_find_node_by_name(n->member, node)};

	if (!v || !v->exposed || check_fails(reply, "link") || check_fails(reply, "rp_filter"))
		return nullptr;
	if (v->flags & DIP_VIP_FRONT && !ipaddr_equal(&q->client, &q->vip))
		path[1] = director_get_primary_and_backup(n->datapath, v).director;
	for (size_t i = 0; i < 2 && path[i]; i++)
		if (serve_fault_for_clients(n->datapath, v, path[i]))
			return conclude(
				"unknown",
				json_sprintf("the reachability tests of %s fail, so the client probably "
					     "times out; `netctl status` names the cause",
					     member_node_name(n->member, path[i])));
	return nullptr;
}

json_t *explain_outcome(struct netd *n, const struct flow_arg *q, json_t *replies, const char *node)
{
	json_t *reply = json_object_get(replies, node), *result;
	const char *responder = field_text(reply, "responder");

	if (!reply || has_verdict(reply, DIP_FORWARD))
		result = conclude_unaccepted(n, replies);
	else if (is_silent(json_object_get(replies, responder)))
		result =
			conclude("unknown", json_sprintf("the default responder %s does not respond, and may "
							 "refuse clients until it has applied the new claim",
							 responder));
	else
		result = conclude_at_director(n, q, replies) ?: conclude_unreachable(n, q, reply, node) ?: conclude_accepted(q, reply, node);
	json_object_foreach(replies, node, reply)
	{
		json_object_del(reply, "socket");
		json_object_del(reply, "expected");
		json_object_del(reply, "responder");
	}
	return result;
}
