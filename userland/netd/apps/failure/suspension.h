/* SPDX-License-Identifier: GPL-2.0 */
/* Resumes or releases the applications in the table `suspended` (tables/records/suspended_table.h). */
#ifndef SSI_SUSPENSION_H
#define SSI_SUSPENSION_H

#include <jansson.h>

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
/*
 * Keeps the suspension of `name` although the batch takes its name for the run `since_ms` or, if that is 0, assigns its
 * instance. Call it before these writes are added. It does nothing without a suspension.
 */
void suspension_announce_successor(struct netd *n, struct kddm_batch *b, const char *name, uint64_t since_ms);
/*
 * The last step before a program executes under a name that this node has claimed. `status` is 0 if no suspended
 * application can take the name back any more, -ESRCH if the name is lost, or another -errno. `done` may be called before
 * this function returns, and is not called if netd shuts down.
 */
void suspension_end_for_successor(struct netd *n, const char *name, void (*done)(void *arg, int status),
				  void *arg);
#define SUSPENSION_RESUMED "the suspended original has continued, or this node has lost the name"
/* Gives up a suspended application. `done` may be NULL. Returns false, without calling it, if there is none. */
bool suspension_release(struct netd *n, const char *name, kddm_done_fn *done, void *arg);
/* Adds to the problem list of `status`. */
void suspension_append_problems(struct netd *n, json_t *list);

#endif
