// SPDX-License-Identifier: GPL-2.0
#include "installed.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/array.h"

#define LIBEXEC "../libexec/netssi/"

static char path[PATH_MAX + 64];

/* Sets `path` even if there is no such program. `dir` is relative to the running program. */
static bool find(const char *dir, const char *name)
{
	char self[PATH_MAX];
	ssize_t n = readlink("/proc/self/exe", self, sizeof(self) - 1);

	self[n > 0 ? n : 0] = '\0';
	*(strrchr(self, '/') ?: self) = '\0';
	snprintf(path, sizeof(path), "%s/%s%s", self, dir, name);
	if (access(path, X_OK) < 0)
		return false;
	if (realpath(path, self))
		strcpy(path, self);
	return true;
}

const char *installed_helper(const char *name)
{
	if (!find("", name) && !find(LIBEXEC "upgraded/", name)) /* see scripts/install */
		find(LIBEXEC, name);
	return path;
}

const char *installed_tool(const char *name)
{
	return find(LIBEXEC, name) ? path : name;
}

const char *install_command(void)
{
	static const struct {
		const char *program, *command;
	} managers[] = {{"/usr/bin/apt", "apt install"},
			{"/usr/bin/dnf", "dnf install"},
			{"/usr/bin/zypper", "zypper install"},
			{"/usr/bin/pacman", "pacman -S"}};

	for (size_t i = 0; i < ARRAY_SIZE(managers); i++)
		if (access(managers[i].program, X_OK) == 0)
			return managers[i].command;
	return "PACKAGE-MANAGER install";
}
