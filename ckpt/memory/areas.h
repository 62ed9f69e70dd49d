/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Address ranges of a process and whether each may be restored lazily. The ranges of its mappings are read
 * from CRIU's final image.
 */
#ifndef SSI_CKPT_AREAS_H
#define SSI_CKPT_AREAS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "ckpt/memory/pagemap.h"

struct area {
	uint64_t start, end;
	bool lazy;   /* may be restored on demand */
	bool silent; /* generates no userfaultfd events */
};

struct areas {
	struct area *list; /* sorted by address */
	size_t n, room;
};

int areas_add(struct areas *a, struct area one); /* appends; returns 0 or -ENOMEM */

/* Reads the mappings of a process. Returns 0 or -errno. The caller frees the list in either case. */
int areas_read(struct areas *a, int dir, int pid);

/*
 * Clears `lazy` on runs outside lazy areas. Sets `silent` on runs that are in a silent area or in no area.
 * Returns 0, or -ENOMEM with `m` unchanged.
 */
int areas_apply(const struct areas *a, struct pagemap *m);

/*
 * Call after areas_apply(). Drops the silent runs and adds empty runs for the unpopulated parts of the
 * non-silent mappings. Returns 0, or -ENOMEM with `m` unchanged.
 */
int areas_keep_tracked(const struct areas *a, struct pagemap *m);

#endif
