/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Ephemeral ports for outgoing connections from a VIP, and for a localhost that spans nodes. Each node leases blocks of the ephemeral range
 * (replicated table `blocks`) and reserves all other blocks (net.ipv4.ip_local_reserved_ports). Replies
 * therefore reach the right node without any per-connection coordination. Event loop thread only.
 *
 *   free --lease committed--> LEASED --applied by all nodes--> OURS <--> LEAVING --unused--> free
 *
 * Processes only get ports from blocks in state OURS. When half of those ports are in use, the node doubles
 * its lease: up to its fair share of the range, and beyond that while an eighth of the range stays free.
 * When other nodes need blocks, it returns those above its share as their connections close.
 */
#ifndef SSI_EPHEMERAL_PORTS_H
#define SSI_EPHEMERAL_PORTS_H

#include <jansson.h>
#include <stdint.h>

struct datapath;
struct ephemeral_ports;
struct ipaddr;

int ephemeral_ports_start(struct datapath *dp); /* initializes dp->ephemeral_ports */
void ephemeral_ports_stop(struct datapath *dp); /* leaves the kernel configuration in place */
/* Updates the kernel configuration after the replicated tables, interfaces or routes have changed. */
void ephemeral_ports_apply_to_kernel(struct datapath *dp);
/*
 * Returns true while the first lease, and thus the source routes, are needed but still to come. A new
 * connection, or the reply of a UDP server with a wildcard address, would then have the node's own address.
 */
bool ephemeral_ports_is_first_lease_pending(const struct datapath *dp);
/* Reports whether any application is away from its home or is migrating. `dp` may be NULL. */
void ephemeral_ports_note_localhost(struct datapath *dp, bool is_split);
/* Removes the kernel configuration. Called when the node leaves the cluster. */
void ephemeral_ports_remove_kernel_config(struct datapath *dp);

/* Sets whether this cgroup's processes connect from the address `vip`, or for NULL from the node's own address. */
void ephemeral_ports_set_cgroup_source_ip(struct datapath *dp, uint64_t cgroup, const char *vip, bool on);
bool ephemeral_ports_cgroup_has_source(const struct datapath *dp, uint64_t cgroup, const struct ipaddr *vip);
/* Writes the per-cgroup settings into newly loaded BPF maps. */
void ephemeral_ports_write_cgroups_to_bpf(struct datapath *dp);

/* Returns a `status` problem (a new reference) if the ephemeral ports are unusable or nearly exhausted, else NULL. */
json_t *ephemeral_ports_describe_problem(struct datapath *dp);
/* Returns a note if the node's routing rules limit the selection of a VIP as the source, else NULL. That is no problem in `status`. */
const char *ephemeral_ports_describe_limit(const struct datapath *dp);
/*
 * Returns the ports that `node` has leased and not released to servers on other nodes, as a malloc'ed
 * string such as "32768-33279,40000-40063". Returns NULL if there are none, or if `port` is nonzero and not
 * among them.
 */
char *ephemeral_ports_format_leased_ranges(struct datapath *dp, uint32_t node, uint16_t port);
/*
 * ephemeral_ports_reserve_for_peer() reserves leased ports for EPHEMERAL_PORTS_GIVEN_MS because another node is about to
 * claim them; after that, the claims keep them reserved. Returns 0 or -errno. ephemeral_ports_unreserve_for_peer() cancels
 * the reservation.
 */
#define EPHEMERAL_PORTS_GIVEN_MS 10000
int ephemeral_ports_reserve_for_peer(struct datapath *dp, uint16_t first, uint16_t last);
void ephemeral_ports_unreserve_for_peer(struct datapath *dp, uint16_t first, uint16_t last);
/* Returns the node that leased the port, or 0. */
uint32_t ephemeral_ports_find_lease_holder(const struct datapath *dp, uint16_t port);

#endif
