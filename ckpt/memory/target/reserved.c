// SPDX-License-Identifier: GPL-2.0
/*
 * Handles address space that a program has only reserved. Such a mapping is not writable, so the kernel
 * does not charge it against the commit limit. CRIU restores it as writable at first, which fails if it
 * exceeds the machine's memory (MariaDB reserves 8 TB). Adding MAP_NORESERVE in the images avoids that. Its
 * neighbours get the flag too, because the parts that the program makes writable could not merge with them otherwise.
 */
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>

#include "ckpt/criu/fixups.h"
#include "ckpt/memory/format/mm_image.h"
#include "userland/lib/util/cleanup.h"

#define LARGE (1ULL << 30) /* bytes; smaller mappings are left alone */

static bool is_reservation(const struct mm_image_mapping *m)
{
	return m->end - m->start >= LARGE && !(m->was.protection & PROT_WRITE) &&
	       (m->was.flags & (MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE)) ==
		       (MAP_PRIVATE | MAP_ANONYMOUS);
}

static void mark_run(void *unused, pid_t pid, struct mm_image_mapping *run, size_t n)
{
	bool found = false;

	for (size_t i = 0; i < n; i++)
		found |= is_reservation(&run[i]);
	for (size_t i = 0; found && i < n; i++)
		run[i].is.flags |= MAP_NORESERVE;
}

int ckpt_patch_mappings_noreserve(const char *images)
{
	_close_ int dir = open(images, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	return dir < 0 ? -errno : mm_images_patch_mappings(dir, mark_run, nullptr);
}
