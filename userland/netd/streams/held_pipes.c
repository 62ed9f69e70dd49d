// SPDX-License-Identifier: GPL-2.0
/* Finds the local processes that have the ends of relayed pipes open. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "held.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/kernel/running_fds.h"

static bool is_pipe(json_t *entry)
{
	return strcmp(field_text(entry, "kind"), "pipe") == 0;
}

static json_t *find(json_t *pipes, const struct statx *sx)
{
	json_t *entry;
	size_t i;

	json_array_foreach(pipes, i,
			   entry) if ((ino_t)field_int(entry, "inode") == sx->stx_ino &&
				      (dev_t)field_int(entry, "device") ==
					      makedev(sx->stx_dev_major, sx->stx_dev_minor)) return entry;
	return nullptr;
}

/* Record the PID for one end, unless ssi-streams holds that end on behalf of an application. */
static void record_pipe_owner(json_t *entry, bool writes, int pid)
{
	json_t *end = json_array_get(json_object_get(entry, "ends"), !writes);

	if (!*field_text(end, "app") && !json_object_get(end, "pid"))
		json_object_set_new(end, "pid", json_integer(pid));
}

/* Use cached attributes only, because some fds may refer to files on an unresponsive server. */
static bool stat_fd_cached(const struct running_fd *e, int flags, struct statx *sx)
{
	return statx(AT_FDCWD, e->path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT | flags, STATX_BASIC_STATS,
		     sx) == 0;
}

/* The mode of a /proc/PID/fd symlink reflects the access mode of the open file. */
static void scan_process_fds(json_t *pipes, int pid)
{
	struct statx sx, link;
	json_t *entry;

	running_each_fd(e, pid) {
		entry = stat_fd_cached(&e, 0, &sx) && S_ISFIFO(sx.stx_mode) ? find(pipes, &sx) : nullptr;
		if (!entry || !stat_fd_cached(&e, AT_SYMLINK_NOFOLLOW, &link))
			continue;
		if (link.stx_mode & S_IWUSR)
			record_pipe_owner(entry, true, pid);
		if (link.stx_mode & S_IRUSR)
			record_pipe_owner(entry, false, pid);
	}
}

static void scan_processes(json_t *pipes, int but)
{
	proc_each_process(e)
		if (e.number != but)
			scan_process_fds(pipes, e.number);
}

void relay_annotate_pipe_pids(json_t *entries)
{
	json_t *pipes = json_array(), *entry;
	size_t i;

	json_array_foreach(entries, i, entry) if (is_pipe(entry)) json_array_append(pipes, entry);
	if (json_array_size(pipes))
		scan_processes(pipes, (int)field_int(json_array_get(pipes, 0), "holder"));
	json_decref(pipes);
}
