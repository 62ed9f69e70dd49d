/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Fences this node's processes. Each lease becomes a deadline for ssi-fence, which freezes all applications
 * when the deadline passes, and thaws them when a later lease advances it. The applications of an incarnation
 * that has ended are thawed only if the next one has taken their names back (suspension.h).
 */
#ifndef SSI_FENCE_H
#define SSI_FENCE_H

#include <jansson.h>
#include <stdint.h>

struct netd;

/* Call before the control socket is created. Returns -EADDRINUSE if another netd is running. */
int fence_subsystem_start(struct netd *n);
/* Call once it is known whether this node belongs to a cluster. */
void fence_apply_membership_at_startup(struct netd *n);
void fence_subsystem_stop(void);

/* The lease now expires at `expiry_ns` (CLOCK_MONOTONIC), or was given up if that is 0. */
void fence_set_deadline_from_lease(struct netd *n, uint64_t expiry_ns);
/*
 * Terminates all local applications after this node has lost its log or has left. Other nodes may have
 * replaced them, so they do not run again, even if this node gets a new lease at once.
 */
void fence_terminate_all_local_apps(struct netd *n);
/* Like the above, but the applications that were running are not killed before fence_end_suspension(). */
void fence_suspend_local_apps(struct netd *n);
bool fence_has_suspended_apps(void);
/* Exempts the suspended applications whose names this node owns again, and terminates the others. */
void fence_spare_resumed_apps(struct netd *n);
void fence_end_suspension(struct netd *n);
/* True if the application belongs to an ended incarnation, and its processes may still exist. */
bool fence_app_is_being_terminated(const char *name);
/* This node is no longer a member, so ssi-fence can exit. */
void fence_clear_deadline(void);
bool fence_guard_is_running(void);

struct fence_term {
	int64_t deadline_ns; /* CLOCK_MONOTONIC; 0 if the applications need no lease, or if the lease was given up */
	uint64_t incarnation;
};
/* After a restart of netd, this is the term that the previous netd has set. */
struct fence_term fence_current_term(void);

/* Adds to the problem list of `status`. */
void fence_append_status_problems(struct netd *n, json_t *list);

#endif
