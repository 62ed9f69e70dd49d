/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The plan lists the memory that the memory stream has carried. The tracker writes it to the image directory
 * once the processes are frozen. The library in the source's CRIU then hides those pages
 * (preload/memory/memory_hide.c), and the one in the target's CRIU puts them in place (preload/memory/memory_place.c).
 *
 * CRIU's restorer unmaps everything except the region in which CRIU has collected some mappings beforehand.
 * The images of a process therefore get an additional mapping, the staging area, for which CRIU sets aside a part
 * of that region. The private pages wait there until the restorer has finished.
 */
#ifndef SSI_CKPT_MEMORY_PLAN_H
#define SSI_CKPT_MEMORY_PLAN_H

#include <stddef.h>

#include "ckpt/memory/format/stream.h"

#define MEMORY_PLAN_FILE "memory-plan"
#define MEMORY_FLAGS_ENV "SSI_MEMORY_FLAGS" /* dump: the ID of the BPF iterator over the flags of mappings */

enum plan_kind { PLAN_PROCESS = 1, PLAN_RANGE, PLAN_SEGMENT, PLAN_STORE };

/*
 * PIDs are those of the images. The ranges of a process follow it, sorted by address. After the processes comes the
 * store, which has the pages of the worker processes, if there are any. The segments come last.
 */
struct memory_placement_plan_entry {
	uint32_t kind;
	union {
		int32_t pid;   /* of a process */
		uint32_t area; /* of the other kinds */
	};
	union {
		struct {
			/* After memory_plan_resolve_pids_to_indexes(), these are indexes of entries, or -1. */
			int32_t parent, session;
			/* The region follows the staging area. These three are 0 if the process has no ranges. */
			uint64_t staging, staging_size, region_size;
		} process;
		struct {
			uint64_t start, end;
			uint64_t offset; /* in the area */
			uint64_t slot;	 /* offset from the first huge page boundary in the staging area */
		} range;
		struct {
			uint64_t device, inode; /* as stat() reports them */
		} segment;
	};
};

struct memory_placement_plan {
	struct memory_placement_plan_entry *entry;
	size_t n, size;
	const struct memory_placement_plan_entry *
		*by_pid; /* the processes, once the plan is loaded or linked */
	size_t processes;
};

#define plan_each(e, plan) \
	for (const struct memory_placement_plan_entry *e = (plan)->entry; e < (plan)->entry + (plan)->n; e++)
#define plan_each_range(r, plan, process)                                 \
	for (const struct memory_placement_plan_entry *r = (process) + 1; \
	     r < (plan)->entry + (plan)->n && r->kind == PLAN_RANGE; r++)

void memory_plan_add_entry(struct memory_placement_plan *plan,
			   const struct memory_placement_plan_entry *entry);
void memory_plan_free(struct memory_placement_plan *plan);
const struct memory_placement_plan_entry *memory_plan_find_process(const struct memory_placement_plan *plan,
								   int32_t pid);
/*
 * Returns how much of a mapping lies in the ranges of its process. A mapping can span several ranges or exceed them,
 * because registering one may merge it with its neighbours. `*range` begins as the entry after the process, and the
 * addresses must ascend from call to call.
 */
uint64_t memory_plan_covered_bytes_of_mapping(const struct memory_placement_plan *plan,
					      const struct memory_placement_plan_entry **range,
					      uint64_t start, uint64_t end);
/* Replaces the PIDs of parents and session leaders, so that following them needs no search. */
void memory_plan_resolve_pids_to_indexes(struct memory_placement_plan *plan);

/* `images` is a directory fd. Both return 0 or -errno. The caller frees the plan in either case. */
int memory_plan_save(const struct memory_placement_plan *plan, int images);
int memory_plan_load(struct memory_placement_plan *plan, int images);

/* Returns true if the plan refers only to memory in `areas`, and each range fits into its staging area. */
struct received_memory_area;
bool memory_plan_fits_received_areas(const struct memory_placement_plan *plan,
				     const struct received_memory_area *areas);

/* The processes with ranges that CRIU may create through one process, including that process itself. */
struct memory_plan_descendants {
	const struct memory_placement_plan_entry **process;
	size_t n, size;
};

/* Returns a list for each entry, and after these the list for a helper of CRIU. */
struct memory_plan_descendants *memory_plan_build_descendant_lists(const struct memory_placement_plan *plan);

#endif
