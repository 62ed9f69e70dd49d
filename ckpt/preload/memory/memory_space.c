// SPDX-License-Identifier: GPL-2.0
/*
 * Preloaded into CRIU, to preserve the preallocated space of memfds and deleted files (ckpt/datadir/preallocated.h).
 * Such a file has no path, so its name in the list is "PID fd NUMBER" or "PID at ADDRESS".
 */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <search.h>
#include <sys/stat.h>

#include "ckpt/datadir/preallocated.h"
#include "ckpt/preload/memory/memory.h"
#include "userland/lib/kernel/nested_pids.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/system/dirs.h"

#define LIST	"deleted.space"
#define DELETED " (deleted)"

/* ---- dump ---- */

/* Anonymous and System V shared memory have no descriptor for fallocate(). */
static bool may_have_space(const char *path)
{
	const size_t len = strlen(path);

	return len > strlen(DELETED) && strcmp(path + len - strlen(DELETED), DELETED) == 0 &&
	       !strstr(path, "/dev/zero" DELETED) && strncmp(path, "/SYSV", 5) != 0;
}

struct identity {
	uint64_t device, inode;
};

static int by_identity(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct identity));
}

static bool is_first_visit(const struct stat *st)
{
	static void *visited;
	const struct identity file = {st->st_dev, st->st_ino};

	return !tfind(&file, &visited, by_identity) &&
	       must(tsearch(memcpy(must(malloc(sizeof(file))), &file, sizeof(file)), &visited, by_identity));
}

static int save_file(int images, int dir, const char *link, const char *name)
{
	_close_ int file = -1;
	struct stat st;

	if (fstatat(dir, link, &st, 0) < 0 || !S_ISREG(st.st_mode) || st.st_nlink || !is_first_visit(&st))
		return 0;
	file = openat(dir, link, O_RDONLY | O_NONBLOCK | O_NOATIME | O_CLOEXEC);
	return file < 0 ? 0 : fallocated_ranges_save(images, LIST, file, name);
}

/* This listing omits the connections of the fast path, as CRIU's own does (hide.c). */
static int save_open_files(int images, int process, pid_t inner)
{
	_cleanup_(close_dir) DIR *fds = dir_open_at(process, "fd");
	char path[PATH_MAX], name[64];
	int err = 0;

	for (const struct dirent64 *e; fds && !err && (e = readdir64(fds));) {
		const ssize_t len = readlinkat(dirfd(fds), e->d_name, path, sizeof(path) - 1);

		path[len > 0 ? len : 0] = '\0';
		snprintf(name, sizeof(name), "%d fd %d", inner, atoi(e->d_name));
		err = may_have_space(path) ? save_file(images, dirfd(fds), e->d_name, name) : 0;
	}
	return err;
}

int memory_file_preallocation_save(int images, int process, pid_t pid)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	int err = save_open_files(images, process, nested_pid_inner(pid));
	struct procfs_map map;
	char link[64], name[64];

	while (!err && procfs_next_map(&maps, &map)) {
		if (map.perms[3] != 's' || !may_have_space(map.path))
			continue;
		snprintf(link, sizeof(link), "map_files/%" PRIx64 "-%" PRIx64, map.start, map.end);
		snprintf(name, sizeof(name), "%d at %" PRIu64, nested_pid_inner(pid), map.start);
		err = save_file(images, process, link, name);
	}
	return err;
}

/* ---- restore ---- */

/* The list has the mappings of a process in ascending order, so its maps are read once. */
struct mapping_reader {
	pid_t pid;
	struct procfs maps;
	struct procfs_map map;
};

static bool seek_mapping(struct mapping_reader *r, pid_t pid, uint64_t address)
{
	if (r->pid != pid) {
		procfs_close(&r->maps);
		*r = (struct mapping_reader){pid, procfs_open(pid, "maps")};
	}
	while (r->map.end <= address)
		if (!procfs_next_map(&r->maps, &r->map))
			return false;
	return r->map.start <= address;
}

static int open_deleted(void *arg, const char *name)
{
	struct mapping_reader *r = arg;
	char kind[3], path[96];
	uint64_t number;
	struct stat st;
	pid_t pid;

	if (sscanf(name, "%d %2s %" SCNu64, &pid, kind, &number) != 3)
		return -1;
	pid = nested_pid_outer(pid);
	if (strcmp(kind, "fd") == 0)
		snprintf(path, sizeof(path), "/proc/%d/fd/%" PRIu64, pid, number);
	else if (seek_mapping(r, pid, number))
		snprintf(path, sizeof(path), "/proc/%d/map_files/%" PRIx64 "-%" PRIx64, pid, r->map.start,
			 r->map.end);
	else
		return -1;
	return stat(path, &st) == 0 && S_ISREG(st.st_mode) ? open(path, O_WRONLY | O_NONBLOCK | O_CLOEXEC)
							   : -1;
}

int memory_file_preallocation_restore(int images, char error[CKPT_ERROR_MAX])
{
	struct mapping_reader reader = {0};
	const int err = fallocated_ranges_restore(images, LIST, open_deleted, &reader);

	procfs_close(&reader.maps);
	if (err)
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot preallocate the space of a memfd or a deleted file: %s; check the free "
			 "memory and disk space",
			 strerror(-err));
	return err;
}
