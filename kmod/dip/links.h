/* SPDX-License-Identifier: GPL-2.0 */
/* A link: the hooks of one device, and their maps. RTNL guards all links; packets see one under RCU. */
#ifndef DIP_LINKS_H
#define DIP_LINKS_H

#include <linux/netfilter.h>

#include "maps.h"

struct dip_link {
	struct dip_maps __rcu *maps;
	struct list_head list; /* of its network namespace */
	enum ssi_dip_role role;
	struct nf_hook_ops hooks[2]; /* by enum dip_dir; their device is not held: the link ends before it */
};

static inline struct net_device *dip_link_dev(const struct dip_link *link)
{
	return link->hooks[DIP_IN].dev;
}

/* All with RTNL. `maps` become the link's on success, and stay the caller's otherwise. */
int dip_link_attach(struct net_device *dev, enum ssi_dip_role role, struct dip_maps *maps,
		    struct netlink_ext_ack *extack);
void dip_link_detach(struct net *net, int ifindex); /* 0: all */
/* That of the lowest interface index above this one, or NULL. */
struct dip_link *dip_link_after(struct net *net, int ifindex);

int dip_links_init(void);
void dip_links_exit(void);

#endif
