/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the named pipes that the programs of this node read (unix/pipe/named_pipe.h). The kernel has no list of them, so /proc is
 * scanned in short steps.
 */
#ifndef SSI_STREAMS_PIPE_READERS_H
#define SSI_STREAMS_PIPE_READERS_H

/* Begin or continue a scan. Return true if it is complete, and has updated all named pipes. */
bool pipe_readers_step(void);
/* Discard an incomplete scan. */
void pipe_readers_cancel(void);
/* Find the pipes that the application reads or waits for, because it is about to be frozen. */
void pipe_readers_scan_app(const char *app);

#endif
