// SPDX-License-Identifier: GPL-2.0
/* Checks that an application's multicast memberships can be restored on the target. */
#include "multicast_groups.h"

#include "userland/lib/kernel/net/interface.h"

const char *move_multicast_iface_refusal_reason(json_t *on)
{
	return interface_find(on) ? nullptr
				  : "the application has joined a multicast group on this interface or sends "
				    "through it, "
				    "and the target node does not have it";
}
