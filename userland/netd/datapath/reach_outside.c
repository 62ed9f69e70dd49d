// SPDX-License-Identifier: GPL-2.0
#include "reach_outside.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "datapath_int.h"
#include "userland/netd/datapath/director/front_entries.h"
#include "userland/netd/host/vips_frame.h"

#define ROUNDS 3 /* without a reply, before the hosts count as silent */

struct search {
	struct reach_outside *outside;
	const struct datapath *dp;
	const struct vip *vip;
};

static void add_host(void *arg, const struct ipaddr *addr, const uint8_t mac[6])
{
	struct search *s = arg;
	const struct kddm_object *obj;
	struct link_entry link;

	if (s->outside->n == OUTSIDE_HOSTS)
		return;
	kddm_for_each(kddm_find_set_by_id(s->dp->netd->kddm, NODES_TYPE_ID), obj)
	{
		const struct node_info *info = obj->value;

		if (link_entry_get(s->dp, s->vip, info->number, &link) && !memcmp(link.mac, mac, 6))
			return;
	}
	s->outside->hosts[s->outside->n++] = *addr;
}

/* The hosts are chosen once, because the kernel soon forgets those that do not answer. */
static bool begin(struct reach_outside *o, struct datapath *dp, const struct vip *v)
{
	*o = (struct reach_outside){.fd = -1};
	rtnl_list_learned_neighbours(dp->rtnl, v->link.index, v->key.family, add_host,
				     &(struct search){o, dp, v});
	if (o->n)
		o->fd = vips_frame_socket(v->key.family, v->link.index);
	return o->fd >= 0;
}

static bool has_reply(const struct reach_outside *o)
{
	uint8_t data[VIPS_FRAME_MAX];
	bool any = false;
	ssize_t len;

	while ((len = recv(o->fd, data, sizeof(data), MSG_DONTWAIT)) >= 0)
		for (size_t i = 0; i < o->n; i++)
			any |= vips_frame_is_reply(data, len, &o->hosts[i]);
	return any;
}

enum serve_outside reach_outside_ask(struct reach_outside *o, struct datapath *dp, const struct vip *v)
{
	bool answers;

	if (o->fd < 0 && !begin(o, dp, v))
		return OUTSIDE_UNKNOWN;
	answers = has_reply(o);
	o->unanswered = answers ? 0 : o->unanswered + 1;
	for (size_t i = 0; i < o->n; i++) {
		struct vips_frame frame = vips_frame_resolve(&v->own, &o->hosts[i], v->link.mac);

		vips_frame_send(o->fd, &frame, v->link.index, dip_bpf_get_tables(dp->bpf)->conf->mark);
	}
	return answers ? OUTSIDE_ANSWERS : o->unanswered > ROUNDS ? OUTSIDE_SILENT : OUTSIDE_UNKNOWN;
}

void reach_outside_end(struct reach_outside *o)
{
	if (o->fd >= 0)
		close(o->fd);
	o->fd = -1;
}
