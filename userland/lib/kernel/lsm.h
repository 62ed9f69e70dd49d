/* SPDX-License-Identifier: GPL-2.0 */
/* Queries the kernel's security modules. */
#ifndef SSI_LSM_H
#define SSI_LSM_H

#include <stddef.h>
#include <sys/types.h>

#define LSM_LIST	  "/sys/kernel/security/lsm"
#define APPARMOR_PROFILES "/sys/kernel/security/apparmor/profiles"

/* LSM programs load and attach even if this is false, but they never run. */
bool lsm_runs_bpf(void);

/* Returns true and sets `name` if AppArmor confines the process. */
bool apparmor_profile_of(pid_t pid, char *name, size_t size);
bool apparmor_has_profile(const char *name);

#endif
