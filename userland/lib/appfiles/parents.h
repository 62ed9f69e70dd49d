/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A file can be private only because of the directories above it. These functions keep such a file private where it
 * arrives. They may block on a network file system.
 *
 * A description is part of the checkpoint format:
 *
 *   "path"     A path that ends in a slash stands for all files in that directory.
 *   "file"     The ACCESS of the file itself, which arrives with it. Absent for such a path.
 *   "parents"  The ACCESS of each directory that the path names, from the top.
 *   "barriers" The ACCESS of each directory in the resolved path that some user cannot search.
 *
 * ACCESS is {"path", "mode", "uid", "gid", "acls"?, "group"?}; see acls.h. A barrier has the name of its group.
 */
#ifndef SSI_PARENTS_H
#define SSI_PARENTS_H

#include <jansson.h>
#include <limits.h>

#define PARENTS_TEXT_MAX (2 * PATH_MAX)

/* Returns NULL if the absolute path does not exist. */
json_t *parents_describe(const char *path);
/* Returns the topmost barrier that keeps out a user whom the file itself admits, or NULL. */
json_t *parents_needed_barrier(json_t *description);

/*
 * Returns true, with a reason and a remedy, if this node would admit a user whom the described parents keep out. Missing
 * directories count as described. So do those that the restore of `app` replaces, unless `app` is NULL.
 */
bool parents_admit_more(json_t *description, const char *app, char reason[PARENTS_TEXT_MAX],
			char remedy[PARENTS_TEXT_MAX]);
/* Creates the missing directories as described. Returns 0 or -errno. */
int parents_create(json_t *description);

#endif
