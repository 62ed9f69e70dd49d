/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The `drain` and `resume` commands. Draining a node (member_drain.h) migrates its applications away one at
 * a time.
 */
#ifndef SSI_DRAIN_H
#define SSI_DRAIN_H

struct netd;

int drain_start(struct netd *n);

#endif
