// SPDX-License-Identifier: GPL-2.0
#include "claims_rules.h"

#include <errno.h>
#include <netinet/in.h>
#include <string.h>

#define RETRY_MS 500
#define GIVEN_MS 3000 /* must be less than EPHEMERAL_PORTS_GIVEN_MS */
#define USED_MS	 500  /* cache an "in use" reply for immediate retries */

#define SETTLE_MS     5	  /* applications attach their own program right after bind() */
#define SETTLE_MS_MAX 200 /* upper bound, since sockets may keep binding */

/* ---- sockets ---- */

bool claims_parse_listener_from_socket_event(const struct dip_event *ev,
					     const struct claims_listening_socket *known, bool foreign,
					     struct claims_listening_socket *out)
{
	struct claims_listening_socket s = {
		.cookie = ev->cookie,
		.cgroup = ev->cgroup,
		.proto = ev->proto,
		.port = ev->port,
		.pid = foreign ? 0 : ev->pid,
		.addr = ipaddr_of(ev->family == DIP_INET6 ? DIP_INET6 : DIP_INET, &ev->addr),
	};

	memcpy(s.comm, ev->comm, sizeof(s.comm) - 1);
	s.loopback = ipaddr_loopback(&s.addr);
	/* Events do not report IPV6_V6ONLY. Do not claim IPv4 ports until its value is known. */
	s.only6 = s.addr.family == DIP_INET6 && ipaddr_any(&s.addr);
	s.resolve = !s.pid || s.only6;
	if (known && known->expected_ms) { /* these came with the listen() or bind() request */
		s.only6 = known->only6;
		s.pid = s.pid ?: known->pid;
		s.resolve = !s.pid;
	}
	*out = s;
	return s.proto != IPPROTO_UDP || !(ev->flags & DIP_EV_EPHEMERAL) || !ipaddr_any(&s.addr);
}

static bool may_appear_on(const struct claims_listening_socket *s, const struct ipaddr *vip)
{
	const union dip_addr addr = ipaddr_dip(vip);

	return !s->restricted || listen_list_has(&s->listen, vip->family, &addr);
}

bool claims_decide_socket_covers_port(const struct claims_listening_socket *s, const struct port_claim_key *k,
				      const struct ipaddr *vip, uint32_t self)
{
	if (s->proto != k->proto || s->port != k->port)
		return false;
	if (k->vip == PORT_VIP_LOCAL)
		return s->loopback && k->node == self;
	if (!vip || !may_appear_on(s, vip))
		return false;
	if (!ipaddr_any(&s->addr))
		return ipaddr_equal(&s->addr, vip);
	return s->addr.family == vip->family || (s->addr.family == DIP_INET6 && !s->only6);
}

/* ---- a port on a VIP ---- */

bool claims_checkpoint_port_hold_is_stale(const struct port_claim_decision_input *p)
{
	return p->claim.state == PORT_HOLD && p->claim.next == p->self && !p->claim_busy;
}

static bool is_pinned_or_held(const struct port_claim_decision_input *p)
{
	return p->claim.flags & PORT_PINNED ||
	       (p->claim.state == PORT_HOLD && !claims_checkpoint_port_hold_is_stale(p));
}

static enum claims_verdict verdict_without_socket(const struct port_claim_decision_input *p)
{
	if (p->unread || is_pinned_or_held(p))
		return CLAIMS_LEAVE;
	/*
	 * During a migration, the claim temporarily has no sockets. A loopback claim leads localhost clients to
	 * the application until the target has its own.
	 */
	if (p->claim_moves)
		return CLAIMS_LEAVE;
	if (p->local)
		return p->unreplaced ? CLAIMS_RECHECK : CLAIMS_END;
	return p->claim.flags & PORT_SOURCE ? CLAIMS_END_OUTGOING : CLAIMS_END_SERVED;
}

/*
 * Returns true if a migration explains why another node owns the port. The target restores the socket
 * before it gets the port, and the migration itself removes the sockets left on the source.
 */
static bool is_migrating(const struct port_claim_decision_input *p)
{
	return (p->claim.state == PORT_HOLD && p->claim.next == p->self) || p->sock_moves;
}

enum claims_verdict claims_decide_take_renew_or_release(const struct port_claim_decision_input *p)
{
	bool ours = p->claimed && p->owner == p->self;

	if (p->claimed && !p->owner && p->claim.flags & PORT_PINNED && p->claim.node == p->self)
		return CLAIMS_RETAKE;
	if (!p->bound)
		return ours ? verdict_without_socket(p) : CLAIMS_LEAVE;
	if (!p->claimed)
		return CLAIMS_TAKE;
	if (ours)
		return is_pinned_or_held(p) ? CLAIMS_LEAVE : CLAIMS_RENEW;
	return is_migrating(p) ? CLAIMS_LEAVE : CLAIMS_LOST;
}

int claims_decide_bind_result(const struct port_claim_decision_input *p, bool lent_used)
{
	if (!p->claimed)
		return lent_used ? EADDRINUSE : EINPROGRESS;
	if (p->owner == p->self)
		return p->opening ? EINPROGRESS : 0;
	return is_migrating(p) || p->sock_strange ? 0 : EADDRINUSE;
}

void claims_fill_claim_from_socket(struct port_claim_record *v, const struct claims_listening_socket *s,
				   uint32_t self)
{
	v->node = (uint16_t)self;
	v->next = 0;
	v->state = PORT_OWNED;
	if (s->proto == IPPROTO_TCP) /* a migrated source port may now have a listener */
		v->flags &= (uint8_t)~(PORT_SOURCE | PORT_TOLD);
	v->pid = s->pid;
	memset(v->addr, 0, sizeof(v->addr));
	memset(v->addr6, 0, sizeof(v->addr6));
	memcpy(s->addr.family == DIP_INET6 ? v->addr6 : v->addr, s->addr.addr, ipaddr_len(&s->addr));
	memcpy(v->comm, s->comm, sizeof(v->comm));
	memcpy(v->app, s->app, sizeof(v->app));
}

/* ---- a port leased by another node ---- */

bool claims_lessee_request_has_expired(const struct claims_lessee_request *l, uint64_t now_ms)
{
	return l->state != LENT_ASKED && l->until_ms < now_ms;
}

int claims_decide_leased_port_access(const struct claims_lessee_request *l, uint32_t lessee, uint64_t now_ms)
{
	if (!l || claims_lessee_request_has_expired(l, now_ms) ||
	    (l->state != LENT_ASKED && l->lessee != lessee))
		return EAGAIN;
	switch (l->state) {
	case LENT_GIVEN:
		return 0;
	case LENT_USED:
		return EADDRINUSE;
	default:
		return EINPROGRESS;
	}
}

void claims_lessee_request_record_reply(struct claims_lessee_request *l, int status, bool given,
					uint64_t now_ms)
{
	l->state = status ? LENT_AWAY : given ? LENT_GIVEN : LENT_USED;
	l->until_ms = now_ms + (status ? RETRY_MS : given ? GIVEN_MS : USED_MS);
}

/* ---- sockets that share a UDP port ---- */

void claims_reuseport_note_change(struct reuseport_check_schedule *s, uint64_t now_ms)
{
	if (s->state == SHARED_KNOWN)
		s->since_ms = now_ms;
	s->state = SHARED_CHANGED;
	if (now_ms < s->since_ms + SETTLE_MS_MAX)
		s->settled_ms = now_ms + SETTLE_MS;
}

bool claims_reuseport_check_is_due(const struct reuseport_check_schedule *s, uint64_t now_ms)
{
	return s->state == SHARED_CHANGED || (s->state == SHARED_SETTLES && now_ms >= s->settled_ms);
}

void claims_reuseport_note_check_done(struct reuseport_check_schedule *s, bool waits)
{
	s->state = waits ? SHARED_SETTLES : SHARED_KNOWN;
}

enum claims_group_action
claims_decide_reuseport_selector_action(const struct reuseport_group_decision_input *g)
{
	bool fresh = g->chooser == REUSEPORT_KERNEL;

	if (!g->app || g->n < 2 || g->chooser == REUSEPORT_OWN)
		return GROUP_LEAVE;
	if (fresh && !g->settled)
		return GROUP_WAITS;
	if (g->n > REUSEPORT_MEMBERS)
		return GROUP_TOO_BIG;
	return fresh || g->came ? GROUP_REBUILD : GROUP_JOINS;
}
