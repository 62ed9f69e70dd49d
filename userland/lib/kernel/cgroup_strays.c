// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/kernel/cgroup_strays.h"

#include <limits.h>
#include <sys/stat.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/system/dirs.h"

#define ROUNDS_MAX 8 /* a stray can fork while it is moved */

static bool has_other_pid_namespace(pid_t pid, ino_t own)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", pid);
	return stat(path, &st) == 0 && st.st_ino != own;
}

/* Returns true if the process is below `slice`, and copies the path of its cgroup. */
static bool is_in_slice(pid_t pid, const char *slice, char cgroup[PATH_MAX])
{
	_procfs_ struct procfs groups = procfs_open(pid, "cgroup");
	const size_t len = strlen(slice);

	while (procfs_next_line(&groups))
		if (sscanf(groups.line, "0::/%4095[^\n]", cgroup) == 1)
			return !strncmp(cgroup, slice, len) && cgroup[len] == '/';
	return false;
}

static bool return_if_stray(pid_t pid, ino_t own, const char *root, const char *slice)
{
	char cgroup[PATH_MAX];

	for (pid_t at = pid; has_other_pid_namespace(at, own); at = procfs_stat(at).parent)
		if (is_in_slice(at, slice, cgroup))
			return at != pid && value_write(pid, "%s/%s/cgroup.procs", root, cgroup) == 0;
	return false;
}

unsigned int cgroup_return_strays(const char *root, const char *slice)
{
	unsigned int count = 0;
	struct stat own;

	for (int round = 0; round < ROUNDS_MAX && stat("/proc/self/ns/pid", &own) == 0; round++) {
		const unsigned int before = count;

		proc_each_process(e)
			count += return_if_stray(e.number, own.st_ino, root, slice);
		if (count == before)
			break;
	}
	return count;
}
