/* SPDX-License-Identifier: GPL-2.0 */
/* Loads the BPF iterators that read the state of threads and mappings. See ckpt/task/state.h. */
#ifndef SSI_TASK_STATE_H
#define SSI_TASK_STATE_H

/* The fds of the two programs. */
struct task_readers {
	int threads, ranges;
};

/*
 * The first call on a node takes tens of milliseconds, so make it before freezing the application. The programs
 * stay loaded. `readers` may be NULL. Returns 0 or -errno.
 */
int task_readers_load(struct task_readers *readers);
/* Returns the ID of the iterator over the flags of all mappings, or 0. */
unsigned int task_flags_reader(void);

#endif
