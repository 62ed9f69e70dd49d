/* SPDX-License-Identifier: GPL-2.0 */
/* Finds out which anonymous pages a worker still shares with its parent. */
#ifndef SSI_CKPT_WORKERS_FRAMES_H
#define SSI_CKPT_WORKERS_FRAMES_H

#include "ckpt/workers/state.h"

#define ENTRY_GUARD	(1ULL << 58)
#define ENTRY_EXCLUSIVE (1ULL << 56) /* no other process maps the page */

/* An anonymous page, with its entry in /proc/PID/pagemap. */
struct anon_pagemap_entry {
	uint64_t address, entry;
};

struct anon_pagemap {
	VECTOR(struct anon_pagemap_entry) all;
};

struct worker_page_files {
	int memory[2]; /* /proc/PID/mem of the worker and of its parent */
	int parent_pagemap;
	/* The entries that were last read from that file. Initially, `n_read` is 0. */
	uint64_t first_read, n_read, read[64];
};

/* Returns false if the process cannot be read. */
bool worker_read_anon_pagemap(struct anon_pagemap *frames, pid_t pid,
			      const struct worker_process_snapshot *s);
/* Both entries have the same address. */
bool worker_page_is_inherited(const struct anon_pagemap_entry *own, const struct anon_pagemap_entry *parent,
			      struct worker_page_files *files);

#endif
