// SPDX-License-Identifier: GPL-2.0
/*
 * Decides on the source node whether the next dump can be incremental. The kernel tracks dirty pages by
 * address. When a program remaps memory by moving whole page tables, the pages appear clean at the new
 * address, although the parent images have other data there or none. A full dump is required then, and also
 * when KSM has merged pages.
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "ckpt/proc/fds.h"
#include "ckpt/images/images.h"
#include "ckpt/memory/memory.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/log.h"
#include "userland/lib/bpf/inspect/remapped.h"
#include "userland/run/migrate/migrate_int.h"

static uint64_t marked; /* time just before the soft-dirty bits were last cleared */

bool migrate_tracks(void)
{
	static bool told;
	int err;

	if (!ckpt_can_track_dirty())
		return false;
	err = remapped_watch(run.ns.nested ? run.pid : run.ns.init);
	if (err < 0 && !told)
		log_warn("%s: memory pre-copy is disabled: cannot load the probe that detects remapped "
			 "memory: %s",
			 run.opts.name, strerror(-err));
	told |= err < 0;
	return err == 0;
}

/* A page merged by KSM appears clean, even if it was written before the merge. */
static bool is_merged(pid_t pid)
{
	return value_read("", 0, "/proc/%d/ksm_merging_pages", pid);
}

/*
 * Only the application's processes count. CRIU runs in the same PID namespace and remaps much of its own
 * memory.
 */
bool migrate_remapped(const pid_t *pids)
{
	for (const pid_t *p = pids; p && *p; p++)
		if (is_merged(*p))
			return true;
	if (!remapped_since(0, marked))
		return false;
	for (const pid_t *p = pids; p && *p; p++) {
		pid_t inner = process_pid_in_own_namespace(*p);

		/* 0: it has exited, and 0 would match any process */
		if (inner > 0 && remapped_since(inner, marked))
			return true;
	}
	return !pids;
}

bool migrate_parent_begin(const pid_t *pids)
{
	uint64_t at = remapped_now();
	bool builds = migration.rounds && migrate_tracks() && !migrate_remapped(pids);

	marked = at; /* later remaps may or may not be in these images */
	return builds;
}

static void parent_link(char path[PATH_MAX + 16])
{
	snprintf(path, PATH_MAX + 16, "%s/" CKPT_PARENT, migration.dir);
}

void migrate_parent_begin_dump(const pid_t *pids)
{
	char path[PATH_MAX + 16];

	parent_link(path);
	if (!migrate_parent_begin(pids))
		unlink(path);
}

bool migrate_parent_stale(const pid_t *pids)
{
	char path[PATH_MAX + 16];

	parent_link(path);
	return access(path, F_OK) == 0 && migrate_remapped(pids);
}
