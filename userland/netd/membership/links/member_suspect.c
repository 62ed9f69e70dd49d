// SPDX-License-Identifier: GPL-2.0
/*
 * Early detection of unreachable nodes. TIPC reports immediately when a node's netd or its links are gone;
 * without TIPC, the leader notices missing renewals. Pending calls to a suspected node fail, and `status`
 * shows the suspicion. Only lease expiry declares a node dead.
 */
#include <string.h>

#include "userland/netd/membership/member_int.h"
#include "userland/lib/util/log.h"

struct member_suspicion {
	struct topology *topology; /* TIPC only */
	bool gone[NODES_MAX + 1];  /* TIPC reports the node as unreachable */
};

static void on_topology(void *arg, uint32_t instance, bool there)
{
	struct member *m = arg;
	const struct kddm_object *obj;

	kddm_for_each(m->nodes, obj)
	{
		const struct node_info *info = obj->value;

		if (transport_tipc_instance_of_raft_id(info->raft_id) != instance || info->number == m->self)
			continue;
		if (info->state == NODE_UP && !there && !m->suspicion->gone[info->number]) {
			log_info("%s is no longer reachable over TIPC", info->name);
			member_disconnect_peer_deferred(m, info->number);
		}
		m->suspicion->gone[info->number] = !there;
	}
}

void member_failure_detector_init(struct member *m)
{
	m->suspicion = must(calloc(1, sizeof(*m->suspicion)));
}

void member_tipc_topology_watch_start(struct member *m)
{
	int r;

	memset(m->suspicion->gone, 0, sizeof(m->suspicion->gone));
	if (strcmp(m->id.transport, "tipc"))
		return;
	r = tipc_topology_subscribe(m->params.loop, on_topology, m, &m->suspicion->topology);
	if (r < 0)
		log_warn("cannot subscribe to the TIPC topology server: %s", strerror(-r));
}

void member_tipc_topology_watch_stop(struct member *m)
{
	tipc_topology_unsubscribe(m->suspicion->topology);
	m->suspicion->topology = nullptr;
}

int member_node_is_suspected(struct member *m, const struct node_info *info)
{
	if (info->state != NODE_UP || info->number == m->self)
		return 0;
	if (m->suspicion->topology && m->suspicion->gone[info->number])
		return 1;
	if (!member_is_leader(m))
		return m->suspicion->topology ? 0 : -1;
	return member_leader_is_node_renewal_late(m, info);
}
