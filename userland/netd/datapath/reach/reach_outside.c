// SPDX-License-Identifier: GPL-2.0
#include "reach_outside.h"

#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/datapath/director/director_entries.h"
#include "userland/netd/system/net/gateways.h"
#include "userland/netd/system/vip/vips_frame.h"

#define TRIALS 3 /* without a reply, before the hosts count as silent */

struct search {
	struct reach_outside *outside;
	const struct datapath *dp;
	const struct vip *vip;
};

static bool is_node(const struct search *s, const uint8_t mac[6])
{
	const struct kddm_object *obj;
	struct link_entry link;

	kddm_for_each(kddm_find_set_by_id(s->dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (link_entry_get(s->dp, s->vip, info->number, &link) && !memcmp(link.mac, mac, 6))
			return true;
	}
	return false;
}

static void add_host(void *arg, const struct ipaddr *addr, const uint8_t mac[6])
{
	struct search *s = arg;

	if (s->outside->n < OUTSIDE_HOSTS && !is_node(s, mac))
		s->outside->hosts[s->outside->n++] = *addr;
}

/* The gateway of a node on another subnet says nothing about the VIP's clients. */
static void add_gateways(const struct search *s)
{
	const struct vip *v = s->vip;
	struct reach_outside *o = s->outside;
	struct gateways found;
	uint8_t mac[6];

	if (v->far || gateways_list(s->dp->rtnl, v->link.index, v->key.family, &found))
		return;
	for (const struct ipaddr *g = found.addr; g < found.addr + found.n && o->n < OUTSIDE_HOSTS / 2; g++)
		if (g->family == v->key.family &&
		    !(gateways_get_mac(s->dp->rtnl, v->link.index, g, mac) && is_node(s, mac)))
			o->hosts[o->n++] = *g;
	o->gateways = o->n;
}

/* The hosts are chosen once, because the kernel soon forgets those that do not answer. */
static bool begin(struct reach_outside *o, struct datapath *dp, const struct vip *v)
{
	struct search search = {o, dp, v};

	*o = (struct reach_outside){.fd = -1};
	add_gateways(&search);
	rtnl_list_learned_neighbours(dp->rtnl, v->link.index, v->key.family, add_host, &search);
	if (o->n)
		o->fd = vips_frame_socket(v->key.family, v->link.index);
	return o->fd >= 0;
}

static enum serve_outside read_replies(const struct reach_outside *o)
{
	uint8_t data[VIPS_FRAME_MAX];
	enum serve_outside best = OUTSIDE_SILENT;
	ssize_t len;

	while ((len = recv(o->fd, data, sizeof(data), MSG_DONTWAIT)) >= 0)
		for (size_t i = 0; i < o->n; i++)
			if (vips_frame_is_reply(data, len, &o->hosts[i]))
				best = MAX(best, i < o->gateways ? OUTSIDE_GATEWAY : OUTSIDE_ANSWERS);
	return best;
}

enum serve_outside reach_outside_ask(struct reach_outside *o, struct datapath *dp, const struct vip *v)
{
	enum serve_outside found;

	if (o->fd < 0 && !begin(o, dp, v))
		return OUTSIDE_UNKNOWN;
	found = read_replies(o);
	o->unanswered = found == OUTSIDE_SILENT ? o->unanswered + 1 : 0;
	o->without_gateway = found == OUTSIDE_GATEWAY ? 0 : o->without_gateway + 1;
	for (size_t i = 0; i < o->n; i++) {
		struct vips_frame frame = vips_frame_resolve(&v->own, &o->hosts[i], v->link.mac);

		vips_frame_send(o->fd, &frame, v->link.index, dip_bpf_get_tables(dp->bpf)->conf->mark);
	}
	if (found == OUTSIDE_SILENT)
		return o->unanswered > TRIALS ? found : OUTSIDE_UNKNOWN;
	return found == OUTSIDE_ANSWERS && o->gateways && o->without_gateway <= TRIALS ? OUTSIDE_UNKNOWN
										       : found;
}

void reach_outside_end(struct reach_outside *o)
{
	if (o->fd >= 0)
		close(o->fd);
	o->fd = -1;
}
