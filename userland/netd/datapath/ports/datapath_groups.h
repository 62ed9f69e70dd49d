/* SPDX-License-Identifier: GPL-2.0 */
/* This node's view of load-balanced ports (tables/records/port_ring.h). `k` may be any key of such a port. */
#ifndef SSI_DATAPATH_GROUPS_H
#define SSI_DATAPATH_GROUPS_H

#include "userland/netd/tables/records/objects.h"

struct datapath;

/*
 * Returns true if the BPF tables match the rings. Tables left by a previous netd do not until they are
 * taken over.
 */
bool datapath_lb_groups_are_synced_to_bpf(const struct datapath *dp);
/*
 * Returns the claim on the port, or this application's claim if the port is load-balanced. NULL if there is
 * none.
 */
const struct kddm_object *datapath_find_port_claim(const struct datapath *dp, const struct port_claim_key *k,
						   const char *app);
/*
 * Returns the claim of a backend of the port that is on `node` or migrating there, or NULL. Ignores the
 * backend `but` (0 for none).
 */
const struct kddm_object *datapath_lb_find_backend_on_node(const struct datapath *dp,
							   const struct port_claim_key *k, uint32_t node,
							   uint32_t but);
/*
 * These calls bracket the write in which this node gives up buckets without connections (port_ring_clear_drained_buckets()).
 * The first returns false, and the second must not be called, if the node has acted as a backup backend
 * within the last `ms`.
 */
bool datapath_lb_bucket_release_try_begin(struct datapath *dp, uint64_t ms);
void datapath_lb_bucket_release_end(struct datapath *dp);

#endif
