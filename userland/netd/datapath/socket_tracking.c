// SPDX-License-Identifier: GPL-2.0
/* See socket_tracking.h. */
#include "socket_tracking.h"

#include <string.h>

#include "datapath_int.h"

bool datapath_needs_socket_tracking(const struct datapath *dp)
{
	const uint32_t self = datapath_own_node_number(dp);
	const struct kddm_object *obj;
	struct migration_record move;
	struct app_record app;

	kddm_for_each(dp->netd->sets.apps, obj)
	{
		tables_copy_value_zero_padded(obj, &app, sizeof(app));
		if (app.node == self && *app.home && strcmp(app.home, datapath_node_name(dp, self)))
			return true;
	}
	kddm_for_each(dp->netd->sets.moves, obj)
	{
		tables_copy_value_zero_padded(obj, &move, sizeof(move));
		if (move.dst == self)
			return true;
	}
	return false;
}

/* If the programs must be loaded first, the end of the load repeats the call. */
void datapath_track_sockets(struct datapath *dp)
{
	if (dp && dp->synced && dp->state != DATAPATH_ATTACHED && datapath_needs_socket_tracking(dp) &&
	    datapath_load_bpf(dp) == 0 && datapath_attach_socket_hooks(dp) == 0)
		dp->events->resync(dp->netd);
}
