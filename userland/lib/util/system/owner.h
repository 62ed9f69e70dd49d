/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_OWNER_H
#define SSI_OWNER_H

#include <sys/stat.h>
#include <sys/types.h>

/*
 * Special `gid` value: the process that has the file open is its owner, so group read access is irrelevant.
 */
#define OWNER_ITSELF ((gid_t) - 1)

/*
 * Decides whether a restored process may be given the file described by `st`, in place of the file owned by
 * `uid` and `gid` that it had open on the source node. The check is needed because the process never passed
 * a permission check on this node. IDs are compared numerically. A world-readable file owned by root or
 * `uid` is always acceptable for reading.
 */
static inline bool owner_fits(const struct stat *st, uid_t uid, gid_t gid, bool writes)
{
	unsigned int group = st->st_mode >> 3 & (gid == OWNER_ITSELF ? 2 : 7), all = st->st_mode & 7;

	if (st->st_uid == uid && (st->st_gid == gid || !(group & ~all)))
		return true;
	return (st->st_uid == uid || st->st_uid == 0) && !writes && all & 4;
}

#endif
