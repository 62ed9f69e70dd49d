/* SPDX-License-Identifier: GPL-2.0 */
/* Limits on the memory, CPU time and tasks of a cgroup. A `dir` is the cgroup's absolute path. */
#ifndef SSI_RUN_CGROUP_LIMITS_H
#define SSI_RUN_CGROUP_LIMITS_H

#include <stdint.h>

#define LIMIT_NONE UINT64_MAX

enum limit {
	LIMIT_MEMORY_MAX, /* in bytes, like the next two */
	LIMIT_MEMORY_HIGH,
	LIMIT_SWAP_MAX,
	LIMIT_CPU_MAX, /* in microseconds per second */
	LIMIT_CPU_WEIGHT,
	LIMIT_TASKS_MAX,
	LIMITS
};

extern const struct limit_names {
	const char *option;		/* of ssi-run */
	const char *setting, *property; /* of systemd, in unit files and on D-Bus */
	const char *controller, *file;
} limit_names[LIMITS];

/* Returns true if the hierarchy that is mounted at `root` can enforce the limit. */
bool limit_is_supported(const char *root, enum limit limit);
/* Without systemd, makes the controller of a limit available to the children of `dir`. */
void limit_enable(const char *dir, enum limit limit);
/* Returns 0, or -errno: -ENOENT if the cgroup lacks the controller. */
int limit_write(const char *dir, enum limit limit, uint64_t value);
/* Returns the lowest limit of the cgroup and its ancestors, or its own weight. */
uint64_t limit_in_effect(const char *dir, enum limit limit);

#endif
