/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Manages an application's cgroup, ssi.slice/ssi-NAME.scope. If systemd is running, it creates the scope.
 * Otherwise the scope is a plain directory in the cgroup2 hierarchy, also on hybrid systems.
 */
#ifndef SSI_RUN_CGROUP_H
#define SSI_RUN_CGROUP_H

#include <jansson.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "userland/run/system/cgroup_limits.h"

#define CGROUP_SLICE "ssi.slice"

struct cgroup_terms {
	uint64_t limits[LIMITS];
	json_t *filters;       /* SETTING_FILTERS, or NULL */
	int stop_ms;	       /* time that the application may need to stop; -1 for no limit */
	bool supervisor_stops; /* at shutdown, systemd leaves the stop signal to the supervisor */
};

/* Moves `pid` into the scope of `name`. Returns 0, or -errno after printing an error. */
int cgroup_scope(const char *name, pid_t pid, const struct cgroup_terms *terms, char *path, size_t size,
		 uint64_t *id);
/* Changes a limit of a scope, and gives it the controller if possible. Returns like limit_write(). */
int cgroup_set_limit(const char *path, enum limit limit, uint64_t value);
/* Replaces DeviceAllow= of a scope. Returns 0 or -errno. */
int cgroup_set_devices(const char *path, json_t *allowed);
/* Gets the cgroup of the process, relative to the mount point. Returns 0 or -errno. */
int cgroup_of(pid_t pid, char *path, size_t size);
/* Removes an empty scope. */
void cgroup_remove(const char *path);
/*
 * Returns true if the whole scope is frozen, as it is while the node has no lease. PID 1 of the application's
 * namespace then answers no request.
 */
bool cgroup_is_fenced(const char *path);
/*
 * Moves this process out of the caller's service or session, so that the application outlives it. `stop_ms` is as
 * in struct cgroup_terms.
 */
int cgroup_leave(const char *name, int stop_ms);
/* Changes `stop_ms` for the application and for this process. Returns a negative errno on failure. */
int cgroup_set_stop_timeout(const char *name, int stop_ms);
/*
 * Returns the cgroup2 mount point, such as "/sys/fs/cgroup", and mounts it if necessary. Returns NULL if
 * cgroup2 is unavailable.
 */
const char *cgroup_mount(void);

#endif
