// SPDX-License-Identifier: GPL-2.0
/*
 * Mirrors the replicated table `flows` into the BPF tables. Its entries are per-connection exceptions,
 * created when a port changes owner and removed when their sockets are gone.
 *
 * Exceptions are used for closed connections (datapath_closed.c), and for open connections when several
 * processes share a source port and one of them migrates (claims_outgoing.c).
 */
#include "userland/netd/datapath/datapath_int.h"

#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"
#include "userland/netd/membership/member.h"

#define EXCEPTIONS_TOTAL (2 * FLOW_EXCEPTIONS_MAX) /* limit for the replicated table */

/* ---- per-port counters ---- */
static struct port_flow_exception_counts *flow_port(const struct datapath *dp, const struct port_claim_key *k)
{
	struct port_flow_exception_counts *p = dp->flow_ports;

	while (p && memcmp(&p->key, k, sizeof(*k)))
		p = p->next;
	return p;
}

bool datapath_port_has_local_flow_exceptions(const struct datapath *dp, const struct port_claim_key *k)
{
	const struct port_flow_exception_counts *p = flow_port(dp, k);

	return p && p->here;
}

bool datapath_port_has_flow_exceptions(const struct datapath *dp, const struct port_claim_key *k)
{
	return flow_port(dp, k);
}

bool datapath_flow_exceptions_have_space(const struct datapath *dp, size_t n)
{
	return kddm_count_objects(dp->netd->sets.flows) + n <= EXCEPTIONS_TOTAL;
}

static void count(struct datapath *dp, const struct kddm_object *obj)
{
	struct port_claim_key k = datapath_flow_port_key(obj->key);
	struct port_flow_exception_counts *p = flow_port(dp, &k);

	if (!p) {
		p = must(calloc(1, sizeof(*p)));
		p->key = k;
		p->next = dp->flow_ports;
		dp->flow_ports = p;
	}
	p->all++;
	datapath_kept_conns_arm_expiry_timer(dp, obj);
	p->here += obj->owner == datapath_own_node_number(dp);
	if (p->here)
		datapath_closed_start_polling(dp);
}

/* Returns the number of exceptions that remain on the same port. */
static size_t uncount(struct datapath *dp, const struct kddm_object *obj)
{
	struct port_claim_key k = datapath_flow_port_key(obj->key);
	struct port_flow_exception_counts **at = &dp->flow_ports, *p;

	while ((p = *at) && memcmp(&p->key, &k, sizeof(k)))
		at = &p->next;
	if (!p)
		return 0;
	p->here -= obj->owner == datapath_own_node_number(dp);
	if (--p->all)
		return p->all;
	*at = p->next;
	free(p);
	return 0;
}

static void count_none(struct datapath *dp)
{
	struct port_flow_exception_counts *p;

	while ((p = dp->flow_ports)) {
		dp->flow_ports = p->next;
		free(p);
	}
}

/* ---- writing the BPF tables ---- */
static const struct vip *spec(struct datapath *dp, const struct tcp_flow_exception_key *k,
			      struct dip_flow_tuple *f)
{
	struct port_claim_key port = datapath_flow_port_key(k);
	const struct vip *v = datapath_port_get_exposed_vip(dp, &port);
	struct ipaddr remote = ipaddr_of(k->family, k->raddr);

	if (v)
		*f = (struct dip_flow_tuple){.vip = (uint8_t)v->slot,
					     .family = k->family,
					     .raddr = ipaddr_dip(&remote),
					     .rport = k->rport,
					     .lport = k->lport};
	return v;
}

static void table_put(struct datapath *dp, const struct kddm_object *obj)
{
	struct dip_flow_tuple f;
	int err = 0;

	if (spec(dp, obj->key, &f))
		err = dip_flow_exception_set(dip_bpf_get_tables(dp->bpf), &f,
					     obj->owner ? DIP_FLOW_NODE : DIP_FLOW_DROP,
					     (uint16_t)obj->owner);
	if (err)
		log_warn("the flow table is full: a connection that stays on %s will break",
			 obj->owner ? datapath_node_name(dp, obj->owner) : "no node");
}

static void flow_insert(void *arg, const struct kddm_object *obj)
{
	count(arg, obj);
	table_put(arg, obj);
}

static void flow_remove(void *arg, const struct kddm_object *old)
{
	struct datapath *dp = arg;
	struct dip_flow_tuple f;
	size_t left = uncount(dp, old);

	if (!spec(dp, old->key, &f))
		return;
	if (left)
		dip_flow_exception_del(dip_bpf_get_tables(dp->bpf), &f);
	else
		dip_flow_exception_flush_port(dip_bpf_get_tables(dp->bpf), f.vip, false, f.lport);
}

static void flow_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	uncount(arg, old);
	flow_insert(arg, obj);
}

struct entries {
	int slot;
	size_t n;
};

static void count_entry(const struct dip_flow_tuple *f, enum dip_flow_state state, uint16_t node, void *arg)
{
	struct entries *e = arg;

	e->n += f->vip == e->slot;
}

static size_t put_all(struct datapath *dp, const struct vip *v)
{
	const struct kddm_object *obj;
	size_t n = 0;

	kddm_for_each(dp->netd->sets.flows, obj)
	{
		if (((const struct tcp_flow_exception_key *)obj->key)->vip != v->value.index)
			continue;
		table_put(dp, obj);
		n++;
	}
	return n;
}

/* Also removes entries that a previous netd left and that are no longer in the replicated table. */
static void apply_vip(struct datapath *dp, const struct vip *v)
{
	struct dip_table_pointers *mem = dip_bpf_get_tables(dp->bpf);
	struct entries e = {.slot = v->slot};
	size_t n = put_all(dp, v);

	dip_flow_exception_for_each(mem, count_entry, &e);
	if (e.n <= n)
		return;
	for (uint32_t port = 0; port < 65536; port++)
		if (dip_port_slot_get(mem, v->slot, false, (uint16_t)port).flags & DIP_SLOT_EXCEPTIONS)
			dip_flow_exception_flush_port(mem, v->slot, false, (uint16_t)port);
	put_all(dp, v);
}

void datapath_flow_exceptions_write_to_bpf(struct datapath *dp, const struct vip *only)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && dp->bpf && (!only || only == &dp->vips[i]))
			apply_vip(dp, &dp->vips[i]);
}

static void flow_reset(void *arg)
{
	struct datapath *dp = arg;
	const struct kddm_object *obj;

	count_none(dp);
	kddm_for_each(dp->netd->sets.flows, obj) count(dp, obj);
	if (dp->synced)
		datapath_flow_exceptions_write_to_bpf(dp, nullptr);
}

static const struct kddm_observer_ops linker = {
	.insert = flow_insert,
	.update = flow_update,
	.remove = flow_remove,
	.reset = flow_reset,
};

/* ---- single connections ---- */
bool datapath_flow_key_from_socket(struct datapath *dp, const struct sockdiag_sock *s,
				   struct tcp_flow_exception_key *k)
{
	const struct vip *v = s->proto == IPPROTO_TCP && s->rport ? vips_find_by_address(dp, &s->addr)
								  : nullptr;

	if (!v)
		return false;
	*k = (struct tcp_flow_exception_key){
		.vip = v->value.index, .family = s->raddr.family, .lport = s->port, .rport = s->rport};
	memcpy(k->raddr, s->raddr.addr, sizeof(k->raddr));
	return true;
}

bool datapath_socket_has_flow_exception(void *arg, const struct sockdiag_sock *s)
{
	struct datapath *dp = arg;
	const struct kddm_object *obj;
	struct tcp_flow_exception_record v = {};
	struct tcp_flow_exception_key k;

	obj = datapath_flow_key_from_socket(dp, s, &k) ? kddm_find_object(dp->netd->sets.flows, &k, sizeof(k))
						       : nullptr;
	if (!obj || obj->owner != datapath_own_node_number(dp))
		return false;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return v.held || 1u << s->state & SOCKDIAG_CLOSED;
}

bool datapath_port_migrates_with_app(const struct datapath *dp, const struct port_claim_key *k,
				     const char *app)
{
	const struct kddm_object *obj = datapath_find_port_claim(dp, k, app);
	struct port_claim_record v;

	if (!obj || obj->owner != datapath_own_node_number(dp))
		return false;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return !strcmp(v.app, app);
}

uint64_t datapath_unix_time_ms(void)
{
	return realtime_ms();
}

int datapath_add_flow_exception_to_batch(struct datapath *dp, struct kddm_batch *b,
					 const struct tcp_flow_exception_key *k, const char *app, bool held)
{
	struct kddm_set *flows = dp->netd->sets.flows;
	const struct kddm_object *obj = kddm_find_object(flows, k, sizeof(*k));
	uint32_t self = datapath_own_node_number(dp);
	struct tcp_flow_exception_record v = {
		.node = (uint16_t)self, .held = held, .since_ms = datapath_unix_time_ms()};

	if (obj ? obj->owner == self : !datapath_flow_exceptions_have_space(dp, 1))
		return 0;
	strncpy(v.app, app, sizeof(v.app) - 1);
	return kddm_put_and_take_ownership(b, flows, k, sizeof(*k), &v, sizeof(v), KDDM_ANY, self) ?: 1;
}

/* ---- the `flows` command ---- */
static void cmd_flows(void *arg, struct ctl_request *r, json_t *args)
{
	struct datapath *dp = arg;
	const struct kddm_object *obj;
	json_t *list = json_array();

	kddm_for_each(dp->netd->sets.flows, obj)
	{
		const struct tcp_flow_exception_key *k = obj->key;
		struct ipaddr remote = ipaddr_of(k->family, k->raddr), vip;
		struct tcp_flow_exception_record v;
		json_t *o;

		if (k->vip >= DATAPATH_VIPS || !dp->vips[k->vip].used)
			continue;
		vip = vip_ip_address(&dp->vips[k->vip]);
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		o = json_pack("{ss ss si ss si ss ss}", "proto", "tcp", "vip", ipaddr_text(&vip), "port",
			      k->lport, "client", ipaddr_text(&remote), "client_port", k->rport, "node",
			      obj->owner ? datapath_node_name(dp, obj->owner) : "", "app", v.app);
		ctl_json_set_time_field(o, "until", v.until_ms);
		ctl_json_set_time_field(o, "since", v.since_ms);
		json_array_append_new(list, o);
	}
	ctl_reply_ok(r, list);
}

void datapath_flows_observe_replicated_table(struct datapath *dp)
{
	if (kddm_add_observer(dp->netd->sets.flows, &linker, dp))
		datapath_set_error(dp, "cannot track the cluster's flow exceptions");
	ctl_register_command(dp->netd->ctl, "flows", CTL_MEMBER, cmd_flows, dp);
}

void datapath_flows_stop_observing_table(struct datapath *dp)
{
	uv_timer_stop(&dp->flows_look);
	uv_timer_stop(&dp->kept_look);
	count_none(dp);
}
