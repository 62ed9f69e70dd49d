// SPDX-License-Identifier: GPL-2.0
/*
 * Checks for resource limits, of the processes and of CRIU itself, that the dump would hit after the
 * freeze.
 */
#include <dirent.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#include "ckpt/check/check.h"
#include "userland/lib/kernel/open_fds.h"

#define CRIU_FDS   2	/* fds that CRIU opens inside a process */
#define CRIU_PIPES 1024 /* most pipes, and most FIFOs, whose data CRIU can save */

static unsigned long count_fds_below(pid_t pid, unsigned long limit)
{
	unsigned long n = 0, total = (unsigned long)open_fds_count(pid);
	struct dirent *e;
	char path[64];
	DIR *d;

	/* The total is much cheaper to get, and it is enough for a process that is far from its limit. */
	if (total && total + CRIU_FDS <= limit)
		return total;
	snprintf(path, sizeof(path), "/proc/%d/fd", pid);
	d = opendir(path);
	while (d && (e = readdir(d)))
		if (*e->d_name != '.' && strtoul(e->d_name, NULL, 10) < limit)
			n++;
	if (d)
		closedir(d);
	return n;
}

void check_limits(struct check *c, pid_t pid)
{
	struct rlimit files;

	if (prlimit(pid, RLIMIT_NOFILE, NULL, &files) < 0) {
		if (errno == EPERM)
			check_refuse(c, pid, -1, "",
				     "cannot read the resource limits of another user's process without "
				     "CAP_SYS_RESOURCE",
				     "run netd with CAP_SYS_RESOURCE (containers often drop it), or run the "
				     "program as root");
	} else if (files.rlim_cur != RLIM_INFINITY &&
		   count_fds_below(pid, files.rlim_cur) + CRIU_FDS > files.rlim_cur) {
		check_refuse(c, pid, -1, "",
			     "this process has reached its open file limit, and CRIU needs to open two more "
			     "files in it",
			     "try again after it has closed a file or exited, or raise its open file limit");
	}
}

void check_many_pipes(struct check *c)
{
	size_t n[2] = {0};
	char reason[96];

	for (size_t i = 0; i < c->n_pipe_ends; i++)
		n[c->pipe_ends[i].named] += c->pipe_ends[i].readers;
	for (int named = 0; named < 2; named++) {
		if (n[named] <= CRIU_PIPES)
			continue;
		snprintf(reason, sizeof(reason),
			 "the application reads from %zu %spipes, but CRIU supports at most %d", n[named],
			 named ? "named " : "", CRIU_PIPES);
		check_refuse(c, *c->pids, -1, "", reason,
			     "make the program use UNIX sockets, or wait until fewer pipes are open");
	}
}
