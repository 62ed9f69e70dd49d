/* SPDX-License-Identifier: GPL-2.0 */
/* Heartbeats between the nodes of a load-balanced port; see group_heartbeat.c. Private to the data path. */
#ifndef SSI_GROUP_HEARTBEAT_H
#define SSI_GROUP_HEARTBEAT_H

#include <stdint.h>

struct datapath;

/* Returns 0 or -errno. */
int group_heartbeat_start(struct datapath *dp);
void group_heartbeat_stop(struct datapath *dp);
/* Call when the groups in dp->groups.pulsed or their nodes may have changed. */
void group_heartbeat_follow(struct datapath *dp);
/* Returns true if the node has sent heartbeats and then stopped. */
bool group_heartbeat_silent(const struct datapath *dp, uint32_t node);
/* Returns true if any partner was unreachable within the last `ms`. */
bool group_heartbeat_missed(const struct datapath *dp, uint64_t ms);

#endif
