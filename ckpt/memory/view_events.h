/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Learns when a process forks, or unmaps, moves or discards a registered part of its shared memory. The process
 * waits until its event is read, so a thread reads them at once. All events set the same flag.
 */
#ifndef SSI_CKPT_MEMORY_VIEW_EVENTS_H
#define SSI_CKPT_MEMORY_VIEW_EVENTS_H

#include <linux/userfaultfd.h>
#include <stdbool.h>

#define VIEW_EVENTS                                                                      \
	(UFFD_FEATURE_EVENT_FORK | UFFD_FEATURE_EVENT_UNMAP | UFFD_FEATURE_EVENT_REMAP | \
	 UFFD_FEATURE_EVENT_REMOVE)

/* Returns 0 or -errno. */
int view_events_add(int uffd);
void view_events_close(int uffd);

void view_events_raise(void);
bool view_events_pending(void);
bool view_events_take(void); /* also clears the flag */

#endif
