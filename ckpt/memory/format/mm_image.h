/* SPDX-License-Identifier: GPL-2.0 */
/* Reads and changes the mappings in CRIU's image mm-PID.img. The functions return 0 or -errno. */
#ifndef SSI_CKPT_MEMORY_MM_IMAGE_H
#define SSI_CKPT_MEMORY_MM_IMAGE_H

#include <sys/types.h>

#include "ckpt/criu/criu_rpc.h"

enum mm_status {
	MM_REGULAR = 1 << 0,
	MM_HEAP = 1 << 5,
	MM_FILE_PRIVATE = 1 << 6,
	MM_ANONYMOUS_PRIVATE = 1 << 9,
	MM_GUARD = 1 << 16,
	MM_NOT_ACCOUNTED = 1 << 18 /* from CRIU 4.3 on; `status` never has it */
};

struct mm_image_mapping {
	uint64_t start, end, offset, status;
	struct mm_settings {
		uint64_t protection, flags, object;
	} was, is;	   /* `is` may be changed */
	bool needs_status; /* the image must get `status` instead of its own */
};

/*
 * Calls `patch` for each run of adjacent mappings that may be the pieces of one, in the order of the addresses, and
 * writes the images that it has changed.
 */
typedef void mm_patch_fn(void *arg, pid_t pid, struct mm_image_mapping *run, size_t n);
int mm_images_patch_mappings(int images, mm_patch_fn *patch, void *arg);

#endif
