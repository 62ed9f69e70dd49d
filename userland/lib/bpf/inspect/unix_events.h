/* SPDX-License-Identifier: GPL-2.0 */
/* Reports that the names of this node's UNIX sockets and pipes may have changed, or are about to. */
#ifndef SSI_UNIX_EVENTS_H
#define SSI_UNIX_EVENTS_H

#include <stdint.h>

/* Returns an fd that is readable after an event, or -1 if the kernel lacks the hooks. They last until the process exits. */
int unix_events_open(void);
void unix_events_drain(void);
/* Returns the number of events that have concerned named pipes. */
uint64_t unix_events_count_pipes(void);

#endif
