/* SPDX-License-Identifier: GPL-2.0 */
/* The end of a stream: a UNIX socket or a pipe, read and written without waiting for its peer. All may sleep. */
#ifndef DYNSTREAM_CARRIER_END_H
#define DYNSTREAM_CARRIER_END_H

#include <linux/types.h>

struct file;
struct span;

enum end_kind { END_BYTES, END_MESSAGES, END_PIPE };

/* flags: SSI_CARRIER_READS, _WRITES. Its kind, or -EBADF, -EOPNOTSUPP. */
int end_kind_of(struct file *end, unsigned int flags);
/* END_MESSAGES: the length of the next one, or -EAGAIN. */
ssize_t end_next_message(struct file *end);
/* Bytes or -errno; 0: the end of file, or an empty message. -EXDEV: they came with control data, and all is dropped. */
ssize_t end_read(struct file *end, struct span *to);
/* Bytes or -errno. sender: the process that a reader is told who asks, in the first pid namespace. */
ssize_t end_write(struct file *end, struct span *from, pid_t sender);

#endif
