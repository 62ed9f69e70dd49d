// SPDX-License-Identifier: GPL-2.0
/* The JSON form of a claim, and the commands port-add and port-del. */
#include "claims_int.h"

#include <netinet/in.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/proto/pins.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/records/port_ring.h"
#include "userland/netd/ctl/ctl_note.h"
#include "userland/netd/tables/engine/kddm_note.h"
#include "userland/lib/util/json/jsonline.h"

#define APPLIED_MS 5000
#define PIN_MS	   2000 /* timeout if there is no quorum */

/* ---- listing ---- */
static const char *state_name(const struct port_claim_key *k, const struct port_claim_record *v,
			      uint32_t owner)
{
	if (k->vip == PORT_VIP_LOCAL)
		return "local";
	if (v->state == PORT_HOLD)
		return "moving";
	if (v->flags & PORT_PINNED && !owner)
		return "down";
	if (v->flags & PORT_QUIET)
		return "leaving";
	return v->flags & PORT_PINNED ? "pinned" : v->flags & PORT_SOURCE ? "connection" : "owned";
}

static const struct vip_key *vip_of(struct netd *n, uint8_t index)
{
	const struct kddm_object *obj;
	struct vip_record v;

	kddm_for_each(n->sets.vips, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.index == index && index != PORT_VIP_LOCAL)
			return obj->key;
	}
	return nullptr;
}

static json_t *vip_text(struct netd *n, uint8_t index)
{
	const struct vip_key *k = vip_of(n, index);
	struct ipaddr addr;

	if (!k)
		return json_null();
	addr = ipaddr_of(k->family, k->addr);
	return json_string(ipaddr_text(&addr));
}

struct ipaddr claims_get_listener_bind_address(uint8_t family, const struct port_claim_record *v)
{
	return ipaddr_of(family, family == DIP_INET6 ? v->addr6 : v->addr);
}

/* Returns the listener's address. A loopback claim has no VIP, so use the family whose address is set. */
static struct ipaddr bound_addr(struct netd *n, const struct port_claim_key *k,
				const struct port_claim_record *v)
{
	const struct vip_key *vip = vip_of(n, k->vip);

	return claims_get_listener_bind_address(vip ? vip->family : v->addr[0] ? DIP_INET : DIP_INET6, v);
}

json_t *claims_port_claim_to_json(struct netd *n, const struct kddm_object *obj)
{
	const struct port_claim_key *k = obj->key;
	struct ipaddr addr;
	struct port_claim_record v;
	json_t *o;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	addr = bound_addr(n, k, &v);
	o = json_pack("{ss,so,ss,si,ss,ss,si,so,ss,si,sI}", "proto", k->proto == IPPROTO_UDP ? "udp" : "tcp",
		      "vip", vip_text(n, k->vip), "addr", ipaddr_text(&addr), "port", k->port, "node",
		      member_node_name(n->member, v.node), "app", v.app, "pid", (int)v.pid, "comm",
		      jsonline_string(v.comm, sizeof(v.comm)), "state", state_name(k, &v, obj->owner),
		      "share", claims_lb_backend_client_percent(n, obj), "epoch", (json_int_t)obj->epoch);
	if (port_object_is_backend_claim(obj))
		json_object_set_new(o, "weight", json_integer(v.share - 1));
	ctl_json_set_time_field(o, "since", v.since_ms);
	if (v.state == PORT_HOLD)
		json_object_set_new(o, "next", json_string(member_node_name(n->member, v.next)));
	return o;
}

/* ---- pinned claims ---- */
struct pin {
	struct port_claims_subsystem *c;
	struct ctl_request *ctl;
	bool add, changed, refused, in_file;
	unsigned int asked; /* nodes that have not replied yet */
	uint32_t node;
	uint16_t share; /* weight + 1 for a load-balanced port, otherwise 0 */
	uint16_t first, last;
	uint8_t proto;
	const char *vip; /* "" for all VIPs; valid only while the command handler runs */
	uint64_t since_ms;
	struct port_claim_key *key; /* one key per port and VIP */
	size_t n;
};

static void pin_free(struct pin *p)
{
	free(p->key);
	free(p);
}

static json_t *pin_result(const struct pin *p)
{
	struct netd *n = p->c->netd;
	json_t *list = json_array();

	for (size_t i = 0; i < p->n; i++) {
		const struct kddm_object *obj =
			kddm_find_object(n->sets.ports, &p->key[i], sizeof(p->key[i]));
		json_t *o = obj ? claims_port_claim_to_json(n, obj)
				: json_pack("{so,si,ss}", "vip", vip_text(n, p->key[i].vip), "port",
					    p->key[i].port, "proto",
					    p->key[i].proto == IPPROTO_UDP ? "udp" : "tcp");

		json_object_set_new(o, "changed", json_boolean(p->changed));
		json_array_append_new(list, o);
	}
	return list;
}

static void pin_applied(void *arg, int status)
{
	struct pin *p = arg;

	ctl_reply_ok(p->ctl, pin_result(p));
	pin_free(p);
}

static void pin_written(void *arg, int status, uint64_t index)
{
	struct pin *p = arg;

	if (status && !p->refused)
		ctl_reply_table_write_error(p->ctl, status,
					    p->add ? "the port was not pinned" : "the port was not released");
	if (status) {
		pin_free(p);
		return;
	}
	p->changed = index;
	if (index)
		kddm_wait_applied_on_nodes(p->c->netd->kddm, index, nullptr, 0, APPLIED_MS, pin_applied, p);
	else
		pin_applied(p, 0);
}

/* Adds the keys of the port's backends, each of which has its own claim. */
static void add_members(struct pin *p, const struct port_claim_key *k, size_t max)
{
	const struct kddm_object *obj;

	kddm_for_each(p->c->netd->sets.ports, obj)
	{
		const struct port_claim_key *m = obj->key;

		if (port_object_is_backend_claim(obj) && port_keys_have_same_port(m, k) &&
		    (!p->node || m->node == p->node) && p->n < max)
			p->key[p->n++] = *m;
	}
}

static bool has_pin(const struct pin *p, struct port_claim_key k)
{
	const struct kddm_object *obj = kddm_find_object(p->c->netd->sets.ports, &k, sizeof(k));

	return obj && ((const struct port_claim_record *)obj->value)->flags & PORT_PINNED;
}

/* A command file that is applied again must not extend its pins to a VIP that has been added since. */
static bool keeps_other_vips(const struct pin *p, struct port_claim_key k)
{
	if (!p->in_file || !p->add || p->vip[0] || has_pin(p, k))
		return false;
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++)
		if (has_pin(p, k))
			return true;
	return false;
}

/* Builds the keys for the requested VIPs. Returns false if there is no such VIP. */
static bool pin_keys(struct pin *p)
{
	const char *vip = p->vip[0] ? p->vip : nullptr;
	struct netd *n = p->c->netd;
	const struct kddm_object *obj;
	struct ipaddr want, addr;
	struct vip_record v;
	size_t max;

	if (vip && !ipaddr_parse(vip, &want))
		return false;
	max = (size_t)DATAPATH_VIPS * (p->last - p->first + 1u) + kddm_count_objects(n->sets.ports);
	p->key = must(calloc(max, sizeof(*p->key)));
	kddm_for_each(n->sets.vips, obj)
	{
		const struct vip_key *k = obj->key;

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		addr = ipaddr_of(k->family, k->addr);
		if (vip && !ipaddr_equal(&addr, &want))
			continue;
		for (unsigned int port = p->first; port <= p->last && p->n < max; port++) {
			struct port_claim_key key = {.vip = v.index,
						     .proto = p->proto,
						     .port = (uint16_t)port,
						     .node = p->share ? (uint16_t)p->node : 0};

			if (keeps_other_vips(p, key))
				continue;
			p->key[p->n++] = key;
			if (!p->add)
				add_members(p, &key, max);
		}
	}
	return p->n;
}

/* Returns 0 if the pin can be added, 1 if it already exists, or -1 after sending an error reply. */
static int pin_conflict(struct pin *p, const struct port_claim_key *k)
{
	const struct kddm_object *obj = claims_lb_find_conflicting_claim(p->c, k, p->node)
						?: kddm_find_object(p->c->netd->sets.ports, k, sizeof(*k));
	const char *full = obj ? nullptr : claims_lb_describe_exceeded_limit(p->c, k);
	struct port_claim_record v;

	if (full)
		ctl_fail(p->ctl, CTL_FAILED, "stop one of them; `netctl ports` lists them",
			 "cannot load-balance port %u: %s", k->port, full);
	if (!obj)
		return full ? -1 : 0;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (v.flags & PORT_PINNED && v.node == p->node && v.share == p->share)
		return 1;
	if (v.flags & PORT_PINNED && v.share && p->share)
		return 0; /* only the weight changes */
	if (v.flags & PORT_RING) {
		ctl_fail(p->ctl, CTL_FAILED, "add --share, or stop the backends; `netctl ports` lists them",
			 "port %u is load-balanced across several nodes", k->port);
		return -1;
	}
	if (v.flags & PORT_PINNED)
		ctl_fail(p->ctl, CTL_FAILED, "remove the pin with `netctl port del` first",
			 "port %u is already pinned to node %s", k->port,
			 member_node_name(p->c->netd->member, v.node));
	else
		ctl_fail(p->ctl, CTL_FAILED, "stop that application, or choose another port",
			 "port %u belongs to %s on node %s", k->port, v.app,
			 member_node_name(p->c->netd->member, v.node));
	return -1;
}

/*
 * Removes a claim only if it is pinned. An application that listens on the port claims it as soon as the
 * pin is gone.
 */
static int pin_remove(struct pin *p, struct kddm_batch *b, const struct port_claim_key *k)
{
	const struct kddm_object *obj = kddm_find_object(p->c->netd->sets.ports, k, sizeof(*k));
	struct port_claim_record v;

	if (!obj)
		return KDDM_NO_CHANGE;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (p->node && v.node != p->node) /* the command named a different node */
		return KDDM_NO_CHANGE;
	return v.flags & PORT_PINNED ? kddm_remove(b, p->c->netd->sets.ports, k, sizeof(*k), obj->version)
				     : KDDM_NO_CHANGE;
}

static int pin_put(struct pin *p, struct kddm_batch *b, const struct port_claim_key *k)
{
	struct port_claim_record v = {
		.node = p->node, .state = PORT_OWNED, .flags = PORT_PINNED, .since_ms = p->since_ms};
	int conflict = pin_conflict(p, k);

	p->refused |= conflict < 0;
	if (conflict)
		return conflict < 0 ? -EBUSY : KDDM_NO_CHANGE;
	v.share = p->share;
	/* The pin of a dead node has no owner until that node returns and takes it. */
	return kddm_put_and_take_ownership(b, p->c->netd->sets.ports, k, sizeof(*k), &v, sizeof(v),
					   p->share ? KDDM_ANY : KDDM_ABSENT,
					   member_node_is_alive(p->c->netd->member, p->node) ? p->node : 0);
}

static int pin_fill(void *arg, struct kddm_batch *b)
{
	int err = KDDM_NO_CHANGE, rc;
	struct pin *p = arg;

	kddm_batch_set_note(b, ctl_request_note(p->ctl));
	for (size_t i = 0; i < p->n; i++) {
		rc = p->add ? pin_put(p, b, &p->key[i]) : pin_remove(p, b, &p->key[i]);
		if (rc < 0)
			return rc;
		if (!rc)
			err = 0;
	}
	return err;
}

static void pin_submit(struct pin *p)
{
	static const struct kddm_write_retry_ops write = {
		.fill = pin_fill, .done = pin_written, .limit_ms = PIN_MS};

	p->since_ms = realtime_ms();
	kddm_write_with_retry(p->c->netd->kddm, &write, p);
}

/* ---- pinning ports leased by other nodes, which must release them first ---- */
/* Returns the node that must release the port, or 0 if there is none. */
static uint32_t lessee_to_ask(const struct pin *p, unsigned int port)
{
	uint32_t lessee =
		port > p->last ? 0 : ephemeral_ports_find_lease_holder(p->c->netd->datapath, (uint16_t)port);

	for (size_t i = 0; i < p->n && lessee && lessee != p->node; i++)
		if (p->key[i].port == port &&
		    !kddm_find_object(p->c->netd->sets.ports, &p->key[i], sizeof(p->key[i])) &&
		    !claims_lb_port_has_backend(p->c, &p->key[i]))
			return lessee;
	return 0;
}

static void report_not_released(struct pin *p, int status, json_t *answer)
{
	uint16_t used = (uint16_t)DECODE(port_give_reply, answer).used;
	struct netd *n = p->c->netd;
	const char *lessee =
		used ? member_node_name(n->member, ephemeral_ports_find_lease_holder(n->datapath, used)) : "";

	if (p->refused)
		return;
	p->refused = true;
	if (status)
		ctl_fail(p->ctl, KIND_BUSY, "try again in a moment; `netctl nodes` shows which nodes are up",
			 "the node that leased the port as an ephemeral port does not respond");
	else if (used)
		ctl_fail(p->ctl, CTL_FAILED, "close that connection, or choose another port",
			 "port %u is in use by an outgoing connection on node %s", used, lessee);
	else
		ctl_fail(p->ctl, CTL_FAILED, "choose a port outside net.ipv4.ip_local_port_range",
			 "port %u is an ephemeral port of another node, which refuses to release it",
			 p->first);
}

static void on_release_reply(void *arg, int status, json_t *answer)
{
	struct pin *p = arg;

	if (status || !DECODE(port_give_reply, answer).given)
		report_not_released(p, status, answer);
	if (--p->asked)
		return;
	if (p->refused)
		pin_free(p);
	else
		pin_submit(p);
}

static void pin_add(struct pin *p)
{
	unsigned int first, end;
	uint32_t lessee;

	for (size_t i = 0; i < p->n; i++)
		if (pin_conflict(p, &p->key[i]) < 0) {
			pin_free(p);
			return;
		}
	for (first = p->first; first <= p->last; first = end) {
		lessee = lessee_to_ask(p, first);
		for (end = first + 1; end <= p->last && lessee_to_ask(p, end) == lessee;)
			end++;
		if (!lessee)
			continue;
		p->asked++;
		claims_ask_lessee_to_release_ports(p->c, lessee, p->key->proto, (uint16_t)first,
						   (uint16_t)(end - 1), on_release_reply, p);
	}
	if (!p->asked)
		pin_submit(p);
}

/* Returns true if the BPF tables have too few free groups. A load-balanced port needs one group per VIP. */
static bool exceeds_group_limit(const struct pin *p)
{
	size_t more = 0;

	for (size_t i = 0; i < p->n; i++)
		more += !claims_lb_port_has_backend(p->c, &p->key[i]);
	return more && claims_lb_count_ports(p->c) + more > DIP_GROUPS;
}

static bool fits_group_limit(struct pin *p)
{
	if (!exceeds_group_limit(p))
		return true;
	ctl_fail(p->ctl, CTL_FAILED, "specify fewer ports, or a single VIP",
		 "at most %d ports can be load-balanced, counted once per VIP", DIP_GROUPS);
	return false;
}

/* Checks that all claims are pinned. The operator may not remove other claims. */
static bool all_pinned(struct pin *p)
{
	for (size_t i = 0; i < p->n; i++) {
		const struct kddm_object *obj =
			kddm_find_object(p->c->netd->sets.ports, &p->key[i], sizeof(p->key[i]));
		struct port_claim_record v;

		if (!obj)
			continue;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (v.flags & (PORT_PINNED | PORT_RING) || (p->node && v.node != p->node))
			continue;
		ctl_fail(p->ctl, CTL_FAILED, "stop the application instead",
			 "port %u is not pinned; it belongs to %s", p->key[i].port, v.app);
		return false;
	}
	return true;
}

/* Validates the arguments that do not depend on the VIPs and ports. Returns false after an error reply. */
static bool pin_parse(struct pin *p, json_t *args)
{
	const struct pin_arguments given = DECODE(pin_arguments, args);
	const char *proto = given.proto ?: "tcp", *node = given.node ?: "";
	const int64_t port = given.port, last = given.last ?: port,
		      weight = given_or(given.weight, PORT_WEIGHT);
	struct member *m = p->c->netd->member;

	p->vip = given.vip ?: "";
	p->in_file = given.in_file;
	p->proto = strcmp(proto, "udp") ? IPPROTO_TCP : IPPROTO_UDP;
	p->node = node[0] ? member_find_node_by_name(m, node) : 0;
	p->share = p->add && given.share ? (uint16_t)((uint16_t)weight + 1) : 0;
	p->first = (uint16_t)port;
	p->last = (uint16_t)last;
	if (!port || last < port || (strcmp(proto, "tcp") && strcmp(proto, "udp")) || (p->add && !node[0]))
		ctl_fail(p->ctl, CTL_USAGE, "usage: netctl port add [VIP]:PORT[-LAST][/udp] node NODE",
			 "invalid argument");
	else if (weight < 0 || weight > PORT_WEIGHT_MAX)
		ctl_fail(p->ctl, CTL_USAGE, "specify a valid weight", "the weight must be 0 to %d",
			 PORT_WEIGHT_MAX);
	else if (node[0] && !p->node)
		ctl_fail(p->ctl, CTL_FAILED, "`netctl nodes` lists the nodes", "there is no node %s", node);
	else if (p->add && member_node_is_witness(m, p->node))
		ctl_fail(p->ctl, CTL_FAILED, "choose another node", "%s is a witness and cannot serve ports",
			 node);
	else if (last - port >= PIN_RANGE)
		ctl_fail(p->ctl, CTL_FAILED, "split the range into smaller ones",
			 "a range of %d ports is too large; at most %d are allowed", (int)(last - port + 1),
			 PIN_RANGE);
	else
		return true;
	return false;
}

static bool pin_prepare(struct pin *p, json_t *args)
{
	if (!pin_parse(p, args))
		return false;
	if (pin_keys(p))
		return p->add || all_pinned(p);
	ctl_fail(p->ctl, CTL_FAILED, "`netctl vips` lists the VIPs, `netctl vip add` adds one",
		 p->vip[0] ? "%s is not a VIP" : "the cluster has no VIP yet", p->vip);
	return false;
}

/* Returns true if every port already has a backend on the node. Then no other node has to be asked. */
static bool has_backends(const struct pin *p)
{
	for (size_t i = 0; i < p->n; i++)
		if (!kddm_find_object(p->c->netd->sets.ports, &p->key[i], sizeof(p->key[i])))
			return false;
	return true;
}

static void cmd_pin(void *arg, struct ctl_request *ctl, json_t *args, bool add)
{
	struct pin *p = must(calloc(1, sizeof(*p)));

	p->c = arg;
	p->ctl = ctl;
	p->add = add;
	if (!pin_prepare(p, args) || (p->share && !has_backends(p) && !fits_group_limit(p)))
		pin_free(p);
	else if (add)
		pin_add(p);
	else
		pin_submit(p);
}

static void cmd_port_add(void *arg, struct ctl_request *ctl, json_t *args)
{
	cmd_pin(arg, ctl, args, true);
}

static void cmd_port_del(void *arg, struct ctl_request *ctl, json_t *args)
{
	cmd_pin(arg, ctl, args, false);
}

static void cmd_port_add_check(void *arg, struct ctl_request *ctl, json_t *args)
{
	if (pin_parse(&(struct pin){.c = arg, .ctl = ctl, .add = true}, args))
		ctl_reply_ok(ctl, nullptr);
}

static void cmd_port_del_check(void *arg, struct ctl_request *ctl, json_t *args)
{
	if (pin_parse(&(struct pin){.c = arg, .ctl = ctl}, args))
		ctl_reply_ok(ctl, nullptr);
}

void claims_register_port_commands(struct port_claims_subsystem *c)
{
	struct ctl_server *ctl = c->netd->ctl;

	ctl_register_command(ctl, "port-add", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, cmd_port_add, c);
	ctl_register_command(ctl, "port-del", CTL_ROOT | CTL_MEMBER | CTL_QUORUM, cmd_port_del, c);
	ctl_register_command(ctl, "port-add-check", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, cmd_port_add_check, c);
	ctl_register_command(ctl, "port-del-check", CTL_ROOT | CTL_MEMBER | CTL_OFTEN, cmd_port_del_check, c);
}
