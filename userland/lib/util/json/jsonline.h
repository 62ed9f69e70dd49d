/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Newline-delimited JSON objects over a stream socket, used by the control socket and the supervisor
 * protocol. A line that exceeds JSONLINE_MAX bytes or is not an object fails the connection with -EPROTO.
 * File descriptors are sent with the line that they belong to (SCM_RIGHTS).
 *
 * Tools use a struct jsonline directly in blocking mode. netd wraps it for its event loop (ctl.c,
 * supervisors.c).
 */
#ifndef SSI_JSONLINE_H
#define SSI_JSONLINE_H

#include <jansson.h>
#include <stddef.h>

#define JSONLINE_MAX	 (1 << 20)
#define JSONLINE_FDS	 4
#define JSONLINE_NOW_MAX (16 << 10) /* a UNIX socket accepts this much atomically */

struct jsonline {
	int fd; /* owned */
	char *buf;
	size_t start, len;     /* buf[start..len) is received but not yet consumed */
	size_t seen, size;     /* seen: no newline before buf[seen]; size: bytes allocated */
	int fds[JSONLINE_FDS]; /* received but not yet consumed */
	int n_fds;
};

void jsonline_init(struct jsonline *j, int fd);
void jsonline_close(struct jsonline *j);

/*
 * Blocking write of one object with `n` fds (0 to JSONLINE_FDS). Returns 0 or -errno. If the line is too
 * long, returns -EMSGSIZE and sends nothing.
 */
int jsonline_send(struct jsonline *j, const json_t *obj, const int *fds, int n);
/*
 * Non-blocking, all-or-nothing variant for UNIX sockets. Returns -EAGAIN if the peer is not reading, or
 * -EMSGSIZE if the line exceeds JSONLINE_NOW_MAX.
 */
int jsonline_send_now(struct jsonline *j, const json_t *obj, const int *fds, int n);
/* Blocking read. Returns 1 with a new reference in *out, 0 at EOF, or -errno. */
int jsonline_recv(struct jsonline *j, json_t **out);
/*
 * Non-blocking read in two steps. jsonline_fill() reads from the socket and returns the byte count, 0 at
 * EOF, -EAGAIN, -ENOBUFS (consume objects first) or -EPROTO (too many fds). jsonline_next() returns 1 with
 * the next object, 0 if no line is complete, or -EPROTO.
 */
ssize_t jsonline_fill(struct jsonline *j);
int jsonline_next(struct jsonline *j, json_t **out);
/* Returns the oldest unconsumed fd, which the caller then owns, or -1. */
int jsonline_take_fd(struct jsonline *j);
/*
 * Returns the bytes received after the last consumed line, for connections that switch to a raw stream. The
 * data is valid until the next call.
 */
size_t jsonline_rest(struct jsonline *j, const char **data);

/*
 * Serializes an object to a malloc'ed line, including the newline. *len excludes the NUL. On failure
 * returns NULL and sets errno to ENOMEM, or to EMSGSIZE if the line is too long.
 */
char *jsonline_text(const json_t *obj, size_t *len);
/*
 * Makes a JSON string from untrusted bytes (comm, command lines, names from the network). Stops at a NUL or
 * after `max` bytes. Bytes that are not valid UTF-8 become '?'.
 */
json_t *jsonline_string(const char *s, size_t max);

#endif
