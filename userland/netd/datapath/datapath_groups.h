/* SPDX-License-Identifier: GPL-2.0 */
/* Ports that several nodes serve (sets/port_ring.h), as this node has them. `k` is any key of such a port. */
#ifndef SSI_DATAPATH_GROUPS_H
#define SSI_DATAPATH_GROUPS_H

#include "userland/netd/sets/objects.h"

struct datapath;

/* Do the tables say what the rings say? Those that an earlier netd left do not, until they are taken over. */
bool datapath_groups_current(const struct datapath *dp);
/* The claim of the port; where several serve it, that of this application. NULL: there is none. */
const struct kddm_object *datapath_claim_of(const struct datapath *dp, const struct port_key *k,
					    const char *app);
/* The claim of a server of the port that is on this node or moves to it, other than `but` (a member, or 0). Or NULL. */
const struct kddm_object *datapath_group_member_on(const struct datapath *dp, const struct port_key *k,
						   uint32_t node, uint32_t but);
/*
 * Around a write by which this node says where it has no connections (ring_forget()). False, and no end is due: it has
 * stood in for another within the last `ms`.
 */
bool datapath_group_forget_begin(struct datapath *dp, uint64_t ms);
void datapath_group_forget_end(struct datapath *dp);

#endif
