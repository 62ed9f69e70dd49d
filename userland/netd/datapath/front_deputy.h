/* SPDX-License-Identifier: GPL-2.0 */
/*
 * All clients of an address wait while its front is gone, so its deputy does not wait for the lease: it calls the front
 * again and again, and takes over when that falls silent. To be wrong costs no packet. One thread: the loop.
 */
#ifndef SSI_FRONT_DEPUTY_H
#define SSI_FRONT_DEPUTY_H

#include <stdbool.h>
#include <stdint.h>

struct datapath;
struct front_deputy;
struct vip;

/* NULL: no memory. */
struct front_deputy *front_deputy_new(struct datapath *dp);
void front_deputy_free(struct front_deputy *d);
/* This node is the deputy of `front` for the address of this index; 0: of nobody. front_look_soon() tells of silence. */
void front_deputy_watch(struct front_deputy *d, int index, uint32_t front);
/* Is this node to ask the cluster for the address? */
bool front_deputy_takes(const struct front_deputy *d, const struct vip *v);
/*
 * ... and to tell its neighbours before the cluster has agreed, which may take an election? That is when the pulse of a port that
 * several nodes serve misses the front: it is quicker, and knows when this node is the one that is cut off.
 */
bool front_deputy_speaks(const struct front_deputy *d, const struct vip *v);

#endif
