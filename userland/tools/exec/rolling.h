/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Rolling maintenance. One node at a time is drained, runs the command, optionally reboots and is resumed.
 * The next node starts when the cluster is healthy and the applications have returned.
 *
 * The cluster stores each node's step (netd/exec/exec.h), so the same command on any node continues an
 * unfinished operation. The local node comes last. Its drain lasts only until its next boot, because no
 * process is left to resume it.
 */
#ifndef SSI_EXEC_ROLLING_H
#define SSI_EXEC_ROLLING_H

#include "userland/tools/exec/session.h"
#include "userland/tools/netctl.h"

struct rolling_options {
	bool reboot, from_start, ignore_warnings, no_return;
	int64_t wait_s; /* limit for a reboot, and for the cluster to become healthy */
};

/* Runs the session's targets one at a time and prints the results. Returns an exit status. */
int rolling_run(struct netctl *c, const struct session *s, const struct rolling_options *options);
/* Prints the dry run of each target's drain. Returns an exit status. */
int rolling_dry_run(struct netctl *c, const struct session *s);

#endif
