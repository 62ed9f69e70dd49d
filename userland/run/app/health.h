/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Health checks (--health) for the application while it runs on this node. An unhealthy application is
 * killed with all its processes and reported as failed, so that its service manager restarts it or a
 * standby takes over its name. An application started with --detach is restarted by ssi-run itself.
 */
#ifndef SSI_RUN_HEALTH_H
#define SSI_RUN_HEALTH_H

#include <jansson.h>
#include <stdbool.h>
#include <sys/types.h>

/*
 * Starts the periodic checks. They are skipped while the application is frozen or not running on this node.
 */
void health_begin(void);
/*
 * Called for each request from netd. Suspends the checks if `op` may be part of a migration or checkpoint,
 * which a probe's connection would disturb.
 */
void health_request(const char *op);
/* Notes that the application is being terminated on purpose and must not be restarted. */
void health_end_wanted(void);
/* Called when a child of PID 1 exits. Returns true if the child was a health probe. */
bool health_child_ended(pid_t pid, int status);
/* Returns the wait status to report for the application, which is a failure if it was killed as unhealthy. */
int health_ended_as(int status);
/* Returns the "health" object for the hello and for events, or NULL without --health. */
json_t *health_json(void);

#endif
