/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps each exit that a supervisor has reported until the log has it. The cluster may declare this node dead before
 * that. The application then takes its name back as if it still ran, and the release of the name records the exit.
 */
#ifndef SSI_EXITS_H
#define SSI_EXITS_H

#include <jansson.h>
#include <stdint.h>

struct netd;

/* Takes over the exits that an earlier netd has noted since the boot. */
void exits_load(void);
/* `event` is the supervisor's event `exited`. */
void exits_note(struct netd *n, const char *name, json_t *event);
/* Returns the event of the run whose name has this epoch, or NULL. */
json_t *exits_find(struct netd *n, const char *name, uint64_t epoch);
void exits_forget(const char *name, uint64_t epoch);
/* Returns true if the run that began at `since_ms` has exited. */
bool exits_include(const char *name, uint64_t since_ms);
/* Call when the tables have become current. Also corrects the history of a run that the cluster has given up as lost. */
void exits_reconcile(struct netd *n);

#endif
