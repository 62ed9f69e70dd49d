// SPDX-License-Identifier: GPL-2.0
/* Checks this node's listener, reverse path filter, return route and firewall for `netctl explain`. */
#include "explain_host.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "explain_firewall.h"
#include "explain_local.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/netd/datapath/routed/uplinks.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/claims/claims.h"
#include "userland/netd/datapath/datapath.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/datapath/vips/vips.h"
#include "userland/netd/system/net/rtnl.h"
#include "userland/netd/system/net/sockdiag.h"
#include "userland/netd/netd.h"

static void add(json_t *list, const char *what, bool ok, const char *text, const char *remedy)
{
	json_array_append_new(list, json_pack("{ss,sb,ss,ss}", "what", what, "ok", ok, "text", text, "remedy",
					      ok ? "" : remedy));
}

/* Add an inconclusive result because the sockets could not be listed. */
static void add_dump_failure(json_t *list, int err, uint16_t port)
{
	json_array_append_new(
		list, json_pack("{ss,sn,so,so}", "what", "listener", "ok", "text",
				json_sprintf("cannot list the sockets of this node: %s", strerror(-err)),
				"remedy", json_sprintf("run `ss -Hlntup sport = :%u` on that node", port)));
}

/* ---- listener --------------------------------------------------------------------------- */
struct listener {
	struct ipaddr vip;
	uint16_t port;
	int found;	    /* 0: none, 1: bound to another address, 2: reachable */
	struct ipaddr addr; /* address of the best match */
};

static void listener_fn(void *arg, const struct sockdiag_sock *s)
{
	struct listener *l = arg;
	bool family = s->addr.family == l->vip.family || (s->addr.family == DIP_INET6 && !s->only6);
	int good = ipaddr_any(&s->addr) ? family : ipaddr_equal(&s->addr, &l->vip);

	if (s->port != l->port || l->found >= 1 + good)
		return;
	l->found = 1 + good;
	l->addr = s->addr;
}

static void check_listener(struct datapath *dp, const struct vip *v, uint8_t proto, uint16_t port,
			   json_t *list)
{
	struct listener l = {.vip = vip_ip_address(v), .port = port};
	char text[160];
	uint32_t states = proto == IPPROTO_TCP ? SOCKDIAG_LISTEN : SOCKDIAG_UDP;
	int err = sockdiag_dump(datapath_get_sock_diag(dp), proto, states, listener_fn, &l);

	if (err && l.found < 2) {
		add_dump_failure(list, err, port);
		return;
	}
	if (!l.found) {
		add(list, "listener", false, "no socket is bound to the port on this node",
		    "start the server on that node");
		return;
	}
	snprintf(text, sizeof(text), "a socket is bound to %s port %u", ipaddr_text(&l.addr), port);
	add(list, "listener", l.found == 2, text,
	    l.vip.family == DIP_INET6 ? "have the server listen on :: or on the VIP"
				      : "have the server listen on 0.0.0.0 or on the VIP");
}

/* ---- ephemeral port without a listener: packets are replies to outgoing connections ---- */
struct call {
	struct ipaddr vip, client;
	uint16_t port;
	bool found;
};

static void match_outgoing_socket(void *arg, const struct sockdiag_sock *s)
{
	struct call *c = arg;
	char app[APP_NAME_MAX];

	if (c->found || s->port != c->port)
		return;
	if (s->rport)
		c->found = ipaddr_equal(&s->addr, &c->vip) && ipaddr_equal(&s->raddr, &c->client);
	else
		c->found = s->proto == IPPROTO_UDP && claims_find_app_of_cgroup(s->cgroup, app);
}

static void check_source_port(struct datapath *dp, const struct vip *v, const struct ipaddr *client,
			      uint8_t proto, uint16_t port, json_t *list)
{
	struct call c = {.vip = vip_ip_address(v), .client = *client, .port = port};
	int err = sockdiag_dump(datapath_get_sock_diag(dp), proto, SOCKDIAG_ALL, match_outgoing_socket, &c);

	if (err && !c.found) {
		add_dump_failure(list, err, port);
		return;
	}
	add(list, "listener", c.found,
	    c.found ? "a program on this node uses the port as a source port"
		    : "no server in the cluster listens on the port",
	    "start the server with ssi-run on any node, or see `netctl port add`");
}

static bool is_leased(struct netd *n, const struct vip *v, uint8_t proto, uint16_t port)
{
	const struct port_claim_key k = {.vip = v->value.index, .proto = proto, .port = port};

	return ephemeral_ports_find_lease_holder(n->datapath, port) &&
	       !kddm_find_object(n->sets.ports, &k, sizeof(k));
}

static void check_application(struct netd *n, const struct vip *v, uint8_t proto, uint16_t port, json_t *list)
{
	const struct port_claim_key k = {.vip = v->value.index, .proto = proto, .port = port};
	const struct kddm_object *obj = kddm_find_object(n->sets.ports, &k, sizeof(k));
	char text[160], remedy[96];
	struct port_claim_record pv;
	struct app_record app;

	if (!obj)
		return;
	tables_copy_value_zero_padded(obj, &pv, sizeof(pv));
	if (!tables_read_app_record(&n->sets, pv.app, &app, nullptr) || !(app.flags & APP_FROZEN))
		return;
	snprintf(text, sizeof(text), "%s was frozen with `netctl freeze`", pv.app);
	snprintf(remedy, sizeof(remedy), "netctl thaw %s", pv.app);
	add(list, "application", false, text, remedy);
}

static int rp_filter_of(const char *dev)
{
	return value_read("", 0, "/proc/sys/net/ipv4/conf/%s/rp_filter", dev);
}

/* IPv4 only; IPv6 has no rp_filter sysctl. */
static void check_rp_filter(const struct vip *v, int oif, json_t *list)
{
	int all = rp_filter_of("all"), own = rp_filter_of(v->link.name);
	int strict = (all > own ? all : own) == 1;
	char text[160], remedy[160];

	snprintf(text, sizeof(text), "rp_filter of %s is %s", v->link.name,
		 strict ? "strict (1)" : "off or loose");
	snprintf(remedy, sizeof(remedy), "sysctl net.ipv4.conf.%s.rp_filter=2", v->link.name);
	add(list, "rp_filter", !strict || vip_uses_interface(v, oif), text, remedy);
}

static void check_return_route(struct datapath *dp, const struct vip *v, const struct ipaddr *client,
			       json_t *list)
{
	struct rtnl_link back = {};
	struct rtnl *rtnl = datapath_get_rtnl(dp);
	char text[160];
	int oif = 0, err = rtnl_route_get_output_ifindex(rtnl, client, &oif);

	if (!err && oif)
		err = rtnl_link_get(rtnl, oif, nullptr, &back);
	if (err) {
		add(list, "route", false, "there is no route back to the client", "add one with `ip route`");
		return;
	}
	snprintf(text, sizeof(text), "replies leave through %s", back.name);
	add(list, "route", back.loopback || vip_uses_interface(v, oif), text,
	    "replies leave through a different interface than requests arrive on: check the routes");
	if (client->family == DIP_INET)
		check_rp_filter(v, oif, list);
}

static void check_announcers(const struct datapath *dp, const struct vip *v, json_t *list)
{
	char nodes[400], text[sizeof(nodes) + 32];

	routed_name_announcers(dp, v, nodes, sizeof(nodes));
	snprintf(text, sizeof(text), "the VIP is announced by %s", nodes[0] ? nodes : "no node");
	add(list, "announcement", nodes[0], text, "see `netctl status`");
}

/* ---- firewall -------------------------------------------------------------------------------- */
struct firewall {
	json_t *list;
	struct ipaddr vip;
	uint16_t port;
	uint8_t proto;
};

/* The result is inconclusive because it depends on rules that are not evaluated here. */
static void on_chain(void *arg, const struct firewall_chain *chain)
{
	const struct firewall *fw = arg;
	char text[256], remedy[256];

	snprintf(text, sizeof(text),
		 "chain %s of nftables table %s drops packets that none of its rules accepts", chain->name,
		 chain->table);
	snprintf(remedy, sizeof(remedy),
		 "make sure that a rule accepts `%s daddr %s %s dport %u`; `netctl trace` shows whether "
		 "replies are sent",
		 fw->vip.family == DIP_INET6 ? "ip6" : "ip", ipaddr_text(&fw->vip),
		 fw->proto == IPPROTO_UDP ? "udp" : "tcp", fw->port);
	json_array_append_new(fw->list, json_pack("{ss,sn,ss,ss}", "what", "firewall", "ok", "text", text,
						  "remedy", remedy));
}

static void check_firewall(struct ipaddr vip, uint8_t proto, uint16_t port, json_t *list)
{
	struct firewall fw = {.list = list, .vip = vip, .proto = proto, .port = port};

	/* If the kernel lacks nf_tables, there is nothing to report. */
	if (!firewall_chains(vip.family, on_chain, &fw))
		add(list, "firewall", true, "no nftables chain drops or rejects incoming packets by default",
		    "");
}

/* A client address equal to the VIP means an application in the cluster, so report on the TCP bypass. */
static void check_local(struct netd *n, const struct vip *v, const struct ipaddr *client, uint8_t proto,
			json_t *list)
{
	const struct ipaddr vip = vip_ip_address(v);
	json_t *check = proto == IPPROTO_TCP && ipaddr_equal(client, &vip)
				? explain_local(datapath_node_name(n->datapath,
								   datapath_own_node_number(n->datapath)))
				: nullptr;

	if (check)
		json_array_append_new(list, check);
}

json_t *explain_host(struct netd *n, const struct vip *v, const struct ipaddr *client, uint8_t proto,
		     uint16_t port, bool home)
{
	struct datapath *dp = n->datapath;
	json_t *list = json_array();

	if (v->link_lost)
		add(list, "link", false, "the interface of the VIP has no link",
		    "check its cable and switch port");
	if (!home && is_leased(n, v, proto, port)) {
		check_source_port(dp, v, client, proto, port, list);
	} else if (!home) {
		check_listener(dp, v, proto, port, list);
		check_application(n, v, proto, port, list);
	}
	if (vip_is_routed(v))
		check_announcers(dp, v, list);
	check_return_route(dp, v, client, list);
	check_firewall(vip_ip_address(v), proto, port, list);
	check_local(n, v, client, proto, list);
	return list;
}
