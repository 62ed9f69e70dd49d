/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The operator's programs that a node runs when it becomes the front of an address, see netd(8): where neighbours do not
 * listen to ARP, they tell the network. One thread: the loop.
 */
#ifndef SSI_FRONT_HOOKS_H
#define SSI_FRONT_HOOKS_H

#include "front_entries.h"

struct front_hooks;

/* NULL: no memory. */
struct front_hooks *front_hooks_new(struct datapath *dp);
void front_hooks_free(struct front_hooks *h);
/*
 * This node is the front by entry `e`. Runs the hooks unless they have succeeded, and says how far they are; front_look_soon()
 * tells when that may be otherwise.
 */
enum front_step front_hooks_step(struct front_hooks *h, const struct vip *v, const struct front_entry *e);
/* This node is not the front of the address of this index: hooks that still run are ended, or they might fetch it back. */
void front_hooks_end(struct front_hooks *h, int index);

#endif
