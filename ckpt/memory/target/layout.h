/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the pieces of a mapping mergeable across a restore. mprotect(), madvise() and mlock() split a mapping, and the
 * kernel merges the pieces when they are equal again, provided that their pages have entered one mapping. mremap()
 * fails across pieces that do not merge. The pieces are therefore filled as one mapping and split afterwards:
 * `struct vma_deferred_mprotect_list` lists their protections, and ckpt/task/restore.h adds their advice and locks.
 *
 * The list also has the mappings that CRIU may restore with the protection of a relative's.
 */
#ifndef SSI_CKPT_MEMORY_LAYOUT_H
#define SSI_CKPT_MEMORY_LAYOUT_H

#include <sys/types.h>

#include "ckpt/memory/target/plan.h"

struct vma_deferred_mprotect_list {
	struct layout_protection {
		pid_t pid;
		uint64_t start, end, protection;
	} *list; /* grouped by process */
	size_t n, size;
};

/* Changes the images before CRIU reads them. `plan` may be empty. Returns 0 or -errno. */
int vma_merge_split_mappings_in_images(struct vma_deferred_mprotect_list *layout, int images,
				       const struct memory_placement_plan *plan);

#endif
