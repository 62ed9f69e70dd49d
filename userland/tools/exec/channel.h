/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The connection between a client (session.h) and the agent that runs its command (agent.h). Between nodes
 * it uses TLS with the secret that netd hands over; within a node it is a plain socket pair.
 *
 * A frame is a 32-bit little-endian header, with the type in the top byte and the length below it, and a
 * payload. Unknown types are ignored. The client sends nothing before FRAME_READY, so a connection that
 * breaks earlier has certainly started no command.
 *
 * Each end may have CHANNEL_WINDOW bytes of stdio unacknowledged. Both ends can therefore always read, and a
 * slow reader blocks neither signals nor the other direction.
 */
#ifndef SSI_EXEC_CHANNEL_H
#define SSI_EXEC_CHANNEL_H

#include <stddef.h>
#include <stdint.h>

#include "userland/lib/proto/relay/handoff.h"
#include "userland/lib/util/system/tls.h"

#define CHANNEL_CHUNK	 (64 << 10)
#define CHANNEL_WINDOW	 (1 << 20)
#define CHANNEL_ALIVE_MS 1000 /* interval of FRAME_ALIVE */

/* The values are part of the protocol. A number is a payload of 32 bits. */
enum frame_type {
	FRAME_STDIN,	   /* client: data; an empty frame is the end of the input */
	FRAME_STDOUT,	   /* agent: data */
	FRAME_STDERR,	   /* agent: data */
	FRAME_ACK,	   /* both: the number of stdio bytes that were passed on */
	FRAME_READY,	   /* agent: its first frame */
	FRAME_ALIVE,	   /* agent: it is still there */
	FRAME_ARGUMENT,	   /* client: the next word of the command */
	FRAME_TIMEOUT,	   /* client: the time limit in seconds */
	FRAME_START,	   /* client: START_* flags */
	FRAME_SIGNAL,	   /* client: a signal number for the command's process group */
	FRAME_HANG_UP,	   /* client: nobody reads the output any longer */
	FRAME_NOT_STARTED, /* agent, last frame: the reason as text */
	FRAME_EXITED,	   /* agent, last frame: the wait status */
	FRAME_TIMED_OUT,   /* agent, last frame: the wait status */
};

#define START_SHELL   0x1 /* pass the only argument to root's shell */
#define START_PERSIST 0x2 /* if the connection breaks, discard the output instead of closing the pipes */
#define START_ROLLING 0x4 /* refuse while an earlier command with this flag still runs */

/* A byte queue. Its contents are the `len` bytes at `data`. */
struct buffer {
	char *data, *base;
	size_t len, size;
};

void buffer_add(struct buffer *b, const void *data, size_t len);
void buffer_drop(struct buffer *b, size_t len);
void buffer_free(struct buffer *b);

struct frame {
	enum frame_type type;
	const char *data;
	size_t len;
	uint32_t number; /* 0 unless the payload has the size of a number */
};

/* Must not move in memory while it is open. */
struct channel {
	int fd; /* -1 if closed */
	struct tls tls;
	struct handed handed;
	bool handshaking;
	struct buffer in, out;
	size_t unacknowledged;
};

/* Takes ownership of `fd`, which comes from netd or socketpair(). Returns 0 or -errno. */
int channel_open(struct channel *c, int fd);
void channel_close(struct channel *c);
/* These queue a frame for channel_pump(). They do nothing on a closed channel. */
void channel_send(struct channel *c, enum frame_type type, const void *data, size_t len);
void channel_send_number(struct channel *c, enum frame_type type, uint32_t number);
bool channel_has_room(const struct channel *c); /* for stdio */
short channel_events(const struct channel *c);	/* for poll() */
/*
 * Reads and writes without blocking, and calls `fn` for each frame; `fn` must not close the channel. Returns
 * 0, or -errno if the connection has ended.
 */
int channel_pump(struct channel *c, void (*fn)(void *arg, const struct frame *f), void *arg);

#endif
