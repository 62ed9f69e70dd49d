/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A link consists of the hooks of one device and their maps. RTNL protects all links, and the packet path
 * reads them under RCU.
 */
#ifndef DIP_LINKS_H
#define DIP_LINKS_H

#include <linux/netfilter.h>

#include "maps.h"

struct dip_link {
	struct dip_maps __rcu *maps;
	struct list_head list; /* in the network namespace's list */
	enum ssi_dip_role role;
	/* indexed by enum dip_dir; no device reference, as the link is removed first */
	struct nf_hook_ops hooks[2];
};

static inline struct net_device *dip_link_dev(const struct dip_link *link)
{
	return link->hooks[DIP_IN].dev;
}

/*
 * These functions require RTNL. On success the link takes ownership of `maps`; on failure the caller keeps
 * it.
 */
int dip_link_attach(struct net_device *dev, enum ssi_dip_role role, struct dip_maps *maps,
		    struct netlink_ext_ack *extack);
void dip_link_detach(struct net *net, int ifindex); /* ifindex 0 detaches all devices */
/* Return the link with the lowest ifindex greater than the given one, or NULL. */
struct dip_link *dip_link_after(struct net *net, int ifindex);
/* Return the device's link, or NULL. Call under RCU. */
struct dip_link *dip_link_find_rcu(const struct net_device *dev);

int dip_links_init(void);
void dip_links_exit(void);

#endif
