// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/upgrade.h"

#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"

/* Returns 0 if the file is not locked, and -1 if the owner is unknown. */
static pid_t lock_owner(const char *path)
{
	_close_ int fd = open(path, O_RDONLY | O_CLOEXEC);
	struct flock lock = {.l_type = F_WRLCK};

	return fcntl(fd, F_GETLK, &lock) < 0 || lock.l_type == F_UNLCK ? 0 : lock.l_pid ?: -1;
}

static ssize_t read_proc(pid_t pid, const char *file, char *text, size_t size)
{
	_close_ int fd = -1;
	ssize_t n;

	snprintf(text, size, "/proc/%d/%s", pid, file);
	fd = open(text, O_RDONLY | O_CLOEXEC);
	n = read(fd, text, size - 1);
	text[n > 0 ? n : 0] = '\0';
	return n;
}

static bool descends_from(pid_t pid, pid_t ancestor)
{
	char text[512];

	while (pid > 1 && pid != ancestor) {
		read_proc(pid, "status", text, sizeof(text));
		if (sscanf(strstr(text, "\nPPid:") ?: "", " PPid: %d", &pid) != 1)
			return false;
	}
	return pid == ancestor;
}

/* systemd does not record who has requested a job, but systemctl waits for the result. */
static bool is_changing_unit(pid_t pid, const char *unit)
{
	char args[4096];
	const ssize_t n = read_proc(pid, "cmdline", args, sizeof(args));
	bool has_unit = false, has_verb = false;

	for (const char *arg = args; arg < args + n; arg += strlen(arg) + 1) {
		const size_t len = strlen(arg);

		if (!strncmp(arg, unit, len) && (!unit[len] || !strcmp(unit + len, ".service")))
			has_unit = true;
		else
			has_verb |= !strcmp(arg, "stop") || !strcmp(arg, "start") || !strcmp(arg, "--now") ||
				    strstr(arg, "restart") || strstr(arg, "reload");
	}
	return has_unit && has_verb && !strcmp(basename(args), "systemctl");
}

/* Only root's processes count, because any user can choose a command line. */
bool unit_is_upgrading(const char *unit)
{
	const pid_t owner = lock_owner("/var/lib/dpkg/lock") ?: lock_owner("/var/lib/rpm/.rpm.lock");
	_cleanup_(globfree) glob_t found = {0};
	struct stat st;

	if (owner > 0)
		glob("/proc/[1-9]*", GLOB_NOSORT, NULL, &found);
	for (size_t i = 0; i < found.gl_pathc; i++) {
		const pid_t pid = atoi(basename(found.gl_pathv[i]));

		if (is_changing_unit(pid, unit) && !descends_from(pid, owner) &&
		    stat(found.gl_pathv[i], &st) == 0 && !st.st_uid)
			return false;
	}
	return owner;
}
