// SPDX-License-Identifier: GPL-2.0
/* Checks that an application's multicast memberships can be restored on the target. */
#include "move_groups.h"

#include "userland/lib/kernel/net/interface.h"
#include "userland/lib/util/json/error_kind.h"

const char *move_multicast_iface_refusal_reason(json_t *on)
{
	return interface_find(on)
		       ? NULL
		       : "the application has joined a multicast group on this interface, which the target "
			 "node does not have";
}

json_t *move_multicast_refuse_unless_target_rejoins(json_t *files, bool rejoins)
{
	const char *name;
	json_t *on;

	json_object_foreach(files, name, on)
	{
		if (*name == '%' && !rejoins)
			return blocker_new(
				KIND_TARGET_RELEASE, 0, -1, name + 1,
				"the application has joined a multicast group, which the target node cannot "
				"rejoin",

				"restart the application, because an ssi-run of an earlier release waits "
				"there");
	}
	return NULL;
}
