/* SPDX-License-Identifier: GPL-2.0 */
/* The hooks for worker processes, which CRIU traces without knowing them. See ckpt/workers/workers.h. */
#ifndef SSI_CKPT_PRELOAD_WORKERS_H
#define SSI_CKPT_PRELOAD_WORKERS_H

#include <sys/ptrace.h>
#include <sys/types.h>

/* Returns true if it has replaced the file that CRIU opens. *fd may then be -1, with errno set. */
bool workers_hide_from_proc_children(int dir, const char *path, int *fd);
/* Returns true if the request of CRIU has already been carried out for this child. */
bool workers_is_ptrace_request_redundant(enum __ptrace_request request, pid_t tid);

/* A worker stays stopped until CRIU detaches from its parent. */
void workers_keep_stopped_until_parent_detach(pid_t parent, pid_t pid);
void workers_detach_children_of(pid_t parent);
/* Kills the workers that are still held. */
void workers_kill_stopped(void);

#endif
