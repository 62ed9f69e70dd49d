/* SPDX-License-Identifier: GPL-2.0 */
/* The BPF side of the source address selection; see bpf/ports/source_ports.bpf.c. */
#ifndef SSI_DIP_SOURCES_H
#define SSI_DIP_SOURCES_H

#include "userland/netd/system/vip/source_plan.h"

struct dip_bpf;
struct listen_list;

/* Makes the map dip_sources equal to the plan. Returns 0 or -errno. */
int dip_sources_set(struct dip_bpf *d, const struct source_plan *plan);
/* Sets the VIP from which a cgroup's processes connect, or with NULL removes it. Returns 0 or -errno. */
int dip_sources_choose(struct dip_bpf *d, uint64_t cgroup, const struct ipaddr *vip);
/* Limits a cgroup to these VIPs, or with NULL gives it all. Returns 0 or -errno. */
int dip_sources_limit(struct dip_bpf *d, uint64_t cgroup, const struct listen_list *vips);
/* Returns the program for the selecting routes (source_route.h). */
int dip_sources_reroute_fd(const struct dip_bpf *d);
/* Returns true if a connected socket has sent through a selecting route since the last call. */
bool dip_sources_take_rerouted(struct dip_bpf *d);

#endif
