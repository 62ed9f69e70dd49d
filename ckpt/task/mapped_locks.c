// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the flock() and OFD locks that only a mapping keeps. A mapping keeps its open file, and so that
 * file's lock, after close(), but CRIU finds locks only through fds. Java locks its hsperfdata file in this way.
 */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/task/state.h"
#include "ckpt/task/tasks.h"
#include "userland/lib/kernel/procfs.h"

struct lock_search {
	const struct stat *file;
	bool flock_only;
	bool found;
};

static bool is_same_file(const struct stat *a, const struct stat *b)
{
	return a->st_ino == b->st_ino && a->st_dev == b->st_dev;
}

static void find_locked_fd(void *arg, const struct ckpt_process_fd *f)
{
	struct lock_search *search = arg;
	_procfs_ struct procfs info = {0};
	char name[32];

	if (search->found || !is_same_file(&f->st, search->file))
		return;
	snprintf(name, sizeof(name), "fdinfo/%d", f->fd);
	info = procfs_open(f->pid, name);
	while (!search->found && procfs_next_line(&info))
		search->found = strstr(info.line, " FLOCK ") ||
				(!search->flock_only && strstr(info.line, " OFDLCK "));
}

static bool has_locked_fd(const pid_t *pids, pid_t likely, struct lock_search search)
{
	fds_for_each((const pid_t[]){likely, 0}, find_locked_fd, &search);
	if (!search.found)
		fds_for_each(pids, find_locked_fd, &search);
	return search.found;
}

/* Returns the host PID of the range's process if the range has a file lock, and otherwise 0. */
static pid_t locked_link(const struct task_snapshot *all, const struct task_range *range, char link[96])
{
	const struct task_thread *t =
		range->flags & RANGE_FILE_LOCK ? task_snapshot_find_thread(all, range->pid) : nullptr;

	if (t)
		snprintf(link, 96, "/proc/%d/map_files/%llx-%llx", t->outer_pid, range->start, range->end);
	return t ? t->outer_pid : 0;
}

/* Each restored mapping would get its own open file, and only the first of those could take the lock. */
static bool is_mapped_twice(const struct task_snapshot *all, const struct task_range *range,
			    const struct stat *file)
{
	char link[96];
	struct stat st;

	for (const struct task_range *other = all->range; other < all->range + all->ranges; other++)
		if (other != range && locked_link(all, other, link) && stat(link, &st) == 0 &&
		    is_same_file(&st, file))
			return true;
	return false;
}

void task_snapshot_classify_mmap_file_locks(struct task_snapshot *all, const pid_t *pids)
{
	bool by_fd = false;
	struct stat last = {0};

	for (struct task_range *range = all->range; range < all->range + all->ranges; range++) {
		char link[96];
		pid_t pid = locked_link(all, range, link);
		struct stat st;

		if (!pid)
			continue;
		if (stat(link, &st) < 0) { /* ENOENT means that it has just been unmapped */
			range->flags &= ~(__u32)(RANGE_FLOCK | (errno == ENOENT ? RANGE_FILE_LOCK : 0));
			continue;
		}
		if (!is_same_file(&st, &last) || range->flags & RANGE_FLOCK)
			by_fd = has_locked_fd(pids, pid,
					      (struct lock_search){&st, range->flags & RANGE_FLOCK});
		last = st;
		if (by_fd)
			range->flags &= ~(__u32)(RANGE_FILE_LOCK | RANGE_FLOCK);
		else if (range->flags & RANGE_FLOCK && (!st.st_nlink || is_mapped_twice(all, range, &st)))
			range->flags &= ~(__u32)RANGE_FLOCK;
	}
}

void task_snapshot_check_mmap_file_locks(struct migration_check *c, const struct task_snapshot *all)
{
	char link[96], path[256], last[sizeof(path)] = "";

	for (const struct task_range *range = all->range; range < all->range + all->ranges; range++) {
		pid_t pid = range->flags & RANGE_FLOCK ? 0 : locked_link(all, range, link);

		memset(path, 0, sizeof(path));
		if (!pid || readlink(link, path, sizeof(path) - 1) <= 0 || strcmp(path, last) == 0)
			continue;
		memcpy(last, path, sizeof(last));
		migration_check_add(c, KIND_LOCK, pid, -1, path,
				    "a lock that only a mapping of this file keeps cannot be migrated",
				    "make the program keep the file open while it holds the lock");
	}
}
