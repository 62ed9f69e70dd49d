// SPDX-License-Identifier: GPL-2.0
/* Switches the effective UID, GID and supplementary groups. */
#include "userland/streams/unix/identity.h"

#include <errno.h>
#include <grp.h>
#include <stdlib.h>
#include <unistd.h>

int identity_take(uid_t uid, gid_t gid, const gid_t *groups, size_t n)
{
	return setgroups(n, groups) < 0 || setegid(gid) < 0 || seteuid(uid) < 0 ? -errno : 0;
}

/* The supplementary groups inherited from netd are not needed, so they are not restored. */
void identity_restore(void)
{
	if (seteuid(0) < 0 || setegid(0) < 0 || setgroups(0, NULL) < 0)
		abort(); /* ssi-streams cannot work without root */
}
