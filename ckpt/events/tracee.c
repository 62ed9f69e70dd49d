// SPDX-License-Identifier: GPL-2.0
/* Saves what the tracer learns about a thread. See tracee.h. */
#include "ckpt/events/tracee.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/pidfd.h>

#include "ckpt/events/preload.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

bool tracee_write(pid_t tid, uint64_t at, const void *data, size_t size)
{
	for (size_t i = 0; i < size; i += sizeof(long)) {
		long word = 0;

		memcpy(&word, (const char *)data + i, MIN(size - i, sizeof(word)));
		if (trace(PTRACE_POKEDATA, tid, at + i, word) < 0)
			return false;
	}
	return true;
}

int tracee_duplicate_fd(pid_t tid, int fd)
{
	_close_ int process = pidfd_open((pid_t)procfs_status(tid, "Tgid", 0, tid), 0);

	return process < 0 ? -1 : pidfd_getfd(process, fd, 0);
}

void tracee_append_image_record_if_dumping(const char *file, const void *record, size_t size)
{
	const char *dir = getenv(EVENTS_SAVE_ENV);
	char path[PATH_MAX];
	int fd;

	if (!dir)
		return;
	snprintf(path, sizeof(path), "%s/%s", dir, file);
	fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC | O_NOFOLLOW, 0600);
	/* If the directory is full, CRIU fails as well. */
	if (fd < 0 || write(fd, record, size) < 0)
		perror(path);
	if (fd >= 0)
		close(fd);
}
