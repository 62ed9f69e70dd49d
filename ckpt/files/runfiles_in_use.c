// SPDX-License-Identifier: GPL-2.0
/*
 * A runtime file is migrated only if no process outside the application uses it. Otherwise that process
 * would be left with an open or mapped file that has been unlinked.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/proc/fds.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/grow.h"
#include "userland/lib/util/json/json_fields.h"

/* Returns 0 if the process has exited. */
static ino_t pid_namespace(pid_t pid)
{
	char path[64];
	struct stat st;

	snprintf(path, sizeof(path), "/proc/%d/ns/pid", pid);
	return stat(path, &st) < 0 ? 0 : st.st_ino;
}

/*
 * Returns a 0-terminated list of the processes outside the application. The caller frees it. The namespace
 * decides, because the application may have started processes since `pids` was listed.
 */
static pid_t *list_other_pids(const pid_t *pids)
{
	ino_t own = pids && *pids ? pid_namespace(*pids) : 0;
	pid_t *all = nullptr;
	size_t n = 0, size = 0;

	proc_each_process(e)
		if (pid_namespace(e.number) != own) {
			all = grow(all, &size, n * sizeof(*all), sizeof(*all));
			all[n++] = e.number;
		}
	all = grow(all, &size, n * sizeof(*all), sizeof(*all));
	all[n] = 0;
	return all;
}

/* Read-only users do not block migration: they can keep reading the old copy. */
static void check_outside_user(void *arg, const struct ckpt_used_file *f)
{
	json_t *file = runtime_file_strip_tmp_dir_prefix(f->name) ? json_object_get(arg, f->name) : nullptr;
	const struct ckpt_process_fd fd = {.pid = f->pid, .fd = f->fd};

	if (!json_object_get(file, "made") || (ino_t)field_int(file, "inode") != f->st.st_ino ||
	    (f->fd >= 0 && fds_access_mode(&fd) == O_RDONLY))
		return;
	json_object_del(file, "made");
	json_object_set_new(
		file, "remedy",
		json_sprintf(
			"process %d outside the application also uses this file: start both programs under "
			"one ssi-run",
			(int)f->pid));
}

void runtime_files_exclude_used_by_others(json_t *files, const pid_t *pids)
{
	_free_ pid_t *others = nullptr;
	const char *path;
	json_t *file;
	bool any = false;

	json_object_foreach(files, path, file) any |= *path == '/' && json_object_get(file, "made");
	if (!any)
		return;
	others = list_other_pids(pids);
	files_for_each_used_by_pids(others, check_outside_user, files);
}
