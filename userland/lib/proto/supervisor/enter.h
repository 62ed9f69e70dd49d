/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The stream between `netctl enter` and a session in an application's namespaces.
 *
 * netctl opens a stream to `ssi-run --remote` on the application's node and sends the line
 * {"enter":APP,"cmd":[...],"term":TERM?,"rows":N,"columns":N}. "term" requests a terminal. ssi-run passes
 * the stream to the supervisor, which starts the session. The reply is an error message up to the end of the
 * stream, or ENTER_STARTED. Frames follow in both directions.
 */
#ifndef SSI_ENTER_H
#define SSI_ENTER_H

#include <stddef.h>
#include <stdint.h>

#define ENTER_STARTED  '\0'
#define ENTER_DATA_MAX 4096 /* PIPE_BUF, so that a write after POLLOUT does not block */

enum enter_kind {
	ENTER_STDIN, /* data; a frame without any ends the input */
	ENTER_STDOUT,
	ENTER_STDERR,
	ENTER_WINDOW, /* a struct winsize */
	ENTER_EXIT,   /* one byte with the exit status; the last frame */
};

struct enter_frame {
	uint8_t kind, len_high, len_low;
	uint8_t data[ENTER_DATA_MAX];
};

/* Each direction buffers one frame, so a slow reader delays only its own direction. */
struct enter_pump {
	int stream;
	int sources[ENTER_WINDOW], sinks[ENTER_WINDOW]; /* indexed by kind; -1 if unused or ended */
	int wake;					/* an fd that interrupts enter_pump() */
	struct enter_frame in, out;
	size_t received, written; /* bytes of `in`, and of its data */
	size_t to_send, sent;	  /* bytes of `out` */
};

enum enter_event {
	ENTER_PROGRESS,
	ENTER_WOKEN,   /* `wake` is readable */
	ENTER_CONTROL, /* `in` has a frame other than data, until the next call */
	ENTER_CLOSED,  /* the stream has ended or is invalid */
};

/* Waits until something can be relayed, and relays it. */
enum enter_event enter_pump(struct enter_pump *p);
/* Queues a frame. Returns false if the previous one has not been sent yet. */
bool enter_queue(struct enter_pump *p, enum enter_kind kind, const void *data, size_t len);

#endif
