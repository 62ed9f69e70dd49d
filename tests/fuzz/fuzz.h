/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Helpers for fuzzers that read from a stream socket. This header defines LLVMFuzzerInitialize(), so
 * include it only once per program.
 *
 *	struct fuzz_stream s;
 *
 *	if (fuzz_open(&s, data, size, 8) < 0)
 *		return 0;
 *	while (fuzz_next(&s))
 *		... read s.fd
 *	fuzz_close(&s);
 */
#ifndef SSI_FUZZ_H
#define SSI_FUZZ_H

#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

struct fuzz_stream {
	int fd;	  /* end that the code under test reads; the caller closes it */
	int peer; /* end to which the input is written */
	const uint8_t *at;
	size_t left, step;
};

int LLVMFuzzerInitialize(int *argc, char ***argv);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Ignore SIGPIPE, as netd does. */
int LLVMFuzzerInitialize(int *argc, char ***argv)
{
	(void)argc;
	(void)argv;
	signal(SIGPIPE, SIG_IGN);
	return 0;
}

static inline void fuzz_check(int ok)
{
	if (!ok)
		abort();
}

/* The input is delivered in pieces of data[0] * unit + 1 bytes. */
static inline int fuzz_open(struct fuzz_stream *s, const uint8_t *data, size_t size, size_t unit)
{
	int fd[2];

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fd) < 0)
		return -1;
	*s = (struct fuzz_stream){fd[0], fd[1], data, size, size ? data[0] * unit + 1 : 1};
	return 0;
}

/* Write the next piece and return its length. Returns 0 at the end of the input or if the write fails. */
static inline size_t fuzz_next(struct fuzz_stream *s)
{
	size_t n = s->left < s->step ? s->left : s->step;

	if (!n || write(s->peer, s->at, n) != (ssize_t)n)
		return 0;
	s->at += n;
	s->left -= n;
	return n;
}

/* Discard the replies. */
static inline void fuzz_drain(struct fuzz_stream *s)
{
	char answer[4096];

	while (read(s->peer, answer, sizeof(answer)) > 0)
		;
}

static inline void fuzz_close(struct fuzz_stream *s)
{
	close(s->peer);
}

#endif
