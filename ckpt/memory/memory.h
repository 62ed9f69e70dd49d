/* SPDX-License-Identifier: GPL-2.0 */
/* Dirty-page tracking for incremental dumps. PID lists hold host PIDs and are 0-terminated. */
#ifndef SSI_CKPT_MEMORY_H
#define SSI_CKPT_MEMORY_H

#include <stdint.h>
#include <sys/types.h>

/* Returns true if the kernel supports soft-dirty tracking, which pre-copy requires. */
bool ckpt_can_track_dirty(void);
/* Estimates how many bytes of memory a dump would write. */
uint64_t ckpt_memory(const pid_t *pids);
/*
 * Splits transparent huge pages, because one write makes a whole huge page dirty. THP stays enabled, so the
 * kernel may create new ones. Returns the number of huge pages found.
 */
unsigned int ckpt_split_huge(const pid_t *pids);
/*
 * Detect whether another tool, such as a debugger or a second CRIU, has cleared the soft-dirty bits and so
 * hidden earlier changes. ckpt_mark() dirties one page in each frozen process. ckpt_marked() returns true
 * if those pages are still dirty.
 */
void ckpt_mark(const pid_t *pids);
bool ckpt_marked(const pid_t *pids);

#endif
