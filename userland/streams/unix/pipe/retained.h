/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps relayed data for a reader that opens its named pipe again for each writer, as `while read line <PIPE` does. On one machine,
 * a writer waits in open() for its turn. An inlet admits it at once, so the data of several writers can arrive together, and the
 * kernel would discard the rest when the reader closes the pipe.
 *
 * ssi-streams therefore holds a read end until the pipe is empty, and briefly opens a write end whenever the reader has stopped.
 * A write end that stayed open would give the reader's next open() an end of file without data.
 *
 * The read end also admits writers. If the reader stays away, a write end therefore replaces it. That is the state of one machine
 * on which the last writer is slow to close the pipe.
 */
#ifndef SSI_STREAMS_RETAINED_H
#define SSI_STREAMS_RETAINED_H

#include <stdint.h>

struct named_pipe;
struct pipe_job;

struct retained {
	int fd; /* an end of the pipe, or -1 */
	bool is_write_end;
	struct pipe_job *job;
	int unread;		 /* at the last look */
	int64_t look_ms, gap_ms; /* the time of the next look, and its distance from the last */
	int64_t active_ms;	 /* when the reader was last noticed */
	int64_t earliest_end_ms;
	bool has_queue; /* a writer has come after the unread data, and would have waited on one machine */
};

/* Hold a read end for at least `ms`. Return false on failure. */
bool retained_begin(struct named_pipe *p, int64_t ms);
/* Wait for the current look. Return false if a program keeps the pipe locked. */
bool retained_settle(struct named_pipe *p);
void retained_end(struct named_pipe *p);
int64_t retained_turn(int64_t now_ms);

#endif
