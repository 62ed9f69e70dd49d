// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/cgroup_root.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "userland/lib/util/cleanup.h"

static void close_file(FILE **f)
{
	if (*f)
		fclose(*f);
}

const char *cgroup_root(void)
{
	static _Thread_local char root[PATH_MAX];
	_cleanup_(close_file) FILE *f = fopen("/proc/self/mountinfo", "re");
	char line[8192], top[PATH_MAX];

	root[0] = '\0';
	/* id parent dev root MOUNTPOINT options [optional...] - TYPE source ... */
	while (f && !root[0] && fgets(line, sizeof(line), f)) {
		char *type = strstr(line, " - ");

		/*
		 * Like ssi-run, accept only a mount of the hierarchy's root. The application scopes cannot
		 * be found under a subtree mount.
		 */
		if (type && !strncmp(type, " - cgroup2 ", 11) &&
		    (sscanf(line, "%*s %*s %*s %4095s %4095s", top, root) != 2 || strcmp(top, "/") != 0))
			root[0] = '\0';
	}
	return root[0] ? root : NULL;
}
