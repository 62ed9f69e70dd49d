// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/observe.h"

#include <fnmatch.h>
#include <limits.h>
#include <sys/stat.h>

#include "ckpt/proc/files.h"
#include "userland/lib/appfiles/not_data.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/run/system/cgroup.h"

#define DELIMITERS " \t\r\n\"'=,;:()"

void unit_collect_paths(json_t *set, const char *text)
{
	for (size_t len; *(text += strspn(text, DELIMITERS)); text += len) {
		len = strcspn(text, DELIMITERS);
		if (*text == '/')
			json_object_setn_new(set, text, len, json_true());
	}
}

const char *unit_containing_dir(json_t *set, const char *path)
{
	const char *dir;
	json_t *unused;

	json_object_foreach(set, dir, unused)
	{
		if (sandbox_path_is_within(path, dir))
			return dir;
	}
	return nullptr;
}

static bool may_hold_data(const char *path)
{
	static char *const others[] = {NOT_DATA_DIRS, nullptr};

	return path[1] && !files_path_is_provided_on_every_node(path) && !files_path_is_under_var_log(path) &&
	       !files_path_is_in_data_dirs(others, path);
}

/* The link of an fd has the permissions with which the file was opened. */
static bool is_written(const struct ckpt_used_file *f)
{
	char link[64];
	struct stat st;

	snprintf(link, sizeof(link), "/proc/%d/fd/%d", f->pid, f->fd);
	return S_ISREG(f->st.st_mode) && lstat(link, &st) == 0 && st.st_mode & S_IWUSR &&
	       fnmatch(NOT_DATA_NAMES, f->name, FNM_EXTMATCH);
}

/* A server that confines itself with chroot() has that directory as its working directory too. */
static bool is_root_directory(const struct ckpt_used_file *f)
{
	char link[64];
	struct stat root;

	snprintf(link, sizeof(link), "/proc/%d/root", f->pid);
	return stat(link, &root) == 0 && root.st_ino == f->st.st_ino && root.st_dev == f->st.st_dev;
}

static void note_file(void *seen, const struct ckpt_used_file *f)
{
	if (!f->st.st_nlink || !may_hold_data(f->name))
		return;
	if (f->fd < 0 && S_ISDIR(f->st.st_mode) && !is_root_directory(f))
		json_object_set_new(json_object_get(seen, "cwd"), f->name, json_true());
	else if (f->fd >= 0 && is_written(f))
		json_object_setn_new(json_object_get(seen, "written"), f->name,
				     (size_t)(strrchr(f->name, '/') - f->name) ?: 1, json_true());
}

json_t *unit_observe_processes(const char *cgroup)
{
	_fclose_ FILE *list = nullptr;
	char path[PATH_MAX];
	json_t *seen = nullptr;
	pid_t pids[2] = {0};

	snprintf(path, sizeof(path), "%s/%s/cgroup.procs", cgroup_mount() ?: "", cgroup);
	list = *cgroup ? fopen(path, "re") : nullptr;
	while (list && fscanf(list, "%d", pids) == 1) {
		_procfs_ struct procfs words = procfs_open(*pids ?: -1, "cmdline");

		seen = seen ?: json_pack("{s{} s{} s{} s{}}", "written", "cwd", "named", "users");
		snprintf(path, sizeof(path), "%u", (uid_t)procfs_status(*pids ?: -1, "Uid", 1, 0));
		json_object_set(json_object_get(seen, "users"), path, json_true());
		files_for_each_used_by_pids(pids, note_file, seen);
		while (words.file && getdelim(&words.line, &words.size, '\0', words.file) > 0)
			unit_collect_paths(json_object_get(seen, "named"), words.line);
	}
	return seen;
}
