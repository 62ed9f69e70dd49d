/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Private pipes for tee() and splice(). A call that sleeps on a program's pipe can keep the other one locked, so each thread has its
 * own. They are empty between jobs.
 */
#ifndef SSI_STREAMS_SCRATCH_H
#define SSI_STREAMS_SCRATCH_H

enum scratch_size { SCRATCH_ONE_BUFFER, SCRATCH_WINDOW, SCRATCH_SIZES };

/* Return the two ends of a pipe, or NULL with errno set. */
const int *scratch_pipe(enum scratch_size size);
/* Close a pipe that could not be emptied. */
void scratch_close(enum scratch_size size);
/* Return a descriptor of /dev/null, or -1. */
int scratch_null(void);

#endif
