/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_APP_CGROUP_H
#define SSI_APP_CGROUP_H

#include <limits.h>

#include "userland/netd/netd.h"

/* Get the path of the cgroup of application `name` on this node. The cgroup need not exist. Thread-safe. */
void app_cgroup_path(const char *name, char out[PATH_MAX]);

/*
 * Remove the cgroup of application `name` as soon as it is empty. Called when the supervisor has exited,
 * possibly without cleaning up.
 */
void app_cgroup_remove_when_empty(struct netd *n, const char *name);

/* Returns its anonymous memory in RAM and swap. Without the memory controller, shared pages count repeatedly. */
uint64_t app_cgroup_anonymous_bytes(const char *name);

/* Kill all processes of the application without involving its supervisor. */
void app_cgroup_kill(const char *name);
bool app_cgroup_contains_pid(const char *name, pid_t pid);
/* True if any application has a process on this node. */
bool app_cgroup_any_is_populated(void);
/* Freeze the scope of every application. `netctl freeze` uses a child cgroup and is not affected. */
void app_cgroup_freeze_all(void);
void app_cgroup_thaw(const char *name);
bool app_cgroup_is_frozen(const char *name); /* by app_cgroup_freeze_all() */
/* Kill the processes in all scopes that app_cgroup_freeze_all() has frozen. */
void app_cgroup_kill_all_frozen(void);

#endif
