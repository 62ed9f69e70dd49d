// SPDX-License-Identifier: GPL-2.0
/*
 * Maintains the hash rings of load-balanced ports.
 *
 * Each backend claims the port as usual (claims.c), under a key that contains the node where it was first
 * started. The ring (tables/records/port_ring.h), which distributes clients over the backends, is derived from these
 * claims and written by the live node with the lowest number. If that node fails, the next one works out
 * what remains to be written.
 */
#include "claims_int.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include <ssi/dip_steer.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/ports/datapath_groups.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/membership/state/member_drain.h"
#include "userland/netd/tables/kddm_write.h"
#include "userland/netd/tables/engine/nodes.h"
#include "userland/netd/tables/records/port_ring.h"
#include "userland/netd/tables/stamp_age.h"
#include "userland/netd/history/history.h"

#define TICK_MS	   1000
#define WRITE_MS   5000
#define APPLIED_MS 3000
#define FORGET_MS  120000 /* after a ring change, a SYN cookie client may take this long to return */

struct claims_groups {
	struct port_claims_subsystem *claims;
	uv_timer_t look;
	bool writes; /* a ring write is in flight */
	bool again;  /* further changes arrived during that write */
	bool waits;  /* waiting for all nodes to apply the log up to `asked` */
	uint64_t asked;
	uint64_t applied; /* log index that all nodes have applied */
	uint64_t made;	  /* log index that created the newest ring */
	uint64_t opens;	  /* log index that the default responders have yet to apply; 0 if none */
	uint64_t open;	  /* log index that the default responders have applied */
	uint64_t forgot;  /* uv_now() of the last scan for buckets without connections */
	bool stopped;
	int refs; /* held by the timer and by pending operations */
};

static void put(struct claims_groups *g)
{
	if (!--g->refs)
		free(g);
}

static struct netd *netd_of(const struct claims_groups *g)
{
	return g->claims->netd;
}

/* ---- backends ---- */

/* Returns the backend's weight, or 0 if it cannot serve new clients right now or is about to leave. */
static uint16_t weight_of(struct netd *n, const struct port_claim_key *k, const struct port_claim_record *v)
{
	struct app_record a;

	if (v->flags & PORT_QUIET || !v->share || member_node_is_drained(n->member, v->node) ||
	    vip_mask_given_up_by_node(n->datapath, v->node) & 1u << k->vip ||
	    (tables_read_app_record(&n->sets, v->app, &a, nullptr) && a.flags & (APP_FROZEN | APP_FAILING)))
		return 0;
	return (uint16_t)(v->share - 1);
}

#define MEMBERS_MAX (2 * RING_MEMBERS) /* includes backends that are leaving */

struct members {
	struct port_ring_backend of[MEMBERS_MAX];
	size_t n;
	uint8_t flags; /* port flags of one of the backends */
};

static void members_of(struct netd *n, const struct port_claim_key *k, struct members *m)
{
	const struct kddm_object *obj;
	struct port_claim_record v;

	m->n = 0;
	kddm_for_each(n->sets.ports, obj)
	{
		if (!port_object_is_backend_claim(obj) || !port_keys_have_same_port(obj->key, k) ||
		    !obj->owner || m->n == RING_MEMBERS)
			continue;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		m->of[m->n++] =
			(struct port_ring_backend){.member = ((const struct port_claim_key *)obj->key)->node,
						   .node = v.node,
						   .weight = weight_of(n, k, &v)};
		m->flags = v.flags;
	}
}

/*
 * Adds backends that exited on live nodes. Those nodes must learn about the new bucket owners before the
 * new owners respond.
 */
static void add_exited_backends(struct netd *n, const struct port_ring *r, struct members *m)
{
	for (int i = 0; i < RING_MEMBERS && m->n < MEMBERS_MAX; i++) {
		const struct node_info *info =
			nodes_find_by_number(kddm_find_set_by_id(n->kddm, NODES_TYPE_ID), r->node[i]);
		bool serves = false;

		for (size_t j = 0; j < m->n; j++)
			serves |= m->of[j].member == r->member[i];
		if (r->member[i] && !serves && info && node_is_in_datapath(info))
			m->of[m->n++] = (struct port_ring_backend){
				.member = r->member[i], .node = r->node[i], .ends = true};
	}
}

/* ---- the ring of a port ---- */

static void ring_new(struct port_ring *r, const struct members *m)
{
	*r = (struct port_ring){
		.port = {.state = PORT_OWNED,
			 .flags = (uint8_t)(PORT_RING | (m->flags & PORT_CLIENT)),
			 .since_ms = datapath_unix_time_ms()},
	};
	port_ring_init(r);
	if (getrandom(&r->seed, sizeof(r->seed), 0) != sizeof(r->seed))
		r->seed = r->port.since_ms;
}

/* Adds the pending ring update for this port to the batch. Returns 0, KDDM_NO_CHANGE or -errno. */
static int ring_write(struct claims_groups *g, struct kddm_batch *b, const struct port_claim_key *k)
{
	struct kddm_set *ports = netd_of(g)->sets.ports;
	const struct kddm_object *obj = kddm_find_object(ports, k, sizeof(*k));
	struct members m = {};
	struct port_ring r;
	uint16_t first;
	bool changed;

	if (obj && !port_object_is_ring(obj)) /* the port has an exclusive owner */
		return KDDM_NO_CHANGE;
	members_of(netd_of(g), k, &m);
	if (!m.n)
		return obj ? kddm_remove(b, ports, k, sizeof(*k), obj->version) : KDDM_NO_CHANGE;
	if (obj)
		tables_copy_value_zero_padded(obj, &r, sizeof(r));
	else
		ring_new(&r, &m);
	first = m.of[0].node;
	add_exited_backends(netd_of(g), &r, &m);
	changed = port_ring_rebalance(&r, m.of, m.n);
	if (!changed && (!obj || obj->version > g->applied || !port_ring_advance_rebalance(&r)))
		return KDDM_NO_CHANGE;
	r.changed_ms = datapath_unix_time_ms();
	r.port.node = first;
	return kddm_put(b, ports, k, sizeof(*k), &r, sizeof(r), obj ? obj->version : KDDM_ABSENT);
}

static int fill(void *arg, struct kddm_batch *b)
{
	struct claims_groups *g = arg;
	struct kddm_set *ports = netd_of(g)->sets.ports;
	const struct kddm_object *obj;
	int rc, all = KDDM_NO_CHANGE;

	if (g->stopped)
		return KDDM_NO_CHANGE;
	kddm_for_each(ports, obj)
	{
		struct port_claim_key k = *(const struct port_claim_key *)obj->key;

		k.node = 0;
		if (!port_object_is_ring(obj) && !claims_lb_port_needs_first_hash_ring(g->claims, obj))
			continue;
		rc = ring_write(g, b, &k);
		if (rc == -E2BIG && !all) /* the log entry is full; the rest goes into the next one */
			return 0;
		if (rc < 0)
			return rc;
		all = rc ? all : 0;
	}
	return all;
}

/* ---- first backend of a port: the default responder refuses clients until it has the ring ---- */

static void wait_for_responders(struct claims_groups *g);

/* Also called on timeout, so that processes do not wait in listen() any longer. */
static void on_responders_applied(void *arg, int status)
{
	struct claims_groups *g = arg;

	g->open = g->opens;
	g->opens = 0;
	if (!g->stopped) {
		wait_for_responders(g);
		claims_on_responder_applied_claim(g->claims);
	}
	put(g);
}

static void wait_for_responders(struct claims_groups *g)
{
	if (g->opens || g->made <= g->open)
		return;
	g->opens = g->made;
	g->refs++;
	kddm_wait_applied_on_nodes(netd_of(g)->kddm, g->opens, nullptr, 0, APPLIED_MS, on_responders_applied,
				   g);
}

bool claims_lb_hash_ring_is_installed(const struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	struct port_claim_key whole = *k;

	whole.node = 0;
	return kddm_find_object(c->netd->sets.ports, &whole, sizeof(whole)) &&
	       c->groups->made <= c->groups->open;
}

/* ---- advancing a ring change once all nodes have applied the previous step ---- */

static uint64_t newest_unsettled(struct netd *n)
{
	const struct kddm_object *obj;
	uint64_t newest = 0;

	kddm_for_each(n->sets.ports, obj)
	{
		if (port_object_is_ring(obj) && obj->version > newest &&
		    !port_ring_rebalance_is_done(obj->value))
			newest = obj->version;
	}
	return newest;
}

static void on_tables_synced(void *arg, const char *without)
{
	struct claims_groups *g = arg;

	g->waits = false;
	if (!without)
		g->applied = g->asked;
	if (!without && !g->stopped)
		claims_lb_schedule_hash_ring_update(g->claims);
	put(g);
}

/*
 * A restarted netd applies the log entry before it updates its BPF tables, so ask about the tables as well.
 */
static void all_applied(void *arg, int status)
{
	struct claims_groups *g = arg;

	if (!status && !g->stopped) {
		claims_query_nodes_bpf_in_sync(g->claims, on_tables_synced, g);
		return;
	}
	g->waits = false;
	put(g);
}

/*
 * Includes lagging nodes. They are not default responders, but still accept packets according to their BPF
 * tables.
 */
static size_t all_nodes(struct netd *n, uint32_t number[NODES_MAX])
{
	struct kddm_set *nodes = kddm_find_set_by_id(n->kddm, NODES_TYPE_ID);
	const struct kddm_object *obj;
	size_t count = 0;

	kddm_for_each(nodes, obj)
	{
		const struct node_info *info = nodes_find_by_number(nodes, *(const uint32_t *)obj->key);

		if (info && node_is_in_datapath(info))
			number[count++] = info->number;
	}
	return count;
}

static void advance_rings(struct claims_groups *g)
{
	uint64_t newest = newest_unsettled(netd_of(g));
	uint32_t number[NODES_MAX];
	size_t n;

	if (newest <= g->applied || g->waits)
		return;
	n = all_nodes(netd_of(g), number);
	g->waits = true;
	g->asked = newest;
	g->refs++;
	kddm_wait_applied_on_nodes(netd_of(g)->kddm, newest, number, n, APPLIED_MS, all_applied, g);
}

/* ---- releasing buckets whose connections have closed ---- */

static uint64_t forget_ms(const struct netd *n)
{
	return member_get_setting_uint_or_default(n->member, "share_forget_ms", FORGET_MS);
}

/* The hash buckets in which this node still has connections although it no longer accepts new ones there. */
struct holds {
	struct netd *netd;
	int place;
	struct port_claim_key port;
	uint64_t version; /* ring version that the scan refers to */
	struct port_ring ring;
	bool has[RING_SHARES];
};

static void mark_used_bucket(void *arg, const struct sockdiag_sock *s)
{
	struct holds *h = arg;
	struct dip_flow f = {};
	struct tcp_flow_exception_key k;

	if (!datapath_flow_key_from_socket(h->netd->datapath, s, &k) || k.vip != h->port.vip ||
	    k.lport != h->port.port)
		return;
	f.family = k.family;
	f.rport = htons(k.rport);
	memcpy(&f.raddr, k.raddr, sizeof(f.raddr));
	h->has[dip_group_hash(h->ring.seed, &f, h->ring.port.flags & PORT_CLIENT)] = true;
}

static int forget_fill(void *arg, struct kddm_batch *b)
{
	struct holds *h = arg;
	struct netd *n = h->netd;
	const struct kddm_object *obj = kddm_find_object(n->sets.ports, &h->port, sizeof(h->port));

	/* If the ring has changed since the scan, leave it to the next scan. */
	if (!obj || obj->version != h->version ||
	    !port_ring_clear_drained_buckets(&h->ring, h->place, h->has))
		return KDDM_NO_CHANGE;
	return kddm_put(b, n->sets.ports, &h->port, sizeof(h->port), &h->ring, sizeof(h->ring), h->version);
}

static void on_forget_written(void *arg, int status, uint64_t index)
{
	struct holds *h = arg;

	if (h->netd->datapath)
		datapath_lb_bucket_release_end(h->netd->datapath);
	free(h);
}

static void forget(struct port_claims_subsystem *c, const struct kddm_object *obj, int place)
{
	static const struct kddm_write_retry_ops write = {
		.fill = forget_fill, .done = on_forget_written, .limit_ms = WRITE_MS};
	struct holds *h = must(calloc(1, sizeof(*h)));

	*h = (struct holds){.netd = c->netd,
			    .place = place,
			    .port = *(const struct port_claim_key *)obj->key,
			    .version = obj->version};
	tables_copy_value_zero_padded(obj, &h->ring, sizeof(h->ring));
	if ((h->port.proto == IPPROTO_TCP &&
	     sockdiag_dump(datapath_get_sock_diag(c->netd->datapath), IPPROTO_TCP,
			   SOCKDIAG_ALL & ~SOCKDIAG_LISTEN, mark_used_bucket, h)) ||
	    !datapath_lb_bucket_release_try_begin(c->netd->datapath, forget_ms(c->netd))) {
		free(h);
		return;
	}
	kddm_write_with_retry(c->netd->kddm, &write, h);
}

/*
 * Returns true if the backend is on this node and not migrating. During a migration its sockets briefly
 * exist on neither node.
 */
static bool backend_is_local(struct netd *n, const struct kddm_object *ring, int place)
{
	const struct port_ring *r = ring->value;
	struct port_claim_key k = *(const struct port_claim_key *)ring->key;
	uint32_t self = datapath_own_node_number(n->datapath);
	const struct kddm_object *claim;
	struct port_claim_record v;

	if (r->node[place] != self)
		return false;
	k.node = r->member[place];
	claim = kddm_find_object(n->sets.ports, &k, sizeof(k));
	if (!claim)
		return true;
	tables_copy_value_zero_padded(claim, &v, sizeof(v));
	return v.node == self && v.state == PORT_OWNED &&
	       !tables_read_migration_record(&n->sets, v.app, nullptr, nullptr);
}

static void forget_all(struct claims_groups *g)
{
	struct netd *n = netd_of(g);
	const struct kddm_object *obj;

	if (uv_now(n->loop) < g->forgot + forget_ms(n))
		return;
	g->forgot = uv_now(n->loop);
	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_ring *r = obj->value;

		if (!port_object_is_ring(obj) || stamp_age_ms(r->changed_ms) <= forget_ms(n))
			continue;
		for (int place = 0; place < RING_MEMBERS; place++)
			if (backend_is_local(n, obj, place) && port_ring_backend_is_draining(r, place))
				forget(g->claims, obj, place);
	}
}

/* ---- periodic update ---- */

/*
 * Returns true if this node writes the rings. Nodes whose netd is stopped are skipped, as they would delay
 * the update.
 */
static bool is_writer(struct netd *n)
{
	struct kddm_set *nodes = kddm_find_set_by_id(n->kddm, NODES_TYPE_ID);
	const struct kddm_object *obj;

	kddm_for_each(nodes, obj)
	{
		const struct node_info *info = nodes_find_by_number(nodes, *(const uint32_t *)obj->key);

		if (info && node_is_in_datapath(info) && !(info->flags & NODE_AWAY) &&
		    info->number < datapath_own_node_number(n->datapath))
			return false;
	}
	return datapath_own_node_number(n->datapath);
}

static bool any_shared(struct netd *n)
{
	const struct kddm_object *obj;

	kddm_for_each(n->sets.ports, obj)
	{
		if (port_object_is_load_balanced(obj))
			return true;
	}
	return false;
}

static void on_rings_written(void *arg, int status, uint64_t index)
{
	struct claims_groups *g = arg;

	g->writes = false;
	if (!g->stopped) {
		advance_rings(g);
		if (g->again)
			claims_lb_schedule_hash_ring_update(g->claims);
	}
	put(g);
}

static void on_update_timer(uv_timer_t *t)
{
	static const struct kddm_write_retry_ops write = {
		.fill = fill, .done = on_rings_written, .limit_ms = WRITE_MS};
	struct claims_groups *g = t->data;
	struct netd *n = netd_of(g);

	if (!datapath_is_synced(n->datapath) || !any_shared(n))
		return;
	uv_timer_start(t, on_update_timer, TICK_MS, 0);
	forget_all(g);
	g->again = g->writes;
	if (g->writes || !is_writer(n))
		return;
	g->writes = true;
	g->refs++;
	kddm_write_with_retry(n->kddm, &write, g);
}

void claims_lb_schedule_hash_ring_update(struct port_claims_subsystem *c)
{
	if (!c->groups->stopped)
		uv_timer_start(&c->groups->look, on_update_timer, 0, 0);
}

/* ---- apply callbacks for claims, application weights and drains ---- */

static void port_changed(void *arg, const struct kddm_object *obj)
{
	struct claims_groups *g = arg;

	if (port_object_is_load_balanced(obj))
		claims_lb_schedule_hash_ring_update(g->claims);
}

static void port_inserted(void *arg, const struct kddm_object *obj)
{
	struct claims_groups *g = arg;

	if (port_object_is_ring(obj) && datapath_is_synced(netd_of(g)->datapath)) {
		g->made = obj->version;
		wait_for_responders(g);
	}
	port_changed(arg, obj);
}

static void port_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	port_changed(arg, obj);
}

static void any_reset(void *arg)
{
	struct claims_groups *g = arg;

	claims_lb_schedule_hash_ring_update(g->claims);
}

static const struct kddm_observer_ops port_linker = {
	.insert = port_inserted,
	.update = port_updated,
	.remove = port_changed,
	.reset = any_reset,
};

static void app_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct claims_groups *g = arg;
	struct app_record was, is;
	char app[APP_NAME_MAX];

	tables_copy_value_zero_padded(old, &was, sizeof(was));
	tables_copy_value_zero_padded(obj, &is, sizeof(is));
	if (!is.share)
		return;
	tables_key_to_app_name(obj, app);
	if (was.share != is.share)
		claims_schedule_app_port_recheck(g->claims, app);
	claims_lb_schedule_hash_ring_update(g->claims);
}

static const struct kddm_observer_ops app_linker = {.update = app_updated};

/* A node may have been drained or resumed, or its ability to serve a VIP may have changed. */
static void conf_changed(void *arg, const struct kddm_object *obj)
{
	if (!history_owns(obj))
		any_reset(arg);
}

static void conf_updated(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	any_reset(arg);
}

static const struct kddm_observer_ops conf_linker = {
	.insert = conf_changed, .update = conf_updated, .remove = conf_changed};

int claims_lb_hash_rings_init(struct port_claims_subsystem *c)
{
	struct claims_groups *g = must(calloc(1, sizeof(*g)));

	g->claims = c;
	g->refs = 1;
	c->groups = g;
	uv_timer_init(c->netd->loop, &g->look);
	g->look.data = g;
	return kddm_add_observer(c->netd->sets.ports, &port_linker, g)
		       ?: kddm_add_observer(c->netd->sets.apps, &app_linker, g)
 ?: kddm_add_observer(kddm_find_set_by_id(c->netd->kddm, OBJECT_CONF), &conf_linker, g);
}

static void on_closed(uv_handle_t *handle)
{
	put(handle->data);
}

void claims_lb_hash_rings_cleanup(struct port_claims_subsystem *c)
{
	struct claims_groups *g = c->groups;

	if (!g)
		return;
	g->stopped = true;
	uv_close((uv_handle_t *)&g->look, on_closed);
}
