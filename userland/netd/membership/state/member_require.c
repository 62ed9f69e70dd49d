// SPDX-License-Identifier: GPL-2.0
/* Refuses a command that needs a newer release on other nodes; see member_level.h. */
#include <stdio.h>
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/netd/ctl/ctl.h"

#define NAMES_MAX 8

bool member_require_feature_level(struct member *m, struct ctl_request *r, enum feature_level level,
				  const char *feature)
{
	char names[NAMES_MAX * (NODES_NAME_SIZE + 2) + 32] = "";
	const struct kddm_object *obj;
	unsigned int count = 0;

	if (member_all_have_feature_level(m, level))
		return true;
	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (info->state != NODE_LEFT && !member_node_has_feature_level(m, info->number, level) &&
		    count++ < NAMES_MAX)
			sprintf(names + strlen(names), "%s%s", count > 1 ? ", " : "", info->name);
	}
	if (count > NAMES_MAX)
		sprintf(names + strlen(names), " and %u more", count - NAMES_MAX);
	ctl_fail(r, CTL_FAILED, "remove a node that will not return with `netctl leave NODE`",
		 "upgrade netssi on %s before the cluster can use %s", names, feature);
	return false;
}
