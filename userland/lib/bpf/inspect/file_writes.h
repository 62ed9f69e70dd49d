/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reports which ranges of which files the processes of a cgroup change (bpf/files/file_writes.bpf.c).
 * While a tracer exists, every system call on the node is slightly slower.
 */
#ifndef SSI_FILE_WRITES_H
#define SSI_FILE_WRITES_H

#include <sys/types.h>

#include "bpf/files/file_writes.h"

struct write_tracer;
typedef void file_write_fn(void *arg, const struct file_write *write);

/* `cgroup` is the path of a directory. Returns NULL if the kernel lacks the means. */
struct write_tracer *file_writes_open(const char *cgroup, file_write_fn *fn, void *arg);
void file_writes_close(struct write_tracer *w);
/* Calls `fn` for each new report. Returns the doubts that have arisen since the last call, as a bit mask. */
unsigned int file_writes_read(struct write_tracer *w);
/* Returns true if the calls of this process are known to be traced, even if it has exited. */
bool file_writes_traces(const struct write_tracer *w, pid_t pid);
/* Returns a number that each truncate() to this size changes, or 0 if there has been none. */
__u32 file_writes_truncation(const struct write_tracer *w, __u64 size);
/* Returns true during an io_destroy(), which waits for requests that can no longer be counted. */
bool file_writes_sees_io_destroy(const struct write_tracer *w);
/* From now on, reports each page of the file that becomes dirty. `inode` is its file_key(). */
bool file_writes_report_dirty_pages(struct write_tracer *w, __u64 inode);
void file_writes_ignore_dirty_pages(struct write_tracer *w, __u64 inode);

#endif
