/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Fault injection for tests of the rollback. It is active while root's directory FAULT_DIR exists. Each point that a
 * process passes is then appended to the file "trace" in that directory, and a file with the name of a point makes
 * that point fail once. A process waits at a point while a file with that name and the suffix ".wait" exists.
 */
#ifndef SSI_FAULT_POINT_H
#define SSI_FAULT_POINT_H

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define FAULT_DIR "/run/netssi/faults"

/* Records a point that cannot fail. Returns true if fault injection is active. */
static inline bool fault_trace(const char *name)
{
	const int fd = open(FAULT_DIR "/trace", O_WRONLY | O_APPEND | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
	char path[128];

	if (fd < 0)
		return false;
	dprintf(fd, "%s\n", name);
	close(fd);
	snprintf(path, sizeof(path), FAULT_DIR "/%s.wait", name);
	while (access(path, F_OK) == 0)
		usleep(10000);
	return true;
}

/* Returns 0, or -EIO with a message in `error`. */
static inline int fault_point(const char *name, char *error, size_t size)
{
	char path[128];

	snprintf(path, sizeof(path), FAULT_DIR "/%s", name);
	if (!fault_trace(name) || unlink(path) < 0)
		return 0;
	snprintf(error, size, "%s has made the step '%s' fail", FAULT_DIR, name);
	return -EIO;
}

#endif
