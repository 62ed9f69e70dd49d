// SPDX-License-Identifier: GPL-2.0
#include "vips_segment.h"

#include <errno.h>

#include "userland/lib/proto/messages/network.h"

#define PREFIX6 64 /* DHCPv6 does not tell the length of the prefix, which is nearly always this */

/* Returns the ifindex, -ENODEV or another -errno. A nonzero `index` restricts the search. */
static int find_subnet(struct rtnl *r, int index, const struct ipaddr *addr)
{
	struct ipaddr own = {};
	uint8_t prefix;
	int err = rtnl_find_interface_on_subnet_of_addr(r, index, addr, &index, &prefix, &own);

	return own.family ? index : err;
}

int vips_segment_find_candidate(struct rtnl *r, const struct vip *v, const char *dev, struct rtnl_link *link,
				struct ipaddr *own)
{
	struct ipaddr addr = vip_ip_address(v);
	unsigned int prefix = v->value.prefix == 128 ? PREFIX6 : v->value.prefix;
	int index = find_subnet(r, 0, &addr), err;

	if (index != -ENODEV) /* if another interface has the subnet, `dev` is a mistake */
		return index < 0 ? index : -ENODEV;
	err = dev[0] ? rtnl_link_get(r, 0, dev, link) : 0;
	if (err)
		return err;
	index = rtnl_find_host_address_in_prefix(r, dev[0] ? link->index : 0, &addr, prefix, own);
	if (index > 0)
		return rtnl_link_get(r, index, nullptr, link);
	if (index != -ENODEV || !dev[0])
		return index;
	err = rtnl_get_first_global_address(r, link->index, addr.family, own);
	return err == -ENODEV ? -EADDRNOTAVAIL : err;
}

int vips_segment_require_anchor_subnet(struct rtnl *r, const struct vip *v, int index)
{
	struct ipaddr anchor = ipaddr_of(DIP_INET, v->value.anchor);
	int found = ipaddr_any(&anchor) ? 0 : find_subnet(r, index, &anchor);

	return found < 0 ? found : 0;
}

void vips_segment_describe(struct rtnl *r, const struct vip *v, const char *dev, json_t *answer)
{
	struct ipaddr addr = vip_ip_address(v), own;
	struct rtnl_link link = {};
	const char *place = "subnet";
	int index = find_subnet(r, dev[0] ? (int)if_nametoindex(dev) : 0, &addr), err;

	if (index < 0) {
		err = vips_segment_find_candidate(r, v, dev, &link, &own);
		if (err && err != -EADDRNOTAVAIL)
			return;
		index = link.index;
		place = v->outside ? "onlink" : "candidate";
	}
	json_object_set_new(answer, "place", json_string(place));
	if (!rtnl_get_first_global_address(r, index, DIP_INET, &own) && find_subnet(r, index, &own) > 0)
		json_object_set_new(answer, "anchor", json_string(ipaddr_text(&own)));
}

/* Prefers an answer with an anchor. */
static json_t *find_place(json_t *answers, const char *place)
{
	json_t *answer, *found = nullptr;
	const char *node;

	json_object_foreach(answers, node, answer)
	{
		if (!strcmp(DECODE(vip_check_reply, answer).place ?: "", place) &&
		    !DECODE(vip_check_reply, found).anchor)
			found = answer;
	}
	return found;
}

bool vips_segment_has_place(json_t *answers, const char *place)
{
	return find_place(answers, place);
}

bool vips_segment_propose(json_t *answers, struct vip_record *value)
{
	json_t *inside = find_place(answers, "subnet"), *candidate = find_place(answers, "candidate");
	struct ipaddr anchor = {};

	if (!candidate || value->onlink || value->mode >= VIP_TUNNEL)
		return false;
	/* Without an anchor, nothing shows that the candidates are not behind a router, and the tunnel works anyway. */
	if (!ipaddr_parse(DECODE(vip_check_reply, inside ?: candidate).anchor ?: "", &anchor) && inside &&
	    value->mode == VIP_FRONT)
		return false;
	value->onlink = true;
	memcpy(value->anchor, anchor.addr, sizeof(value->anchor));
	return true;
}

bool vips_segment_needs_route(const struct vip *v, struct ipaddr *net)
{
	struct ipaddr addr = vip_ip_address(v);

	*net = ipaddr_network(&addr, v->value.prefix);
	/* The node's place is unknown until the VIP is exposed. */
	return v->value.onlink && (v->outside || !v->exposed) && v->value.prefix < ipaddr_bits(&addr);
}
