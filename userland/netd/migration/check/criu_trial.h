/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lets this node's CRIU dump and restore a small server (lib/proto/supervisor/fastpath_probe.h). The trial runs in the
 * background when netd has started, when the executable has changed, and on request until it has passed.
 *
 * The test clusters count, stop and kill CRIU's processes. They omit the trials in the background by setting the
 * environment variable NETD_FASTPATH_TEST to "on-demand".
 */
#ifndef SSI_MIGRATION_CRIU_TRIAL_H
#define SSI_MIGRATION_CRIU_TRIAL_H

#define CRIU_HOOKLESS_REASON "CRIU does not run netssi's hooks"
#define CRIU_HOOKLESS_REMEDY \
	"run `netctl check` on that node; a script around CRIU must keep LD_PRELOAD and CRIU_LIBS_DIR"

struct netd;

void criu_trial_watch(struct netd *n);
/* Calls `done` with the result, at once if the present executable has passed already. */
void criu_trial_request(struct netd *n, void (*done)(void *arg, bool has_passed), void *arg);
/* Returns true if the latest trial has shown that nothing can be restored. */
bool criu_trial_lacks_hooks(void);
/* Schedules another trial, because the cause of a failure may have gone without a change of the executable. */
void criu_trial_repeat(void);

#endif
