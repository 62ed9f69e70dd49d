/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The node that owns all ports of a VIP becomes its director, so that no packet is forwarded. Only that node times
 * the handover (director_follow_pace.h). It marks its entry with TIE_OWNER, which exempts the VIP from every node's
 * balancing, also while a restarting server has no port. The former director keeps forwarding for the neighbours
 * that have not learned the new MAC. Event loop thread only.
 */
#ifndef SSI_DIRECTOR_FOLLOW_H
#define SSI_DIRECTOR_FOLLOW_H

#include "director_entries.h"
#include "director_plan.h"

/* Returns 0 or -errno. director_schedule_selection() is called when the results below may have changed. */
int director_follow_start(struct datapath *dp);
void director_follow_stop(struct datapath *dp);
/* Returns true if the VIP's director has its role as the owner of the ports. */
bool director_follow_is_tied(const struct datapath *dp, const struct vip *v);
/* Returns true if this node, which is not the director, should ask for the role as the owner. */
bool director_follow_should_direct(struct datapath *dp, const struct vip *v,
				   const struct director_seat *seat);
/* Returns the tie for this node's entry as the director. */
enum director_tie director_follow_own_tie(struct datapath *dp, const struct vip *v);

#endif
