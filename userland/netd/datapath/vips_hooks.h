/* SPDX-License-Identifier: GPL-2.0 */
/* What decides on the interfaces of cluster addresses: BPF programs, or the module dip. One thread: the loop. */
#ifndef SSI_VIPS_HOOKS_H
#define SSI_VIPS_HOOKS_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct datapath;
struct vip;

enum vip_hooks { HOOKS_NONE, HOOKS_EBPF, HOOKS_NETFILTER };

/* The module dip, as far as netd has tried to load it. */
struct dip_loading {
	bool under_way;
	uint64_t failed_ms; /* uv_now(); 0: it has not */
};

void vips_hooks_start(struct datapath *dp);
const char *vips_hooks_name(enum vip_hooks hooks);
/* Is this node to serve an address that asks for netfilter, or one that does not, by the module? */
bool vips_hooks_by_module(const struct datapath *dp, bool asked);

/* Gives the interface of an exposed address the hooks that it is to have; harmless when it has. Else -errno, and v->state. */
int vips_hooks_attach(struct datapath *dp, struct vip *v);
/* ... and the device of the hold queue. */
int vips_hooks_attach_queue(struct datapath *dp);
/* ... and the tunnel between nodes, whose program is pinned by this name. */
int vips_hooks_attach_tunnel(struct datapath *dp, int ifindex, const char *pin);
/* The module leaves interfaces that no address is on. */
void vips_hooks_detach_unused(struct datapath *dp);
/* Is an address on this interface, and are BPF programs its hooks? */
bool vips_hooks_are_bpf(const struct datapath *dp, const char *ifname);
/* For `status`: that an interface goes on with other hooks than it is to have; or NULL. */
json_t *vips_hooks_problem(const struct datapath *dp);

#endif
