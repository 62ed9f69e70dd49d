/* SPDX-License-Identifier: GPL-2.0 */
/* Gives a file a chosen fd number for a moment, because epoll entries and signal-driven I/O record that number. */
#ifndef SSI_CKPT_EVENTS_FD_NUMBER_H
#define SSI_CKPT_EVENTS_FD_NUMBER_H

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

struct borrowed_number {
	int number;	    /* -1, with errno set, if the number could not be used */
	int own, own_flags; /* the caller's file that had this number, or -1 */
};

static inline struct borrowed_number fd_number_borrow(int number, int fd)
{
	struct borrowed_number b = {number, fcntl(number, F_DUPFD_CLOEXEC, 0), fcntl(number, F_GETFD)};

	if ((b.own_flags >= 0 && b.own < 0) || dup2(fd, number) < 0)
		b.number = -1;
	return b;
}

static inline void fd_number_return(struct borrowed_number *b)
{
	const int saved = errno;

	if (b->number >= 0 && b->own >= 0)
		dup3(b->own, b->number, b->own_flags & FD_CLOEXEC ? O_CLOEXEC : 0);
	close(b->own >= 0 ? b->own : b->number);
	errno = saved;
}

#define _borrowed_number_ __attribute__((cleanup(fd_number_return))) struct borrowed_number

#endif
