// SPDX-License-Identifier: GPL-2.0
/* See home_ports.h. */
#include "home_ports.h"

#include <netinet/in.h>
#include <string.h>

#include "bpf/loopback/loopback_bind.h"
#include "bpf/loopback/loopback_call.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/options/app_localhost.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/netd.h"
#include "userland/netd/streams/socket_lists.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/system/vip/source_reserved.h"

struct scan {
	json_t *by_app;
	uint16_t low, high; /* the ephemeral range */
};

static void add_port(struct scan *scan, const struct sockdiag_sock *s, uint32_t on)
{
	char app[APP_NAME_MAX] = "";

	claims_find_app_of_cgroup(s->cgroup, app);
	if (!json_object_get(scan->by_app, app))
		json_object_set_new(scan->by_app, app, json_array());
	json_array_append_new(
		json_object_get(scan->by_app, app),
		json_integer((json_int_t)loopback_bound_key(s->proto == IPPROTO_UDP, s->port, on)));
}

/* UDP clients are omitted, because the list would change with each of them. */
static void add_socket(void *arg, const struct sockdiag_sock *s)
{
	struct scan *scan = arg;
	const bool udp = s->proto == IPPROTO_UDP, six = s->addr.family == DIP_INET6;
	uint32_t four;

	if (loopback_is_node_service(s->port, udp) || (udp && s->port >= scan->low && s->port <= scan->high))
		return;
	memcpy(&four, s->addr.addr, sizeof(four));
	if (six && (ipaddr_any(&s->addr) || ipaddr_loopback(&s->addr)))
		add_port(scan, s, ipaddr_any(&s->addr) ? LOOPBACK_BOUND_ALL6 : LOOPBACK_BOUND_SIX);
	if (ipaddr_any(&s->addr) && !(six && s->only6))
		add_port(scan, s, LOOPBACK_BOUND_ALL4);
	if (!six && ipaddr_loopback(&s->addr)) {
		add_port(scan, s, ntohl(four));
		add_port(scan, s, LOOPBACK_BOUND_SOME4);
	}
}

json_t *home_ports_scan(void)
{
	struct scan scan = {json_object()};
	struct sockdiag *diag;

	if (sockdiag_open(&diag) < 0)
		return scan.by_app;
	source_range(&scan.low, &scan.high);
	sockdiag_dump(diag, IPPROTO_TCP, SOCKDIAG_LISTEN, add_socket, &scan);
	sockdiag_dump(diag, IPPROTO_UDP, SOCKDIAG_UDP, add_socket, &scan);
	sockdiag_close(diag);
	return scan.by_app;
}

/* The tables are newer than the list, so an application that has ended or is coming here frees its ports at once. */
static bool is_of_home(struct netd *n, const char *home, uint32_t node, const char *app)
{
	struct migration_record move;
	struct app_record v;

	if (!*app)
		return !strcmp(home, member_node_name(n->member, node));
	if (tables_read_migration_record(&n->sets, app, &move, nullptr) &&
	    move.dst == member_own_node_number(n->member))
		return false;
	return tables_read_app_record(&n->sets, app, &v, nullptr) && v.node == node &&
	       !strcmp(app_home_node(n, &v), home);
}

json_t *home_ports_elsewhere(struct netd *n, const char *home)
{
	json_t *all = json_array(), *ports;
	const char *app;

	if (node_localhost_mode(n) == STREAMS_STAY)
		return all;
	for (uint32_t node = 1; node <= NODES_MAX; node++) {
		if (node == member_own_node_number(n->member) || !member_node_is_alive(n->member, node))
			continue;
		json_object_foreach(json_object_get(socket_lists_of(node), "ports"), app, ports)
		{
			if (is_of_home(n, home, node, app))
				json_array_extend(all, ports);
		}
	}
	return all;
}
