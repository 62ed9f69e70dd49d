/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Assigns the private anonymous mappings of a process to areas. A range is one such mapping.
 *
 * Adjacent mappings may be pieces of one, which mprotect(), madvise() or mlock() has split. The kernel merges them
 * again only if they come from one mapping on the target too, so such a run shares an area. A page's place in its area
 * follows from its address. Any assignment is correct, because all pages of a range with a new place are compared
 * with the target's hashes.
 */
#ifndef SSI_CKPT_MEMORY_PRIVATE_RANGES_H
#define SSI_CKPT_MEMORY_PRIVATE_RANGES_H

#include "ckpt/memory/source/protect.h"
#include "ckpt/memory/source/sender.h"
#include "ckpt/memory/source/tracker_int.h"

struct private_memory_range {
	uint64_t start, end;
	uint64_t limit; /* the start of the next mapping */
	struct memory_sender_area *area;
	int uffd; /* index in the process's array */
	bool is_registered;
	uint64_t new_from; /* from here on, protection proves nothing, so the next scan marks all pages */
	bool unreadable; /* it cannot be registered, or may contain guard pages, which only CRIU can restore */
	uint64_t absent; /* bytes without a page */
};

struct private_memory_range_list {
	struct private_memory_range *list;
	size_t n, size;
};

#define each_range(r, ranges) \
	for (struct private_memory_range *r = (ranges)->list; r < (ranges)->list + (ranges)->n; r++)

struct private_memory_tracked_process {
	pid_t pid;
	struct private_memory_tracked_process *next;
	int pagemap, memory; /* of the address space that the userfaultfds belong to */
	/* Neighbouring areas get different ones, so that their mappings do not merge. */
	int uffd[PROTECT_FDS_MAX];
	struct private_memory_range_list ranges; /* sorted */
	struct private_memory_range_list
		lost;	 /* the last update has not found them, but they may have been moving */
	uint64_t mapped; /* the size of all private mappings */
	bool is_listed, is_left_to_criu, has_large_child;
};

/* Reads the mappings again, and registers the new ones. */
void private_ranges_rescan_and_register_mappings(struct private_memory_tracked_process *p,
						 enum tracker_stage stage);
/* Gives up the unreadable ranges, or all of them. */
void private_ranges_untrack_for_criu_to_dump(struct private_memory_tracked_process *p, bool all);

/* What the processes so far would use up. */
struct private_ranges_predicted_usage {
	unsigned int areas;
	uint64_t sparse_bytes;
};

/* Returns the bytes of a process's private pages that would get no area. This needs no tracker. */
uint64_t private_ranges_predict_untracked_bytes(struct private_ranges_predicted_usage *f, pid_t pid);

#endif
