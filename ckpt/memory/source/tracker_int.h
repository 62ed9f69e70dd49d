/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The parts of the tracker. One rule makes them right: a page counts as unchanged only if its page table entry
 * is still write-protected. Where a write could bypass the page tables, the pages are compared by their hashes.
 * Failures are reported with memory_sender_set_error().
 */
#ifndef SSI_CKPT_MEMORY_TRACKER_INT_H
#define SSI_CKPT_MEMORY_TRACKER_INT_H

#include "ckpt/memory/target/plan.h"
#include "ckpt/memory/source/settle.h"
#include "ckpt/memory/source/tracker_hooks.h"

#define COMPARE_SPEEDUP 8   /* comparing a page is this much faster than copying it */
#define SEGMENTS_MAX	256 /* the target's CRIU needs an fd for each */

static inline uint64_t bytes_in_excess_of(uint64_t bytes, uint64_t over)
{
	return bytes > over ? bytes - over : 0;
}

enum tracker_stage {
	STAGE_ATTACHES, /* processes may be stopped to attach to them */
	STAGE_FOLLOWS,	/* CRIU may seize the processes at any moment */
	STAGE_FROZEN,	/* the processes are frozen, and the plan is final */
	STAGE_DUMPED,	/* CRIU has finished; only the code that it injected has run since the last round */
};

/* Compares two structures that begin with a PID, for tsearch(). */
static inline int tracker_compare_pids(const void *a, const void *b)
{
	return *(const pid_t *)a - *(const pid_t *)b;
}

/* private.c. Returns true for a child of vfork(). */
bool tracker_is_vfork_child(pid_t pid);

/*
 * private.c and shared.c have the same functions:
 *
 *   collect  finds the mappings and marks their changed pages; returns the marked bytes
 *   send     sends the marked pages; with `keep`, they stay marked
 *   plan     adds the memory that CRIU need not dump
 *   verify   makes the target compare the memory in the plan
 */
uint64_t private_memory_collect_dirty_pages(const pid_t *pids, enum tracker_stage stage);
/* Returns the marked bytes of the mappings that have vanished or moved since the collection. */
uint64_t private_memory_send_dirty_pages(enum tracker_stage stage, bool keep);
void private_memory_add_to_plan(struct memory_placement_plan *plan,
				pid_t pid); /* the last entry is that of the process */
void private_memory_verify_pages_on_target(void);
uint64_t private_memory_tracked_bytes(void); /* returns the resident size of the tracked memory */
void private_memory_init_mapping_flags_reader(
	unsigned int flags_reader_id); /* after the first reply of the target */
/* Leaves a process to CRIU if it has forked a large child since, which could otherwise not share its pages. */
void private_memory_untrack_if_large_child_forked(const pid_t *pids);
/* Fails the dump and returns true if a large forked child will probably exit soon. */
bool private_memory_refuse_snapshot(const pid_t *pids, enum tracker_stage stage);
/* Prepares for another dump. A failed one may have resumed the processes early, so all pages are compared again. */
void private_memory_end_dump(bool has_failed);
/* Forgets the processes that have exited or called exec, and those that `pids` lacks, unless it is NULL. */
void private_memory_forget_stale_processes(const pid_t *pids);
void private_memory_forget_process(pid_t pid);
bool private_memory_is_tracked(pid_t pid);
/* Tracks a process although it shares memory with its children, because those will be forked from it again. */
void private_memory_track_fork_parent(pid_t pid);
/* Returns the anonymous memory of the process if it would be tracked, and otherwise 0. */
uint64_t private_memory_trackable_bytes(pid_t pid, bool may_share);

uint64_t shared_memory_collect_dirty_pages(const struct memory_tracker_hooks *hooks,
					   enum tracker_stage stage);
/* Notes the writes of the processes that have exited, and frees their memory. Sends nothing. */
void shared_memory_release_exited(void);
void shared_memory_send_dirty_pages(bool keep);
void shared_memory_add_to_plan(struct memory_placement_plan *plan);
void shared_memory_verify_pages_on_target(void);
/* The files in /dev/shm that the plan has are omitted from its archive, and get their names after their contents. */
void shared_memory_omit_from_dev_shm_archive(int images);
void shared_memory_link_files_on_target(void);
/* Returns the bytes that the last collection has marked only for a comparison, and has not counted. */
uint64_t shared_memory_bytes_to_compare(void);
/* Returns the part of these bytes in tracked segments, which later collections usually need not compare. */
uint64_t shared_memory_bytes_to_compare_once(void);
/* Estimates the shared memory that is left to CRIU. `resident` is the largest RssShmem of a process. */
uint64_t shared_memory_bytes_left_to_criu(pid_t pid, uint64_t resident);

enum shared_tracking {
	TRACKING_NONE,	 /* the segment is compared in every round */
	TRACKING_DENSE,	 /* all addresses are protected, which allocates the page tables of each view */
	TRACKING_SPARSE, /* only the pages that a process has touched are protected */
};
enum shared_tracking shared_memory_choose_tracking_mode(unsigned int views, uint64_t size,
							bool has_huge_pages);

#endif
