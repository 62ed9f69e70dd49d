/* SPDX-License-Identifier: GPL-2.0 */
/* Addresses in mode `auto`: do all nodes hear their shared MAC? Private to the data path. One thread: the loop. */
#ifndef SSI_FLOOD_H
#define SSI_FLOOD_H

#include <stdbool.h>

struct datapath;
struct vip;

/* 0 or -errno. */
int flood_start(struct datapath *dp);
void flood_stop(struct datapath *dp);
/* Addresses or nodes may be others now. Before this node tells of its interface: from then on it is asked what it heard. */
void flood_look(struct datapath *dp);
/* Is the first answer still to come? */
bool flood_undecided(const struct datapath *dp, const struct vip *v);

#endif
