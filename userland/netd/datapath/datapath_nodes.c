// SPDX-License-Identifier: GPL-2.0
/*
 * Mirrors the replicated table `nodes` into the BPF tables. Default responders are spread over the nodes
 * that are up and have their programs loaded. Each node's MAC on the VIP segment is recorded so that
 * packets can be forwarded to it. Nodes publish that MAC for each VIP (director_entries.h).
 */
#include "datapath_int.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "userland/netd/datapath/director/director_tunnel.h"
#include "userland/netd/datapath/tunnel/tunnel_peers.h"
#include "userland/lib/util/log.h"

static struct kddm_set *nodes_set(const struct datapath *dp)
{
	return kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID);
}

const char *datapath_node_name(const struct datapath *dp, uint32_t number)
{
	const struct node_info *info = nodes_find_by_number(nodes_set(dp), number);

	return info ? info->name : "?";
}

static bool any_mac(const uint8_t mac[6])
{
	static const uint8_t none[6];

	return memcmp(mac, none, sizeof(none));
}

/* A node without a link gets no MAC, because the switch has forgotten it and would flood the frames. */
static void peer_apply(struct datapath *dp, const struct vip *v, const struct node_info *info)
{
	struct link_entry link = {};
	bool tunnel = false;

	if (info->number == datapath_own_node_number(dp))
		memcpy(link.mac, v->link.mac, 6);
	else if (link_entry_get(dp, v, info->number, &link))
		tunnel = director_tunnel_reaches(v, &link);
	if (tunnel && !tunnel_peers_may_carry(dp, v, info, &link))
		memset(link.mac, 0, 6);
	if (dip_peer_set_mac(dip_bpf_get_tables(dp->bpf), v->slot, info->number,
			     any_mac(link.mac) ? link.mac : nullptr, tunnel) == -ENOSPC)
		log_err("the peer table is full: cannot add the MAC of node %s", info->name);
}

static void peer_apply_all(struct datapath *dp, const struct node_info *info)
{
	for (int i = 0; i < DATAPATH_VIPS && dp->synced && dp->bpf; i++)
		if (dp->vips[i].exposed)
			peer_apply(dp, &dp->vips[i], info);
}

void datapath_nodes_update_peer_macs(struct datapath *dp)
{
	const struct kddm_object *obj;

	kddm_for_each(nodes_set(dp), obj) peer_apply_all(dp, obj->value);
}

void datapath_nodes_write_to_bpf(struct datapath *dp)
{
	struct kddm_set *set = nodes_set(dp);
	const struct kddm_object *obj;
	uint16_t live[NODES_MAX], serving[NODES_MAX];
	size_t n = 0, n_serving = 0;

	if (!dp->synced || !dp->bpf)
		return;
	kddm_for_each(set, obj)
	{
		const struct node_info *info = nodes_find_by_number(set, *(const uint32_t *)obj->key);

		if (!info || !info->number || info->number > NODES_MAX)
			continue;
		peer_apply_all(dp, info);
		if (!node_is_in_datapath(info) ||
		    (dp->behind && info->number == datapath_own_node_number(dp)))
			continue;
		live[n++] = info->number;
		if (info->flags & NODE_SERVES)
			serving[n_serving++] = info->number;
	}
	/* Until a node has reported that its data path is ready, use all live nodes. */
	if (n_serving)
		dip_assign_default_responders(dip_bpf_get_tables(dp->bpf), serving, n_serving);
	else
		dip_assign_default_responders(dip_bpf_get_tables(dp->bpf), live, n);
}

void datapath_set_node_lagging(struct datapath *dp, bool behind)
{
	dp->behind = behind;
	datapath_nodes_write_to_bpf(dp);
}

/* COMPAT(0.6): such a node also sends its MAC in a call, which it repeats until every peer has accepted it. */
static void on_mac(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	peer_call_send_reply(call, json_object());
}

/* ---- apply callbacks ---- */
static void changed_insert(void *arg, const struct kddm_object *obj)
{
	datapath_nodes_write_to_bpf(arg);
}

static void changed_update(void *arg, const struct kddm_object *old, const struct kddm_object *obj)
{
	const struct node_info *was = old->value, *is = obj->value;
	static const struct node_info none;

	if (old->value_len < sizeof(none) || obj->value_len < sizeof(none) || was->state != is->state ||
	    ((was->flags ^ is->flags) & NODE_SERVES))
		datapath_nodes_write_to_bpf(arg);
	if (old->value_len >= sizeof(none) && obj->value_len >= sizeof(none) && node_is_in_datapath(was) &&
	    !node_is_in_datapath(is))
		datapath_destroy_stray_time_wait_sockets(arg);
}

static void changed_remove(void *arg, const struct kddm_object *old)
{
	const struct node_info *was = old->value;
	struct datapath *dp = arg;
	struct node_info gone = {.number = was->number, .state = NODE_LEFT};

	peer_apply_all(dp, &gone);
	datapath_nodes_write_to_bpf(dp);
}

static void changed_reset(void *arg)
{
	datapath_nodes_write_to_bpf(arg);
}

static const struct kddm_observer_ops linker = {
	.insert = changed_insert,
	.update = changed_update,
	.remove = changed_remove,
	.reset = changed_reset,
};

void datapath_nodes_observe_replicated_table(struct datapath *dp)
{
	if (kddm_add_observer(nodes_set(dp), &linker, dp) ||
	    peer_register_call_handler(dp->netd->peers, "vip-mac", on_mac, dp))
		datapath_set_error(dp, "cannot track the cluster's nodes");
}
