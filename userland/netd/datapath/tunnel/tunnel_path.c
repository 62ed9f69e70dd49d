// SPDX-License-Identifier: GPL-2.0
#include "tunnel_path.h"

#include "userland/lib/kernel/net/ipsec.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/routed/uplinks.h"
#include "userland/netd/membership/member.h"

bool tunnel_is_set_to_plaintext(const struct datapath *dp)
{
	return member_get_setting_uint(dp->netd->member, "tunnel");
}

/* The routers of a routed VIP carry its clients' packets anyway. */
int tunnel_path_leaves(const struct vip *v, const struct link_entry *link, const struct tunnel_route *route)
{
	const bool is_routed = v->value.mode == VIP_ROUTED;

	if (!is_routed && v->value.mode != VIP_TUNNEL && (v->far || link->far))
		return 1;
	return !route->ifindex ? -1
			       : !vip_uses_interface(v, route->ifindex) || (route->has_gateway && !is_routed);
}

bool tunnel_path_would_need_esp(struct datapath *dp, struct vip *candidate)
{
	const struct kddm_object *obj;

	if (tunnel_is_set_to_plaintext(dp) || (!candidate->far && candidate->value.mode != VIP_TUNNEL))
		return false;
	uplinks_update(dp, candidate);
	if (candidate->segment.family) /* the other nodes may be on it, and need no tunnel */
		return false;
	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *node = obj->value;
		struct tunnel_route route;

		if (!node_is_in_datapath(node) || node->number == datapath_own_node_number(dp) || !node->ipv4)
			continue;
		tunnel_route_get(dp->rtnl, node->ipv4, &route);
		if (tunnel_path_leaves(candidate, &(struct link_entry){}, &route) > 0)
			return true;
	}
	return false;
}

struct esp_job {
	uv_work_t work;
	struct datapath *dp;
	void (*done)(void *arg, bool has_esp);
	void *arg;
	bool has_esp;
};

static void load_esp(uv_work_t *work)
{
	struct esp_job *job = work->data;

	job->has_esp = ipsec_port_prepare(TUNNEL_PORT);
}

static void on_esp_loaded(uv_work_t *work, int status)
{
	struct esp_job *job = work->data;

	if (!datapath_state_stopped(job->dp->state))
		job->done(job->arg, job->has_esp);
	datapath_unref(job->dp);
	free(job);
}

void tunnel_load_esp(struct datapath *dp, void (*done)(void *arg, bool has_esp), void *arg)
{
	struct esp_job *job = must(malloc(sizeof(*job)));

	*job = (struct esp_job){.work.data = job, .dp = dp, .done = done, .arg = arg};
	dp->handles++;
	uv_queue_work(dp->netd->loop, &job->work, load_esp,
		      on_esp_loaded); /* fails only without a function */
}
