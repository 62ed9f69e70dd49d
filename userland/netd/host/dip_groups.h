/* SPDX-License-Identifier: GPL-2.0 */
/* Writing the table of groups, see dip_tables.h: ports that several nodes serve. */
#ifndef SSI_DIP_GROUPS_H
#define SSI_DIP_GROUPS_H

#include "dip_tables.h"

#ifdef __cplusplus
extern "C" {
#endif

/* What is different is written, each word as a whole. Before the first slot says so, see dip_slot_group(). */
void dip_group_set(struct dip_mem *m, unsigned int group, const struct dip_group *want);
/* See dip_group.doubt_at; dip_group_set() leaves it as it is. */
void dip_group_doubt(struct dip_mem *m, unsigned int group, uint64_t jiffies);
/*
 * The port is this group's, in which this node has the place `place`; -1: none. `node`: one of those that serve it.
 * flags: DIP_SLOT_CLIENT, DIP_SLOT_HELD.
 */
void dip_slot_group(struct dip_mem *m, unsigned int vip, bool udp, uint16_t port, unsigned int group,
		    int place, uint16_t node, uint8_t flags);

#ifdef __cplusplus
}
#endif
#endif /* SSI_DIP_GROUPS_H */
