// SPDX-License-Identifier: GPL-2.0
/*
 * Applies the replicated table `vips` on this node. For each VIP it selects the interface and sets up the
 * BPF table entry, programs, MAC filter, routes and rules, then announces the address. All steps are
 * idempotent and are repeated whenever the kernel's network configuration changes, so anything deleted by
 * others is restored.
 */
#include "userland/netd/datapath/socket_tracking.h"
#include "userland/netd/datapath/datapath_int.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/netd/datapath/director/director.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/netd/datapath/routed/uplinks.h"
#include "userland/lib/util/log.h"
#include "userland/netd/system/net/undo.h"
#include "userland/netd/membership/member.h"
#include "vips_segment.h"
#include "vips_xdp.h"

#define BACKOFF_MS 1000

struct ipaddr vip_ip_address(const struct vip *v)
{
	return ipaddr_of(v->key.family, v->key.addr);
}

static const char *vip_text(const struct vip *v)
{
	struct ipaddr addr = vip_ip_address(v);

	return ipaddr_text(&addr);
}

const struct vip *vips_find_by_index(const struct datapath *dp, unsigned int index)
{
	return index < DATAPATH_VIPS && dp->vips[index].used ? &dp->vips[index] : nullptr;
}

struct vip *vips_find_by_address(struct datapath *dp, const struct ipaddr *addr)
{
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		struct ipaddr has = vip_ip_address(&dp->vips[i]);

		if (dp->vips[i].used && ipaddr_equal(&has, addr))
			return &dp->vips[i];
	}
	return nullptr;
}

/* ---- selecting the interface ---- */
void vips_get_node_ifname(const char *devs, const char *node, char out[IFNAMSIZ])
{
	size_t node_len = strlen(node), len;
	const char *at = devs, *colon;

	out[0] = '\0';
	while (*at) {
		len = strcspn(at, ",");
		colon = memchr(at, ':', len);
		if (!colon && len < IFNAMSIZ && !out[0])
			snprintf(out, IFNAMSIZ, "%.*s", (int)len, at);
		if (colon && (size_t)(colon - at) == node_len && !memcmp(at, node, node_len)) {
			snprintf(out, IFNAMSIZ, "%.*s", (int)(len - node_len - 1), colon + 1);
			return;
		}
		at += len + (at[len] == ',');
	}
}

__attribute__((format(printf, 3, 4))) static int refuse(struct vip_failure_reason *why, const char *remedy,
							const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(why->text, sizeof(why->text), fmt, ap);
	va_end(ap);
	snprintf(why->remedy, sizeof(why->remedy), "%s", remedy);
	return -EINVAL;
}

/*
 * Finds the interface on the VIP's subnet. Returns -EINVAL if there is no suitable one. -EINTR with
 * link->index set means that the interface fits, but the dump was interrupted and a better match may exist.
 * Other errors mean that the kernel query failed.
 */
static int check_link(struct datapath *dp, const struct ipaddr *addr, unsigned int prefix, const char *dev,
		      struct rtnl_link *link, struct ipaddr *own, struct vip_failure_reason *why)
{
	const char *text = ipaddr_text(addr), *net;
	struct ipaddr network;
	uint8_t net_prefix;
	char remedy[128];
	int index = 0, err = dev[0] ? rtnl_link_get(dp->rtnl, 0, dev, link) : 0, guess = 0;

	if (err == -ENODEV)
		return refuse(why, "`ip link` lists the interfaces", "there is no interface %s", dev);
	if (dev[0])
		index = link->index;
	if (!err)
		err = rtnl_find_interface_on_subnet_of_addr(dp->rtnl, index, addr, &index, &net_prefix, own);
	if (err == -EINTR && own->family) {
		guess = err;
		err = 0;
	}
	if (err == -ENODEV && dev[0])
		return refuse(why, "choose an address in the interface's subnet, or another interface",
			      "%s is not in a subnet of interface %s", text, dev);
	if (err == -ENODEV)
		return refuse(why,
			      "choose an address in one of this node's subnets, or name the interface on its "
			      "segment "
			      "with `dev`; nodes behind a router need --mode front",
			      "no interface is in the subnet of %s", text);
	if (err || (err = rtnl_link_get(dp->rtnl, index, nullptr, link))) {
		*link = (struct rtnl_link){};
		refuse(why, "try again", "cannot read the interfaces: %s",
		       err == -EINTR ? "this node's addresses keep changing" : strerror(-err));
		return err;
	}
	network = ipaddr_network(own, net_prefix);
	net = ipaddr_text(&network);
	if (!ipaddr_is_host(addr, net_prefix))
		return refuse(why, "choose a free host address in the subnet",
			      "%s is not a host address in %s/%u on interface %s", text, net, net_prefix,
			      link->name);
	snprintf(remedy, sizeof(remedy), "use %s/%u", text, net_prefix);
	if (prefix != ipaddr_bits(addr) && prefix != net_prefix)
		return refuse(why, remedy, "the subnet of interface %s is %s/%u, not /%u", link->name, net,
			      net_prefix, prefix);
	return guess;
}

static bool is_in_director_mode(const struct vip *v)
{
	return v->value.mode != VIP_SHARED;
}

/* Selects the interface `dev`, or else the one with this node's own address, where the tunnel ends. */
static int far_link(struct datapath *dp, uint8_t family, const char *dev, struct rtnl_link *link,
		    struct ipaddr *own)
{
	const struct node_info *self = nodes_find_by_number(
		kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), datapath_own_node_number(dp));
	struct ipaddr addr = self ? ipaddr_of(DIP_INET, &self->ipv4) : (struct ipaddr){.family = DIP_INET};
	int index = rtnl_find_foreign_address_ifindex(dp->rtnl, &addr);

	if (index <= 0)
		return index ?: -ENODEV;
	return rtnl_link_get(dp->rtnl, dev[0] ? 0 : index, dev, link)
		       ?: rtnl_get_first_global_address(dp->rtnl, link->index, family, own);
}

/* Like check_link(), for a VIP with `onlink`. `why` keeps its text unless this function knows a better one. */
static int outside_link(struct datapath *dp, const struct vip *v, const char *dev, struct rtnl_link *link,
			struct ipaddr *own, struct vip_failure_reason *why)
{
	struct ipaddr anchor = ipaddr_of(DIP_INET, v->value.anchor);
	int err = vips_segment_find_candidate(dp->rtnl, v, dev, link, own);

	if (err == -EADDRNOTAVAIL) {
		err = refuse(why, "give the interface any address, such as a private one",
			     "interface %s has no IPv%d address of its own", dev, v->key.family);
	} else if (!err && (err = vips_segment_require_anchor_subnet(dp->rtnl, v, link->index)) == -ENODEV) {
		refuse(why, "nodes behind a router need --mode front",
		       "interface %s is in the subnet of neither %s nor the node with %s", link->name,
		       vip_text(v), ipaddr_text(&anchor));
	}
	if (err)
		*link = (struct rtnl_link){};
	return err == -ENODEV ? -EINVAL : err;
}

enum place { PLACE_SUBNET, PLACE_OUTSIDE, PLACE_FAR };

/* Like check_link(), but also accepts a node outside the VIP's subnet, and one behind a router if the mode has a tunnel. */
static int find_link(struct datapath *dp, const struct vip *v, unsigned int prefix, struct rtnl_link *link,
		     struct ipaddr *own, enum place *place, struct vip_failure_reason *why)
{
	struct ipaddr addr = vip_ip_address(v);
	char dev[IFNAMSIZ];
	int err;

	if (v->value.mode == VIP_ROUTED) {
		*place = PLACE_FAR;
		return uplinks_find_link(dp, v, link, own, why);
	}
	vips_get_node_ifname(v->value.devs, datapath_node_name(dp, datapath_own_node_number(dp)), dev);
	*place = PLACE_SUBNET;
	err = check_link(dp, &addr, prefix, dev, link, own, why);
	if (err != -EINVAL || own->family)
		return err;
	if (v->value.onlink) {
		*place = PLACE_OUTSIDE;
		err = outside_link(dp, v, dev, link, own, why);
	}
	if (err != -EINVAL || v->value.mode < VIP_FRONT)
		return err;
	err = far_link(dp, addr.family, dev, link, own);
	*place = PLACE_FAR;
	if (err)
		*link = (struct rtnl_link){};
	return err == -ENODEV ? -EINVAL : err;
}

int vips_check_can_expose(struct datapath *dp, struct vip *v, struct vip_failure_reason *why)
{
	struct ipaddr wanted = vip_ip_address(v), *addr = &wanted, own = {};
	const uint8_t *mac = v->value.mac;
	struct rtnl_link found = {};
	enum place place;
	char remedy[64];
	int err;

	err = find_link(dp, v, v->value.prefix, &found, &own, &place, why);
	if (err && !(err == -EINTR && found.index))
		return err;
	v->far = place == PLACE_FAR;
	v->outside = place == PLACE_OUTSIDE;
	snprintf(remedy, sizeof(remedy), "ip link set %s up", found.name);
	if (!found.up)
		return refuse(why, remedy, "interface %s is down", found.name);
	if (!found.ethernet || found.loopback)
		return refuse(why, "name an Ethernet interface", "interface %s is not Ethernet", found.name);
	if (!memcmp(found.mac, mac, 6))
		return refuse(why, "choose a different --mac", "the MAC already belongs to interface %s",
			      found.name);
	if (found.shares && !(mac[0] & 1) && !is_in_director_mode(v))
		return refuse(why,
			      "use --mode front; a multicast --mac also works, but routers reject it (RFC "
			      "1812, 3.3.2)",
			      "interface %s is a macvlan or ipvlan, which receives unicast frames only for "
			      "its own MAC",
			      found.name);
	if (!strcmp(found.kind, "ipvlan") && addr->family == DIP_INET && is_in_director_mode(v))
		return refuse(why, "use its parent interface",
			      "interface %s is an ipvlan, which receives packets only for its own addresses",
			      found.name);
	if (rtnl_address_is_route_gateway(dp->rtnl, addr) > 0)
		return refuse(why, "choose a free address", "%s is the gateway of a route on that node",
			      ipaddr_text(addr));
	/* Cloud agents add a VIP to the interface of its director, which does no harm. */
	if (!vips_find_by_address(dp, addr) && rtnl_find_foreign_address_ifindex(dp->rtnl, addr) > 0)
		return refuse(why, "choose a free address, or remove it from that node with `ip addr del`",
			      "%s is already configured on that node", ipaddr_text(addr));
	v->link = found;
	return 0;
}

/* ---- programs on interfaces ---- */
bool vips_any_uses_interface(const struct datapath *dp, const char *ifname)
{
	for (const struct vip *v = dp->vips; v < dp->vips + DATAPATH_VIPS; v++) {
		if (v->exposed && !strcmp(v->link.name, ifname))
			return true;
		for (size_t i = 0; v->exposed && i < v->n_uplinks; i++)
			if (!strcmp(v->uplinks[i].link.name, ifname))
				return true;
	}
	return false;
}

/* Detaches the programs from interfaces without a VIP, including those that a previous netd attached. */
static void detach_unused(struct datapath *dp)
{
	static const char *const prefix[] = {"xdp-", "in-", "out-"};

	dir_each(e, opendir(NETD_BPF_DIR "/links")) {
		dip_bpf_link_name_from_pin_file(e.name);
		for (size_t i = 0; i < ARRAY_SIZE(prefix); i++) {
			size_t n = strlen(prefix[i]);

			if (!strncmp(e.name, prefix[i], n) && !vips_any_uses_interface(dp, e.name + n) &&
			    (i || vips_xdp_may_detach_now(dp, e.name + n)))
				dip_bpf_detach_link(dp->bpf, e.name);
		}
	}
	vips_hooks_detach_unused(dp);
}

/* ---- exposing and withdrawing ---- */
/*
 * Makes the interface receive frames for the shared MAC. A bridge that had the MAC as a local address would
 * not forward this node's frames to the other nodes, so bridges are put in promiscuous mode instead.
 */
static int set_filter(struct datapath *dp, struct vip *v)
{
	if (v->link.bridge)
		return undo_promisc(dp->rtnl, &v->link);
	if (v->link.shares &&
	    is_in_director_mode(v)) /* accepts no other MAC, and needs none in director mode */
		return 0;
	return rtnl_add_or_del_mac_filter(dp->rtnl, true, v->link.index, v->value.mac);
}

/* The order matters: no packet may be let in before it can be steered, so the local route comes last. */
static int set_network(struct datapath *dp, struct vip *v, int rules_error)
{
	struct ipaddr addr = vip_ip_address(v), net;
	const char *what = "the rules";
	int err = rules_error;

	if (err == -EADDRINUSE) {
		snprintf(v->state, sizeof(v->state),
			 "a routing rule at preference 0 would precede table local; give it a preference "
			 "above 1");
		return err;
	}
	if (!err && addr.family == DIP_INET) {
		what = "accept_local";
		err = undo_accept_local(&v->link);
	}
	if (!err) {
		what = "the route";
		err = rtnl_add_or_del_device_route(dp->rtnl, true, &addr, v->link.index, &v->own);
	}
	if (!err && vips_segment_needs_route(v, &net)) {
		what = "the route to the prefix";
		err = rtnl_add_or_del_prefix_route(dp->rtnl, true, &net, v->value.prefix, v->link.index);
	}
	if (!err) {
		what = "the neighbour entry";
		err = rtnl_add_or_del_neighbour(dp->rtnl, true, v->link.index, &addr, v->value.mac);
	}
	if (!err) {
		what = "the MAC filter";
		err = set_filter(dp, v);
	}
	if (!err) {
		what = "the local address";
		err = rtnl_add_or_del_local_route(dp->rtnl, true, &addr, v->link.index);
	}
	if (err)
		snprintf(v->state, sizeof(v->state), "cannot set %s on %s: %s", what, v->link.name,
			 strerror(-err));
	return err;
}

int vips_write_bpf_entry(struct datapath *dp, struct vip *v)
{
	struct dip_vip_spec spec = {.family = v->key.family,
				    .ifindex = v->link.index,
				    .flags = director_get_vip_bpf_flags(dp, v)};
	struct ipaddr addr = vip_ip_address(v);
	int slot;

	spec.addr = ipaddr_dip(&addr);
	memcpy(spec.mac, v->value.mac, 6);
	slot = dip_vip_add(dip_bpf_get_tables(dp->bpf), &spec);
	if (slot < 0)
		snprintf(v->state, sizeof(v->state), "cannot add the VIP to the BPF table: %s",
			 strerror(-slot));
	v->slot = slot;
	v->flags = spec.flags;
	return slot < 0 ? slot : 0;
}

bool vips_any_exposed(const struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed)
			return true;
	return false;
}

/* The caller updates the routing rules afterwards. */
static void withdraw(struct datapath *dp, struct vip *v)
{
	struct ipaddr addr = vip_ip_address(v);

	if (!v->exposed)
		return;
	if (dp->bpf)
		datapath_lb_groups_stop_vip_heartbeats(dp, v);
	v->exposed = false;
	v->hooks = HOOKS_NONE;
	uplinks_release(dp, v);
	rtnl_add_or_del_local_route(dp->rtnl, false, &addr, v->link.index);
	if (addr.family == DIP_INET) /* vips_host_sync_addresses_and_nftables() may have added it */
		rtnl_purge_own_address(dp->rtnl, &addr);
	if (!v->link.bridge)
		rtnl_add_or_del_mac_filter(dp->rtnl, false, v->link.index, v->value.mac);
	rtnl_add_or_del_neighbour(dp->rtnl, false, v->link.index, &addr, nullptr);
	rtnl_add_or_del_device_route(dp->rtnl, false, &addr, v->link.index, nullptr);
	if (!vips_any_uses_interface(dp, v->link.name))
		undo_link(dp->rtnl, v->link.index);
	if (dp->bpf) {
		union dip_addr a = ipaddr_dip(&addr);

		dip_vip_del(dip_bpf_get_tables(dp->bpf), addr.family, &a);
		if (vips_any_exposed(
			    dp)) /* otherwise everything is unloaded later by datapath_remove_from_kernel() */
			detach_unused(dp);
	}
	v->xdp = "none";
	v->xdp_choice = XDP_NO_VIP;
	v->xdp_waits = false;
	if (!strcmp(v->state, "up"))
		log_notice("%s withdrawn from %s", vip_text(v), v->link.name);
}

/* Returns true for errors unrelated to the VIP: the kernel was busy, or a dump was interrupted. */
static bool is_transient(int err)
{
	return err == -EINTR || err == -EAGAIN || err == -EBUSY || err == -ENOBUFS || err == -ENOMEM;
}

static bool in_backoff(const struct datapath *dp, const struct vip *v)
{
	return uv_now(dp->netd->loop) < v->rests_until_ms;
}

bool vips_any_in_backoff(const struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (in_backoff(dp, &dp->vips[i]))
			return true;
	return false;
}

static void expose_failed(struct datapath *dp, struct vip *v, bool fresh, int err)
{
	if (!fresh && is_transient(err)) {
		dp->postponed = true;
		return;
	}
	withdraw(dp, v);
	if (dp->state != DATAPATH_ATTACHED)
		snprintf(v->state, sizeof(v->state), "%s", dp->error);
}

/* Attaching XDP may reset the NIC, which is no fault. The end of the turn checks the link again. */
static void set_link_lost(struct datapath *dp, struct vip *v, bool lost)
{
	if (lost == v->link_lost || (lost && dp->xdp_turn.step == TURN_LINK))
		return;
	v->link_lost = lost;
	if (lost)
		log_err("the interface of %s has no link: clients cannot reach this node", vip_text(v));
	else
		log_notice("the interface of %s has a link again", vip_text(v));
}

enum exposure { EXPOSE_NOT, EXPOSE_FIRST, EXPOSE_AGAIN };

/* The first step of bringing up or repairing a VIP: its interface, BPF table entry and programs. */
static enum exposure expose_hooks(struct datapath *dp, struct vip *v)
{
	struct ipaddr addr = vip_ip_address(v), own = {};
	struct rtnl_link link = {};
	struct vip_failure_reason why = {};
	enum place place;
	bool fresh;
	int err;

	err = find_link(dp, v, ipaddr_bits(&addr), &link, &own, &place, &why);
	if (is_transient(err) && (!link.index || (v->exposed && link.up))) {
		dp->postponed = true; /* keep the current configuration */
		if (!v->exposed)
			snprintf(v->state, sizeof(v->state), "%.200s", why.text);
		return EXPOSE_NOT;
	}
	if ((err && err != -EINTR) || !link.up) {
		set_link_lost(dp, v, v->link_lost || v->exposed || (link.index && !link.up));
		withdraw(dp, v);
		v->link = (struct rtnl_link){};
		snprintf(v->state, sizeof(v->state), "%.200s",
			 why.text[0] ? why.text : "the interface is down");
		return EXPOSE_NOT;
	}
	/* The interface changed or was renamed. The programs' pins contain its name. */
	if (v->exposed && (v->link.index != link.index || strcmp(v->link.name, link.name)))
		withdraw(dp, v);
	fresh = !v->exposed;
	set_link_lost(dp, v, !link.running);
	v->link = link;
	v->own = own;
	v->far = place == PLACE_FAR;
	v->outside = place == PLACE_OUTSIDE;
	uplinks_update(dp, v);
	err = datapath_load_bpf(dp);
	if (err) {
		snprintf(v->state, sizeof(v->state), "%s", err == -EINPROGRESS ? VIP_STARTING : dp->error);
		return EXPOSE_NOT;
	}
	if (vips_write_bpf_entry(dp, v))
		return EXPOSE_NOT;
	v->exposed = true;
	if (fresh) {
		datapath_nodes_write_to_bpf(dp);
		datapath_ports_write_to_bpf(dp, v);
	}
	err = datapath_attach_socket_hooks(dp) ?: vips_hooks_attach(dp, v);
	if (err)
		expose_failed(dp, v, fresh, err);
	return err ? EXPOSE_NOT : fresh ? EXPOSE_FIRST : EXPOSE_AGAIN;
}

/* The second step, after the routing rules have been set with this result. */
static void expose_network(struct datapath *dp, struct vip *v, bool fresh, int rules_error)
{
	int err = set_network(dp, v, rules_error);

	/*
	 * The rollback causes netlink notifications, which would trigger the next attempt at once, so back
	 * off.
	 */
	if (err && !is_transient(err))
		v->rests_until_ms = uv_now(dp->netd->loop) + BACKOFF_MS;
	if (err) {
		expose_failed(dp, v, fresh, err);
		return;
	}
	snprintf(v->state, sizeof(v->state), "up");
	datapath_set_error(dp, "%s", "");
	if (!fresh)
		return;
	log_notice("%s exposed on %s, %sXDP %s", vip_text(v), v->link.name,
		   v->hooks == HOOKS_NETFILTER ? "netfilter, " : "", v->xdp);
	if (dp->lease_ns)
		vips_announce_mac(v);
}

static bool forwards_on(const struct datapath *dp, int ifindex)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && vip_uses_interface(&dp->vips[i], ifindex) && dp->vips[i].flags)
			return true;
	return false;
}

/* LRO is disabled only while a VIP of the interface has a director. */
static void restore_lro(const struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		if (dp->vips[i].exposed && !forwards_on(dp, dp->vips[i].link.index))
			undo_restore_lro(&dp->vips[i].link);
}

/* The offloads, XDP and the routing rules depend on all VIPs, so they are set once, between the two steps. */
static void expose_all(struct datapath *dp)
{
	enum exposure step[DATAPATH_VIPS] = {};
	bool failed = false;
	int err;

	/*
	 * Handle VIPs that request netfilter first, so that other VIPs do not attach BPF programs to the
	 * same interface.
	 */
	for (int netfilter = 1; netfilter >= 0; netfilter--)
		for (int i = 0; i < DATAPATH_VIPS; i++)
			if (dp->vips[i].used && !!dp->vips[i].value.datapath == netfilter &&
			    !in_backoff(dp, &dp->vips[i]))
				step[i] = expose_hooks(dp, &dp->vips[i]);
	restore_lro(dp);
	vips_xdp_apply(dp);
	err = vips_host_install_routing_rules(dp);
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		bool fresh = step[i] == EXPOSE_FIRST;

		if (step[i] == EXPOSE_NOT)
			continue;
		expose_network(dp, &dp->vips[i], fresh, fresh ? err : 0);
		failed |= !dp->vips[i].exposed;
	}
	dp->postponed |= (failed ? vips_host_install_routing_rules(dp) : err) != 0;
}

/*
 * Returns true if the VIP's kernel configuration must be kept. That of a previous netd is kept while the
 * programs load.
 */
static bool keep_config(void *arg, const struct ipaddr *addr)
{
	const struct datapath *dp = arg;

	for (const struct vip *v = dp->vips; v < dp->vips + DATAPATH_VIPS; v++) {
		struct ipaddr own = vip_ip_address(v), net;

		if (v->used && (v->exposed || dp->state == DATAPATH_LOADING) &&
		    (ipaddr_equal(&own, addr) ||
		     (vips_segment_needs_route(v, &net) && ipaddr_equal(&net, addr))))
			return true;
	}
	return false;
}

/* Deletes BPF table entries of a previous netd that are no longer in the replicated table. */
static void purge_tables(struct datapath *dp)
{
	struct dip_vip old;

	for (unsigned int i = 0; i < DIP_VIPS_MAX && dp->bpf; i++) {
		struct ipaddr addr;
		const struct vip *v;

		if (dip_vip_get_by_index(dip_bpf_get_tables(dp->bpf), i, &old))
			continue;
		addr = ipaddr_of(old.family, &old.addr);
		v = vips_find_by_address(dp, &addr);
		if (!v)
			vips_host_abort_tcp_connections(dp, &addr);
		if (!v || !v->exposed)
			dip_vip_del(dip_bpf_get_tables(dp->bpf), old.family, &old.addr);
	}
}

/*
 * Reports whether this node serves all VIPs. While the programs load, the previous netd's state remains in
 * effect.
 */
static void report_serving(struct datapath *dp)
{
	bool serving = !vip_mask_given_up_by_node(dp, datapath_own_node_number(dp));

	if (datapath_state_busy(dp->state))
		return;
	for (int i = 0; i < DATAPATH_VIPS; i++)
		serving &= !dp->vips[i].used || (dp->vips[i].exposed && !dp->vips[i].link_lost);
	member_set_datapath_ready(dp->netd->member, serving);
}

void vips_apply_to_kernel(struct datapath *dp)
{
	bool any = false, was = false;

	if (!dp->synced || member_node_is_witness(dp->netd->member, datapath_own_node_number(dp)))
		return;
	dp->postponed = false;
	director_schedule_selection(dp);
	for (int i = 0; i < DATAPATH_VIPS; i++) {
		was |= dp->vips[i].exposed;
		any |= dp->vips[i].used;
	}
	expose_all(dp);
	vips_host_guard_own_addresses(dp);
	report_serving(dp);
	rtnl_purge_own_objects(dp->rtnl, keep_config, dp);
	ephemeral_ports_apply_to_kernel(dp);
	vips_host_sync_addresses_and_nftables(dp);
	datapath_recreate_lost_hold_device(dp);
	if (any) {
		dp->leftovers |= dp->state ==
				 DATAPATH_ATTACHED; /* even if the socket hooks outlast the last VIP */
		purge_tables(dp);
		if (!datapath_state_busy(dp->state) && !routed_vip_exists(dp))
			uplinks_remove_anchor(dp->rtnl);
		if (dp->bpf)
			detach_unused(dp);
		if (!was)
			dp->events->resync(dp->netd);
		return;
	}
	/* If the programs are loaded but not attached, a VIP is about to be added, so keep them. */
	if (dp->bpf && vips_xdp_is_detach_pending(dp))
		return;
	if (dp->leftovers || (dp->state == DATAPATH_ATTACHED && !datapath_needs_socket_tracking(dp)))
		datapath_remove_from_kernel(dp);
	dp->leftovers = false;
	datapath_track_sockets(dp);
}

void vips_withdraw_all(struct datapath *dp)
{
	for (int i = 0; i < DATAPATH_VIPS; i++)
		withdraw(dp, &dp->vips[i]);
	rtnl_purge_own_objects(dp->rtnl, keep_config, dp);
	vips_host_install_routing_rules(dp);
	vips_host_sync_addresses_and_nftables(dp);
}

/* ---- apply callbacks ---- */
static struct vip *load_vip(struct datapath *dp, const struct kddm_object *obj)
{
	const struct vip_key *key = obj->key;
	struct vip_record value;
	struct vip *v;

	tables_copy_value_zero_padded(obj, &value, sizeof(value));
	if (value.index >= DATAPATH_VIPS || (key->family != DIP_INET && key->family != DIP_INET6))
		return nullptr;
	v = &dp->vips[value.index];
	v->used = true;
	v->value = value;
	v->key = *key;
	v->xdp = v->xdp ? v->xdp : "none";
	return v;
}

static void drop(struct datapath *dp, const struct vip_key *key)
{
	struct ipaddr addr = ipaddr_of(key->family, key->addr);
	struct vip *v = vips_find_by_address(dp, &addr);

	if (!v)
		return;
	withdraw(dp, v);
	memset(v, 0, sizeof(*v));
}

/* The peers get their resets only while the node has the address. A replayed log may add the VIP again. */
static void drop_deleted(struct datapath *dp, const struct vip_key *key)
{
	struct ipaddr addr = ipaddr_of(key->family, key->addr);

	if (dp->synced)
		vips_host_abort_tcp_connections(dp, &addr);
	drop(dp, key);
}

static void publish(struct datapath *dp, const char *change, const struct kddm_object *obj)
{
	const struct vip_key *key = obj->key;
	struct ipaddr addr = ipaddr_of(key->family, key->addr);

	if (!dp->synced)
		return;
	ctl_publish_event_to_watchers(dp->netd->ctl, "vip",
				      json_pack("{ss,ss}", "change", change, "addr", ipaddr_text(&addr)));
}

static void changed_insert(void *arg, const struct kddm_object *obj)
{
	struct datapath *dp = arg;
	struct vip *v = load_vip(dp, obj);

	if (v && dp->synced)
		v->added_ms = uv_now(dp->netd->loop);
	vips_apply_to_kernel(dp);
	publish(dp, "added", obj);
}

static void changed_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	struct datapath *dp = arg;
	struct vip_record was, is;

	tables_copy_value_zero_padded(old, &was, sizeof(was));
	tables_copy_value_zero_padded(obj, &is, sizeof(is));
	was.mode = is.mode; /* these can change without withdrawing the VIP */
	was.onlink = is.onlink;
	memcpy(was.anchor, is.anchor, sizeof(was.anchor));
	was.datapath = is.datapath;
	was.requires_esp = is.requires_esp;
	if (memcmp(&was, &is, sizeof(is)))
		drop(dp, old->key);
	load_vip(dp, obj);
	vips_apply_to_kernel(dp);
	publish(dp, "changed", obj);
}

static void changed_remove(void *arg, const struct kddm_object *old)
{
	drop_deleted(arg, old->key);
	vips_apply_to_kernel(arg);
	publish(arg, "removed", old);
}

static void changed_reset(void *arg)
{
	struct datapath *dp = arg;
	const struct kddm_object *obj;

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		struct vip *v = &dp->vips[i];

		if (v->used && !kddm_find_object(dp->netd->sets.vips, &v->key, sizeof(v->key)))
			drop_deleted(dp, &v->key);
	}
	kddm_for_each(dp->netd->sets.vips, obj) load_vip(dp, obj);
	vips_apply_to_kernel(dp);
}

static const struct kddm_observer_ops linker = {
	.insert = changed_insert,
	.update = changed_update,
	.remove = changed_remove,
	.reset = changed_reset,
};

void vips_observe_replicated_table(struct datapath *dp)
{
	vips_hooks_start(dp);
	if (kddm_add_observer(dp->netd->sets.vips, &linker, dp))
		datapath_set_error(dp, "cannot track the cluster's VIPs");
}
