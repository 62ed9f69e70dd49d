/* SPDX-License-Identifier: GPL-2.0 */
/* A job that waits or is attached needs its ssi-run, and therefore the node on which it was submitted. */
#ifndef SSI_TOOLS_SUBMITTED_JOBS_H
#define SSI_TOOLS_SUBMITTED_JOBS_H

#include "userland/tools/netctl.h"

/*
 * Appends an entry in the format of a drain's "stayed" for each kind of loss that a stop of the node would cause, unless
 * that kind is accepted. Returns an exit status.
 */
int submitted_jobs_find(struct netctl *c, const char *node, json_t *stayed);
/* Prints those entries as errors, and fails if there is one. */
int submitted_jobs_check(struct netctl *c, const char *node);

#endif
