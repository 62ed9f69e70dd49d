// SPDX-License-Identifier: GPL-2.0
/*
 * Handles the peer request that asks each node whether it can expose a VIP before that is added or changed.
 */
#include "userland/lib/proto/messages/network.h"
#include "userland/netd/datapath/datapath_int.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/netd/datapath/director/director_entries.h"
#include "userland/netd/datapath/tunnel/tunnel_path.h"
#include "userland/netd/system/net/mac.h"
#include "vips_publish.h"
#include "vips_segment.h"

/* State for the asynchronous steps: probing for a duplicate address and loading the programs. */
struct check {
	struct datapath *dp;
	struct peer_call *call;
	struct vip vip;
};

static void check_fail(struct peer_call *call, const char *remedy, const char *text)
{
	peer_call_send_reply(call, error_new(KIND_FAILED, remedy, text));
}

/* A refusal also tells the node's place, so that vip-add can ask again with `onlink`. */
static void reply_with_place(struct check *c, json_t *answer)
{
	char dev[IFNAMSIZ];

	vips_get_node_ifname(c->vip.value.devs, datapath_node_name(c->dp, datapath_own_node_number(c->dp)),
			     dev);
	vips_segment_describe(c->dp->rtnl, &c->vip, dev, answer);
	peer_call_send_reply(c->call, answer);
}

static void check_passed(void *arg, bool can_encrypt)
{
	_free_ struct check *c = arg;

	reply_with_place(c, json_pack("{sb,sb}", "far", c->vip.far, "lacks_esp", !can_encrypt));
}

static void check_loaded(void *arg)
{
	struct check *c = arg;
	struct datapath *dp = c->dp;

	if (!dp->bpf) {
		check_fail(c->call, "see `netctl status` and the netd log on that node", dp->error);
		free(c);
	} else if (tunnel_path_would_need_esp(dp, &c->vip)) {
		tunnel_load_esp(dp, check_passed, c);
	} else {
		check_passed(c, true);
	}
}

static void check_load(struct check *c)
{
	if (datapath_load_bpf(c->dp) == -EINPROGRESS)
		datapath_add_load_done_callback(c->dp, check_loaded, c);
	else
		check_loaded(c);
}

static const char *node_of_mac(struct datapath *dp, const uint8_t mac[6])
{
	const struct kddm_object *obj;
	struct link_entry link;

	kddm_for_each(kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (!memcmp(info->mac, mac, 6))
			return info->name;
		for (const struct vip *v = dp->vips; v < dp->vips + DATAPATH_VIPS; v++)
			if (v->used && link_entry_get(dp, v, info->number, &link) &&
			    !memcmp(link.mac, mac, 6))
				return info->name;
	}
	return nullptr;
}

static void check_probed(void *arg, const uint8_t *holder)
{
	const char *node = holder ? node_of_mac(((struct check *)arg)->dp, holder) : nullptr;
	struct check *c = arg;
	char text[160], mac[18];

	if (!holder) {
		check_load(c);
		return;
	}
	mac_text(holder, mac);
	snprintf(text, sizeof(text), "%s%.64s already uses this address: %s replies on %s",
		 node ? "node " : "", node ? node : "a host outside the cluster", mac, c->vip.link.name);
	check_fail(c->call, "choose a free address, or remove it from that host; --force adds it anyway",
		   text);
	free(c);
}

/* Parses the VIP parameters of a request. */
static bool check_parse(json_t *request, struct vip *v, bool *force)
{
	const struct vip_check_request asked = DECODE(vip_check_request, request);
	struct ipaddr addr;

	if (!ipaddr_parse(asked.addr, &addr) || !mac_parse(asked.mac, v->value.mac))
		return false;
	v->key.family = addr.family;
	memcpy(v->key.addr, addr.addr, sizeof(v->key.addr));
	v->value.prefix = (uint8_t)asked.prefix;
	v->value.mode = (uint8_t)asked.mode;
	snprintf(v->value.devs, sizeof(v->value.devs), "%s", asked.dev ?: "");
	v->value.onlink = asked.anchor && ipaddr_parse(asked.anchor, &addr);
	if (v->value.onlink)
		memcpy(v->value.anchor, addr.addr, sizeof(v->value.anchor));
	*force = asked.force;
	return true;
}

/* COMPAT(0.6): its vip-add publishes everything, and its netctl has no option to say that this is wanted. */
static bool would_publish(struct datapath *dp, json_t *request, const struct vip *v)
{
	json_auto_t *names = DECODE(vip_check_request, request).withholds
				     ? nullptr
				     : vips_list_withheld(dp->netd, &v->key);

	return json_array_size(names);
}

void vips_on_peer_can_expose_request(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct check *c = must(calloc(1, sizeof(*c)));
	struct datapath *dp = arg;
	struct vip_failure_reason why = {};
	bool force;

	c->dp = dp;
	c->call = call;
	if (!check_parse(request, &c->vip, &force))
		check_fail(call, "run the same version of netd on all nodes", "invalid request");
	else if (would_publish(dp, request, &c->vip))
		check_fail(call, "run the command on an upgraded node",
			   "the VIP would publish the existing applications");
	else if (vips_check_can_expose(dp, &c->vip, &why))
		reply_with_place(c, error_new(KIND_FAILED, why.remedy, why.text));
	else if (!force && !c->vip.far && !vips_probe_duplicate_address(dp, &c->vip, check_probed, c))
		return;
	else {
		check_load(c);
		return;
	}
	free(c);
}
