/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A frozen application may have written to any inlet of its home and closed it again. It may open the path on another node as soon
 * as it resumes, so that data must be in the pipe first. The kernel does not tell who has written it, so all inlets are flushed.
 *
 * If the acknowledgement is late, FRAME_QUIESCE asks the far endpoint to deliver the data without waiting for the reader.
 */
#ifndef SSI_STREAMS_FLUSH_H
#define SSI_STREAMS_FLUSH_H

struct endpoint;

/* Handle STREAMS_FLUSH_PIPES. */
int flush_inlets(const char *app, bool is_repeated);
/* The far endpoint of a session has received FRAME_QUIESCE. */
void flush_deliver(struct endpoint *h);

#endif
