// SPDX-License-Identifier: GPL-2.0
/*
 * Finds a TCP connection that NAT ties to this node. Steering precedes NAT, so a connection follows the application only if
 * the address and port that its peer sends to are the application's. UDP flows block no migration, because an entry does not
 * show whether its flow has ended.
 */
#include "connstate.h"

#include <netinet/tcp.h>
#include <stdio.h>

#include "connstate_scope.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/netd.h"

struct search {
	const char *app;
	struct connstate_ports ports;
	struct connstate_addresses addresses;
	enum conntrack_direction sends;
	struct connstate_records tied; /* of any program */
	const struct connstate_record *found;
};

static void add_if_tied(void *arg, const struct conntrack_entry *e)
{
	struct search *s = arg;
	const struct connstate_record r = {.entry = *e, .sends = s->sends};

	if (e->tcp_state == TCP_CONNTRACK_ESTABLISHED && connstate_is_tied(&s->ports, &s->addresses, &r))
		vector_push(s->tied, r);
}

static void list_tied(struct search *s, const struct ipaddr *vip)
{
	for (s->sends = 0; s->sends < CONNTRACK_DIRECTIONS; s->sends++) {
		conntrack_each(&(struct conntrack_filter){*vip, s->sends, IPS_DST_NAT}, add_if_tied, s);
		if (s->sends == CONNTRACK_ORIGINAL)
			conntrack_each(&(struct conntrack_filter){*vip, s->sends, IPS_SRC_NAT}, add_if_tied,
				       s);
	}
}

static int compare_sockets(const void *a, const void *b)
{
	return memcmp(connstate_socket_tuple(a), connstate_socket_tuple(b), sizeof(struct conntrack_tuple));
}

static void match_socket(void *arg, const struct sockdiag_sock *socket)
{
	const struct connstate_record key = {.entry.tuple = {connstate_tuple_of(socket)}};
	struct search *s = arg;
	char app[APP_NAME_MAX];

	if (!s->found && socket->cgroup && claims_find_app_of_cgroup(socket->cgroup, app) &&
	    !strcmp(app, s->app))
		s->found = bsearch(&key, s->tied.at, s->tied.n, sizeof(key), compare_sockets);
}

static void describe(const struct connstate_record *r, char *why, size_t size)
{
	const struct conntrack_tuple *socket = connstate_socket_tuple(r), wire = connstate_wire_tuple(r);
	const bool redirected = wire.sport == socket->sport &&
				!memcmp(wire.src, socket->src, sizeof(wire.src));
	const struct ipaddr peer = ipaddr_of(r->entry.family, socket->dst);
	const struct ipaddr fixed = ipaddr_of(r->entry.family, redirected ? wire.dst : wire.src);

	snprintf(why, size,
		 "NAT ties the connection with port %u of %s to port %u of %s, which stays on this node",
		 ntohs(socket->dport), ipaddr_text(&peer), ntohs(redirected ? wire.dport : wire.sport),
		 ipaddr_text(&fixed));
}

bool connstate_find_nat_blocker(struct netd *n, const char *app, char *why, size_t size)
{
	struct search s = {.app = app};

	if (!conntrack_has_entries())
		return false;
	s.ports = connstate_ports_of(n, app);
	s.addresses = connstate_addresses_of(n);
	for (unsigned int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = vips_find_by_index(n->datapath, i);
		const struct ipaddr vip = v ? vip_ip_address(v) : (struct ipaddr){0};

		if (v)
			list_tied(&s, &vip);
	}
	if (s.tied.n) {
		qsort(s.tied.at, s.tied.n, sizeof(*s.tied.at), compare_sockets);
		sockdiag_dump(datapath_get_sock_diag(n->datapath), IPPROTO_TCP, 1u << TCP_ESTABLISHED,
			      match_socket, &s);
	}
	if (s.found)
		describe(s.found, why, size);
	vector_free(s.tied);
	connstate_addresses_free(&s.addresses);
	connstate_ports_free(&s.ports);
	return s.found != nullptr;
}
