/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_CGROUP_ROOT_H
#define SSI_CGROUP_ROOT_H

/* Returns the cgroup v2 mount point, or NULL. The string is valid until the next call in this thread. */
const char *cgroup_root(void);

#endif
