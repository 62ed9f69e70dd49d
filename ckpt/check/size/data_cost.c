// SPDX-License-Identifier: GPL-2.0
#include "ckpt/check/size/data_cost.h"

#include <elf.h>
#include <fcntl.h>
#include <string.h>
#include <sys/vfs.h>
#include <time.h>

#include "ckpt/datastream/stream.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/image/layers.h"
#include "userland/lib/image/root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

/* Each of these takes about 15 ms. */
#define NOTED_BYTES   (32 << 20)
#define NOTED_ENTRIES 1500

#define USE_DISK "put the directory on ext4, XFS or Btrfs if downtime matters"

static json_int_t content_bytes(const struct stat *st)
{
	return st->st_blocks * S_BLKSIZE < st->st_size ? st->st_blocks * S_BLKSIZE : st->st_size;
}

void data_freeze_cost_add_dir_entry(struct data_freeze_cost_estimate *cost, const struct stat *st)
{
	cost->entries++;
	if (S_ISREG(st->st_mode) && st->st_ctime + DATA_SLOW_WRITE_S >= time(nullptr))
		cost->recent_bytes += content_bytes(st);
}

static bool is_32_bit(pid_t pid)
{
	unsigned char head[EI_NIDENT];
	_close_ int program = -1;
	char path[64];

	snprintf(path, sizeof(path), "/proc/%d/exe", pid);
	program = open(path, O_RDONLY | O_CLOEXEC);
	return program >= 0 && read(program, head, sizeof(head)) == sizeof(head) &&
	       head[EI_CLASS] == ELFCLASS32;
}

static void add_walk(struct data_freeze_cost_estimate *cost, struct migration_check *c, const char *dir,
		     const char *cause, const char *remedy)
{
	char reason[256];

	cost->walked += cost->entries;
	cost->compared += cost->recent_bytes;
	snprintf(reason, sizeof(reason),
		 "%s, so the freeze examines %lld entries and compares %lld MB of recently changed files",
		 cause, cost->entries, cost->recent_bytes >> 20);
	if (cost->entries >= NOTED_ENTRIES || cost->recent_bytes >= NOTED_BYTES)
		migration_check_add(c, KIND_DURATION, 0, -1, dir, reason, remedy);
}

/* `sizes` has an entry for each file, however many processes have mapped it. */
static void find_mapped_files(json_t *sizes, pid_t pid, const char *dir)
{
	_procfs_ struct procfs maps = procfs_open(pid, "maps");
	char stored[PATH_MAX];
	struct procfs_map map;
	struct stat st;

	while (procfs_next_map(&maps, &map)) {
		const char *path = procfs_map_writes_file(&map) ? image_node_path(map.path, stored) : "";

		if (*path == '/' && data_dirs_overlap(path, dir) && lstat(path, &st) == 0)
			json_object_set_new_nocheck(sizes, path, json_integer(content_bytes(&st)));
	}
}

static void add_mapped_files(struct data_freeze_cost_estimate *cost, struct migration_check *c,
			     const char *dir)
{
	json_auto_t *sizes = json_object();
	json_int_t bytes = 0;
	char reason[192];
	const char *path;
	json_t *size;

	for (const pid_t *p = c->pids; p && *p; p++)
		find_mapped_files(sizes, *p, dir);
	json_object_foreach(sizes, path, size)
	{
		bytes += json_integer_value(size);
	}
	cost->compared += bytes;
	snprintf(reason, sizeof(reason),
		 "writes through shared mappings cannot be tracked on this file system, so the freeze "
		 "compares "
		 "%lld MB of mapped files",
		 bytes >> 20);
	if (bytes >= NOTED_BYTES)
		migration_check_add(c, KIND_DURATION, 0, -1, dir, reason, USE_DISK);
}

void data_freeze_cost_finish_directory(struct data_freeze_cost_estimate *cost, struct migration_check *c,
				       const char *dir)
{
	const pid_t *narrow = c->pids;
	enum data_tracking tracking;
	struct statfs fs = {0};

	statfs(dir, &fs);
	tracking = data_dir_get_change_tracking_method(dir, fs.f_type);
	while (narrow && *narrow && !is_32_bit(*narrow))
		narrow++;
	if (image_is_layer(dir))
		add_walk(cost, c, dir, "writes to an image's writable layer cannot be tracked",
			 "keep large or numerous files in a directory of --data DIR:PLACE if downtime "
			 "matters");
	else if (tracking == DATA_TRACKS_NOTHING)
		add_walk(cost, c, dir, "writes cannot be tracked on this file system", USE_DISK);
	else if (narrow && *narrow)
		add_walk(cost, c, dir, "the writes of a 32-bit program cannot be tracked",
			 "use a 64-bit program if downtime matters");
	else if (tracking == DATA_TRACKS_CALLS)
		add_mapped_files(cost, c, dir);
	cost->entries = cost->recent_bytes = 0;
}
