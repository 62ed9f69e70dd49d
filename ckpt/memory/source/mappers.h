/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A mapper is an address space whose shared mappings are registered for write tracking. Its page tables are the only
 * evidence of its writes, so each mapper is kept after its process has ended (keeper.h), and a forked child becomes
 * a mapper with its parent's protection. Any other loss of evidence sets one flag, which causes a comparison.
 *
 * A process waits until its fork() or munmap() has been reported, so a thread reads these events at once.
 */
#ifndef SSI_CKPT_MEMORY_MAPPERS_H
#define SSI_CKPT_MEMORY_MAPPERS_H

#include <stdint.h>
#include <sys/types.h>

struct write_tracked_mm {
	pid_t pid;
	int uffd, pagemap, maps;
	/* The rest is private. */
	struct write_tracked_mm *next;
	struct keeper *keeper;
	struct registered_views {
		uint64_t bytes, one; /* their size, and the address of one */
	} registered;		     /* at the last look */
};

/* Both return NULL if the process is not a mapper. A mapper stays valid until tracked_mm_scan_and_drop_exited(). */
const struct write_tracked_mm *tracked_mm_find_by_pid(pid_t pid);
/* Stops the process for a moment. */
const struct write_tracked_mm *tracked_mm_start_tracking_process(pid_t pid);
bool tracked_mm_any_exist(void);
/* Returns true if only the main thread has exited. /proc then shows no mappings, but the others can write. */
bool tracked_mm_has_main_thread_exited(pid_t pid);
/* Forgets the mappers whose processes have exited or called exec, after a last call of `scan` for each. */
void tracked_mm_scan_and_drop_exited(void (*scan)(const struct write_tracked_mm *m));
/* Call when all processes are stopped. A child that has not been found by now has ended unseen. */
void tracked_mm_resolve_all_pending_forks(void);

void write_tracking_set_writes_missed(void);
bool write_tracking_has_missed_writes(void);
bool write_tracking_test_and_clear_writes_missed(void); /* also clears the flag */

#endif
