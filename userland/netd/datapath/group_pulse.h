/* SPDX-License-Identifier: GPL-2.0 */
/* Nodes that serve a port together hear each other, see group_pulse.c. Private to the data path. */
#ifndef SSI_GROUP_PULSE_H
#define SSI_GROUP_PULSE_H

#include <stdbool.h>
#include <stdint.h>

struct datapath;

/* 0 or -errno. */
int group_pulse_start(struct datapath *dp);
void group_pulse_stop(struct datapath *dp);
/* The groups of dp->groups.pulsed, or the nodes in their tables, may be others now. */
void group_pulse_follow(struct datapath *dp);
/* Was this node heard, and is not any more? */
bool group_pulse_silent(const struct datapath *dp, uint32_t node);
/* Was any silent within the last `ms`? */
bool group_pulse_missed(const struct datapath *dp, uint64_t ms);

#endif
