// SPDX-License-Identifier: GPL-2.0
/* Compares one key of the table `ports` with the sockets, and acts on the verdict of claims_rules.c. */
#include "claims_int.h"
#include "claims_owner.h"

#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/clock.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/tables/records/port_ring.h"
#include "userland/netd/tables/stamp_age.h"

#define HANDOVER_MS 10000 /* after this time, a migrated application is presumed to have closed the port */
#define NOTICE_MS   5000  /* a program has this time to close a UDP socket that lacks its port */

/* ---- evaluating one key ---- */
struct claims_listening_socket *claims_find_socket(struct port_claims_subsystem *c,
						   const struct port_claim_key *k, uint32_t pid)
{
	struct claims_listening_socket *s, *found = nullptr;

	for (s = c->by_port[k->port % CLAIMS_CHAINS]; s; s = s->next_port) {
		if (!claims_socket_covers_port(c, s, k))
			continue;
		if (s->pid == pid)
			return s;
		/* Prefer a socket bound to the address over a wildcard socket. */
		if (!found || (!ipaddr_any(&s->addr) && ipaddr_any(&found->addr)))
			found = s;
	}
	return found;
}

bool claims_port_has_listener(struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	return claims_find_socket(c, k, 0);
}

static bool app_is_remote(const struct port_claims_subsystem *c, const char *app)
{
	struct app_record a;

	return tables_read_app_record(&c->netd->sets, app, &a, nullptr) && a.node != claims_self(c);
}

bool claims_app_is_here(const struct port_claims_subsystem *c, const char *app)
{
	struct app_record a;

	return tables_read_app_record(&c->netd->sets, app, &a, nullptr) && a.node == claims_self(c);
}

/* The process name may have changed since the event, through exec or at the end of a restore. */
void claims_refresh_comm(struct claims_listening_socket *s)
{
	_fclose_ FILE *f = nullptr;
	char path[64];
	size_t len;

	snprintf(path, sizeof(path), "/proc/%u/comm", s->pid);
	f = s->pid ? fopen(path, "re") : nullptr;
	len = f ? fread(s->comm, 1, sizeof(s->comm), f) : 0;
	if (len)
		s->comm[len - 1] = '\0'; /* the final newline; the name can contain others */
}

/*
 * The switchover does not transfer loopback claims. The target makes its own, which may be committed after
 * the migration has ended.
 */
static bool is_unreplaced(const struct port_claims_subsystem *c, const struct port_claim_key *k,
			  const char *app)
{
	struct port_claim_key theirs = *k;
	const struct kddm_object *obj;
	struct port_claim_record v = {};
	struct app_record a;

	if (!tables_read_app_record(&c->netd->sets, app, &a, nullptr) || a.node == claims_self(c) ||
	    stamp_age_ms(a.moved_ms) > HANDOVER_MS)
		return false;
	theirs.node = a.node;
	obj = kddm_find_object(c->netd->sets.ports, &theirs, sizeof(theirs));
	if (obj)
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return strcmp(v.app, app);
}

/* Collects the input for the claim rules. `s` is a local socket that uses the port, or NULL. */
static struct port_claim_decision_input port_of(const struct port_claims_subsystem *c,
						const struct port_claim_key *k, const struct kddm_object *obj,
						const struct claims_listening_socket *s)
{
	const struct replicated_tables *sets = &c->netd->sets;
	struct port_claim_decision_input p = {.self = claims_self(c),
					      .local = k->vip == PORT_VIP_LOCAL,
					      .claimed = obj,
					      .bound = s,
					      .unread = c->unread};
	struct migration_record m;

	if (obj) {
		p.owner = obj->owner;
		tables_copy_value_zero_padded(obj, &p.claim, sizeof(p.claim));
		p.claim_moves = tables_read_migration_record(sets, p.claim.app, nullptr, nullptr);
		p.unreplaced = p.local && is_unreplaced(c, k, p.claim.app);
		p.claim_busy = p.claim.state == PORT_HOLD && c->events->busy(c->netd, p.claim.app);
		p.opening = datapath_port_open_is_pending(c->netd->datapath, k);
	}
	if (s) {
		p.sock_moves = tables_read_migration_record(sets, s->app, &m, nullptr) &&
			       (m.src == p.self || m.dst == p.self);
		p.sock_strange = app_is_remote(c, s->app);
	}
	return p;
}

/* Returns true, and logs the reason, if a limit prevents adding this backend to a load-balanced port. */
static bool exceeds_group_limit(const struct port_claims_subsystem *c, const struct port_claim_key *k,
				const struct claims_listening_socket *s)
{
	const char *why = claims_lb_describe_exceeded_limit(c, k);
	char text[512];

	if (!why)
		return false;
	log_warn("cannot load-balance port %u: %s; %s (PID %u) does not get the port", k->port, why, s->app,
		 s->pid);
	snprintf(text, sizeof(text),
		 "cannot load-balance port %u: %s; see `netctl ports`, or start the program without --share",
		 k->port, why);
	c->events->refused(c->netd, s->app, text, !s->expected_ms);
	return true;
}

int claims_check_socket_may_use_port(struct port_claims_subsystem *c, const struct port_claim_key *k,
				     const struct claims_listening_socket *s)
{
	const struct kddm_object *obj = kddm_find_object(c->netd->sets.ports, k, sizeof(*k));
	struct port_claim_decision_input p = port_of(c, k, obj, s);
	int rc;

	if (claims_lb_find_conflicting_claim(c, k, claims_self(c)) || exceeds_group_limit(c, k, s))
		return EADDRINUSE;
	rc = claims_decide_bind_result(&p, claims_port_is_used_by_lessee(c, k));
	return rc || !k->node || claims_lb_hash_ring_is_installed(c, k) ? rc : EINPROGRESS;
}

static const char *describe_owner(const struct port_claim_record *v, const struct kddm_object *obj)
{
	return !obj		      ? "an outgoing connection"
	       : v->flags & PORT_RING ? "a load-balanced service with a backend"
	       : v->app[0]	      ? v->app
				      : "a pinned claim";
}

/*
 * A program may use a port as a lock, and never look at its socket again. Resolvers, however, bind random UDP ports and cope
 * with the error, so a UDP socket counts only if it stays open.
 */
static void take_away(struct port_claims_subsystem *c, const struct port_claim_key *k,
		      struct claims_listening_socket *s, const char *owner)
{
	const uint64_t now = uv_now(c->netd->loop);
	const bool is_unaware = k->proto == IPPROTO_TCP || (s->lost_ms && now - s->lost_ms >= NOTICE_MS);
	char text[PORT_OWNER_SIZE + 96];

	if (!is_unaware)
		claims_schedule_recheck(c, k);
	if (!is_unaware && s->lost_ms)
		return;
	s->lost_ms = now;
	log_warn("%s: closing the socket of %s (PID %u)", owner, s->app, s->pid);
	snprintf(text, sizeof(text), "address in use: %s; the socket was closed, so choose another port",
		 owner);
	c->events->refused(c->netd, s->app, text, is_unaware);
	sockdiag_destroy_cookie(datapath_get_sock_diag(c->netd->datapath), k->proto, s->cookie);
}

/*
 * The port is owned elsewhere: by the claim `obj` or, if that is NULL, by an outgoing connection on the
 * node that leased the port. The call that should have failed has already returned, so destroy the local
 * sockets.
 */
static void lost_race(struct port_claims_subsystem *c, const struct port_claim_key *k,
		      const struct kddm_object *obj)
{
	struct port_claim_record v = {
		.node = (uint16_t)ephemeral_ports_find_lease_holder(c->netd->datapath, k->port)};
	struct claims_listening_socket *s;
	char owner[PORT_OWNER_SIZE];

	if (obj)
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
	snprintf(owner, sizeof(owner), "%s port %u belongs to %s on node %s",
		 k->proto == IPPROTO_TCP ? "TCP" : "UDP", k->port, describe_owner(&v, obj),
		 datapath_node_name(c->netd->datapath, v.node));
	for (s = c->by_port[k->port % CLAIMS_CHAINS]; s; s = s->next_port)
		if (claims_socket_covers_port(c, s, k) && !app_is_remote(c, s->app) && !s->expected_ms)
			take_away(c, k, s, owner);
}

/* Destroys the sockets on a port. Sockets still waiting in listen() or bind() get an error instead. */
static void destroy_sockets(struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	for (struct claims_listening_socket *s = c->by_port[k->port % CLAIMS_CHAINS]; s; s = s->next_port)
		if (claims_socket_covers_port(c, s, k) && !app_is_remote(c, s->app) && !s->expected_ms)
			sockdiag_destroy_cookie(datapath_get_sock_diag(c->netd->datapath), k->proto,
						s->cookie);
}

void claims_on_responder_applied_claim(struct port_claims_subsystem *c)
{
	if (c)
		claims_bind_requests_answer_pending(c);
}

/* ---- actions; each returns 1 if there was nothing to do ---- */
static int take(struct port_claims_subsystem *c, struct kddm_batch *b, const struct port_claim_key *k,
		struct claims_listening_socket *s)
{
	struct port_claim_record v = {.since_ms = realtime_ms()};
	int rc = claims_check_or_request_leased_port(c, k);

	if (rc == EADDRINUSE)
		lost_race(c, k, nullptr);
	else if (rc)
		claims_schedule_recheck(c, k);
	if (rc)
		return 1;
	claims_refresh_comm(s);
	claims_fill_claim_from_socket(&v, s, claims_self(c));
	if (s->connects)
		v.flags |= PORT_SOURCE;
	if (k->node)
		claims_lb_fill_weight_and_flags(c, &v);
	else
		datapath_port_delay_open_on_claim_submit(c->netd->datapath, k, v.app);
	return kddm_put_and_take_ownership(b, c->netd->sets.ports, k, sizeof(*k), &v, sizeof(v), KDDM_ABSENT,
					   claims_self(c));
}

static int change(struct port_claims_subsystem *c, struct kddm_batch *b, const struct kddm_object *obj,
		  const struct port_claim_record *v)
{
	return kddm_put(b, c->netd->sets.ports, obj->key, obj->key_len, v, sizeof(*v), obj->version);
}

static int renew(struct port_claims_subsystem *c, struct kddm_batch *b, const struct kddm_object *obj,
		 const struct port_claim_decision_input *p, struct claims_listening_socket *s)
{
	struct port_claim_record v = p->claim;

	if (s->connects)
		return 1;
	claims_refresh_comm(s);
	claims_fill_claim_from_socket(&v, s, p->self);
	if (port_object_is_backend_claim(obj))
		claims_lb_fill_weight_and_flags(c, &v);
	return memcmp(&v, &p->claim, sizeof(v)) ? change(c, b, obj, &v) : 1;
}

/* Keeps the claim, and reopens the port if it was held. */
static int keep(struct port_claims_subsystem *c, struct kddm_batch *b, const struct kddm_object *obj,
		const struct port_claim_decision_input *p)
{
	struct port_claim_record v = p->claim;

	/* This backend has connections but no listener, so new clients must go to the other backends. */
	if (port_object_is_backend_claim(obj) && !(v.flags & PORT_QUIET)) {
		v.flags |= PORT_QUIET;
		return change(c, b, obj, &v);
	}
	if (!claims_checkpoint_port_hold_is_stale(p))
		return 1;
	v.state = PORT_OWNED;
	v.next = 0;
	return change(c, b, obj, &v);
}

static int end(struct port_claims_subsystem *c, struct kddm_batch *b, const struct kddm_object *obj,
	       const struct port_claim_decision_input *p, enum claims_verdict how)
{
	int told;

	if (how == CLAIMS_END_OUTGOING && claims_source_port_has_socket(c, obj->key)) {
		told = claims_add_source_port_flow_exceptions(c, b, obj);
		return told ? told < 0 ? told : 0 : keep(c, b, obj, p);
	}
	if (how == CLAIMS_END_SERVED && claims_source_port_has_open_conn(c, obj->key)) {
		claims_schedule_recheck(c, obj->key);
		return keep(c, b, obj, p);
	}
	return claims_add_source_port_release_to_batch(c, b, obj, p->claim.app);
}

int claims_reconcile_key(struct port_claims_subsystem *c, struct kddm_batch *b,
			 const struct port_claim_key *k)
{
	const struct kddm_object *obj = kddm_find_object(c->netd->sets.ports, k, sizeof(*k));
	struct port_claim_record v = {};
	struct claims_listening_socket *s;
	struct port_claim_decision_input p;
	enum claims_verdict verdict;

	if (obj)
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
	s = claims_find_socket(c, k, v.pid);
	if (s && claims_lb_find_conflicting_claim(c, k, claims_self(c))) {
		lost_race(c, k, claims_lb_find_conflicting_claim(c, k, claims_self(c)));
		return obj ? kddm_remove(b, c->netd->sets.ports, k, sizeof(*k), obj->version) : 1;
	}
	if (s && exceeds_group_limit(c, k, s)) {
		destroy_sockets(c, k);
		return 1;
	}
	p = port_of(c, k, obj, s);
	verdict = claims_decide_take_renew_or_release(&p);
	switch (verdict) {
	case CLAIMS_LEAVE:
		return 1;
	case CLAIMS_RECHECK:
		claims_schedule_recheck(c, k);
		return 1;
	case CLAIMS_TAKE:
		return take(c, b, k, s);
	case CLAIMS_RETAKE:
		return kddm_put_and_take_ownership(b, c->netd->sets.ports, k, sizeof(*k), &v, sizeof(v),
						   obj->version, p.self);
	case CLAIMS_RENEW:
		return renew(c, b, obj, &p, s);
	case CLAIMS_LOST:
		lost_race(c, k, obj);
		return 1;
	case CLAIMS_END:
	case CLAIMS_END_OUTGOING:
	case CLAIMS_END_SERVED:
		return end(c, b, obj, &p, verdict);
	}
	return 1;
}

int claims_add_app_port_releases_to_batch(struct port_claims_subsystem *c, struct kddm_batch *b,
					  const char *app)
{
	const struct kddm_object *obj;
	struct port_claim_record v;
	int err = 0;

	c->calls.fresh = false; /* the application just closed all its sockets */
	kddm_for_each(c->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (err || obj->owner != claims_self(c) || v.state != PORT_OWNED || strcmp(v.app, app) ||
		    v.flags & (PORT_PINNED | PORT_SOURCE) ||
		    (k->vip != PORT_VIP_LOCAL && claims_source_port_has_open_conn(c, k)))
			continue;
		err = claims_add_source_port_release_to_batch(c, b, obj, app);
	}
	return err == -E2BIG ? 0 : err; /* the remaining claims are removed with their sockets */
}
