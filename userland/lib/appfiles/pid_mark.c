// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/pid_mark.h"

#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

#define SECOND 1000000000LL /* ns */

bool pid_mark_is(const char *text)
{
	return !text[strspn(text, "0123456789 \n")];
}

int pid_mark_read(int fd, char text[PID_MARK_MAX])
{
	ssize_t n = pread(fd, text, PID_MARK_MAX, 0);

	text[n > 0 && n < PID_MARK_MAX ? n : 0] = '\0';
	return n >= 0 && n < PID_MARK_MAX && strlen(text) == (size_t)n && pid_mark_is(text) ? 0 : -1;
}

/* Takes a write lease. The lease-break signal is set to SIGURG, which is ignored by default. */
bool pid_mark_unused(int fd)
{
	return fcntl(fd, F_SETSIG, SIGURG) == 0 && fcntl(fd, F_SETLEASE, F_WRLCK) == 0;
}

/* Returns the start time in clock ticks since boot, or 0 if the process has exited. */
static unsigned long long start_of(pid_t pid)
{
	return procfs_stat(pid).start_ticks;
}

int64_t pid_started_ns(pid_t pid)
{
	unsigned long long ticks = start_of(pid);
	struct timespec now, up;
	char path[64], exe[1];

	snprintf(path, sizeof(path), "/proc/%d/exe", pid);
	if (!ticks || readlink(path, exe, sizeof(exe)) < 0)
		return -1;
	clock_gettime(CLOCK_REALTIME, &now);
	clock_gettime(CLOCK_BOOTTIME, &up);
	return (now.tv_sec - up.tv_sec) * SECOND + now.tv_nsec - up.tv_nsec +
	       (int64_t)(ticks * (SECOND / (unsigned long long)sysconf(_SC_CLK_TCK)));
}

/* A process that started after the file was written has only reused the PID. */
bool pid_mark_left(int fd)
{
	char text[PID_MARK_MAX];
	int64_t started;
	struct stat st;

	if (pid_mark_read(fd, text) < 0 || fstat(fd, &st) < 0)
		return false;
	started = *text ? pid_started_ns((pid_t)strtol(text, nullptr, 10)) : -1;
	return (started < 0 || started > st.st_mtim.tv_sec * SECOND + st.st_mtim.tv_nsec) &&
	       pid_mark_unused(fd);
}
