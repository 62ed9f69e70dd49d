/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A stray is a process of an application that has been moved to a cgroup outside the applications' slice, for example
 * by pam_systemd after `su`. It cannot leave its PID namespace, so it always has an ancestor in the right cgroup.
 */
#ifndef SSI_CGROUP_STRAYS_H
#define SSI_CGROUP_STRAYS_H

/* Moves all strays back. `root` is the cgroup2 mount, and `slice` a directory in it. Returns their number. */
unsigned int cgroup_return_strays(const char *root, const char *slice);

#endif
