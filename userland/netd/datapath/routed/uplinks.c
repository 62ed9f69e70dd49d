// SPDX-License-Identifier: GPL-2.0
#include "uplinks.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/log.h"
#include "userland/netd/datapath/datapath_int.h"
#include "userland/netd/system/net/gateways.h"
#include "userland/netd/system/net/undo.h"

struct names {
	char at[VIP_UPLINKS_MAX + 1][IFNAMSIZ];
	size_t n;
};

/* Lists the interfaces that `dev` gives for this node, or else those that it gives for all nodes. */
static struct names named_interfaces(const struct datapath *dp, const struct vip *v)
{
	const char *self = datapath_node_name(dp, datapath_own_node_number(dp));
	struct names own = {}, common = {};

	for (const char *at = v->value.devs; *at;) {
		const size_t len = strcspn(at, ","), node = strcspn(at, ":,"),
			     skip = node < len ? node + 1 : 0;
		struct names *list = !skip					       ? &common
				     : node == strlen(self) && !memcmp(at, self, node) ? &own
										       : nullptr;

		if (list && len > skip && list->n <= VIP_UPLINKS_MAX)
			snprintf(list->at[list->n++], IFNAMSIZ, "%.*s", (int)(len - skip), at + skip);
		at += len + (at[len] == ',');
	}
	return own.n ? own : common;
}

/* ---- the VIP's interface ---- */

/* An ifb device serves as well as a dummy: it has a MAC, is always up, and discards what it should transmit. */
static bool is_virtual(const struct rtnl_link *link)
{
	return !strcmp(link->kind, "dummy") || !strcmp(link->kind, "ifb");
}

static int add_anchor(struct rtnl *r)
{
	const int err = rtnl_link_add(r, UPLINKS_ANCHOR, "dummy");

	return err == -EOPNOTSUPP ? rtnl_link_add(r, UPLINKS_ANCHOR, "ifb") : err;
}

/* No route leads back through the device, so a strict reverse path filter would drop all packets. */
static int loosen_rp_filter(void)
{
	_close_ int fd = open("/proc/sys/net/ipv4/conf/" UPLINKS_ANCHOR "/rp_filter", O_RDWR | O_CLOEXEC);
	char is;

	if (fd < 0 || pread(fd, &is, 1, 0) != 1)
		return -errno;
	return is == '2' || pwrite(fd, "2", 1, 0) == 1 ? 0 : -errno;
}

static int open_anchor(struct rtnl *r, bool creates, struct rtnl_link *link)
{
	int err = rtnl_link_get(r, 0, UPLINKS_ANCHOR, link);

	if (err == -ENODEV && !creates) {
		*link = (struct rtnl_link){.name = UPLINKS_ANCHOR, .ethernet = true, .up = true};
		return 0;
	}
	if (err == -ENODEV)
		err = add_anchor(r) ?: rtnl_link_get(r, 0, UPLINKS_ANCHOR, link);
	if (!err && !is_virtual(link))
		return -EEXIST;
	if (!err && !link->up)
		err = rtnl_link_set_up(r, link->index) ?: rtnl_link_get(r, link->index, nullptr, link);
	return err ?: loosen_rp_filter();
}

int uplinks_remove_anchor(struct rtnl *r)
{
	struct rtnl_link link;
	int err = rtnl_link_get(r, 0, UPLINKS_ANCHOR, &link);

	if (err == -ENODEV || (!err && !is_virtual(&link)))
		return 0;
	return err ?: rtnl_link_del(r, link.index) ?: 1;
}

static int refuse(struct vip_failure_reason *why, int err, const char *text, const char *object,
		  const char *remedy)
{
	snprintf(why->text, sizeof(why->text), "%s %s", text, object);
	snprintf(why->remedy, sizeof(why->remedy), "%s", remedy);
	return err == -ENODEV ? -EINVAL : err;
}

/* A VIP that is in use continues without an uplink that has vanished. */
static int check_names(struct datapath *dp, const struct names *names, struct vip_failure_reason *why)
{
	struct rtnl_link link;

	if (names->n > VIP_UPLINKS_MAX)
		return refuse(why, -EINVAL, "there are too many uplinks, from", names->at[VIP_UPLINKS_MAX],
			      "name fewer interfaces");
	for (size_t i = 0; i < names->n; i++)
		if (rtnl_link_get(dp->rtnl, 0, names->at[i], &link) || !link.ethernet)
			return refuse(why, -EINVAL, "there is no Ethernet interface", names->at[i],
				      "`ip link` lists the interfaces");
	return 0;
}

static int find_link(struct datapath *dp, const struct vip *v, struct rtnl_link *link, struct ipaddr *own,
		     struct vip_failure_reason *why)
{
	const struct node_info *self = nodes_find_by_number(
		kddm_find_set_by_id(dp->netd->kddm, NODES_TYPE_ID), datapath_own_node_number(dp));
	const struct ipaddr addr = ipaddr_of(DIP_INET, self ? &self->ipv4 : &(uint32_t){0});
	const struct names names = named_interfaces(dp, v);
	const int home = rtnl_find_foreign_address_ifindex(dp->rtnl, &addr);
	int err;

	if (home <= 0)
		return refuse(why, home ?: -ENODEV, "no interface has the IPv4 address of", "this node",
			      "the mode routed needs IPv4 between the nodes; see --addr of `netctl join`");
	if (!v->used && check_names(dp, &names, why))
		return -EINVAL;
	err = rtnl_link_get(dp->rtnl, names.n == 1 ? 0 : home, names.at[0], link);
	if (err)
		return refuse(why, err, "there is no interface", names.at[0],
			      "`ip link` lists the interfaces");
	if ((names.n > 1 || !link->ethernet) && (err = open_anchor(dp->rtnl, v->used, link)))
		return refuse(why, err, "cannot create the dummy device", UPLINKS_ANCHOR,
			      "load the module dummy, or rename the interface that has this name");
	if (link->index && !rtnl_get_first_global_address(dp->rtnl, link->index, v->key.family, own))
		return 0;
	err = rtnl_get_first_global_address(dp->rtnl, home, v->key.family, own);
	if (err == -ENODEV)
		err = rtnl_get_first_global_address(dp->rtnl, 0, v->key.family, own);
	return err ? refuse(why, err, "this node has no global address of the family of", "the VIP",
			    "give the node such an address")
		   : 0;
}

int uplinks_find_link(struct datapath *dp, const struct vip *v, struct rtnl_link *link, struct ipaddr *own,
		      struct vip_failure_reason *why)
{
	const int err = find_link(dp, v, link, own, why);

	if (err)
		*link = (struct rtnl_link){};
	return err;
}

/* ---- the further uplinks ---- */

bool vip_uses_interface(const struct vip *v, int ifindex)
{
	for (size_t i = 0; i < v->n_uplinks; i++)
		if (v->uplinks[i].link.index == ifindex)
			return true;
	return v->link.index == ifindex;
}

static void drop_uplink(struct datapath *dp, struct vip *v, size_t i)
{
	const struct rtnl_link link = v->uplinks[i].link;

	memmove(&v->uplinks[i], &v->uplinks[i + 1], (--v->n_uplinks - i) * sizeof(*v->uplinks));
	if (!vips_any_uses_interface(dp, link.name))
		undo_link(dp->rtnl, link.index);
}

void uplinks_release(struct datapath *dp, struct vip *v)
{
	while (v->n_uplinks)
		drop_uplink(dp, v, v->n_uplinks - 1);
}

/* An uplink stays one while it has no routes, so that its hooks are in place when its session returns. */
static void refresh_uplinks(struct datapath *dp, struct vip *v)
{
	for (size_t i = v->n_uplinks; i--;) {
		struct rtnl_link *known = &v->uplinks[i].link, is;
		const int err = rtnl_link_get(dp->rtnl, known->index, nullptr, &is);

		if (err == -ENODEV || (!err && strcmp(is.name, known->name))) {
			/* The pins of a renamed interface must be gone before it is attached again. */
			drop_uplink(dp, v, i);
			dp->postponed = true;
		} else if (!err) {
			*known = is;
		}
	}
}

/* The next hops of an overlay network lead to containers, and not to the routers. */
static void add_uplink(struct datapath *dp, struct vip *v, int ifindex, const char *name)
{
	const struct ipaddr addr = vip_ip_address(v);
	struct rtnl_link link;

	if (v->n_uplinks == VIP_UPLINKS_MAX || rtnl_link_get(dp->rtnl, ifindex, name, &link) ||
	    !link.ethernet || vip_uses_interface(v, link.index) ||
	    (!name && (!strcmp(link.kind, "vxlan") || !strcmp(link.kind, "geneve"))))
		return;
	v->uplinks[v->n_uplinks++] = (struct vip_uplink){link, HOOKS_NONE};
	if (v->used)
		log_notice("%s is an uplink of %s", link.name, ipaddr_text(&addr));
}

static void add_uplinks(struct datapath *dp, struct vip *v)
{
	const struct names names = named_interfaces(dp, v);
	struct gateways found = {};

	for (size_t i = 0; i < names.n; i++)
		add_uplink(dp, v, 0, names.at[i]);
	if (!names.n && gateways_list(dp->rtnl, 0, v->key.family, &found))
		dp->postponed = true;
	for (size_t i = 0; i < found.n; i++)
		add_uplink(dp, v, found.ifindex[i], nullptr);
}

/* A forwarded frame leaves through the interface on which it arrived, so a node with further uplinks must tunnel. */
static struct ipaddr segment_of(struct datapath *dp, const struct vip *v)
{
	struct ipaddr own = {};
	uint8_t prefix;
	int index;

	if (!v->n_uplinks && !is_virtual(&v->link))
		rtnl_find_interface_on_subnet_of_addr(dp->rtnl, v->link.index, &v->own, &index, &prefix,
						      &own);
	return own.family ? ipaddr_network(&own, prefix) : own;
}

void uplinks_update(struct datapath *dp, struct vip *v)
{
	const size_t had = v->n_uplinks;

	if (v->value.mode != VIP_ROUTED) {
		uplinks_release(dp, v);
		v->segment = (struct ipaddr){};
		return;
	}
	refresh_uplinks(dp, v);
	if (v->n_uplinks == had)
		add_uplinks(dp, v);
	v->segment = segment_of(dp, v);
}

uint32_t uplinks_mtu(const struct vip *v)
{
	uint32_t mtu = v->n_uplinks && is_virtual(&v->link) ? UINT32_MAX : v->link.mtu;

	for (size_t i = 0; i < v->n_uplinks; i++)
		if (v->uplinks[i].link.mtu < mtu)
			mtu = v->uplinks[i].link.mtu;
	return mtu;
}
