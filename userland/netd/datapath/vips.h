/* SPDX-License-Identifier: GPL-2.0 */
/* The cluster addresses, as this node has them. One thread: the loop. */
#ifndef SSI_VIPS_H
#define SSI_VIPS_H

#include "userland/netd/host/ipaddr.h"
#include "userland/netd/host/rtnl.h"
#include "userland/netd/sets/objects.h"
#include "vips_hooks.h"

struct datapath;

#define DATAPATH_VIPS 16

struct vip {
	bool used;    /* stands in the set */
	bool exposed; /* stands in tables and kernel */
	int slot;     /* index in the tables of this node, while exposed */
	struct vip_key key;
	struct vip_value value;
	struct rtnl_link link; /* where it is exposed */
	struct ipaddr own;     /* of that interface, in the address's network */
	bool far;	/* ... or of this node in the cluster: a router lies between it and that network */
	uint32_t flags; /* DIP_VIP_* in the tables */
	enum vip_hooks hooks;	 /* of that interface, while exposed */
	const char *xdp;	 /* "native", "none" */
	bool xdp_waits;		 /* for this node's turn */
	uint64_t rests_until_ms; /* uv_now(): no attempt to expose it, for the last one failed */
	char state[256];	 /* "up", or what stands against it */
};

/* That of a vip_value.index, or of a port_key.vip; NULL: there is none. */
const struct vip *vips_at(const struct datapath *dp, unsigned int index);
struct vip *vips_find(struct datapath *dp, const struct ipaddr *addr);
struct ipaddr vips_addr(const struct vip *v);

#endif
