// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/pid_mark.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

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

/*
 * A running process counts as the file's writer even if it seems to have started later, because the clock may have been
 * set since. A kernel thread has no executable.
 */
bool pid_mark_left(int fd)
{
	char text[PID_MARK_MAX], path[64];

	if (pid_mark_read(fd, text) < 0)
		return false;
	snprintf(path, sizeof(path), "/proc/%d/exe", atoi(text));
	return readlink(path, text, 1) < 0 && pid_mark_unused(fd);
}
