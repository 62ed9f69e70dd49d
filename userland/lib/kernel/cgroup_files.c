// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/cgroup_files.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"

static int open_file(const char *dir, const char *file, int flags)
{
	char path[PATH_MAX + NAME_MAX + 2];

	snprintf(path, sizeof(path), "%s/%s", dir, file);
	return open(path, flags | O_CLOEXEC);
}

int cgroup_write(const char *dir, const char *file, const char *text)
{
	_close_ int fd = open_file(dir, file, O_WRONLY);

	return fd < 0 || write(fd, text, strlen(text)) < 0 ? -errno : 0;
}

bool cgroup_shows(const char *dir, const char *file, const char *text)
{
	_close_ int fd = open_file(dir, file, O_RDONLY);
	char content[128] = "";

	return fd >= 0 && read(fd, content, sizeof(content) - 1) > 0 && strstr(content, text);
}
