// SPDX-License-Identifier: GPL-2.0
#include "sole_owner.h"

#include <string.h>

#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/tables/records/port_ring.h"

/* Source ports do not count, because every node has some. */
bool sole_owner_counts_port(const struct kddm_object *obj)
{
	const struct port_claim_key *key = obj->key;
	struct port_claim_record port;

	tables_copy_value_zero_padded(obj, &port, sizeof(port));
	return key->vip < DATAPATH_VIPS && obj->owner && !port_object_is_ring(obj) &&
	       !(port.flags & PORT_SOURCE);
}

void sole_owners_find(const struct datapath *dp, struct sole_owner owners[DATAPATH_VIPS])
{
	const struct kddm_object *obj;
	struct port_claim_record port;

	memset(owners, 0, DATAPATH_VIPS * sizeof(*owners));
	kddm_for_each(dp->netd->sets.ports, obj)
	{
		const struct port_claim_key *key = obj->key;
		struct sole_owner *o;

		if (!sole_owner_counts_port(obj))
			continue;
		tables_copy_value_zero_padded(obj, &port, sizeof(port));
		o = &owners[key->vip];
		o->node = !o->has_ports || o->node == port.node ? port.node : 0;
		o->has_ports = true;
		o->is_moving |= port.state == PORT_HOLD || datapath_hold_is_release_deferred(dp, port.app);
	}
}
