/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Manages an application's cgroup, ssi.slice/ssi-NAME.scope. If systemd is running, it creates the scope.
 * Otherwise the scope is a plain directory in the cgroup2 hierarchy, also on hybrid systems.
 */
#ifndef SSI_RUN_CGROUP_H
#define SSI_RUN_CGROUP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#define CGROUP_SLICE "ssi.slice"

/* Moves `pid` into the scope of `name`. Returns 0, or -errno after printing an error. */
int cgroup_scope(const char *name, pid_t pid, char *path, size_t size, uint64_t *id);
/* Removes an empty scope. */
void cgroup_remove(const char *path);
/*
 * Returns true if the whole scope is frozen, as it is while the node has no lease. PID 1 of the application's
 * namespace then answers no request.
 */
bool cgroup_is_fenced(const char *path);
/* Moves this process out of the caller's service or session, so that the application outlives it. */
int cgroup_leave(const char *name);
/*
 * Returns the cgroup2 mount point, such as "/sys/fs/cgroup", and mounts it if necessary. Returns NULL if
 * cgroup2 is unavailable.
 */
const char *cgroup_mount(void);

#endif
