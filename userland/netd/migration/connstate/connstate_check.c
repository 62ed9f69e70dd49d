// SPDX-License-Identifier: GPL-2.0
/*
 * Finds what connection tracking would lose in a migration:
 *
 * - Steering precedes NAT, so a flow follows the application only if its peer sends to the application's address and port.
 * - Only the first packet of a connection assigns a timeout policy, and netlink can neither read nor set one.
 * - SYNPROXY takes every entry that netlink has created for its own, and rewrites the sequence number of a server's reset.
 * - The expectations of a helper are not transferred.
 */
#include "connstate.h"

#include <netinet/tcp.h>

#include "connstate_scope.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/system/net/firewall.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/netd.h"

static const char *proto_name(uint8_t proto)
{
	return proto == IPPROTO_UDP ? "udp" : "tcp";
}

static json_t *policy_loss(struct netd *n, uint8_t proto, __be16 port)
{
	return answer_blocker(
		KIND_CONNECTIONS, "",
		"remove that rule on all nodes, and set the timeout with the sysctls "
		"net.netfilter.nf_conntrack_*",
		"migrated connections would not get the timeout policy (ct timeout) that the firewall of %s "
		"can assign to port %u/%s",
		member_own_node_name(n->member), ntohs(port), proto_name(proto));
}

/* ---- the application's ports ---- */

void connstate_check_ports(struct netd *n, const char *app, json_t *losses)
{
	struct connstate_ports ports = connstate_ports_of(n, app);
	struct firewall firewall = ports.sorted.n && conntrack_is_active() ? firewall_read()
									   : (struct firewall){0};
	const char *node = member_own_node_name(n->member);

	vector_each(claim, ports.sorted) {
		const struct connstate_port *p = &claim->key;

		if (firewall_has_policy_for(&firewall, p->proto, p->port))
			blockers_add(losses, policy_loss(n, p->proto, p->port));
		if (firewall.has_synproxy && p->proto == IPPROTO_TCP && claim->sends == CONNTRACK_REPLY)
			blockers_add(
				losses,
				answer_blocker(KIND_CONNECTIONS, "",
					       "use net.ipv4.tcp_syncookies instead of SYNPROXY on all nodes",
					       "the SYNPROXY rule of %s would keep clients from noticing "
					       "that the application resets a "
					       "migrated connection",
					       node));
		if (p->proto == IPPROTO_UDP && !datapath_has_hold_queue(n->datapath))
			blockers_add(losses,
				     answer_blocker(KIND_CONNECTIONS, "", "run `netctl check` on that node",
						    "%s has no hold queue, so datagrams would be lost",
						    node));
	}
	vector_free(firewall.policies);
	connstate_ports_free(&ports);
}

/* ---- the application's flows ---- */

struct suspect {
	struct connstate_record record;
	enum obstacle { IS_TIED, HAS_POLICY, IS_EXPECTING } obstacle;
	bool is_own; /* the application has its socket */
};

struct search {
	const char *app;
	struct connstate_ports ports;
	struct connstate_addresses addresses;
	struct firewall firewall;
	enum conntrack_direction sends;
	VECTOR(struct suspect) suspects; /* of any program, sorted before they are matched */
};

static void examine_entry(void *arg, const struct conntrack_entry *e)
{
	struct search *s = arg;
	const struct connstate_record r = {.entry = *e, .sends = s->sends};

	if (e->proto == IPPROTO_TCP && e->tcp_state != TCP_CONNTRACK_ESTABLISHED)
		return;
	if (e->status & IPS_NAT_MASK && connstate_is_tied(&s->ports, &s->addresses, &r))
		vector_push(s->suspects, (struct suspect){r, IS_TIED});
	else if (s->sends == CONNTRACK_ORIGINAL &&
		 firewall_has_policy_for(&s->firewall, e->proto, e->tuple[s->sends].dport))
		vector_push(s->suspects, (struct suspect){r, HAS_POLICY});
}

static void add_expecting(void *arg, const struct conntrack_entry *e)
{
	struct search *s = arg;

	for (int d = 0; d < CONNTRACK_DIRECTIONS; d++)
		vector_push(s->suspects, (struct suspect){{.entry = *e, .sends = d}, IS_EXPECTING});
}

static void list_suspects(struct search *s, const struct ipaddr *vip)
{
	s->sends = CONNTRACK_REPLY;
	conntrack_each(&(struct conntrack_filter){*vip, s->sends, IPS_DST_NAT}, examine_entry, s);
	s->sends = CONNTRACK_ORIGINAL;
	conntrack_each(&(struct conntrack_filter){*vip, s->sends, s->firewall.policies.n ? 0 : IPS_DST_NAT},
		       examine_entry, s);
	if (!s->firewall.policies.n)
		conntrack_each(&(struct conntrack_filter){*vip, s->sends, IPS_SRC_NAT}, examine_entry, s);
}

/* A UDP socket can have many peers and the wildcard address, so its port identifies it. */
static int by_socket(const void *a, const void *b)
{
	const struct connstate_record *x = a, *y = b;
	const struct conntrack_tuple *t = connstate_socket_tuple(x), *u = connstate_socket_tuple(y);

	return x->entry.proto - y->entry.proto
		       ?: x->entry.proto == IPPROTO_UDP ? t->sport - u->sport
							: memcmp(t, u, sizeof(*t));
}

static void match_socket(void *arg, const struct sockdiag_sock *socket)
{
	const struct connstate_record key = {
		.entry = {.tuple = {connstate_tuple_of(socket)}, .proto = socket->proto}};
	struct search *s = arg;
	struct suspect *found = bsearch(&key, s->suspects.at, s->suspects.n, sizeof(*found), by_socket);
	char app[APP_NAME_MAX];

	if (!found || !socket->cgroup || !claims_find_app_of_cgroup(socket->cgroup, app) ||
	    strcmp(app, s->app))
		return;
	while (found > s->suspects.at && !by_socket(&key, found - 1))
		found--;
	for (; found < vector_end(s->suspects) && !by_socket(&key, found); found++)
		found->is_own = true;
}

/* A tied UDP flow is only a loss, because its entry does not show whether it has ended. */
static json_t *describe(struct netd *n, const struct suspect *is)
{
	const struct connstate_record *r = &is->record;
	const struct conntrack_tuple *socket = connstate_socket_tuple(r), wire = connstate_wire_tuple(r);
	const bool redirected = wire.sport == socket->sport &&
				!memcmp(wire.src, socket->src, sizeof(wire.src));
	const bool is_tcp = r->entry.proto == IPPROTO_TCP;
	const struct ipaddr peer = ipaddr_of(r->entry.family, socket->dst);
	const struct ipaddr fixed = ipaddr_of(r->entry.family, redirected ? wire.dst : wire.src);

	if (is->obstacle == HAS_POLICY)
		return policy_loss(n, r->entry.proto, socket->dport);
	if (is->obstacle == IS_EXPECTING)
		return answer_blocker(KIND_CONNECTIONS, "",
				      "try again when `conntrack -L expect` no longer lists it",
				      "a helper of the firewall expects a further connection for the one "
				      "between port %u/%s "
				      "and %s, and the target would not",
				      ntohs(socket->sport), proto_name(r->entry.proto), ipaddr_text(&peer));
	return answer_blocker(
		is_tcp ? KIND_OUTSIDE_CONN : KIND_CONNECTIONS, "",
		is_tcp ? "exclude the VIP from the NAT rule, and close the connection"
		       : "exclude the VIP from the NAT rule, and wait until the flow has expired",
		"NAT ties the %s with port %u of %s to port %u of %s, which stays on this node",
		is_tcp ? "connection" : "UDP flow", ntohs(socket->dport), ipaddr_text(&peer),
		ntohs(redirected ? wire.dport : wire.sport), ipaddr_text(&fixed));
}

/* One flow stands for all that have the same obstacle and protocol. */
static void report_own(struct netd *n, struct search *s, json_t *found)
{
	struct sockdiag *diag = datapath_get_sock_diag(n->datapath);
	bool is_reported[2][IS_EXPECTING + 1] = {};

	qsort(s->suspects.at, s->suspects.n, sizeof(*s->suspects.at), by_socket);
	sockdiag_dump(diag, IPPROTO_TCP, 1u << TCP_ESTABLISHED, match_socket, s);
	sockdiag_dump(diag, IPPROTO_UDP, SOCKDIAG_UDP, match_socket, s);
	vector_each(is, s->suspects) {
		bool *reported = &is_reported[is->record.entry.proto == IPPROTO_TCP][is->obstacle];

		if (is->is_own && !*reported)
			blockers_add(found, describe(n, is));
		*reported |= is->is_own;
	}
}

void connstate_check_flows(struct netd *n, const char *app, json_t *found)
{
	struct search s = {.app = app};

	if (!conntrack_has_entries())
		return;
	s.ports = connstate_ports_of(n, app);
	s.addresses = connstate_addresses_of(n);
	s.firewall = firewall_read();
	for (unsigned int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = vips_find_by_index(n->datapath, i);
		const struct ipaddr vip = v ? vip_ip_address(v) : (struct ipaddr){0};

		if (v)
			list_suspects(&s, &vip);
	}
	conntrack_each_expecting(add_expecting, &s);
	if (s.suspects.n)
		report_own(n, &s, found);
	vector_free(s.suspects);
	vector_free(s.firewall.policies);
	connstate_addresses_free(&s.addresses);
	connstate_ports_free(&s.ports);
}
