/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Manages an application's cgroup, ssi.slice/ssi-NAME.scope. If systemd is running, it creates the scope.
 * Otherwise the scope is a plain directory in the cgroup2 hierarchy, also on hybrid systems.
 */
#ifndef SSI_RUN_CGROUP_H
#define SSI_RUN_CGROUP_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

/* Moves `pid` into the scope of `name`. Returns 0, or -errno after printing an error. */
int cgroup_scope(const char *name, pid_t pid, char *path, size_t size, uint64_t *id);
/* Removes an empty scope. */
void cgroup_remove(const char *path);
/* Moves this process out of the caller's service or session, so that the application outlives it. */
int cgroup_leave(const char *name);
/*
 * Returns the cgroup2 mount point, such as "/sys/fs/cgroup", and mounts it if necessary. Returns NULL if
 * cgroup2 is unavailable.
 */
const char *cgroup_mount(void);

#endif
