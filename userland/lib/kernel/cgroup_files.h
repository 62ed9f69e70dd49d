/* SPDX-License-Identifier: GPL-2.0 */
/* Access to the interface files of a cgroup. `dir` is the cgroup's absolute path. */
#ifndef SSI_CGROUP_FILES_H
#define SSI_CGROUP_FILES_H

/* Returns 0 or -errno. */
int cgroup_write(const char *dir, const char *file, const char *text);
/* Returns true if the first 127 bytes of the file contain `text`, such as "frozen 1" in cgroup.events. */
bool cgroup_shows(const char *dir, const char *file, const char *text);

#endif
