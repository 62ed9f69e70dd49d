// SPDX-License-Identifier: GPL-2.0
/*
 * Switches the effective UID, GID and supplementary groups of the calling thread. The C library's wrappers
 * would switch all threads, and wait for those that sleep on a pipe (pipe_job.h).
 */
#include "userland/streams/unix/io/identity.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define UNCHANGED (-1L)

int identity_take(uid_t uid, gid_t gid, const gid_t *groups, size_t n)
{
	if (syscall(SYS_setgroups, n, groups) < 0 || syscall(SYS_setresgid, UNCHANGED, gid, UNCHANGED) < 0 ||
	    syscall(SYS_setresuid, UNCHANGED, uid, UNCHANGED) < 0)
		return -errno;
	return 0;
}

/* The supplementary groups inherited from netd are not needed, so they are not restored. */
void identity_restore(void)
{
	if (syscall(SYS_setresuid, UNCHANGED, 0, UNCHANGED) < 0 || identity_take(0, 0, nullptr, 0) < 0)
		abort(); /* ssi-streams cannot work without root */
}
