// SPDX-License-Identifier: GPL-2.0
/*
 * Reconciles sockets with port claims.
 *
 * Every change marks keys of the replicated table `ports` as dirty. Dirty keys are processed together
 * shortly afterwards: an unclaimed socket gets a claim, a claim without a socket is removed, and a socket
 * that lost the race for its port is destroyed. Only one batch is in flight at a time, and its keys are
 * checked again when the result is known, so the order of events does not matter.
 */
#include "claims_int.h"
#include "claims_owner.h"

#include <netinet/in.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/tables/records/port_ring.h"

#define RETRY_MS	 500
#define OUTGOING_POLL_MS 1000
#define UNREAD_MS	 2000
#define RECHECK_MIN_MS	 20
#define RECHECK_MAX_MS	 1000
#define BATCH_MAX	 1024 /* maximum claims per log entry */

/* ---- dirty keys ---- */
/* Returns false if the key is already in the list. */
static bool add_key(struct claims_port_key_list *d, const struct port_claim_key *k)
{
	for (size_t i = 0; i < d->n; i++)
		if (!memcmp(&d->key[i], k, sizeof(*k)))
			return false;
	d->key = grow(d->key, &d->size, d->n * sizeof(*k), sizeof(*k));
	d->key[d->n++] = *k;
	return true;
}

static void mark(struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	if (add_key(&c->dirty, k))
		claims_schedule_reconcile(c, 0);
}

/*
 * Schedules a recheck of a port. A server that stops listening keeps its established connections, which
 * need the claim. No event reports their end, so poll with increasing intervals. The first interval is
 * short because an exiting process closes its sockets in quick succession.
 */
void claims_schedule_recheck(struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	uint64_t now = uv_now(c->netd->loop), wait = now - c->ended_at;

	wait = wait < RECHECK_MIN_MS ? RECHECK_MIN_MS : wait > RECHECK_MAX_MS ? RECHECK_MAX_MS : wait;
	if (!c->left.n || now + wait < c->left_at)
		c->left_at = now + wait;
	add_key(&c->left, k);
}

static void mark_rechecks(struct port_claims_subsystem *c)
{
	if (uv_now(c->netd->loop) < c->left_at)
		return;
	for (size_t i = 0; i < c->left.n; i++)
		mark(c, &c->left.key[i]);
	c->left.n = 0;
}

uint16_t claims_socket_backend_id(const struct port_claims_subsystem *c,
				  const struct claims_listening_socket *s)
{
	return s->connects ? 0 : claims_lb_get_app_backend_id(c, s->app);
}

static uint16_t address_key(const struct port_claims_subsystem *c, const struct claims_listening_socket *s)
{
	return c->by_address ? claims_loopback_address_key(&s->addr) : 0;
}

static bool covers_vip_port(const struct port_claims_subsystem *c, const struct claims_listening_socket *s,
			    const struct port_claim_key *k)
{
	const struct vip *v = vips_find_by_index(c->netd->datapath, k->vip);
	struct ipaddr addr;

	/* Each backend of a load-balanced port has its own claim. */
	if (!v || k->node != claims_socket_backend_id(c, s))
		return false;
	addr = vip_ip_address(v);
	return claims_decide_socket_covers_port(s, k, &addr, claims_self(c)) &&
	       (s->connects || vip_list_has(&s->listen, &v->key) ||
		app_vips_permit(&c->netd->sets, s->app, &v->key));
}

/*
 * Localhost clients find a wildcard socket by its claims on the VIPs, or else on its home node. One that has neither needs a
 * loopback claim.
 */
static bool is_unpublished_visitor(const struct port_claims_subsystem *c,
				   const struct claims_listening_socket *s)
{
	struct port_claim_key k = {.proto = s->proto, .port = s->port};
	struct app_record app;

	if (s->connects || !ipaddr_any(&s->addr) ||
	    !tables_read_app_record(&c->netd->sets, s->app, &app, nullptr) || !*app.home ||
	    !strcmp(app.home, datapath_node_name(c->netd->datapath, claims_self(c))))
		return false;
	k.node = claims_socket_backend_id(c, s);
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++)
		if (covers_vip_port(c, s, &k))
			return false;
	return true;
}

bool claims_socket_covers_port(const struct port_claims_subsystem *c, const struct claims_listening_socket *s,
			       const struct port_claim_key *k)
{
	if (k->vip != PORT_VIP_LOCAL)
		return covers_vip_port(c, s, k);
	if (k->address != address_key(c, s))
		return false;
	return claims_decide_socket_covers_port(s, k, nullptr, claims_self(c)) ||
	       (s->proto == k->proto && s->port == k->port && k->node == claims_self(c) &&
		is_unpublished_visitor(c, s));
}

void claims_mark_socket_ports_for_reconcile(struct port_claims_subsystem *c,
					    const struct claims_listening_socket *s)
{
	struct port_claim_key k = {.proto = s->proto, .port = s->port};

	if (s->loopback || is_unpublished_visitor(c, s)) {
		k.vip = PORT_VIP_LOCAL;
		k.node = claims_self(c);
		k.address = address_key(c, s);
		mark(c, &k);
		return;
	}
	k.node = claims_socket_backend_id(c, s);
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++)
		if (claims_socket_covers_port(c, s, &k))
			mark(c, &k);
}

static void mark_all(struct port_claims_subsystem *c)
{
	const struct kddm_object *obj;
	struct claims_listening_socket *s;
	int i;

	claims_for_each(c, i, s) claims_mark_socket_ports_for_reconcile(c, s);
	/*
	 * A claim without an owner may be pinned to this node and have lost its owner when the node failed.
	 */
	kddm_for_each(c->netd->sets.ports, obj) if (obj->owner == claims_self(c) || !obj->owner)
		mark(c, obj->key);
}

/* ---- batching ---- */
static void put(struct port_claims_subsystem *c)
{
	if (!--c->refs)
		free(c);
}

static void committed(void *arg, const struct kddm_batch_result *res)
{
	struct port_claims_subsystem *c = arg;
	struct claims_port_key_list busy = c->busy;
	unsigned int wait = 0;

	c->busy = (struct claims_port_key_list){};
	c->submitting = false;
	for (size_t i = 0; i < busy.n && !c->stopped; i++)
		datapath_port_end_open_delay_unless_waiting(c->netd->datapath, &busy.key[i]);
	if (res->status && res->status != -ENOTCONN)
		wait = RETRY_MS;
	/* After -ENOTCONN, all keys are marked again when this node rejoins the cluster. */
	for (size_t i = 0; i < busy.n && res->status != -ENOTCONN && !c->stopped; i++)
		mark(c, &busy.key[i]);
	free(busy.key);
	if (c->dirty.n)
		claims_schedule_reconcile(c, wait);
	if (!c->stopped)
		claims_bind_requests_answer_pending(c);
	put(c);
}

/* Only a fresh socket dump may release a claim, or let a socket that may be gone take or keep one. */
static bool needs_dump(struct port_claims_subsystem *c)
{
	for (size_t i = 0; i < c->dirty.n; i++) {
		const struct port_claim_key *k = &c->dirty.key[i];
		const struct kddm_object *obj = kddm_find_object(c->netd->sets.ports, k, sizeof(*k));
		const struct claims_listening_socket *s = claims_find_socket(c, k, 0);
		const bool ours = obj && obj->owner == claims_self(c);

		if (s ? s->unannounced && (!obj || (ours && !claims_app_is_here(c, s->app))) : ours)
			return true;
	}
	return false;
}

static void refresh_sockets(struct port_claims_subsystem *c)
{
	bool all = c->rescan;

	if (!datapath_is_synced(c->netd->datapath) || c->submitting || !claims_self(c))
		return;
	if (c->rescan || needs_dump(c))
		claims_socket_table_rescan_kernel(c);
	claims_resolve_socket_owners(c);
	c->unresolved = false;
	c->rescan = c->unread;
	if (c->unread)
		claims_schedule_reconcile(c, UNREAD_MS);
	if (all)
		mark_all(c);
}

/* Takes up to BATCH_MAX dirty keys. The rest wait for the next batch. */
static void take_batch(struct port_claims_subsystem *c)
{
	c->busy = c->dirty;
	c->dirty = (struct claims_port_key_list){};
	while (c->busy.n > BATCH_MAX) {
		size_t n = c->busy.n - 1;

		mark(c, &c->busy.key[n]);
		c->busy.n = n;
	}
}

static void submit(struct port_claims_subsystem *c)
{
	struct kddm_batch *b;
	size_t n = 0;

	if (!datapath_is_synced(c->netd->datapath) || c->submitting || !c->dirty.n ||
	    c->events->suspended(c->netd))
		return;
	b = kddm_batch_new(c->netd->kddm, false);
	take_batch(c);
	for (size_t i = 0; i < c->busy.n; i++) {
		int rc = n < KDDM_BATCH_MAX ? claims_reconcile_key(c, b, &c->busy.key[i]) : -E2BIG;

		if (rc == 1)
			continue;
		if (rc < 0)
			log_err("cannot claim port %u: %s", c->busy.key[i].port, strerror(-rc));
		c->busy.key[n++] = c->busy.key[i];
	}
	c->busy.n = n;
	if (!n) {
		kddm_batch_free(b);
		free(c->busy.key);
		c->busy = (struct claims_port_key_list){};
		return;
	}
	c->submitting = true;
	c->refs++;
	kddm_batch_submit(b, committed, c);
}

static void on_reconcile_timer(uv_timer_t *timer)
{
	struct port_claims_subsystem *c = timer->data;

	if (!c->by_address && datapath_is_synced(c->netd->datapath) &&
	    member_all_have_feature_level(c->netd->member, LEVEL_0_7))
		c->by_address = c->rescan = true;
	if (c->vips_changed && datapath_is_synced(c->netd->datapath)) {
		c->vips_changed = false;
		claims_write_all_app_vips(c->netd);
	}
	if (claims_mark_source_ports_for_recheck(c, mark))
		claims_schedule_reconcile(c, OUTGOING_POLL_MS);
	mark_rechecks(c);
	refresh_sockets(c);
	submit(c);
	claims_reuseport_sync_to_bpf(c);
	if (c->left.n)
		claims_schedule_reconcile(c, (unsigned int)(c->left_at - uv_now(timer->loop)) + 1);
	claims_bind_requests_answer_pending(c);
	if (c->unresolved && c->submitting)
		claims_schedule_reconcile(c, RETRY_MS);
}

void claims_schedule_reconcile(struct port_claims_subsystem *c, unsigned int ms)
{
	if (!c->stopped && (!uv_is_active((uv_handle_t *)&c->soon) || ms < uv_timer_get_due_in(&c->soon)))
		uv_timer_start(&c->soon, on_reconcile_timer, ms, 0);
}

/* ---- events ---- */
static void hook_event(void *arg, const struct dip_event *ev)
{
	claims_socket_table_on_event(arg, ev);
}

static void hook_burst_done(void *arg)
{
	struct port_claims_subsystem *c = arg;

	if (c->dirty.n || c->unresolved)
		claims_schedule_reconcile(c, 0);
}

static void hook_lost(void *arg)
{
	struct port_claims_subsystem *c = arg;

	log_notice("socket events were lost: rescanning all sockets");
	c->rescan = true;
	claims_schedule_reconcile(c, 0);
}

static const struct sockevents_ops sockevents_ops = {
	.event = hook_event,
	.burst_done = hook_burst_done,
	.lost = hook_lost,
};

void claims_resync_with_kernel_sockets(struct port_claims_subsystem *c)
{
	struct dip_bpf *bpf = c ? datapath_get_bpf(c->netd->datapath) : nullptr;
	int err;

	if (!c || c->stopped)
		return;
	if (c->bpf != bpf) {
		sockevents_close(c->sockevents);
		c->sockevents = nullptr;
		c->bpf = bpf;
		claims_register_listen_lists();
		c->vips_changed = true;
		err = bpf ? sockevents_open(&c->sockevents, c->netd->loop, bpf, &sockevents_ops, c) : 0;
		if (err)
			log_err("cannot monitor application sockets: %s", strerror(-err));
		if (bpf && !dip_bpf_get_reuseport_selector(bpf))
			log_warn("this kernel cannot report which sockets share a UDP port: clients may "
				 "reach a "
				 "different socket after a migration");
		c->shared.state = SHARED_CHANGED;
		claims_bind_requests_close_channel(c, true);
		err = bpf ? claims_bind_requests_open_channel(c) : 0;
		/* datapath.c has already reported a missing module or a version mismatch. */
		if (err && err != -ENOENT && err != -EPROTONOSUPPORT)
			log_err("the kernel will not wait for port claims: cannot connect to ssi_core: %s",
				strerror(-err));
	}
	c->rescan = true;
	claims_schedule_reconcile(c, 0);
	claims_lb_schedule_hash_ring_update(c); /* changes made before the data path was ready were skipped */
}

/* ---- apply callbacks ---- */
static void publish(struct port_claims_subsystem *c, const char *change, const struct kddm_object *obj)
{
	json_t *o;

	if (port_object_is_ring(obj)) /* events are published for the backends instead */
		return;
	o = claims_port_claim_to_json(c->netd, obj);
	json_object_set_new(o, "change", json_string(change));
	ctl_publish_event_to_watchers(c->netd->ctl, "port", o);
}

static void port_insert(void *arg, const struct kddm_object *obj)
{
	struct port_claims_subsystem *c = arg;

	mark(c, obj->key);
	if (datapath_is_synced(c->netd->datapath))
		publish(c, "claimed", obj);
}

static void port_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct port_claims_subsystem *c = arg;

	mark(c, obj->key);
	if (datapath_is_synced(c->netd->datapath))
		publish(c, old->owner != obj->owner ? "moved" : "changed", obj);
}

static void port_remove(void *arg, const struct kddm_object *old)
{
	struct port_claims_subsystem *c = arg;

	mark(c, old->key);
	if (datapath_is_synced(c->netd->datapath))
		publish(c, "released", old);
}

static void any_reset(void *arg)
{
	struct port_claims_subsystem *c = arg;

	c->rescan = true;
	claims_schedule_reconcile(c, 0);
}

static const struct kddm_observer_ops port_linker = {
	.insert = port_insert,
	.update = port_update,
	.remove = port_remove,
	.reset = any_reset,
};

void claims_schedule_app_port_recheck(struct port_claims_subsystem *c, const char *app)
{
	const struct kddm_object *obj;
	struct claims_listening_socket *s;
	struct port_claim_record v;
	int i;

	if (!c)
		return;
	claims_for_each(c, i, s) if (!strcmp(s->app, app)) claims_mark_socket_ports_for_reconcile(c, s);
	kddm_for_each(c->netd->sets.ports, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (!strcmp(v.app, app))
			mark(c, obj->key);
	}
}

uint16_t claims_find_app_port_pinned_to_own_node(struct port_claims_subsystem *c, const char *app, bool *udp)
{
	const struct kddm_object *obj;
	struct claims_listening_socket *s;
	struct port_claim_record v;

	kddm_for_each(c->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (!(v.flags & PORT_PINNED))
			continue;
		for (s = c->by_port[k->port % CLAIMS_CHAINS]; s; s = s->next_port) {
			if (strcmp(s->app, app) || !claims_socket_covers_port(c, s, k))
				continue;
			*udp = k->proto == IPPROTO_UDP;
			return k->port;
		}
	}
	return 0;
}

static void move_changed(struct port_claims_subsystem *c, const struct kddm_object *move)
{
	char app[APP_NAME_MAX] = "";

	memcpy(app, move->key, move->key_len < sizeof(app) ? move->key_len : sizeof(app) - 1);
	claims_schedule_app_port_recheck(c, app);
}

static void move_insert(void *arg, const struct kddm_object *obj)
{
	move_changed(arg, obj);
}

static void move_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	move_changed(arg, obj);
}

static void move_remove(void *arg, const struct kddm_object *old)
{
	move_changed(arg, old);
}

static const struct kddm_observer_ops move_linker = {
	.insert = move_insert,
	.update = move_update,
	.remove = move_remove,
	.reset = any_reset,
};

static void vips_reset(void *arg)
{
	struct port_claims_subsystem *c = arg;

	c->vips_changed = true;
	any_reset(c);
}

static void vip_changed(void *arg, const struct kddm_object *obj)
{
	vips_reset(arg);
}

static void vip_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	vips_reset(arg);
}

static const struct kddm_observer_ops vip_linker = {
	.insert = vip_changed,
	.update = vip_update,
	.remove = vip_changed,
	.reset = vips_reset,
};

/* ---- start and stop ---- */
int claims_subsystem_start(struct netd *n, const struct port_claims_callbacks *events)
{
	struct port_claims_subsystem *c = must(calloc(1, sizeof(*c)));
	int err;

	c->netd = n;
	c->events = events;
	c->refs = 1;
	uv_timer_init(n->loop, &c->soon);
	c->soon.data = c;
	n->claims = c;
	err = kddm_add_observer(n->sets.ports, &port_linker, c);
	if (!err)
		err = kddm_add_observer(n->sets.moves, &move_linker, c);
	if (!err)
		err = kddm_add_observer(n->sets.vips, &vip_linker, c);
	if (!err)
		err = kddm_add_observer(n->sets.app_vips, &vip_linker, c);
	claims_register_port_commands(c);
	ctl_register_command(n->ctl, "port-await", CTL_ROOT | CTL_OFTEN, claims_on_port_await, n);
	err = err ?: claims_register_vip_ports(c);
	return err ?: claims_lessee_requests_init(c) ?: claims_lb_hash_rings_init(c) ?: claims_register_bpf_in_sync_query_handler(c);
}

static void on_closed(uv_handle_t *handle)
{
	put(handle->data);
}

void claims_subsystem_stop(struct netd *n)
{
	struct port_claims_subsystem *c = n->claims;

	if (!c)
		return;
	n->claims = nullptr;
	c->stopped = true;
	sockevents_close(c->sockevents);
	c->sockevents = nullptr;
	claims_bind_requests_close_channel(c, false);
	claims_lessee_requests_cleanup(c);
	claims_lb_hash_rings_cleanup(c);
	claims_socket_table_clear(c);
	free(c->dirty.key);
	free(c->left.key);
	free(c->calls.conn);
	c->dirty = c->left = (struct claims_port_key_list){};
	uv_close((uv_handle_t *)&c->soon, on_closed);
}
