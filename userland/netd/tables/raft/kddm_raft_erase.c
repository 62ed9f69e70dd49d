// SPDX-License-Identifier: GPL-2.0
/*
 * Erases old values from the disk. libraft keeps the previous snapshot and whole segments, for months in a quiet cluster.
 * A snapshot closes the current segment, so all files before it can go. If entries were in flight at that moment, their
 * segment takes a second snapshot. The log in memory stays, so a slow follower does not need a snapshot.
 */
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "kddm_raft_int.h"
#include "userland/lib/util/system/dirs.h"

/* One snapshot serves all requests of this time, and of a further millisecond for each SNAPSHOT_BYTES_PER_MS. */
static constexpr uint64_t GATHER_MS = 1000;
static constexpr uint64_t SNAPSHOT_BYTES_PER_MS = 4096;

static bool parse_segment(const char *name, raft_index *first, raft_index *last)
{
	return sscanf(name, "%llu-%llu", first, last) == 2;
}

/* libraft cannot load a log whose closed segments end before the snapshot, so the oldest go first. */
static bool delete_oldest_segment(const char *dir, raft_index snapshot, raft_index *oldest)
{
	char name[NAME_MAX + 1] = "", path[PATH_MAX];
	raft_index first, last;

	*oldest = UINT64_MAX;
	dir_each(e, opendir(dir))
		if (parse_segment(e.name, &first, &last) && first < *oldest) {
			*oldest = first;
			snprintf(name, sizeof(name), "%s", last <= snapshot ? e.name : "");
		}
	snprintf(path, sizeof(path), "%s/%s", dir, name);
	return *name && unlink(path) == 0;
}

/* Returns the first index of the oldest closed segment that remains. */
static raft_index delete_files_before(const char *dir, raft_index snapshot)
{
	raft_index index;

	dir_each(e, opendir(dir))
		if (sscanf(e.name, "snapshot-%*u-%llu-", &index) == 1 && index < snapshot)
			unlinkat(e.dir, e.name, 0);
	while (delete_oldest_segment(dir, snapshot, &index))
		;
	return index;
}

static void postpone(struct kddm_raft *kr)
{
	kr->erase.at_ms =
		kr->log.io.time(&kr->log.io) + GATHER_MS + kr->snapshot_bytes / SNAPSHOT_BYTES_PER_MS;
}

void kddm_raft_erase_old_values(struct kddm_raft *kr)
{
	if (!kr->erase.is_requested && !kr->erase.index)
		postpone(kr);
	kr->erase.is_requested = true;
}

/* A snapshot of an earlier release may lack a change of the configuration, which then only the segments have. */
static bool needs_segments(const struct raft *r)
{
	return r->configuration_uncommitted_index ||
	       (r->configuration_last_snapshot_index < r->configuration_committed_index &&
		r->configuration_committed_index <= r->trail.snapshot.index);
}

void kddm_raft_erase_tick(struct kddm_raft *kr)
{
	const raft_index snapshot = kr->raft.trail.snapshot.index;

	if (kr->erase.is_requested && !kr->erase.index) {
		kr->erase.index = raft_last_applied(&kr->raft);
		kr->erase.is_requested = false;
	}
	if (!kr->erase.index || kr->log.put || kr->raft.snapshot.installing ||
	    __atomic_load_n(&kr->log.cutting, __ATOMIC_RELAXED))
		return;
	if (snapshot >= kr->erase.index && snapshot != kr->erase.examined && !needs_segments(&kr->raft)) {
		kr->erase.examined = snapshot;
		if (delete_files_before(kr->log.dir, snapshot) > kr->erase.index)
			kr->erase.index = kr->erase.examined = 0;
		postpone(kr);
	} else if (kr->log.io.time(&kr->log.io) >= kr->erase.at_ms) {
		kr->erase.wants_snapshot = true;
		kddm_raft_set_snapshot_limits(kr);
	}
}
