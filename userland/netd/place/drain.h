/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The `drain` and `resume` commands. Draining a node (member_drain.h) migrates its applications away one at
 * a time.
 */
#ifndef SSI_DRAIN_H
#define SSI_DRAIN_H

#include <stdbool.h>

struct netd;

int drain_start(struct netd *n);
/* Returns true while this node executes a `drain` command, for whichever node. */
bool drain_in_progress(void);

#endif
