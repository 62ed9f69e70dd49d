// SPDX-License-Identifier: GPL-2.0
/*
 * Ports that applications call from, when they move: then each gets a claim of its own (PORT_SOURCE), held like the
 * ports that they listen on, for the block of source ports stays where it is. The claim goes when nothing uses the
 * port any more; nothing tells of that, so it is looked for.
 *
 * The kernel lets several programs call from one port, to different addresses, and does so often: its search for a port
 * ends at the first of a block. When one of them moves, each connection of the port gets an exception (set `flows`), and
 * the port goes with the program. So any of them may move next: it takes the port over, and leaves its exceptions behind.
 */
#include "claims_int.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/grow.h"
#include "userland/lib/log.h"
#include "userland/netd/datapath/datapath_groups.h"
#include "userland/netd/datapath/outports.h"

#define LOOK_MS	   1000
#define CLOSED_MAX 4096 /* connections that are remembered */
#define ENDED_MAX  256	/* ... when they have nothing left to send: a crash may leave thousands */

/* The ports of TCP and UDP sockets on cluster addresses, or on all addresses. */
struct calls {
	struct claims *c;
	const char *app;
	struct port_key *key;  /* what the application calls from, without a claim of its own */
	size_t n, size;	       /* size: bytes */
	struct port_map ports; /* of these keys, on any address */
	struct port_key known; /* taken or claimed: thousands of connections in a row come to one port */
	bool listens;	       /* there */
	struct flow_key *own;  /* its calls that are told apart from their port */
	size_t n_own, own_size;
	size_t n_calls;		   /* all of them */
	struct claims_conn *other; /* connections of other programs from the same ports */
	size_t n_other, other_size;
	uint16_t datagrams; /* such a port of theirs */
};

static bool on_vip(const struct claims *c, const struct sockdiag_sock *d, struct port_key *k)
{
	const struct vip *v = d->port && d->rport ? vips_find(c->netd->datapath, &d->addr) : NULL;

	if (!v)
		return false;
	*k = (struct port_key){.vip = v->value.index, .proto = d->proto, .port = d->port};
	return true;
}

static bool has_key(const struct calls *s, const struct port_key *k)
{
	for (size_t i = 0; i < s->n && port_map_has(&s->ports, k->port); i++)
		if (!memcmp(&s->key[i], k, sizeof(*k)))
			return true;
	return false;
}

/* A claim of the application, for a listener or for an earlier move. */
static bool is_claimed(const struct calls *s, const struct port_key *k, uint8_t flags)
{
	const struct kddm_object *obj = datapath_claim_of(s->c->netd->datapath, k, s->app);
	struct port_value v;

	if (!obj)
		return false;
	object_read(obj, &v, sizeof(v));
	return !strcmp(v.app, s->app) && (v.flags & flags) == flags;
}

static void take(struct calls *s, const struct port_key *k)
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

static void take_own(struct calls *s, const struct sockdiag_sock *d)
{
	struct datapath *dp = s->c->netd->datapath;
	struct flow_key k;

	if (!d->inode || s->listens || !datapath_flow_key(dp, d, &k))
		return;
	s->n_calls++;
	if (!kddm_find(s->c->netd->sets.flows, &k, sizeof(k)))
		return;
	s->own = grow(s->own, &s->own_size, s->n_own * sizeof(k), sizeof(k));
	s->own[s->n_own++] = k;
}

/* Does a socket on all addresses have those of this family? */
static bool has_family(const struct sockdiag_sock *d, uint8_t family)
{
	return family == DIP_INET6 ? d->family == AF_INET6 : d->family == AF_INET || !d->only6;
}

/*
 * A socket that has a port, but neither listens nor is connected: it has that on every cluster address. (The kernel lists those of TCP
 * from 6.8 on.)
 */
static void take_unbound(struct calls *s, const struct sockdiag_sock *d)
{
	const struct datapath *dp = s->c->netd->datapath;
	struct port_key k = {.proto = d->proto, .port = d->port};

	if (d->rport || !ipaddr_any(&d->addr) || outports_lessee(dp, d->port) != datapath_self(dp))
		return;
	for (k.vip = 0; k.vip < DATAPATH_VIPS; k.vip++) {
		const struct vip *v = vips_at(dp, k.vip);

		if (v && v->exposed && has_family(d, v->key.family))
			take(s, &k);
	}
}

static void own_fn(void *arg, const struct sockdiag_sock *d)
{
	char app[APP_NAME_MAX];
	struct calls *s = arg;
	struct port_key k;

	/* without a group it ended, nobody waits for an answer */
	if (!d->cgroup || !claims_procs_app(d->cgroup, app) || strcmp(app, s->app))
		return;
	if (!on_vip(s->c, d, &k)) {
		take_unbound(s, d);
		return;
	}
	take(s, &k);
	take_own(s, d);
}

/* Of which program, is asked last: the host may have thousands. */
static void other_fn(void *arg, const struct sockdiag_sock *d)
{
	struct claims_conn conn = {.cgroup = d->cgroup, .held = d->inode};
	char app[APP_NAME_MAX] = "";
	struct calls *s = arg;
	struct port_key k;

	if (!d->cgroup || !on_vip(s->c, d, &k) || !(has_key(s, &k) || is_claimed(s, &k, PORT_SOURCE)))
		return;
	claims_procs_app(d->cgroup, app);
	if (!strcmp(app, s->app))
		return;
	if (!datapath_flow_key(s->c->netd->datapath, d, &conn.key)) {
		s->datagrams = k.port;
		return;
	}
	s->other = grow(s->other, &s->other_size, s->n_other * sizeof(conn), sizeof(conn));
	s->other[s->n_other++] = conn;
}

static int dump(struct claims *c, sockdiag_fn *fn, void *arg)
{
	struct sockdiag *diag = datapath_diag(c->netd->datapath);

	return sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_ALL & ~SOCKDIAG_LISTEN, fn, arg)
		       ?: sockdiag_dump(diag, IPPROTO_UDP, SOCKDIAG_UDP, fn, arg);
}

static void calls_free(struct calls *s)
{
	free(s->key);
	free(s->own);
	free(s->other);
}

/* ---- a port that several programs call from -------------------------------------------- */
static int stay(struct claims *c, struct kddm_batch *b, const struct claims_conn *conn)
{
	char app[APP_NAME_MAX] = "";

	claims_procs_app(conn->cgroup, app);
	return datapath_flow_stay(c->netd->datapath, b, &conn->key, app, conn->held);
}

/* Ports that it called from before an earlier move. */
static bool any_claimed(const struct calls *s)
{
	const struct kddm_object *obj;

	kddm_for_each(s->c->netd->sets.ports, obj)
	{
		if (obj->owner == datapath_self(s->c->netd->datapath) && is_claimed(s, obj->key, PORT_SOURCE))
			return true;
	}
	return false;
}

/* The others' connections stay where they are, and it takes the port along. */
static int tell_apart(struct calls *s, struct kddm_batch *b, char *why, size_t size)
{
	struct datapath *dp = s->c->netd->datapath;
	int err = 0;

	if (s->datagrams) {
		snprintf(
			why, size,
			"another program of this node sends from its source port %u, too, to another address",
			s->datagrams);
		return -EADDRINUSE;
	}
	if (s->n_other && !datapath_flows_room(dp, s->n_other + s->n_calls)) {
		snprintf(why, size,
			 "too many connections leave from ports that other programs call from, too");
		return -EADDRINUSE;
	}
	for (size_t i = 0; i < s->n_other && err >= 0; i++)
		err = stay(s->c, b, &s->other[i]);
	return err < 0 ? err : 0;
}

/*
 * The port went with another program before: it may go with this one when the connections of the other are told apart, too.
 * Its node sees to that, see claims_outgoing_tell().
 */
static int take_over(const struct calls *s, const struct kddm_object *obj, char *why, size_t size)
{
	const struct datapath *dp = s->c->netd->datapath;
	const struct port_key *k = obj->key;
	struct port_value v;

	object_read(obj, &v, sizeof(v));
	if (!(v.flags & PORT_SOURCE)) {
		snprintf(why, size, "its source port %u is claimed by %s", k->port,
			 *v.app ? v.app : "`netctl port add`");
		return -EADDRINUSE;
	}
	if (v.state == PORT_OWNED && (v.node == datapath_self(dp) || v.flags & PORT_TOLD))
		return 0;
	snprintf(why, size,
		 "%s, which calls from its source port %u, too, is being moved, or its node has not told yet "
		 "which connections it has",
		 v.app, k->port);
	return -EAGAIN;
}

int claims_outgoing_hold(struct claims *c, struct kddm_batch *b, const char *app, uint32_t dst, char *why,
			 size_t size)
{
	uint32_t self = datapath_self(c->netd->datapath);
	struct kddm_set *flows = c->netd->sets.flows;
	struct calls s = {.c = c, .app = app};
	struct port_value v = {.node = (uint16_t)self,
			       .next = (uint16_t)dst,
			       .state = PORT_HOLD,
			       .flags = PORT_SOURCE,
			       .since_ms = datapath_unix_ms()};
	int err = dump(c, own_fn, &s);

	snprintf(v.app, sizeof(v.app), "%s", app);
	if (!err && (s.n || any_claimed(&s)))
		err = dump(c, other_fn, &s) ?: tell_apart(&s, b, why, size);
	for (size_t i = 0; i < s.n && !err; i++) {
		const struct port_key *k = &s.key[i];
		const struct kddm_object *obj = kddm_find(c->netd->sets.ports, k, sizeof(*k));

		err = obj ? take_over(&s, obj, why, size) : 0;
		if (!err)
			err = kddm_grab(b, c->netd->sets.ports, k, sizeof(*k), &v, sizeof(v),
					obj ? obj->version : KDDM_ABSENT, self);
	}
	/* Last: as long as the port is another node's, that would reset them without their exceptions. */
	for (size_t i = 0; i < s.n_own && !err; i++)
		err = kddm_remove(b, flows, &s.own[i], sizeof(s.own[i]), KDDM_ANY);
	calls_free(&s);
	return err;
}

int claims_outgoing_stay(struct claims *c, struct kddm_batch *b, const char *app)
{
	struct calls s = {.c = c, .app = app};
	int rc = any_claimed(&s) ? dump(c, other_fn, &s) : 0, added = 0;

	for (size_t i = 0; i < s.n_other && rc >= 0; i++) {
		rc = stay(c, b, &s.other[i]);
		added += rc > 0;
	}
	calls_free(&s);
	return rc < 0 ? rc : added;
}

bool claims_outgoing_unheld(struct claims *c, const char *app)
{
	struct calls s = {.c = c, .app = app};
	bool any = dump(c, own_fn, &s) || s.n || s.n_own;

	calls_free(&s);
	return any;
}

/* ---- the end of such claims ----------------------------------------------------------- */
/* What stays when the claim of its port goes: closed ones, or with another program: of a port that several call from. */
static void add_conn(struct claims *c, const struct sockdiag_sock *d)
{
	struct claims_conn conn = {.cgroup = d->cgroup, .held = d->inode};

	if ((!conn.held && c->calls.n_conn >= (d->unsent > 1 ? CLOSED_MAX : ENDED_MAX)) ||
	    !datapath_flow_key(c->netd->datapath, d, &conn.key))
		return;
	c->calls.conn =
		grow(c->calls.conn, &c->calls.conn_size, c->calls.n_conn * sizeof(conn), sizeof(conn));
	c->calls.conn[c->calls.n_conn++] = conn;
}

/* Others call from there, too, or did. */
static bool is_shared(const struct claims *c, const struct port_key *k)
{
	const struct kddm_object *obj = kddm_find(c->netd->sets.ports, k, sizeof(*k));
	struct port_value v = {};

	if (obj)
		object_read(obj, &v, sizeof(v));
	return v.flags & PORT_SOURCE && datapath_flows_any(c->netd->datapath, k);
}

static void alive_fn(void *arg, const struct sockdiag_sock *d)
{
	struct claims *c = arg;
	struct port_key k;

	port_map_add(d->proto == IPPROTO_TCP ? &c->calls.tcp : &c->calls.udp, d->port);
	if (d->proto != IPPROTO_TCP || !on_vip(c, d, &k))
		return;
	if (d->inode)
		port_map_add(&c->calls.held, d->port);
	if (d->inode ? is_shared(c, &k) : 1u << d->state & SOCKDIAG_CLOSING)
		add_conn(c, d);
}

static int refresh(struct claims *c)
{
	int err = 0;

	if (!c->calls.fresh) {
		memset(&c->calls.tcp, 0, sizeof(c->calls.tcp));
		memset(&c->calls.udp, 0, sizeof(c->calls.udp));
		memset(&c->calls.held, 0, sizeof(c->calls.held));
		c->calls.n_conn = 0;
		err = dump(c, alive_fn, c);
	}
	c->calls.fresh = !err;
	return err;
}

bool claims_outgoing_alive(struct claims *c, const struct port_key *k)
{
	return refresh(c) || port_map_has(k->proto == IPPROTO_TCP ? &c->calls.tcp : &c->calls.udp, k->port);
}

bool claims_outgoing_held(struct claims *c, const struct port_key *k)
{
	return k->proto == IPPROTO_TCP && (refresh(c) || port_map_has(&c->calls.held, k->port));
}

static bool is_from(const struct claims_conn *conn, const struct port_key *k)
{
	return k->proto == IPPROTO_TCP && conn->key.vip == k->vip && conn->key.lport == k->port;
}

int claims_outgoing_end(struct claims *c, struct kddm_batch *b, const struct kddm_object *port,
			const char *app)
{
	const struct port_key *k = port->key;
	int err = k->proto == IPPROTO_TCP && k->vip != PORT_VIP_LOCAL ? refresh(c) : 0;

	for (size_t i = 0; i < c->calls.n_conn && err >= 0; i++) {
		const struct claims_conn *conn = &c->calls.conn[i];

		if (!conn->held && is_from(conn, k))
			err = datapath_flow_stay(c->netd->datapath, b, &conn->key, app, false);
	}
	return err < 0 ? err : kddm_remove(b, c->netd->sets.ports, k, sizeof(*k), port->version);
}

int claims_outgoing_tell(struct claims *c, struct kddm_batch *b, const struct kddm_object *port)
{
	const struct port_key *k = port->key;
	bool all = datapath_flows_any(c->netd->datapath, k);
	struct port_value v;
	int rc = 0, added = 0;

	for (size_t i = 0; i < c->calls.n_conn && rc >= 0; i++) {
		const struct claims_conn *conn = &c->calls.conn[i];

		if (!conn->held || !is_from(conn, k))
			continue;
		rc = stay(c, b, conn);
		added += rc > 0;
		all &= kddm_find(c->netd->sets.flows, &conn->key, sizeof(conn->key)) != NULL;
	}
	object_read(port, &v, sizeof(v));
	if (rc < 0 || added || !all || v.flags & PORT_TOLD || v.state != PORT_OWNED)
		return rc < 0 ? rc : added;
	v.flags |= PORT_TOLD;
	return kddm_put(b, c->netd->sets.ports, k, sizeof(*k), &v, sizeof(v), port->version) ?: 1;
}

bool claims_outgoing_look(struct claims *c, void (*mark)(struct claims *c, const struct port_key *k))
{
	uint64_t now = uv_now(c->netd->loop);
	const struct kddm_object *obj;
	struct port_value v;
	bool any = false;

	c->calls.fresh = false;
	kddm_for_each(c->netd->sets.ports, obj)
	{
		if (obj->owner != datapath_self(c->netd->datapath))
			continue;
		object_read(obj, &v, sizeof(v));
		if (!(v.flags & PORT_SOURCE))
			continue;
		any = true;
		if (now >= c->calls.look_at)
			mark(c, obj->key);
	}
	if (now >= c->calls.look_at)
		c->calls.look_at = now + LOOK_MS;
	return any;
}
