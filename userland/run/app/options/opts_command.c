// SPDX-License-Identifier: GPL-2.0
/* Searches for the command before the start, so that ssi-run can exit like a shell with 126 or 127. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/run/app/options/opts.h"

static int executable(const char *path)
{
	struct stat st;

	if (stat(path, &st) < 0)
		return errno == EACCES ? 126 : 127;
	return S_ISREG(st.st_mode) && access(path, X_OK) == 0 ? 0 : 126;
}

int opts_find_command(const char *cmd)
{
	const char *path = getenv("PATH") ?: "/usr/local/bin:/usr/bin:/bin";
	int best = 127;

	if (strchr(cmd, '/'))
		return executable(cmd);
	while (*cmd) {
		size_t len = strcspn(path, ":");
		char file[PATH_MAX];
		int r;

		snprintf(file, sizeof(file), "%.*s%s%s", (int)len, path, len ? "/" : "", cmd);
		r = executable(file);
		if (r == 0)
			return 0;
		if (r < best)
			best = r;
		path += len;
		if (*path++ == '\0')
			break;
	}
	return best;
}
