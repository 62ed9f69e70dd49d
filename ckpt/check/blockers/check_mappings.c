// SPDX-License-Identifier: GPL-2.0
/* Checks for mappings that CRIU cannot create again, although it supports their kind of memory. */
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/check/check.h"
#include "userland/lib/kernel/procfs.h"

/* A System V segment that the mappings so far have covered up to the address `reached`. */
struct attachment {
	uint64_t start, reached, end;
	ino_t id;
};

static bool is_incomplete(const struct attachment *a)
{
	return a->reached < a->end;
}

/* CRIU attaches each segment as a whole. Returns false if this mapping neither begins nor continues one. */
static bool extend_attachment(struct attachment *a, pid_t pid, const struct procfs_map *map)
{
	char link[96];
	struct stat st;

	if (is_incomplete(a)) {
		if (map->inode != a->id || map->start != a->reached || map->offset != a->reached - a->start)
			return false;
		a->reached = map->end;
		return true;
	}
	snprintf(link, sizeof(link), "/proc/%d/map_files/%" PRIx64 "-%" PRIx64, pid, map->start, map->end);
	if (stat(link, &st) < 0)
		return true;
	*a = (struct attachment){map->start, map->end, map->start + (uint64_t)st.st_size, map->inode};
	return map->offset == 0;
}

static void check_executable(struct migration_check *c, pid_t pid)
{
	char link[64], name[PATH_MAX] = "";

	snprintf(link, sizeof(link), "/proc/%d/exe", pid);
	if (readlink(link, name, sizeof(name) - 1) > 0 && strncmp(name, "/memfd:", 7) == 0)
		migration_check_add(c, KIND_MEMFD_EXEC, pid, -1, name,
				    "a process that was started from a memfd cannot be migrated",
				    "start the program from a file");
}

void check_memory_mappings_migratable(struct migration_check *c, pid_t pid)
{
	_procfs_ struct procfs maps = fds_open_maps(pid);
	struct attachment segment = {0};
	struct procfs_map map;
	bool whole = true;

	while (procfs_next_map(&maps, &map)) {
		if (strncmp(map.path, "/SYSV", 5) == 0)
			whole &= extend_attachment(&segment, pid, &map);
		else if (strncmp(map.path, "anon_inode:", 11) == 0 && !strstr(map.path, "io_uring"))
			migration_check_add(c, KIND_MAPPING, pid, -1, map.path,
					    "a mapping of this kernel object cannot be migrated",
					    "make the program unmap it");
	}
	if (!whole || is_incomplete(&segment))
		migration_check_add(c, KIND_MAPPING, pid, -1, "",
				    "a System V segment that is only partly attached cannot be migrated",
				    "make the program detach it with shmdt(), and not with munmap()");
	check_executable(c, pid);
}
