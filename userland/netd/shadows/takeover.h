/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Resumes an application from its shadow after the death of its node. The log entries have the note "takeover". The last
 * one removes the record, and its note also has "lost_ms" or "failure".
 */
#ifndef SSI_SHADOW_TAKEOVER_H
#define SSI_SHADOW_TAKEOVER_H

#include "userland/netd/netd.h"
#include "userland/netd/tables/records/shadow_table.h"

/* For the node of the usable shadow. */
void takeover_begin(struct netd *n, const char *app);
/*
 * Continues the takeovers that an earlier netd has begun. Call this before the tables are reconciled with the node, which
 * would discard their processes, ports and data.
 */
void takeover_continue_all(struct netd *n);
/* The leader calls this periodically for each orphan, and so removes those that no node takes over. */
void takeover_watch(struct netd *n, const char *app);
/* Informs a foreground supervisor on this node. `old` is a record that has just been removed. */
void takeover_tell_caller(struct netd *n, const struct kddm_object *old);

#endif
