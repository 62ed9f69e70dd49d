// SPDX-License-Identifier: GPL-2.0
/* Configures the kernel: the reserved ports, and the routes that make a VIP the source address. */
#include "ephemeral_int.h"

#include <errno.h>
#include <string.h>

#include "userland/lib/util/log.h"
#include "userland/netd/tables/records/suspended_table.h"

#define RESERVED "net.ipv4.ip_local_reserved_ports"

/*
 * Returns true if a claim means that a leased port must be reserved: another node owns it or is about to,
 * for a listener or a migrated connection. A source port that migrated back to this node is reserved too,
 * because a second connection from it would be tied to the same claim.
 */
static bool must_reserve(const struct ephemeral_ports *s, const struct kddm_object *obj)
{
	struct port_claim_record v;

	tables_copy_value_zero_padded(obj, &v, sizeof(v));
	return v.node != ephemeral_own_node_number(s) || v.state == PORT_HOLD || v.flags & PORT_SOURCE;
}

/* The replies to these ports go to the dead node. */
static void add_suspended_ports(const struct ephemeral_ports *s, struct port_map *m)
{
	const struct kddm_object *obj;
	struct port_claim_key k;

	kddm_for_each(s->dp->netd->sets.suspended, obj)
	{
		if (suspended_port(obj, &k) && s->state[k.port / BLOCK_PORTS] == OURS)
			port_map_add(m, k.port);
	}
}

static void foreign_ports(const struct ephemeral_ports *s, struct port_map *m)
{
	const struct kddm_object *obj;

	*m = s->migrated;
	for (unsigned int port = s->low; port <= s->high; port++)
		if (s->state[port / BLOCK_PORTS] != OURS || port_map_has(&s->given, (uint16_t)port))
			port_map_add(m, (uint16_t)port);
	kddm_for_each(s->dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		if (k->vip != PORT_VIP_LOCAL && s->state[k->port / BLOCK_PORTS] == OURS &&
		    must_reserve(s, obj))
			port_map_add(m, k->port);
	}
	add_suspended_ports(s, m);
	/*
	 * Reserve ports with a closing connection on a node that the application left. A new connection
	 * from them would get no reply.
	 */
	kddm_for_each(s->dp->netd->sets.flows, obj)
	{
		const struct tcp_flow_exception_key *k = obj->key;

		if (s->state[k->lport / BLOCK_PORTS] == OURS && obj->owner != ephemeral_own_node_number(s))
			port_map_add(m, k->lport);
	}
}

static void trouble(struct ephemeral_ports *s, int err, const char *what)
{
	if (err < 0 && err != s->trouble)
		log_err("outgoing connections use this node's own address instead of a VIP: %s: %s", what,
			strerror(-err));
	s->trouble = err < 0 ? err : 0;
}

/* Without leased ports, no socket may use a VIP as its source, and no ports need to be reserved. */
void ephemeral_ports_remove_kernel_config(struct datapath *dp)
{
	struct ephemeral_ports *s = dp->ephemeral_ports;
	int err = ephemeral_clear_routes(dp);

	if (s) {
		s->routed = false;
		s->stale = true;
	}
	if (err >= 0)
		err = source_reserved_restore();
	if (err < 0)
		log_warn("cannot remove the source routes and port reservations: %s", strerror(-err));
}

bool ephemeral_ports_is_first_lease_pending(const struct datapath *dp)
{
	const struct ephemeral_ports *s = dp->ephemeral_ports;

	return s && dp->lease_ns && ephemeral_leases_are_needed(s) && !s->routed && !s->trouble &&
	       (!s->exhausted || ephemeral_count_owned_blocks(s));
}

void ephemeral_configure_kernel(struct ephemeral_ports *s)
{
	struct datapath *dp = s->dp;
	int err;

	if (!dp->synced || !s->low || (!ephemeral_count_usable_blocks(s) && ephemeral_count_owned_blocks(s)))
		return; /* change nothing until the other nodes have applied the leases */
	if (!ephemeral_count_usable_blocks(s) || !ephemeral_leases_are_needed(s)) {
		if (s->routed)
			ephemeral_ports_remove_kernel_config(dp);
		return;
	}
	foreign_ports(s, &s->foreign);
	s->stale = false;
	s->counted = false;
	err = source_reserved_set(&s->foreign, &s->closed);
	if (err) {
		trouble(s, err, RESERVED);
	} else {
		s->routed = true;
		err = vips_any_exposed(dp) ? ephemeral_set_routes(s)
		      : s->routes.n_vips   ? ephemeral_clear_routes(dp)
					   : 0;
		trouble(s, err, "routes");
	}
	if (err < 0 && s->routed) {
		ephemeral_clear_routes(dp);
		s->routed = !s->trouble;
	}
}

void ephemeral_ports_apply_to_kernel(struct datapath *dp)
{
	if (!dp->ephemeral_ports)
		return;
	dp->ephemeral_ports->routes_current = false;
	/* A failure changes the rules, and so leads here again. The periodic check retries instead. */
	if (!dp->ephemeral_ports->trouble || !vips_any_exposed(dp))
		ephemeral_configure_kernel(dp->ephemeral_ports);
}

int ephemeral_ports_reserve_for_peer(struct datapath *dp, uint16_t first, uint16_t last)
{
	struct ephemeral_ports *s = dp->ephemeral_ports;

	if (!s || !dp->synced)
		return -EAGAIN;
	for (unsigned int port = first; port <= last; port++)
		port_map_add(&s->given, (uint16_t)port);
	s->given_until = uv_now(dp->netd->loop) + EPHEMERAL_PORTS_GIVEN_MS;
	if (!s->routed)
		return 0; /* no process gets leased ports at the moment */
	foreign_ports(s, &s->foreign);
	return source_reserved_set(&s->foreign, &s->closed);
}

void ephemeral_ports_unreserve_for_peer(struct datapath *dp, uint16_t first, uint16_t last)
{
	struct ephemeral_ports *s = dp ? dp->ephemeral_ports : nullptr;

	if (!s)
		return;
	for (unsigned int port = first; port <= last; port++)
		s->given.word[port / 64] &= ~(1ull << port % 64);
	ephemeral_schedule_reservation_update(s);
}

void ephemeral_expire_peer_reservations(struct ephemeral_ports *s)
{
	if (!s->given_until || uv_now(s->soon.loop) < s->given_until)
		return;
	memset(&s->given, 0, sizeof(s->given));
	s->given_until = 0;
	s->stale = true;
}

void ephemeral_repair_reserved_ports_sysctl(struct ephemeral_ports *s)
{
	trouble(s, source_reserved_set(&s->foreign, &s->closed), RESERVED);
}
