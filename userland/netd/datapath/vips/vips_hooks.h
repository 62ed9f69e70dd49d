/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Selects and attaches the packet hooks of VIP interfaces: BPF programs or the dip netfilter module. Event
 * loop thread only.
 */
#ifndef SSI_VIPS_HOOKS_H
#define SSI_VIPS_HOOKS_H

#include <jansson.h>
#include <stdint.h>

struct datapath;
struct vip;

enum vip_hooks { HOOKS_NONE, HOOKS_EBPF, HOOKS_NETFILTER };

/* State of netd's attempts to load the dip module. */
struct dip_loading {
	bool under_way;
	uint64_t failed_ms; /* uv_now() of the last failure, or 0 */
};

void vips_hooks_start(struct datapath *dp);
const char *vips_hooks_name(enum vip_hooks hooks);
/* Returns true if this node uses the module for a VIP. `asked` says whether the VIP requests netfilter. */
bool vips_hooks_by_module(const struct datapath *dp, bool asked);

/*
 * Attaches the required hooks to an exposed VIP's interface. Idempotent. Returns 0, or -errno with v->state
 * set.
 */
int vips_hooks_attach(struct datapath *dp, struct vip *v);
/* Attaches the hooks of the hold queue device. */
int vips_hooks_attach_queue(struct datapath *dp);
/* Attaches the hooks of the tunnel device. `pin` is the name of the pinned link. */
int vips_hooks_attach_tunnel(struct datapath *dp, int ifindex, const char *pin);
/* Detaches the module from interfaces without a VIP. */
void vips_hooks_detach_unused(struct datapath *dp);
/* Returns a `status` problem if an interface could not switch to its configured data path, else NULL. */
json_t *vips_hooks_problem(const struct datapath *dp);

#endif
