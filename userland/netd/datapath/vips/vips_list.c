// SPDX-License-Identifier: GPL-2.0
#include "vips_list.h"

#include <string.h>

#include "userland/lib/proto/messages/network.h"
#include "userland/netd/datapath/ports/ephemeral_ports.h"
#include "userland/netd/datapath/serve/serve.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/datapath/routed/routed.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/director/director.h"
#include "userland/netd/system/net/mac.h"
#include "userland/netd/membership/member.h"
#include "vips_publish.h"

static const char *const mode_names[] = {"auto", "shared", "front", "tunnel", "routed"};

int vip_parse_mode(const char *name)
{
	int mode = VIP_ROUTED;

	while (mode >= 0 && strcmp(name, mode_names[mode]))
		mode--;
	return mode;
}

const char *vip_address_text(const struct vip_key *key)
{
	struct ipaddr addr = ipaddr_of(key->family, key->addr);

	return ipaddr_text(&addr);
}

static json_t *node_state(const char *node, json_t *answer, unsigned int index)
{
	const struct vip_state_reply reply = DECODE(vip_state_reply, answer);
	json_t *item, *out;
	size_t i;

	json_array_foreach(reply.vips, i, item)
	{
		if (field_int(item, "index") != index)
			continue;
		out = json_deep_copy(item);
		json_object_set_new(out, "node", json_string(node));
		json_object_del(out, "index");
		json_object_del(out, "waits");
		return out;
	}
	return json_pack("{ss,ss,ss,ss,ss}", "node", node, "dev", "", "datapath", "none", "xdp", "none",
			 "state", reply.error.text ?: VIP_NOT_YET);
}

json_t *vip_to_json(struct datapath *dp, const struct vip_key *key, const struct vip_record *v,
		    json_t *answers)
{
	json_t *nodes = json_array(), *answer, *one, *o;
	const char *name, *state = "up", *dev = v->devs;
	const struct vip *here = vips_find_by_index(dp, v->index);
	char mac[18];

	json_object_foreach(answers, name, answer)
	{
		one = node_state(name, answer, v->index);
		if (strcmp(field_string(one, "state"), "up"))
			state = "degraded";
		if (here)
			serve_add_fields_to_node_json(dp, here,
						      member_find_node_by_name(dp->netd->member, name), one);
		json_array_append_new(nodes, one);
	}
	if (here && (director_fault_makes_vip_unreachable(dp, here) || serve_vip_has_problem(dp, here) ||
		     routed_is_unannounced(dp, here)))
		state = "degraded";
	if (!dev[0] && v->index < DATAPATH_VIPS)
		dev = dp->vips[v->index].link.name;
	mac_text(v->mac, mac);
	o = json_pack("{ss,si,ss,ss,ss,ss,ss,si}", "addr", vip_address_text(key), "prefix", v->prefix, "dev",
		      dev, "mode", mode_names[v->mode <= VIP_ROUTED ? v->mode : 0], "datapath",
		      v->datapath ? "netfilter" : "ebpf", "mac", mac, "state", state, "index", v->index);
	if (here)
		director_add_fields_to_vip_json(dp, here, o);
	json_object_set_new(o, "withheld", vips_list_withheld(dp->netd, key));
	json_object_set_new(o, "nodes", nodes);
	ctl_json_set_time_field(o, "since", v->since_ms);
	return o;
}

struct listing {
	struct datapath *dp;
	struct ctl_request *ctl;
	bool given; /* list interfaces as configured; "" means selected by subnet */
};

static void list_answered(void *arg, json_t *answers)
{
	struct listing *r = arg;
	const struct kddm_object *obj;
	json_t *list = json_array(), *o;
	struct vip_record v;

	kddm_for_each(r->dp->netd->sets.vips, obj)
	{
		tables_copy_value_zero_padded(obj, &v, sizeof(v));
		o = vip_to_json(r->dp, obj->key, &v, answers);
		if (r->given)
			json_object_set_new(o, "dev", json_string(v.devs));
		json_array_append_new(list, o);
	}
	ctl_reply_ok(r->ctl, list);
	free(r);
}

static void cmd_vips(void *arg, struct ctl_request *ctl, json_t *args)
{
	struct listing *r = must(malloc(sizeof(*r)));
	json_auto_t *request = json_object();

	*r = (struct listing){arg, ctl, DECODE(vips_arguments, args).given};
	datapath_ask(r->dp, 0, "vip-state", request, VIP_STATE_MS, list_answered, r);
}

static const char *vip_own_state(const struct datapath *dp, const struct vip *v)
{
	if (v->exposed && ephemeral_ports_is_first_lease_pending(dp))
		return VIP_STARTING;
	return v->state[0] ? v->state : VIP_NOT_YET;
}

static void on_state(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct datapath *dp = arg;
	json_auto_t *list = json_array();
	char mac[18];

	for (int i = 0; i < DATAPATH_VIPS; i++) {
		const struct vip *v = &dp->vips[i];

		if (!v->used)
			continue;
		mac_text(v->link.mac, mac);
		json_array_append_new(
			list, json_pack("{si,ss,ss,ss,ss,ss,sb}", "index", i, "dev", v->link.name, "datapath",
					vips_hooks_name(v->hooks), "mac", mac, "xdp", v->xdp, "state",
					vip_own_state(dp, v), "waits", vips_xdp_is_attach_pending(dp, v)));
		routed_add_fields_to_node_json(dp, v, json_array_get(list, json_array_size(list) - 1));
	}
	peer_call_send_reply(call,
			     ENCODE(vip_state_reply, .vips = list, .loading = datapath_load_is_pending(dp)));
}

void vips_register_list_command(struct datapath *dp)
{
	ctl_register_command(dp->netd->ctl, "vips", CTL_MEMBER, cmd_vips, dp);
	if (peer_register_call_handler(dp->netd->peers, "vip-state", on_state, dp))
		log_err("cannot register the peer handlers for VIPs");
}
