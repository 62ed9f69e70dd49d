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

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct mapper {
	pid_t pid;
	int uffd, pagemap, maps;
	/* The rest is private. */
	struct mapper *next;
	struct keeper *keeper;
	uint64_t registered; /* the size of its registered views at the last look */
};

/* Both return NULL if the process is not a mapper. A mapper stays valid until mappers_retire(). */
const struct mapper *mappers_find(pid_t pid);
/* Stops the process for a moment. */
const struct mapper *mappers_attach(pid_t pid);
bool mappers_exist(void);
/* Returns true if only the main thread has exited. /proc then shows no mappings, but the others can write. */
bool mapper_lacks_main_thread(pid_t pid);
/* Forgets the mappers whose processes have exited or called exec, after a last call of `scan` for each. */
void mappers_retire(void (*scan)(const struct mapper *m));
/* Call when all processes are stopped. A child that has not been found by now has ended unseen. */
void mappers_end_forks(void);

void write_tracking_set_lost(void);
bool write_tracking_is_lost(void);
bool write_tracking_take_lost(void); /* also clears the flag */

#endif
