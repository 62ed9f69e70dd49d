// SPDX-License-Identifier: GPL-2.0
/*
 * Claims of individual backends of a load-balanced port: admission checks and queries. claims_group.c
 * distributes the clients.
 */
#include "claims_int.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "userland/netd/datapath/ports/datapath_groups.h"
#include "userland/netd/tables/records/port_ring.h"

uint16_t claims_lb_get_app_backend_id(const struct port_claims_subsystem *c, const char *app)
{
	struct app_record a;

	return tables_read_app_record(&c->netd->sets, app, &a, nullptr) && a.share ? a.origin : 0;
}

void claims_lb_fill_weight_and_flags(const struct port_claims_subsystem *c, struct port_claim_record *v)
{
	struct app_record a;

	v->flags &= (uint8_t)~(PORT_QUIET | PORT_CLIENT);
	if (!tables_read_app_record(&c->netd->sets, v->app, &a, nullptr))
		return;
	v->share = a.share;
	v->flags |= a.flags & APP_CLIENT ? PORT_CLIENT : 0;
}

const struct kddm_object *claims_lb_find_conflicting_claim(const struct port_claims_subsystem *c,
							   const struct port_claim_key *k, uint32_t node)
{
	struct port_claim_key whole = *k;
	const struct kddm_object *obj;

	if (k->vip == PORT_VIP_LOCAL || !k->node)
		return nullptr;
	whole.node = 0;
	obj = kddm_find_object(c->netd->sets.ports, &whole, sizeof(whole));
	if (obj && !port_object_is_ring(obj))
		return obj;
	if (kddm_find_object(c->netd->sets.ports, k, sizeof(*k)))
		return nullptr;
	/* A node can run only one backend per port, and another one may have migrated to this node. */
	return datapath_lb_find_backend_on_node(c->netd->datapath, k, node, k->node);
}

bool claims_lb_port_needs_first_hash_ring(const struct port_claims_subsystem *c,
					  const struct kddm_object *member)
{
	struct netd *n = c->netd;
	struct port_claim_key whole = *(const struct port_claim_key *)member->key;
	const struct kddm_object *obj;

	whole.node = 0;
	if (!port_object_is_backend_claim(member) || kddm_find_object(n->sets.ports, &whole, sizeof(whole)))
		return false;
	kddm_for_each(n->sets.ports, obj)
	{
		if (port_object_is_backend_claim(obj) && port_keys_have_same_port(obj->key, &whole))
			return obj == member;
	}
	return false;
}

size_t claims_lb_count_ports(const struct port_claims_subsystem *c)
{
	const struct kddm_object *obj;
	size_t n = 0;

	kddm_for_each(c->netd->sets.ports, obj)
		n += port_object_is_ring(obj) || claims_lb_port_needs_first_hash_ring(c, obj);
	return n;
}

bool claims_lb_port_limit_is_reached(const struct port_claims_subsystem *c)
{
	return claims_lb_count_ports(c) + kddm_count_objects(c->netd->sets.vips) > DIP_GROUPS;
}

/* Counts the claims for new load-balanced ports that precede `k` in the current batch. */
static size_t count_new_before(const struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	size_t n = 0;

	for (size_t i = 0; i < c->busy.n && memcmp(&c->busy.key[i], k, sizeof(*k)); i++)
		n += c->busy.key[i].vip != PORT_VIP_LOCAL && c->busy.key[i].node &&
		     !claims_lb_port_has_backend(c, &c->busy.key[i]);
	return n;
}

const char *claims_lb_describe_exceeded_limit(const struct port_claims_subsystem *c,
					      const struct port_claim_key *k)
{
	const struct kddm_object *obj;
	size_t members = 0;

	if (k->vip == PORT_VIP_LOCAL || !k->node || kddm_find_object(c->netd->sets.ports, k, sizeof(*k)))
		return nullptr;
	kddm_for_each(c->netd->sets.ports, obj)
		members += port_object_is_backend_claim(obj) && port_keys_have_same_port(obj->key, k);
	static_assert(RING_MEMBERS == 32 && DIP_GROUPS == 64, "the messages below contain these limits");
	if (members >= RING_MEMBERS)
		return "it already has the maximum of 32 backends";
	if (!members && claims_lb_count_ports(c) + count_new_before(c, k) >= DIP_GROUPS)
		return "64 ports are already load-balanced, counted once per VIP";
	return nullptr;
}

bool claims_lb_port_has_backend(const struct port_claims_subsystem *c, const struct port_claim_key *k)
{
	const struct kddm_object *obj;

	if (k->vip == PORT_VIP_LOCAL || !k->node)
		return false;
	kddm_for_each(c->netd->sets.ports, obj)
	{
		if (port_object_is_backend_claim(obj) && port_keys_have_same_port(obj->key, k))
			return true;
	}
	return false;
}

bool claims_lb_node_has_other_backend(const struct port_claims_subsystem *c, const char *app, uint32_t node,
				      struct lb_backend_conflict *out)
{
	const struct kddm_object *obj, *rival;
	struct port_claim_record v;

	kddm_for_each(c->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		if (!port_object_is_backend_claim(obj) ||
		    strcmp(((const struct port_claim_record *)obj->value)->app, app))
			continue;
		rival = datapath_lb_find_backend_on_node(c->netd->datapath, k, node, k->node);
		if (!rival)
			continue;
		tables_copy_value_zero_padded(rival, &v, sizeof(v));
		out->port = k->port;
		snprintf(out->name, sizeof(out->name), "%s", *v.app ? v.app : "a host process");
		return true;
	}
	return false;
}

int claims_lb_backend_client_percent(struct netd *n, const struct kddm_object *port)
{
	struct port_claim_key k = *(const struct port_claim_key *)port->key;
	const struct kddm_object *ring = nullptr;
	uint16_t member = k.node;
	int place = -1;

	k.node = 0;
	if (port_object_is_backend_claim(port))
		ring = kddm_find_object(n->sets.ports, &k, sizeof(k));
	if (ring && port_object_is_ring(ring))
		place = port_ring_find_backend_slot(ring->value, member);
	return place < 0
		       ? 0
		       : (int)(100 * port_ring_count_backend_buckets(ring->value, place) + RING_SHARES / 2) /
				 RING_SHARES;
}

static bool takes_clients(const struct port_claims_subsystem *c, const struct kddm_object *member)
{
	struct port_claim_key whole = *(const struct port_claim_key *)member->key;
	uint16_t name = whole.node;
	const struct kddm_object *ring;

	whole.node = 0;
	ring = kddm_find_object(c->netd->sets.ports, &whole, sizeof(whole));
	return !ring || !port_object_is_ring(ring) ||
	       port_ring_backend_has_buckets(ring->value, port_ring_find_backend_slot(ring->value, name));
}

struct served {
	const struct port_claims_subsystem *claims;
	const char *app;
	int connections;
};

static void count_served(void *arg, const struct sockdiag_sock *d)
{
	struct served *s = arg;
	struct datapath *dp = s->claims->netd->datapath;
	const struct kddm_object *claim;
	struct tcp_flow_exception_key k;

	/* closed, with no data left to send */
	if (!datapath_flow_key_from_socket(dp, d, &k) || (!d->inode && !d->unsent))
		return;
	claim = datapath_find_port_claim(
		dp, &(struct port_claim_key){.vip = k.vip, .proto = IPPROTO_TCP, .port = k.lport}, s->app);
	s->connections += claim && port_object_is_backend_claim(claim);
}

int claims_lb_count_backend_connections(const struct port_claims_subsystem *c, const char *app)
{
	struct served s = {c, app, 0};
	const struct kddm_object *obj;

	kddm_for_each(c->netd->sets.ports, obj)
	{
		if (port_object_is_backend_claim(obj) &&
		    !strcmp(((const struct port_claim_record *)obj->value)->app, app) &&
		    takes_clients(c, obj))
			return -EBUSY;
	}
	return sockdiag_dump(datapath_get_sock_diag(c->netd->datapath), IPPROTO_TCP,
			     SOCKDIAG_ALL & ~SOCKDIAG_LISTEN, count_served, &s)
		       ?: s.connections;
}
