/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the fd numbers of a process and finds those that it shares with another process. Forked workers share
 * most of their files, and one kcmp() costs a tenth of an entry of /proc/PID/fd, for which the kernel creates
 * an inode.
 */
#ifndef SSI_OPEN_FDS_H
#define SSI_OPEN_FDS_H

#include <linux/kcmp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/system/dirs.h"

/* `shared` is true if the other process has the same open file under the same number. */
typedef void open_fds_fn(void *arg, int fd, bool shared);

static inline bool open_fds_same(pid_t a, pid_t b, int fd)
{
	return syscall(SYS_kcmp, a, b, KCMP_FILE, fd, fd) == 0;
}

/* Since Linux 6.2, the size of the directory is the number of its entries. */
static inline long open_fds_count(pid_t pid)
{
	char path[64];
	struct stat st;
	long n = 0;

	snprintf(path, sizeof(path), "/proc/%d/fd", pid);
	if (stat(path, &st) == 0 && st.st_size)
		return (long)st.st_size;
	proc_each_fd(e, pid)
		n++;
	return n;
}

/*
 * Tries every number in the process's table. Returns false, having called
 * nothing, if reading the directory is cheaper.
 */
static inline bool open_fds_probe(pid_t pid, pid_t other, open_fds_fn *fn, void *arg)
{
	long count = open_fds_count(pid), table = count < 32 ? 0 : (long)procfs_status(pid, "FDSize", 0, 0);

	if (!table || table > 4 * count || syscall(SYS_kcmp, other, pid, KCMP_FILES, 0, 0) < 0)
		return false;
	for (int fd = 0, found = 0; fd < table && found < count; fd++) {
		bool shared = open_fds_same(other, pid, fd);

		if (!shared && !open_fds_same(pid, pid, fd))
			continue;
		fn(arg, fd, shared);
		if (++found == count)
			count = open_fds_count(pid); /* the process may have opened more */
	}
	return true;
}

/* Calls fn for each fd of `pid`, in ascending order. `other` may be 0. */
static inline void open_fds_each(pid_t pid, pid_t other, open_fds_fn *fn, void *arg)
{
	if (other && open_fds_probe(pid, other, fn, arg))
		return;
	proc_each_fd(e, pid)
		fn(arg, e.number, other && open_fds_same(other, pid, e.number));
}

#endif
