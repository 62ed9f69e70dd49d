/* SPDX-License-Identifier: GPL-2.0 */
/* Stops all threads of a running process for a moment. Their blocked calls continue afterwards, as after a dump. */
#ifndef SSI_CKPT_MEMORY_PAUSE_H
#define SSI_CKPT_MEMORY_PAUSE_H

#include <sys/types.h>

#define PAUSE_TRACER_NAME "ssi-inject"

struct paused_process {
	pid_t pid;
	pid_t *tid;
	size_t n, size;
};

/*
 * Calls `work` in a child that is the tracer of the stopped threads. If it returns true, the caller gets the `n`
 * descriptors that it has put into `fds`. Returns false otherwise, or if the process could not be stopped.
 */
typedef bool pause_work_fn(const struct paused_process *process, int *fds, int n);
bool pause_process_and_run_as_tracer(pid_t pid, pause_work_fn *work, int *fds, int n);
/*
 * Stops the process, and calls `freeze` in the tracer just before the threads are released. A freezer alone would cut their
 * calls short, like a signal.
 */
typedef void pause_freeze_fn(pid_t pid);
bool pause_process_to_freeze(pid_t pid, pause_freeze_fn *freeze);
/*
 * Forking the child takes longer than its work. While `is_shared` is set, one child serves consecutive calls. The caller
 * must not return to a process after it has paused another.
 */
void pause_share_tracer(bool is_shared);

#endif
