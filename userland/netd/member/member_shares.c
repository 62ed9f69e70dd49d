// SPDX-License-Identifier: GPL-2.0
/*
 * Feature negotiation for load-balanced ports (sets/port_ring.h). They were added without a new protocol
 * version, so an older netd is recognized by the missing "shares" field in its hello. Such a node would
 * refuse the clients of these ports, so it is not admitted while any exist.
 */
#include "member_int.h"
#include "userland/netd/sets/port_ring.h"

void member_shares_pack(json_t *hello)
{
	json_object_set_new(hello, "shares", json_true());
}

bool member_shares_lacks(struct member *m, json_t *hello)
{
	struct kddm_set *ports = kddm_set_by_id(m->kddm, OBJECT_PORTS);
	const struct kddm_object *obj;

	if (json_is_true(json_object_get(hello, "shares")) || !ports)
		return false;
	kddm_for_each(ports, obj)
	{
		if (port_is_shared(obj))
			return true;
	}
	return false;
}
