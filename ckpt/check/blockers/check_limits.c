// SPDX-License-Identifier: GPL-2.0
/*
 * Checks for resource limits, of the processes and of CRIU itself, that the dump would hit after the
 * freeze.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "ckpt/check/check.h"
#include "ckpt/criu/criu.h"
#include "userland/lib/kernel/open_fds.h"
#include "userland/lib/util/system/dirs.h"

#define CRIU_FDS	2    /* fds that CRIU opens inside a process */
#define CRIU_PIPES	1024 /* most pipes, and most FIFOs, whose data CRIU can save */
#define CRIU_GROUPS	900
#define CRIU_LINE_BYTES 4000

static unsigned long count_fds_below(pid_t pid, unsigned long limit)
{
	unsigned long n = 0, total = (unsigned long)open_fds_count(pid);

	/* The total is much cheaper to get, and it is enough for a process that is far from its limit. */
	if (total + CRIU_FDS <= limit)
		return total;
	proc_each_fd(e, pid)
		if ((unsigned long)e.number < limit)
			n++;
	return n;
}

static void check_open_files(struct migration_check *c, pid_t pid)
{
	struct rlimit files;

	if (procfs_limit(pid, RLIMIT_NOFILE, &files) && files.rlim_cur != RLIM_INFINITY &&
	    count_fds_below(pid, files.rlim_cur) + CRIU_FDS > files.rlim_cur) {
		migration_check_add(
			c, KIND_FD_LIMIT, pid, -1, "",
			"this process has reached its open file limit, and CRIU needs to open two more "
			"files in it",
			"try again after it has closed a file or exited, or raise its open file limit");
	}
}

static void check_address_space(struct migration_check *c, pid_t pid)
{
	struct rlimit space;
	int64_t needed_kib;

	if (!procfs_limit(pid, RLIMIT_AS, &space) || space.rlim_cur == RLIM_INFINITY)
		return;
	needed_kib = procfs_status(pid, "VmSize", 0, 0) +
		     criu_parasite_size_kib(procfs_status(pid, "Threads", 0, 0));
	if ((rlim_t)needed_kib > space.rlim_cur / 1024)
		migration_check_add(
			c, KIND_RESOURCE_LIMIT, pid, -1, "",
			"this process has reached its address space limit, and CRIU needs to map its "
			"code into it",
			"raise the limit with `prlimit --pid PID --as=BYTES`");
}

/* CRIU reads the groups into one page, and their line of the status file into another. */
static void check_groups(struct migration_check *c, pid_t pid)
{
	_procfs_ struct procfs status = procfs_open(pid, "status");
	size_t groups = 0;

	while (procfs_next_line(&status)) {
		if (strncmp(status.line, "Groups:", 7) != 0)
			continue;
		for (const char *at = status.line; *at; at++)
			groups += *at == ' ';
		if (groups > CRIU_GROUPS || strlen(status.line) > CRIU_LINE_BYTES)
			migration_check_add(c, KIND_CRIU_LIMIT, pid, -1, "",
					    "this process has more supplementary groups than CRIU can save",
					    "run the program as a user with at most 350 groups");
		return;
	}
}

void check_process_resource_limits(struct migration_check *c, pid_t pid)
{
	check_open_files(c, pid);
	check_address_space(c, pid);
	check_groups(c, pid);
}

void check_criu_pipe_count_limit(struct migration_check *c)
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
		migration_check_add(c, KIND_CRIU_LIMIT, *c->pids, -1, "", reason,
				    "make the program use UNIX sockets, or wait until fewer pipes are open");
	}
}
