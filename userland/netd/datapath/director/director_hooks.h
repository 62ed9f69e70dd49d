/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takeover hooks: operator-supplied programs that a node runs when it becomes the director of a VIP; see
 * netd(8). They update networks that ignore gratuitous ARP. Event loop thread only.
 */
#ifndef SSI_DIRECTOR_HOOKS_H
#define SSI_DIRECTOR_HOOKS_H

#include "director_entries.h"

struct director_hooks;

bool director_hooks_exist(void);
struct director_hooks *director_hooks_new(struct datapath *dp);
void director_hooks_free(struct director_hooks *h);
/*
 * Call while this node is the director according to `e`. Runs the hooks unless they have already succeeded,
 * and returns their progress. director_schedule_selection() is called when that may have changed.
 */
enum director_step director_hooks_run_or_poll(struct director_hooks *h, const struct vip *v,
					      const struct director_entry *e);
/* Returns true if the hooks have failed so often, or for so long, that another node should try. */
bool director_hooks_keep_failing(const struct director_hooks *h, int index);
/*
 * Call when this node is not the director of the VIP with this index. Terminates running hooks, which might
 * otherwise pull the VIP back.
 */
void director_hooks_terminate(struct director_hooks *h, int index);

#endif
