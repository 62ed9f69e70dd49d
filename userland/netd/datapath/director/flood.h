/* SPDX-License-Identifier: GPL-2.0 */
/*
 * For VIPs in mode `auto`, tests whether the switch floods frames for the shared MAC to all nodes. Private
 * to the data path. Event loop thread only.
 */
#ifndef SSI_FLOOD_H
#define SSI_FLOOD_H

struct datapath;
struct vip;

/* Returns 0 or -errno. */
int flood_start(struct datapath *dp);
void flood_stop(struct datapath *dp);
/*
 * Call when VIPs or nodes may have changed. Must run before this node publishes its interface, because from
 * then on it is asked for probe counts.
 */
void flood_update(struct datapath *dp);
/* Returns true if the first test result is still pending. */
bool flood_undecided(const struct datapath *dp, const struct vip *v);
/* Returns true if the VIP uses the shared MAC, by configuration or as the result of the test. */
bool flood_is_in_use(const struct datapath *dp, const struct vip *v);

#endif
