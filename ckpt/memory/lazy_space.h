/* SPDX-License-Identifier: GPL-2.0 */
/*
 * One address space under lazy restore: its missing pages and their location in the images. Tracks the
 * changes that the process makes to its mappings in the meantime. There is no locking, because one thread
 * serves all address spaces. See lazy.h.
 */
#ifndef SSI_CKPT_LAZY_SPACE_H
#define SSI_CKPT_LAZY_SPACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LAZY_LEFT_BEHIND 64 /* maximum number of mremap() calls with an unmap event outstanding */

struct lazy_run;

struct lazy_range {
	uint64_t start, end;
};

struct lazy_space {
	struct lazy_space *next;
	int uffd;
	struct lazy_run *run; /* sorted by address */
	size_t n;
	uint64_t *missing; /* one bit per page in the images */
	size_t words;
	size_t left;	  /* number of missing pages */
	uint64_t fill_at; /* all pages below this address are present */
	bool shares;	  /* another space uses the same image pages, so do not free them */
	struct lazy_range left_behind[LAZY_LEFT_BEHIND];
	size_t n_left_behind;
	unsigned int known;	   /* generation; incremented whenever no event was pending */
	struct lazy_range vain;	   /* range of faults that could not be served yet, or all 0 */
	unsigned int in_vain;	   /* retries since the last event or successful copy */
	struct lazy_space *parent; /* parent that may still report events from before the fork, or NULL */
};

/*
 * Creates the address space for process `pid` of the images in `dir`. Takes ownership of uffd. Returns NULL
 * and sets errno on failure.
 */
struct lazy_space *lazy_space_new(int dir, int pid, int uffd);
void lazy_space_free(struct lazy_space *s);

/*
 * Handles the pending userfaultfd events. A fork inserts a new space after this one in the list. Returns 0,
 * -ESRCH if the processes have exited, or another -errno if memory cannot be supplied.
 */
int lazy_space_events(struct lazy_space *s);
/*
 * Copies one batch of pages in the background. Returns the same values as lazy_space_events(), or -EAGAIN
 * if events must be handled first.
 */
int lazy_space_fill(struct lazy_space *s);

#endif
