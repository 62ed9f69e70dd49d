/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The backup director. All clients of a VIP stall while its director is down, so the backup does not wait
 * for the lease to expire. It polls the director and takes over when the replies stop. A false alarm loses
 * no packets, unless the two nodes are cut off from each other. A third node therefore repeats unanswered
 * polls. Event loop thread only.
 */
#ifndef SSI_DIRECTOR_BACKUP_H
#define SSI_DIRECTOR_BACKUP_H

#include <stdint.h>

struct datapath;
struct director_backup;
struct vip;

struct director_backup *director_backup_new(struct datapath *dp);
void director_backup_free(struct director_backup *d);
/*
 * Makes this node the backup of the node `director` (0 for none) for the VIP with this index.
 * director_schedule_selection() is called when the director starts or stops replying.
 */
void director_backup_set_monitored_director(struct director_backup *d, int index, uint32_t director);
/* Returns true if this node polls the VIP's director, and all directors that it polls reply. */
bool director_backup_reaches_directors(const struct director_backup *d, const struct vip *v);
/* Returns true if this node should ask the cluster for the director role. */
bool director_backup_should_direct(const struct director_backup *d, const struct vip *v);
/*
 * Returns true if this node should announce the VIP even before the cluster has agreed, which may take a
 * leader election. That is the case when the heartbeat of a load-balanced port has lost the director. The
 * heartbeat is faster and can tell when this node is the one that is cut off.
 */
bool director_backup_should_announce_vip_early(const struct director_backup *d, const struct vip *v);

#endif
