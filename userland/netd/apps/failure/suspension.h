/* SPDX-License-Identifier: GPL-2.0 */
/* Resumes or releases the applications in the table `suspended` (tables/records/suspended_table.h). */
#ifndef SSI_SUSPENSION_H
#define SSI_SUSPENSION_H

#include <jansson.h>
#include <stdbool.h>

#include "userland/netd/tables/records/suspended_table.h"

struct netd;

int suspension_start(struct netd *n);
void suspension_stop(void);
/* This node was declared dead. Its applications stay frozen until suspension_settle() has decided about them. */
void suspension_begin(struct netd *n);
/* Returns true from when the tables show this node as dead until suspension_settle() has returned true. */
bool suspension_is_undecided(struct netd *n);
/* Call repeatedly while the tables are current and the node is not live yet. Returns true when all is decided. */
bool suspension_settle(struct netd *n);
/* Gives up a suspended application. `done` may be NULL. Returns false, without calling it, if there is none. */
bool suspension_release(struct netd *n, const char *name, kddm_done_fn *done, void *arg);
/* Adds to the problem list of `status`. */
void suspension_append_problems(struct netd *n, json_t *list);

#endif
