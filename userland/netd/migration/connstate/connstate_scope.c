// SPDX-License-Identifier: GPL-2.0
#include "connstate_scope.h"

#include <ifaddrs.h>
#include <netinet/tcp.h>

#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/records/objects.h"

/* The kernel's default timeouts. The next packet applies the configured ones. */
#define ESTABLISHED_SECONDS (5 * 24 * 3600)
#define TRANSIENT_SECONDS   120

/* ---- ports ---- */

static int compare_ports(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct connstate_port));
}

static void add_vip(struct connstate_ports *ports, const struct ipaddr *vip)
{
	vector_each(known, ports->vips)
		if (ipaddr_equal(known, vip))
			return;
	vector_push(ports->vips, *vip);
}

struct connstate_ports connstate_ports_of(struct netd *n, const char *app)
{
	struct connstate_ports ports = {0};
	const struct kddm_object *obj;

	kddm_for_each(n->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;
		const struct vip *v = k->vip < DATAPATH_VIPS ? vips_find_by_index(n->datapath, k->vip)
							     : nullptr;
		struct port_claim_record claim;
		struct ipaddr vip;

		tables_copy_value_zero_padded(obj, &claim, sizeof(claim));
		if (!v || claim.flags & PORT_RING || strcmp(claim.app, app))
			continue;
		vip = vip_ip_address(v);
		add_vip(&ports, &vip);
		vector_push(ports.sorted,
			    (struct connstate_claim){{vip, k->proto, htons(k->port)},
						     claim.flags & PORT_SOURCE ? CONNTRACK_ORIGINAL
									       : CONNTRACK_REPLY});
		ports.opens |= claim.flags & PORT_SOURCE || k->proto == IPPROTO_UDP;
	}
	if (ports.sorted.n)
		qsort(ports.sorted.at, ports.sorted.n, sizeof(*ports.sorted.at), compare_ports);
	return ports;
}

void connstate_ports_free(struct connstate_ports *ports)
{
	vector_free(ports->sorted);
	vector_free(ports->vips);
}

const struct connstate_claim *connstate_ports_find(const struct connstate_ports *ports, uint8_t family,
						   uint8_t proto, const struct conntrack_tuple *t)
{
	const struct connstate_port key = {ipaddr_of(family, t->src), proto, t->sport};

	if (!ports->sorted.n)
		return nullptr;
	return bsearch(&key, ports->sorted.at, ports->sorted.n, sizeof(*ports->sorted.at), compare_ports);
}

/* ---- loopback sockets ---- */

static void note_listener(void *ports, const struct sockdiag_sock *s)
{
	port_map_add(ports, s->port);
}

int connstate_loopback_begin(struct connstate_loopback *l, struct sockdiag *diag, const char *app)
{
	*l = (struct connstate_loopback){.app = app};
	return sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_LISTEN, note_listener, &l->listening);
}

bool connstate_loopback_has(struct connstate_loopback *l, const struct sockdiag_sock *s)
{
	char app[APP_NAME_MAX];

	if (!s->cgroup || !ipaddr_loopback(&s->raddr))
		return false;
	if (l->cgroup != s->cgroup)
		l->is_own_cgroup = claims_find_app_of_cgroup(s->cgroup, app) && !strcmp(app, l->app);
	l->cgroup = s->cgroup;
	return l->is_own_cgroup;
}

/* With the server as its origin, an entry would make the next handshake from the same client port invalid. */
enum conntrack_direction connstate_loopback_direction(const struct connstate_loopback *l,
						      const struct sockdiag_sock *s)
{
	return s->proto == IPPROTO_TCP && port_map_has(&l->listening, s->port) ? CONNTRACK_REPLY
									       : CONNTRACK_ORIGINAL;
}

/* ---- addresses ---- */

struct connstate_addresses connstate_addresses_of(struct netd *n)
{
	struct connstate_addresses a = {.netd = n};
	struct ifaddrs *all = nullptr;

	getifaddrs(&all);
	for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
		const int family = i->ifa_addr ? i->ifa_addr->sa_family : AF_UNSPEC;

		if (family == AF_INET)
			vector_push(a.own,
				    ipaddr_of(DIP_INET, &((struct sockaddr_in *)i->ifa_addr)->sin_addr));
		else if (family == AF_INET6)
			vector_push(a.own,
				    ipaddr_of(DIP_INET6, &((struct sockaddr_in6 *)i->ifa_addr)->sin6_addr));
	}
	freeifaddrs(all);
	return a;
}

void connstate_addresses_free(struct connstate_addresses *a)
{
	vector_free(a->own);
}

static bool is_local(const struct connstate_addresses *a, const struct ipaddr *addr)
{
	vector_each(own, a->own)
		if (ipaddr_equal(own, addr))
			return true;
	return ipaddr_loopback(addr) || vips_find_by_address(a->netd->datapath, addr);
}

bool connstate_peer_may_be_local(const struct connstate_addresses *a, const struct connstate_record *r)
{
	const struct ipaddr peer = ipaddr_of(r->entry.family, connstate_socket_tuple(r)->dst);

	return is_local(a, &peer);
}

/* ---- NAT ---- */

static bool translates_own_end(const struct connstate_record *r)
{
	const struct conntrack_tuple *socket = connstate_socket_tuple(r), wire = connstate_wire_tuple(r);

	return wire.sport != socket->sport || memcmp(wire.src, socket->src, sizeof(wire.src));
}

bool connstate_is_tied(const struct connstate_ports *ports, const struct connstate_addresses *a,
		       const struct connstate_record *r)
{
	const struct conntrack_tuple wire = connstate_wire_tuple(r);
	const struct ipaddr peer = ipaddr_of(r->entry.family, wire.dst);

	if (r->sends == CONNTRACK_REPLY && connstate_peer_may_be_local(a, r))
		return false; /* the translation is the client's */
	return ipaddr_loopback(&peer) ||
	       (translates_own_end(r) &&
		!connstate_ports_find(ports, r->entry.family, r->entry.proto, &wire));
}

bool connstate_has_foreign_nat(const struct connstate_addresses *a, const struct connstate_record *r)
{
	const struct conntrack_tuple wire = connstate_wire_tuple(r);
	const struct ipaddr self = ipaddr_of(r->entry.family, wire.src);
	const struct ipaddr peer = ipaddr_of(r->entry.family, wire.dst);

	if (!(r->entry.status & IPS_NAT_MASK))
		return false;
	if (!is_local(a, &self) || ipaddr_loopback(&peer))
		return true;
	/* The answers to another port of a VIP are steered to the owner of that port. */
	return r->entry.proto == IPPROTO_UDP && r->sends == CONNTRACK_ORIGINAL && translates_own_end(r) &&
	       vips_find_by_address(a->netd->datapath, &self);
}

/* ---- entries for sockets that have none ---- */

struct conntrack_tuple connstate_tuple_of(const struct sockdiag_sock *s)
{
	struct conntrack_tuple t = {.sport = htons(s->port), .dport = htons(s->rport)};

	memcpy(t.src, s->addr.addr, sizeof(t.src));
	memcpy(t.dst, s->raddr.addr, sizeof(t.dst));
	return t;
}

/* A half-closed connection counts as established, because its FIN may still have to pass. */
static enum tcp_conntrack tracked_state(int socket_state)
{
	switch (socket_state) {
	case TCP_SYN_SENT:
		return TCP_CONNTRACK_SYN_SENT;
	case TCP_SYN_RECV:
		return TCP_CONNTRACK_SYN_RECV;
	case TCP_LAST_ACK:
	case TCP_CLOSING:
		return TCP_CONNTRACK_LAST_ACK;
	default:
		return TCP_CONNTRACK_ESTABLISHED;
	}
}

struct connstate_record connstate_assume(uint8_t family, uint8_t proto, const struct conntrack_tuple *socket,
					 int state, enum conntrack_direction sends)
{
	struct connstate_record r = {
		.entry = {.family = family, .proto = proto, .timeout = TRANSIENT_SECONDS},
		.kind = CONNSTATE_ASSUMED,
		.sends = state == TCP_SYN_SENT ? CONNTRACK_ORIGINAL : sends};
	struct conntrack_entry *e = &r.entry;

	e->tuple[r.sends] = *socket;
	e->tuple[!r.sends] = conntrack_tuple_invert(socket);
	if (state != TCP_SYN_SENT)
		e->status = IPS_SEEN_REPLY | (state == TCP_SYN_RECV ? 0 : IPS_ASSURED);
	if (proto == IPPROTO_TCP)
		e->tcp_state = tracked_state(state);
	if (proto == IPPROTO_TCP && state == TCP_ESTABLISHED)
		e->timeout = ESTABLISHED_SECONDS;
	return r;
}
