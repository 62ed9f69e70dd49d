/* SPDX-License-Identifier: GPL-2.0 */
/* Writes the group table, which describes load-balanced ports. The rules of dip_tables.h apply. */
#ifndef SSI_DIP_GROUPS_H
#define SSI_DIP_GROUPS_H

#include "dip_tables.h"

#ifdef __cplusplus
extern "C" {
#endif

/*
 * Writes the words that differ, each atomically. Call before a slot refers to the group; see
 * dip_port_slot_set_lb_group().
 */
void dip_lb_group_set_backends(struct dip_table_pointers *m, unsigned int group,
			       const struct dip_group *want);
/* Sets dip_group.doubt_at, which dip_lb_group_set_backends() leaves unchanged. */
void dip_lb_group_set_heartbeat_deadline(struct dip_table_pointers *m, unsigned int group, uint64_t jiffies);
/*
 * Points the port's slot at the group. `place` is this node's backend index in it, or -1. `node` is any
 * node that serves the port. `flags` may contain DIP_SLOT_CLIENT and DIP_SLOT_HELD.
 */
void dip_port_slot_set_lb_group(struct dip_table_pointers *m, unsigned int vip, bool udp, uint16_t port,
				unsigned int group, int place, uint16_t node, uint8_t flags);

#ifdef __cplusplus
}
#endif
#endif /* SSI_DIP_GROUPS_H */
