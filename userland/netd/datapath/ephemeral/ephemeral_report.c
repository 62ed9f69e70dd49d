// SPDX-License-Identifier: GPL-2.0
/* Answers queries about the leased ports. */
#include "ephemeral_int.h"

#include <stdio.h>
#include <string.h>

#define FULL 95 /* percentage in use at which `status` warns */

uint32_t ephemeral_ports_find_lease_holder(const struct datapath *dp, uint16_t port)
{
	return dp->lessee[port / BLOCK_PORTS];
}

/* Removes the ports that have a listener on another node or are pinned to one. */
static void remove_lent_ports(const struct datapath *dp, uint32_t node, struct port_map *m)
{
	const struct kddm_object *obj;
	struct port_claim_record v;

	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *k = obj->key;

		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		if (k->vip != PORT_VIP_LOCAL && v.node != node && !(v.flags & PORT_SOURCE))
			m->word[k->port / 64] &= ~(1ull << k->port % 64);
	}
}

char *ephemeral_ports_format_leased_ranges(struct datapath *dp, uint32_t node, uint16_t port)
{
	struct port_map m = {};
	bool any = false;

	for (unsigned int i = 0; i < BLOCKS; i++) {
		if (!node || dp->lessee[i] != node)
			continue;
		m.word[i] = ~0ull;
		any = true;
	}
	remove_lent_ports(dp, node, &m);
	return any && (!port || port_map_has(&m, port)) ? port_map_text(&m) : nullptr;
}

#define OPAQUE "a routing rule selects by user, protocol, port, DSCP or mark, so "

const char *ephemeral_ports_describe_limit(const struct datapath *dp)
{
	const struct ephemeral_ports *s = dp->ephemeral_ports;

	if (!s || !s->routes.plan.opaque)
		return nullptr;
	if (s->routes.plan.policy)
		return OPAQUE
			"applications use this node's address on the routes of tables other than `main`";
	return OPAQUE "the datagrams of unconnected UDP sockets pass the routing and POSTROUTING twice";
}

json_t *ephemeral_ports_describe_problem(struct datapath *dp)
{
	struct ephemeral_ports *s = dp->ephemeral_ports;
	char text[200];

	if (s && !s->routed && s->trouble && vips_any_exposed(dp))
		return json_pack(
			"{ss,ss+,ss}", "severity", "warning", "problem",
			"outgoing connections and UDP replies use this node's address instead of a VIP: ",
			strerror(-s->trouble), "remedy", "see `journalctl -u netd`; netd keeps trying");
	if (!s || !s->routed || !s->exhausted || 100 * s->used < FULL * s->have)
		return nullptr;
	snprintf(text, sizeof(text),
		 "%u of this node's %u ephemeral ports are in use and no more can be leased: "
		 "applications get EADDRNOTAVAIL",
		 s->used, s->have);
	return json_pack("{ss,ss,ss}", "severity", "warning", "problem", text, "remedy",
			 "widen net.ipv4.ip_local_port_range on all nodes, or use `ss -tan` to find the "
			 "process that opens so many connections");
}
