/* SPDX-License-Identifier: GPL-2.0 */
/*
 * CRIU's images of private memory. pagemap-PID.img lists the pages, and pages-ID.img holds their contents
 * back to back. Pages that have not changed since the previous pre-copy iteration are in that iteration's
 * images, in the directory "parent".
 */
#ifndef SSI_CKPT_PAGEMAP_H
#define SSI_CKPT_PAGEMAP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define PAGEMAP_PAGE   4096ULL
#define PAGEMAP_ROUNDS 64 /* maximum length of an image chain */

/* Pages that are contiguous both in memory and in a pages file. */
struct pagemap_run {
	uint64_t start; /* virtual address */
	uint64_t pages;
	uint64_t offset;    /* byte offset in the pages file */
	unsigned int round; /* image with the pages: 0 is the last, 1 its parent, and so on */
	bool lazy;
	bool silent; /* generates no userfaultfd events; see areas.h */
	bool empty;  /* mapped but without pages; see areas_keep_tracked() */
};

struct pagemap {
	struct pagemap_run *run; /* sorted by address, without overlaps */
	size_t n, room;
	unsigned int rounds; /* number of images that were read */
	uint32_t pages_id[PAGEMAP_ROUNDS];
};

/* CRIU's flags for a run of pages. PAGEMAP_NONE omits the run from the image. */
enum pagemap_flags { PAGEMAP_NONE = 0, PAGEMAP_IN_PARENT = 1, PAGEMAP_LAZY = 2, PAGEMAP_PRESENT = 4 };
typedef unsigned int pagemap_flags_fn(const struct pagemap_run *r);

/*
 * Reads the pagemap of a process from the images in `dir` and its parents. Returns 0, -ENOENT if there is
 * none, or another -errno. Nothing needs to be freed on failure.
 */
int pagemap_read(struct pagemap *m, int dir, int pid);
void pagemap_free(struct pagemap *m);
int pagemap_add(struct pagemap *m, const struct pagemap_run *r); /* appends; returns 0 or -ENOMEM */

/* Replaces the process's pagemap image in `dir`. Returns 0, or -errno with the old image intact. */
int pagemap_write(const struct pagemap *m, int dir, int pid, pagemap_flags_fn *flags);

/*
 * Save and load a pagemap in a private format that never leaves this machine. A file named PAGEMAP_RUNS
 * caches an image together with all its parents, which speeds up reading the next iteration.
 */
#define PAGEMAP_RUNS ".runs"
int pagemap_save(const struct pagemap *m, int dir, const char *name, int pid);
int pagemap_load(struct pagemap *m, int dir, const char *name, int pid);

/*
 * Makes the subdirectory `parent` the parent of the images in `dir`. pagemap_pages() still finds the
 * original chain.
 */
int pagemap_parent(int dir, const char *parent);

/* Opens the pages file of an iteration for reading and writing. Returns an fd or -errno. */
int pagemap_pages(const struct pagemap *m, int dir, unsigned int round);

/*
 * Calls fn for each process that has a pagemap in `dir`. Stops at the first error and returns it, or
 * returns 0.
 */
int pagemap_each(int dir, int (*fn)(void *arg, int dir, int pid), void *arg);

#endif
