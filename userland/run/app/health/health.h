/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Health checks (--health) for the application while it runs on this node. An unhealthy application is
 * killed with all its processes and reported as failed, so that its service manager restarts it.
 * An application started with --detach is restarted by ssi-run itself.
 * With --health-action withhold, a failure is only reported, and netd then gives a backend no new clients.
 */
#ifndef SSI_RUN_HEALTH_H
#define SSI_RUN_HEALTH_H

#include <jansson.h>
#include <sys/types.h>

/*
 * Starts the periodic checks. They are skipped while the application is frozen or not running on this node.
 */
void health_begin(void);
/* Suspends the checks for a step of a migration or checkpoint, which a probe's connection would disturb. */
void health_pause(void);
/* The same for a step that may be repeated indefinitely. Once a result is overdue, the call has no effect. */
void health_pause_briefly(void);
/* Returns true if a check that began in the last `ms` has passed. Otherwise runs the next check now, unless checks fail. */
bool health_has_passed_within(int64_t ms);
enum check_trial { CHECK_UNTRIED, CHECK_PENDING, CHECK_PASSED, CHECK_FAILED };
/*
 * Runs a new check, in the form of health_to_json(), once and without an effect on the application. Call again while the
 * result is CHECK_PENDING. Sets *why for CHECK_FAILED.
 */
enum check_trial health_try(json_t *check, const char **why);
/* Replaces or removes the check of the running application. */
void health_replace(json_t *check, bool has_passed);
/* Returns true if the application is being terminated as unhealthy. */
bool health_has_ended(void);
/* Notes that the application is being terminated on purpose and must not be restarted. */
void health_end_wanted(void);
/* Returns the reason why the present state of the program may not be worth resuming, or NULL. */
const char *health_doubt(void);
/* Called when a child of PID 1 exits. Returns true if the child was a health probe. */
bool health_child_ended(pid_t pid, int status);
/*
 * Call when the application has exited. Requests the restart, if one is due, and returns the wait status to
 * report, which is a failure if the application was killed as unhealthy.
 */
int health_app_exited(int status);
/*
 * Transfer the state of the checks with the images. health_import() also starts the checks; `state` is
 * borrowed, and NULL if a checkpoint lacks it. A restored checkpoint starts without earlier
 * failures.
 */
json_t *health_export(void);
void health_import(json_t *state, bool from_checkpoint);
/* Returns the "health" object for the hello and for events, or NULL without --health. */
json_t *health_json(void);

#endif
