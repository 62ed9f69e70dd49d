// SPDX-License-Identifier: GPL-2.0
/*
 * Mirrors the replicated table `flows` into the BPF tables. Its entries are per-connection exceptions,
 * created when a port changes owner and removed when their sockets are gone.
 *
 * A connection that an application closed before it was frozen or exited may still have data or a FIN to
 * deliver. No process has it open, so it is not migrated. It stays on its node until the kernel is done
 * with it, and its packets are steered there although the port has another owner or none. No event reports
 * its end, so the sockets are polled.
 *
 * Exceptions are also used for open connections when several processes share a source port and one of them
 * migrates (claims_outgoing.c).
 */
#include "userland/netd/datapath/datapath_int.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "ephemeral_ports.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"
#include "userland/netd/ctl/losses.h"
#include "userland/netd/membership/member.h"

#define POLL_MS		  500
#define DUMP_PAUSE_FACTOR 20		       /* pause for this multiple of the socket dump time */
#define EXCEPTIONS_MAX	  4096		       /* per migration; the BPF table holds four times as many */
#define EXCEPTIONS_TOTAL  (2 * EXCEPTIONS_MAX) /* limit for the replicated table */
#define FIN_WAIT2	  5
#define TIME_WAIT	  6

static struct port_claim_key port_key(const struct tcp_flow_exception_key *k)
{
	return (struct port_claim_key){.vip = k->vip, .proto = IPPROTO_TCP, .port = k->lport};
}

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

static void poll_exceptions(uv_timer_t *t);

static void count(struct datapath *dp, const struct kddm_object *obj)
{
	struct port_claim_key k = port_key(obj->key);
	struct port_flow_exception_counts *p = flow_port(dp, &k);

	if (!p) {
		p = calloc(1, sizeof(*p));
		if (!p)
			abort();
		p->key = k;
		p->next = dp->flow_ports;
		dp->flow_ports = p;
	}
	p->all++;
	datapath_kept_conns_arm_expiry_timer(dp, obj);
	p->here += obj->owner == datapath_own_node_number(dp);
	if (p->here && !uv_is_active((uv_handle_t *)&dp->flows_look))
		uv_timer_start(&dp->flows_look, poll_exceptions, POLL_MS, POLL_MS);
}

/* Returns the number of exceptions that remain on the same port. */
static size_t uncount(struct datapath *dp, const struct kddm_object *obj)
{
	struct port_claim_key k = port_key(obj->key);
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
	struct port_claim_key port = port_key(k);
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
		datapath_flow_exceptions_write_to_bpf(dp, NULL);
}

static const struct kddm_observer_ops linker = {
	.insert = flow_insert,
	.update = flow_update,
	.remove = flow_remove,
	.reset = flow_reset,
};

/* ---- selecting the connections that stay ---- */
struct closed {
	struct datapath *dp;
	const char *app; /* scan this application's ports; NULL scans all ports with exceptions */
	struct tcp_flow_exception_key *key;
	size_t n, size; /* elements used, bytes allocated */
};

bool datapath_flow_key_from_socket(struct datapath *dp, const struct sockdiag_sock *s,
				   struct tcp_flow_exception_key *k)
{
	const struct vip *v = s->proto == IPPROTO_TCP && s->rport ? vips_find_by_address(dp, &s->addr) : NULL;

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
						       : NULL;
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

/*
 * Returns true for a closed outgoing connection that only waits for the peer's FIN. An exception for it
 * would prevent the application from reusing the source port on its new node. This does not apply to leased
 * ephemeral ports, which the leasing node keeps reserved meanwhile (ephemeral_ports.c).
 */
static bool is_closed_outgoing(const struct datapath *dp, const struct port_claim_key *k,
			       const struct sockdiag_sock *s)
{
	const struct kddm_object *obj = kddm_find_object(dp->netd->sets.ports, k, sizeof(*k));
	struct port_claim_record v = {};

	if (obj)
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return s->state == FIN_WAIT2 && v.flags & PORT_SOURCE &&
	       !ephemeral_ports_find_lease_holder(dp, k->port);
}

static bool has_running_backend(const struct datapath *dp, const struct port_claim_key *k)
{
	const struct kddm_object *claim =
		datapath_lb_find_backend_on_node(dp, k, datapath_own_node_number(dp), 0);

	return claim && ((const struct port_claim_record *)claim->value)->state == PORT_OWNED;
}

/* A later backend on this node can accept the next connection of a pair only without the exception. */
static bool still_needs_exception(struct datapath *dp, const struct port_claim_key *k,
				  const struct sockdiag_sock *s)
{
	return datapath_socket_has_flow_exception(dp, s) &&
	       !(s->state == TIME_WAIT && has_running_backend(dp, k));
}

/* A socket without an inode is orphaned: no process has it open. */
static void gather(void *arg, const struct sockdiag_sock *s)
{
	struct closed *c = arg;
	struct port_claim_key port;
	struct tcp_flow_exception_key k;

	if ((c->app && s->inode) || !datapath_flow_key_from_socket(c->dp, s, &k))
		return;
	port = port_key(&k);
	if (c->app ? !datapath_port_migrates_with_app(c->dp, &port, c->app)
		   : !still_needs_exception(c->dp, &port, s))
		return;
	if (c->app && is_closed_outgoing(c->dp, &port, s))
		return;
	c->key = grow(c->key, &c->size, c->n * sizeof(k), sizeof(k));
	c->key[c->n++] = k;
}

static bool any_held(const struct datapath *dp)
{
	const struct kddm_object *obj;
	struct tcp_flow_exception_record v;

	kddm_for_each(dp->netd->sets.flows, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (obj->owner == datapath_own_node_number(dp) && v.held)
			return true;
	}
	return false;
}

/*
 * During a migration, sockets in TIME_WAIT get no exception. The client may reuse its port at once, and the
 * new connection would be steered to a node without a listener. An existing exception lasts through TIME_WAIT, to answer
 * late segments. The socket answers a new SYN with an ACK, and the client's reset then ends both the socket and the
 * exception. With tcp_rfc1337, the kernel ignores that reset, so the exception must not wait for it.
 */
static int gather_all(struct closed *c)
{
	uint32_t states = c->app	    ? SOCKDIAG_CLOSING
			  : any_held(c->dp) ? SOCKDIAG_ALL & ~SOCKDIAG_LISTEN
					    : SOCKDIAG_CLOSED;

	if (!c->app && value_read("", 0, "/proc/sys/net/ipv4/tcp_rfc1337"))
		states &= ~(1u << TIME_WAIT);
	return sockdiag_dump(c->dp->diag, IPPROTO_TCP, states, gather, c);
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

int datapath_add_orphan_conn_exceptions_to_batch(struct datapath *dp, struct kddm_batch *b, const char *app)
{
	struct closed c = {.dp = dp, .app = app};
	int rc = gather_all(&c), added = 0;

	if (c.n > EXCEPTIONS_MAX) {
		loss_report(
			app, "migrate while the application closes fewer connections",
			"only %d of the connections that the application has closed can still deliver their "
			"last data",
			EXCEPTIONS_MAX);
		c.n = EXCEPTIONS_MAX;
	}
	for (size_t i = 0; i < c.n && rc >= 0; i++) {
		rc = datapath_add_flow_exception_to_batch(dp, b, &c.key[i], app, false);
		added += rc > 0;
	}
	free(c.key);
	return rc < 0 ? rc : added;
}

/* ---- removing exceptions ---- */
static int by_key(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct tcp_flow_exception_key));
}

/*
 * An exception is obsolete when its socket is gone or this node has the port or the backend again. Exceptions on source
 * ports are kept because the port may migrate with any of its users.
 */
static bool is_obsolete(const struct closed *c, const struct kddm_object *obj)
{
	struct port_claim_key k = port_key(obj->key);
	struct tcp_flow_exception_record exception;
	const struct kddm_object *port;
	struct port_claim_record v = {};

	tables_copy_value_zero_padded(obj, &exception, sizeof(exception));
	port = datapath_find_port_claim(c->dp, &k, exception.app);
	if (port)
		tables_copy_value_zero_padded(port, &v, sizeof(v));
	return (port && port->owner == datapath_own_node_number(c->dp) && v.state == PORT_OWNED &&
		!(v.flags & PORT_SOURCE)) ||
	       !bsearch(obj->key, c->key, c->n, sizeof(*c->key), by_key);
}

static bool has_open_socket(struct datapath *dp, const struct tcp_flow_exception_key *k)
{
	struct sockdiag_sock s = {.proto = IPPROTO_TCP,
				  .family = k->family == DIP_INET6 ? AF_INET6 : AF_INET,
				  .addr = vip_ip_address(&dp->vips[k->vip]),
				  .raddr = ipaddr_of(k->family, k->raddr),
				  .port = k->lport,
				  .rport = k->rport};
	uint64_t bytes;

	return !sockdiag_received(dp->diag, &s, &bytes) && (s.inode || !(1u << s.state & SOCKDIAG_CLOSED));
}

int datapath_remove_reused_exceptions_in_batch(struct datapath *dp, struct kddm_batch *b, const char *app)
{
	const struct kddm_object *obj;
	int n = 0;

	kddm_for_each(dp->netd->sets.flows, obj)
	{
		const struct port_claim_key port = port_key(obj->key);
		struct tcp_flow_exception_record v;
		int err;

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (obj->owner != datapath_own_node_number(dp) || v.held ||
		    !datapath_port_migrates_with_app(dp, &port, app) || !has_open_socket(dp, obj->key))
			continue;
		err = kddm_remove(b, dp->netd->sets.flows, obj->key, obj->key_len, obj->version);
		if (err)
			return err;
		n++;
	}
	return n;
}

static bool any_here(const struct datapath *dp)
{
	const struct port_flow_exception_counts *p = dp->flow_ports;

	while (p && !p->here)
		p = p->next;
	return p;
}

static void poll_exceptions(uv_timer_t *t)
{
	struct datapath *dp = t->data;
	struct closed c = {.dp = dp};
	const struct kddm_object *obj;
	uint64_t began = uv_hrtime();
	struct kddm_batch *b;
	int n = 0;

	if (!any_here(dp)) {
		uv_timer_stop(t);
		return;
	}
	if (!dp->synced || gather_all(&c)) {
		free(c.key);
		return;
	}
	uv_timer_set_repeat(t, POLL_MS + DUMP_PAUSE_FACTOR * (uv_hrtime() - began) / 1000000);
	if (c.n)
		qsort(c.key, c.n, sizeof(*c.key), by_key);
	b = kddm_batch_new(dp->netd->kddm, false);
	kddm_for_each(dp->netd->sets.flows, obj) if (obj->owner == datapath_own_node_number(dp) &&
						     n < KDDM_BATCH_MAX && is_obsolete(&c, obj))
		n += !kddm_remove(b, dp->netd->sets.flows, obj->key, obj->key_len, obj->version);
	free(c.key);
	if (n) /* if the write fails, the next poll retries */
		kddm_batch_submit(b, NULL, NULL);
	else
		kddm_batch_free(b);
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
