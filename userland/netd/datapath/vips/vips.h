/* SPDX-License-Identifier: GPL-2.0 */
/*
 * This node's state of the VIPs. A VIP is "exposed" once it is in the BPF tables and configured on an
 * interface. Event loop thread only.
 */
#ifndef SSI_VIPS_H
#define SSI_VIPS_H

#include "userland/netd/system/net/ipaddr.h"
#include "userland/netd/system/net/rtnl.h"
#include "userland/netd/tables/records/objects.h"
#include "vips_hooks.h"
#include "xdp_rules.h"

struct datapath;

#define DATAPATH_VIPS	16
#define VIP_UPLINKS_MAX 8

struct vip_uplink {
	struct rtnl_link link;
	enum vip_hooks hooks;
};

struct vip {
	bool used;    /* present in the replicated table */
	bool exposed; /* present in the BPF tables and configured in the kernel */
	int slot;     /* index in this node's BPF tables, while exposed */
	struct vip_key key;
	struct vip_record value;
	struct rtnl_link link; /* interface that it is exposed on */
	struct ipaddr own;    /* the interface's own address, in the VIP's subnet unless `far` or `outside` */
	bool far;	      /* this node is behind a router */
	bool outside;	      /* this node is on the VIP's segment, but not in its subnet */
	uint32_t flags;	      /* DIP_VIP_* as written to the BPF tables */
	enum vip_hooks hooks; /* data path of the interface, while exposed */
	const char *xdp;      /* "native" or "none" */
	enum xdp_choice xdp_choice;
	bool link_lost;		 /* the interface is down, has no carrier or has vanished */
	bool xdp_waits;		 /* XDP is attached in this node's next turn */
	uint64_t rests_until_ms; /* uv_now() until which retries back off after a failure */
	uint64_t added_ms;	 /* uv_now() when it was added; 0 if it existed when netd started */
	/* Only in the mode `routed`; see routed/uplinks.h. */
	struct vip_uplink uplinks[VIP_UPLINKS_MAX];
	size_t n_uplinks;
	struct ipaddr segment; /* the subnet whose nodes are reached without the tunnel, if there is one */
	char state[256];       /* "up", or the reason why it is not */
};

/* Returns the VIP for a vip_record.index or port_key.vip, or NULL. */
const struct vip *vips_find_by_index(const struct datapath *dp, unsigned int index);
struct vip *vips_find_by_address(struct datapath *dp, const struct ipaddr *addr);
struct ipaddr vip_ip_address(const struct vip *v);

#endif
