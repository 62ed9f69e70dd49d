/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal state of the stdio relay, shared by the local ends (relay.c), the stream to the other node
 * (relay_stream.c), the sd_notify queue (relay_notes.c) and the migration of in-flight data
 * (relay_migrate.c). There is one application per process, and so one struct io.
 */
#ifndef SSI_RUN_RELAY_INT_H
#define SSI_RUN_RELAY_INT_H

#include <stdint.h>

#include "userland/run/system/loop.h"
#include "userland/run/stdio/relay.h"

#define CHAN_SIZE (64 << 10)
#define CHUNK	  (16 << 10) /* maximum size of one read or data frame */

struct chan {
	char buf[2 * CHAN_SIZE]; /* the second half absorbs data from a replacement stream */
	size_t len;
	size_t sent;	/* bytes of `len` that are sent but not yet acknowledged */
	uint64_t base;	/* stream offset of buf[0] */
	uint64_t acked; /* offset that was last acknowledged to the peer */
	bool eof;	/* no more data follows the buffer's contents */
	bool eof_sent;
	bool is_cut; /* the last read has left data in the application's pipe */
	bool closed; /* the reader is gone, and the writer gets an error */
	bool closed_sent;
	bool hung_up; /* the terminal hung up; data is silently discarded */
};

#define SIGNALS_MAX 128 /* twice the number of signals */

/*
 * Signals relayed to a remote application. The application's side only counts them. The user's side keeps
 * each one until it is acknowledged.
 */
struct signals {
	uint64_t arrived; /* total delivered, across migrations */
	int sig[SIGNALS_MAX], n;
	int sent; /* how many of the `n` queued signals are sent */
};

#define NOTE_MAX 4096

/* Queued messages for the service manager, each NUL-terminated. */
struct notes {
	char text[4 * NOTE_MAX];
	size_t len;
};

struct io {
	struct chan chans[3]; /* 0 flows from the user to the application, 1 and 2 flow back */
	struct watch app[3];  /* our ends of the application's pipes */
	int opath[3];	      /* O_PATH fds that pin the pipes without being a reader or writer */
	enum relay_user user;
	bool app_away, frozen;
	bool adopts; /* see relay_attach() */
	bool logged; /* output went to the log while the user was disconnected */
	bool gap;    /* the user has missed output, which went to the log or was lost in a migration */
	bool rewound; /* the application has resumed from a shadow, and the user has not stated its offsets since */
	bool input_gap;	 /* the application had read input after that shadow's round */
	int write_error; /* errno of a failed write to the user's stdout or stderr, or 0 */
	struct signals signals;
	struct notes notes; /* queued for a remote user */
	const struct relay_events *events;
	bool exiting;
	int exit_status;
	void (*finish_done)(void);
};

extern struct io io;

/* relay.c */
void chan_drop(struct chan *c, size_t n);
void chan_clear(struct chan *c);
size_t chan_room(const struct chan *c); /* space available for local reads */
void chan_add(struct chan *c, const char *data, size_t n);
/*
 * Returns how many bytes of channel `i` to pass on at once, from offset `from` of its buffer. Output is cut only
 * between lines of up to PIPE_BUF bytes, because other programs may write to the same file or named pipe.
 */
size_t chan_next_piece(int i, size_t from, size_t most);
void relay_watch_close(struct watch *w);
/* Flushes buffered output to the log, if one is used, and updates the poll events of the user's fds. */
void relay_prepare_user(void);

/* relay_stream.c */
void relay_stream_open(int fd); /* takes ownership of `fd` and replaces the current stream */
void relay_stream_close(bool broke);
void relay_stream_prepare(void);
/* Sends our stream offsets to the peer, as soon as they are known. */
void relay_stream_greet(void);
/* User side: the peer has received `count` signals in total. Drops those from the queue. */
void relay_signals_arrived(uint64_t count);
/*
 * Drops the data up to offset `have`, which the peer has received. Returns -EPROTO if the offset is out of
 * range.
 */
int relay_ack_offset(struct chan *c, uint64_t have);
/* User side: the application has `have` bytes of input, which after a takeover may be less than it once had. */
void relay_rewind_input(uint64_t have);

/* relay_notes.c */
const char *relay_notes_first(void); /* oldest message, or NULL */
void relay_notes_drop(void);	     /* drops the oldest message */
json_t *relay_notes_export(void);
void relay_notes_import(json_t *all);

#endif
