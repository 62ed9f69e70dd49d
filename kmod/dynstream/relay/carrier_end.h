/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Non-blocking I/O on the local end of a stream, which is a UNIX socket or a pipe. These functions never
 * wait for the peer, but may sleep. They return -EBUSY if a program has locked the pipe.
 */
#ifndef DYNSTREAM_CARRIER_END_H
#define DYNSTREAM_CARRIER_END_H

#include <linux/types.h>

struct file;
struct span;

enum end_kind { END_BYTES, END_MESSAGES, END_PIPE };

/*
 * Returns an enum end_kind, -EBADF or -EOPNOTSUPP. `flags` contains SSI_CARRIER_READS and
 * SSI_CARRIER_WRITES.
 */
int end_kind_of(struct file *end, unsigned int flags);
/* For END_MESSAGES: return the length of the next message, or -EAGAIN. */
ssize_t end_next_message(struct file *end);
/*
 * Returns the byte count or -errno, and 0 for EOF or an empty message. -EXDEV means that the data came with
 * control data and both were discarded.
 */
ssize_t end_read(struct file *end, struct span *to);
/*
 * Returns the byte count or -errno. `sender` is the PID, in the initial namespace, that the reader sees in
 * SCM_CREDENTIALS.
 */
ssize_t end_write(struct file *end, struct span *from, pid_t sender);

#endif
