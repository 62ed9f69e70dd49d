// SPDX-License-Identifier: GPL-2.0
/*
 * Source ports of migrating applications.
 *
 * A leased block of ephemeral ports stays with its node. Each source port of a migrating application
 * therefore gets its own claim (PORT_SOURCE), which is held during the migration like a listening port. The
 * claim is removed when no socket uses the port any more. No event reports that, so the sockets are polled.
 *
 * The kernel lets several processes use one source port for different destinations, and often does so
 * because its port search stops at the first port of a block. When one of them migrates, every connection
 * on the port gets a flow exception (table `flows`) and the port follows the migrating application. Any of
 * them can then migrate next: it takes over the port and drops its own exceptions.
 */
#include "claims_int.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/grow.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/ports/datapath_groups.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"

#define POLL_MS	   1000
#define CLOSED_MAX 4096 /* maximum closing connections that are tracked */
#define ENDED_MAX  256	/* limit for those with nothing left to send; a crash can leave thousands */

/* Result of scanning an application's TCP and UDP sockets on VIPs or on the wildcard address. */
struct calls {
	struct port_claims_subsystem *c;
	const char *app;
	struct port_claim_key *key;  /* its source ports that it has no claim for */
	size_t n, size;		     /* elements used, bytes allocated */
	struct port_map ports;	     /* port numbers of those keys, for a fast lookup */
	struct port_claim_key known; /* last key seen; thousands of consecutive connections may share a port */
	bool listens;		     /* the application listens on `known` */
	struct tcp_flow_exception_key *own; /* its outgoing connections that have a flow exception */
	size_t n_own, own_size;
	size_t n_calls;				 /* number of its outgoing connections */
	struct claims_vip_tcp_connection *other; /* other processes' connections from the same ports */
	size_t n_other, other_size;
	uint16_t datagrams; /* a UDP source port that another process also uses, or 0 */
};

static bool on_vip(const struct port_claims_subsystem *c, const struct sockdiag_sock *d,
		   struct port_claim_key *k)
{
	const struct vip *v = d->port && d->rport ? vips_find_by_address(c->netd->datapath, &d->addr)
						  : nullptr;

	if (!v)
		return false;
	*k = (struct port_claim_key){.vip = v->value.index, .proto = d->proto, .port = d->port};
	return true;
}

static bool has_key(const struct calls *s, const struct port_claim_key *k)
{
	for (size_t i = 0; i < s->n && port_map_has(&s->ports, k->port); i++)
		if (!memcmp(&s->key[i], k, sizeof(*k)))
			return true;
	return false;
}

/*
 * Returns true if the application has a claim with these flags, from a listener or from an earlier
 * migration.
 */
static bool is_claimed(const struct calls *s, const struct port_claim_key *k, uint8_t flags)
{
	const struct kddm_object *obj = datapath_find_port_claim(s->c->netd->datapath, k, s->app);
	struct port_claim_record v;

	if (!obj)
		return false;
	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return !strcmp(v.app, s->app) && (v.flags & flags) == flags;
}

static void add_source_port(struct calls *s, const struct port_claim_key *k)
{
	bool claimed;

	if (!memcmp(&s->known, k, sizeof(*k)))
		return;
	s->known = *k;
	claimed = is_claimed(s, k, 0);
	s->listens = claimed && !is_claimed(s, k, PORT_SOURCE);
	if (claimed || has_key(s, k))
		return;
	s->key = grow(s->key, &s->size, s->n * sizeof(*k), sizeof(*k));
	s->key[s->n++] = *k;
	port_map_add(&s->ports, k->port);
}

static void add_own_flow(struct calls *s, const struct sockdiag_sock *d)
{
	struct datapath *dp = s->c->netd->datapath;
	struct tcp_flow_exception_key k;

	if (!d->inode || s->listens || !datapath_flow_key_from_socket(dp, d, &k))
		return;
	s->n_calls++;
	if (!kddm_find_object(s->c->netd->sets.flows, &k, sizeof(k)))
		return;
	s->own = grow(s->own, &s->own_size, s->n_own * sizeof(k), sizeof(k));
	s->own[s->n_own++] = k;
}

/* Returns true if a wildcard socket covers addresses of this family. */
static bool has_family(const struct sockdiag_sock *d, uint8_t family)
{
	return family == DIP_INET6 ? d->family == AF_INET6 : d->family == AF_INET || !d->only6;
}

static bool app_may_send_from(const struct calls *s, const struct vip *v)
{
	const struct ipaddr addr = vip_ip_address(v);

	return claims_app_has_vip(s->c->netd, s->app, &v->key) ||
	       ephemeral_ports_cgroup_has_source(s->c->netd->datapath, claims_cgroup_of_app(s->app), &addr);
}

/*
 * Handles a socket that is bound but neither listening nor connected. Such a socket has its port on every
 * VIP of its application. (sock_diag lists TCP sockets in this state since Linux 6.8.)
 */
static void add_wildcard_port(struct calls *s, const struct sockdiag_sock *d)
{
	const struct datapath *dp = s->c->netd->datapath;
	struct port_claim_key k = {.proto = d->proto, .port = d->port};

	if (d->rport || !ipaddr_any(&d->addr) ||
	    ephemeral_ports_find_lease_holder(dp, d->port) != datapath_own_node_number(dp))
		return;
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++) {
		const struct vip *v = vips_find_by_index(dp, k.vip);

		if (v && v->exposed && has_family(d, v->key.family) && app_may_send_from(s, v))
			add_source_port(s, &k);
	}
}

static void scan_own_socket(void *arg, const struct sockdiag_sock *d)
{
	char app[APP_NAME_MAX];
	struct calls *s = arg;
	struct port_claim_key k;

	/* A socket without a cgroup is already closed and expects no reply. */
	if (!d->cgroup || !claims_find_app_of_cgroup(d->cgroup, app) || strcmp(app, s->app))
		return;
	if (!on_vip(s->c, d, &k)) {
		add_wildcard_port(s, d);
		return;
	}
	add_source_port(s, &k);
	add_own_flow(s, d);
}

/* The cgroup lookup comes last because the host may have thousands of sockets. */
static void scan_other_socket(void *arg, const struct sockdiag_sock *d)
{
	struct claims_vip_tcp_connection conn = {.cgroup = d->cgroup, .held = d->inode};
	char app[APP_NAME_MAX] = "";
	struct calls *s = arg;
	struct port_claim_key k;

	if (!d->cgroup || !on_vip(s->c, d, &k) || !(has_key(s, &k) || is_claimed(s, &k, PORT_SOURCE)))
		return;
	claims_find_app_of_cgroup(d->cgroup, app);
	if (!strcmp(app, s->app))
		return;
	if (!datapath_flow_key_from_socket(s->c->netd->datapath, d, &conn.key)) {
		s->datagrams = k.port;
		return;
	}
	s->other = grow(s->other, &s->other_size, s->n_other * sizeof(conn), sizeof(conn));
	s->other[s->n_other++] = conn;
}

static int dump(struct port_claims_subsystem *c, sockdiag_fn *fn, void *arg)
{
	struct sockdiag *diag = datapath_get_sock_diag(c->netd->datapath);

	return sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_ALL & ~SOCKDIAG_LISTEN, fn, arg)
		       ?: sockdiag_dump(diag, IPPROTO_UDP, SOCKDIAG_UDP, fn, arg);
}

static void calls_free(struct calls *s)
{
	free(s->key);
	free(s->own);
	free(s->other);
}

/* ---- source ports used by several processes ---- */
static int add_exception(struct port_claims_subsystem *c, struct kddm_batch *b,
			 const struct claims_vip_tcp_connection *conn)
{
	char app[APP_NAME_MAX] = "";

	claims_find_app_of_cgroup(conn->cgroup, app);
	return datapath_add_flow_exception_to_batch(c->netd->datapath, b, &conn->key, app, conn->held);
}

/* Returns true if the application has source port claims from an earlier migration. */
static bool any_claimed(const struct calls *s)
{
	const struct kddm_object *obj;

	kddm_for_each(s->c->netd->sets.ports, obj)
	{
		if (obj->owner == datapath_own_node_number(s->c->netd->datapath) &&
		    is_claimed(s, obj->key, PORT_SOURCE))
			return true;
	}
	return false;
}

/* Adds flow exceptions so that other processes' connections stay on this node while the port migrates. */
static int add_other_exceptions(struct calls *s, struct kddm_batch *b, char *why, size_t size)
{
	struct datapath *dp = s->c->netd->datapath;
	int err = 0;

	if (s->datagrams) {
		snprintf(
			why, size,
			"another process on this node also sends from source port %u, to a different address",
			s->datagrams);
		return -EADDRINUSE;
	}
	if (s->n_other && !datapath_flow_exceptions_have_space(dp, s->n_other + s->n_calls)) {
		snprintf(why, size,
			 "too many connections use source ports that are shared with other processes");
		return -EADDRINUSE;
	}
	for (size_t i = 0; i < s->n_other && err >= 0; i++)
		err = add_exception(s->c, b, &s->other[i]);
	return err < 0 ? err : 0;
}

/*
 * Checks whether the application can take over a source port that migrated with another application
 * earlier. That requires flow exceptions for the other application's connections, which its node adds in
 * claims_add_source_port_flow_exceptions().
 */
static int check_port_transfer(const struct calls *s, const struct kddm_object *obj, char *why, size_t size)
{
	const struct datapath *dp = s->c->netd->datapath;
	const struct port_claim_key *k = obj->key;
	struct port_claim_record v;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	if (!(v.flags & PORT_SOURCE)) {
		snprintf(why, size, "its source port %u is claimed by %s", k->port,
			 *v.app ? v.app : "`netctl port add`");
		return -EADDRINUSE;
	}
	if (v.state == PORT_OWNED && (v.node == datapath_own_node_number(dp) || v.flags & PORT_TOLD))
		return 0;
	snprintf(why, size,
		 "%s also uses source port %u and is being migrated, or its node has not yet reported "
		 "its connections",
		 v.app, k->port);
	return -EAGAIN;
}

int claims_add_source_port_holds_to_batch(struct port_claims_subsystem *c, struct kddm_batch *b,
					  const char *app, uint32_t dst, char *why, size_t size)
{
	uint32_t self = datapath_own_node_number(c->netd->datapath);
	struct kddm_set *flows = c->netd->sets.flows;
	struct calls s = {.c = c, .app = app};
	struct port_claim_record v = {.node = (uint16_t)self,
				      .next = (uint16_t)dst,
				      .state = PORT_HOLD,
				      .flags = PORT_SOURCE,
				      .since_ms = datapath_unix_time_ms()};
	int err = dump(c, scan_own_socket, &s);

	snprintf(v.app, sizeof(v.app), "%s", app);
	if (!err && (s.n || any_claimed(&s)))
		err = dump(c, scan_other_socket, &s) ?: add_other_exceptions(&s, b, why, size);
	for (size_t i = 0; i < s.n && !err; i++) {
		const struct port_claim_key *k = &s.key[i];
		const struct kddm_object *obj = kddm_find_object(c->netd->sets.ports, k, sizeof(*k));

		err = obj ? check_port_transfer(&s, obj, why, size) : 0;
		if (!err)
			err = kddm_put_and_take_ownership(b, c->netd->sets.ports, k, sizeof(*k), &v,
							  sizeof(v), obj ? obj->version : KDDM_ABSENT, self);
	}
	/* Remove the exceptions last. Without them, the port's previous owner would reset the connections. */
	for (size_t i = 0; i < s.n_own && !err; i++)
		err = kddm_remove(b, flows, &s.own[i], sizeof(s.own[i]), KDDM_ANY);
	calls_free(&s);
	return err;
}

int claims_add_new_flow_exceptions_to_batch(struct port_claims_subsystem *c, struct kddm_batch *b,
					    const char *app)
{
	struct calls s = {.c = c, .app = app};
	int rc = any_claimed(&s) ? dump(c, scan_other_socket, &s) : 0, added = 0;

	for (size_t i = 0; i < s.n_other && rc >= 0; i++) {
		rc = add_exception(c, b, &s.other[i]);
		added += rc > 0;
	}
	calls_free(&s);
	return rc < 0 ? rc : added;
}

bool claims_app_has_unheld_source_ports(struct port_claims_subsystem *c, const char *app)
{
	struct calls s = {.c = c, .app = app};
	bool any = dump(c, scan_own_socket, &s) || s.n || s.n_own;

	calls_free(&s);
	return any;
}

/* ---- releasing source port claims ---- */
/*
 * Records a connection that must stay on this node when its port's claim goes away: one that is closing, or
 * one on a source port used by several processes.
 */
static void add_conn(struct port_claims_subsystem *c, const struct sockdiag_sock *d)
{
	struct claims_vip_tcp_connection conn = {.cgroup = d->cgroup, .held = d->inode};

	if ((!conn.held && c->calls.n_conn >= (d->unsent > 1 ? CLOSED_MAX : ENDED_MAX)) ||
	    !datapath_flow_key_from_socket(c->netd->datapath, d, &conn.key))
		return;
	c->calls.conn =
		grow(c->calls.conn, &c->calls.conn_size, c->calls.n_conn * sizeof(conn), sizeof(conn));
	c->calls.conn[c->calls.n_conn++] = conn;
}

/* Returns true if other processes use or used this source port too. */
static bool is_shared(const struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	const struct kddm_object *obj = kddm_find_object(c->netd->sets.ports, k, sizeof(*k));
	struct port_claim_record v = {};

	if (obj)
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return v.flags & PORT_SOURCE && datapath_port_has_flow_exceptions(c->netd->datapath, k);
}

static void scan_used_port(void *arg, const struct sockdiag_sock *d)
{
	struct port_claims_subsystem *c = arg;
	struct port_claim_key k;

	port_map_add(d->proto == IPPROTO_TCP ? &c->calls.tcp : &c->calls.udp, d->port);
	if (d->proto != IPPROTO_TCP || !on_vip(c, d, &k))
		return;
	if (d->inode)
		port_map_add(&c->calls.held, d->port);
	if (d->inode ? is_shared(c, &k) : 1u << d->state & SOCKDIAG_CLOSING)
		add_conn(c, d);
}

static int refresh(struct port_claims_subsystem *c)
{
	int err = 0;

	if (!c->calls.fresh) {
		memset(&c->calls.tcp, 0, sizeof(c->calls.tcp));
		memset(&c->calls.udp, 0, sizeof(c->calls.udp));
		memset(&c->calls.held, 0, sizeof(c->calls.held));
		c->calls.n_conn = 0;
		err = dump(c, scan_used_port, c);
	}
	c->calls.fresh = !err;
	return err;
}

bool claims_source_port_has_socket(struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	return refresh(c) || port_map_has(k->proto == IPPROTO_TCP ? &c->calls.tcp : &c->calls.udp, k->port);
}

bool claims_source_port_has_open_conn(struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	return k->proto == IPPROTO_TCP && (refresh(c) || port_map_has(&c->calls.held, k->port));
}

static bool is_from(const struct claims_vip_tcp_connection *conn, const struct port_claim_key *k)
{
	return k->proto == IPPROTO_TCP && conn->key.vip == k->vip && conn->key.lport == k->port;
}

int claims_add_source_port_release_to_batch(struct port_claims_subsystem *c, struct kddm_batch *b,
					    const struct kddm_object *port, const char *app)
{
	const struct port_claim_key *k = port->key;
	int err = k->proto == IPPROTO_TCP && k->vip != PORT_VIP_LOCAL ? refresh(c) : 0;

	for (size_t i = 0; i < c->calls.n_conn && err >= 0; i++) {
		const struct claims_vip_tcp_connection *conn = &c->calls.conn[i];

		if (!conn->held && is_from(conn, k))
			err = datapath_add_flow_exception_to_batch(c->netd->datapath, b, &conn->key, app,
								   false);
	}
	return err < 0 ? err : kddm_remove(b, c->netd->sets.ports, k, sizeof(*k), port->version);
}

int claims_add_source_port_flow_exceptions(struct port_claims_subsystem *c, struct kddm_batch *b,
					   const struct kddm_object *port)
{
	const struct port_claim_key *k = port->key;
	bool all = datapath_port_has_flow_exceptions(c->netd->datapath, k);
	struct port_claim_record v;
	int rc = 0, added = 0;

	for (size_t i = 0; i < c->calls.n_conn && rc >= 0; i++) {
		const struct claims_vip_tcp_connection *conn = &c->calls.conn[i];

		if (!conn->held || !is_from(conn, k))
			continue;
		rc = add_exception(c, b, conn);
		added += rc > 0;
		all &= kddm_find_object(c->netd->sets.flows, &conn->key, sizeof(conn->key)) != nullptr;
	}
	tables_copy_value_zero_padded(port, &v, sizeof(v));
	if (rc < 0 || added || !all || v.flags & PORT_TOLD || v.state != PORT_OWNED)
		return rc < 0 ? rc : added;
	v.flags |= PORT_TOLD;
	return kddm_put(b, c->netd->sets.ports, k, sizeof(*k), &v, sizeof(v), port->version) ?: 1;
}

bool claims_mark_source_ports_for_recheck(struct port_claims_subsystem *c,
					  void (*mark)(struct port_claims_subsystem *c,
						       const struct port_claim_key *k))
{
	uint64_t now = uv_now(c->netd->loop);
	const struct kddm_object *obj;
	struct port_claim_record v;
	bool any = false;

	c->calls.fresh = false;
	kddm_for_each(c->netd->sets.ports, obj)
	{
		if (obj->owner != datapath_own_node_number(c->netd->datapath))
			continue;
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (!(v.flags & PORT_SOURCE))
			continue;
		any = true;
		if (now >= c->calls.look_at)
			mark(c, obj->key);
	}
	if (now >= c->calls.look_at)
		c->calls.look_at = now + POLL_MS;
	return any;
}
