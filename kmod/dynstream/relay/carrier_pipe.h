/* SPDX-License-Identifier: GPL-2.0 */
/* Reads and writes on a pipe that do not wait for a program that keeps the pipe locked. */
#ifndef DYNSTREAM_CARRIER_PIPE_H
#define DYNSTREAM_CARRIER_PIPE_H

#include <linux/types.h>

struct file;
struct span;

/* Returns false for a notification pipe, whose buffers the pipe's mutex does not protect. */
bool carrier_pipe_supported(struct file *end);
/* Both return what a non-blocking read() or write() would, or -EBUSY if the pipe is locked. */
ssize_t carrier_pipe_read(struct file *end, struct span *to);
ssize_t carrier_pipe_write(struct file *end, struct span *from);

#endif
