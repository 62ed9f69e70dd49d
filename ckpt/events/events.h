/* SPDX-License-Identifier: GPL-2.0 */
/*
 * State that CRIU loses or restores incorrectly: blocked system calls, timers, event descriptors, unread
 * terminal data and IPC objects. The worker (ckpt/job.h) calls these functions in the order below. Those that
 * return int return 0, or -errno with a message in j->error.
 */
#ifndef SSI_CKPT_EVENTS_H
#define SSI_CKPT_EVENTS_H

#include "ckpt/job.h"

/*
 * Describes a call in which a thread now waits and that a freeze would change, or returns NULL. `opens_pipe` is NULL if the
 * application stays on this node. Otherwise it is set if a thread waits for the other end of a named pipe.
 */
const char *ckpt_events_find_fragile_call(const pid_t *pids, bool *opens_pipe);

/* Returns true if any process holds the other end. */
bool ckpt_events_pipe_has_peer(int fd);
/* Returns true if the unread data was written in packet mode (O_DIRECT), which only the writer's flags show. */
bool ckpt_events_pipe_has_packets(int reader);

/* Returns true if the fd's position is neither at the start nor at the end of its directory. */
bool ckpt_events_directory_is_partly_read(int fd);

/* Pre-copy iteration, before CRIU starts. */
void ckpt_events_before_round(void);

/* Returns true if ckpt_events_before_dump() must examine the fds, for which it loads a BPF program. */
bool ckpt_events_need_fds(const pid_t *pids);

/* Dump: before CRIU starts, once the processes are frozen, and once the images are written. */
void ckpt_events_before_dump(struct ckpt_job *j, const pid_t *pids);
void ckpt_events_frozen(const pid_t *pids);
int ckpt_events_save(struct ckpt_job *j);

/* Restore: before CRIU starts, once the images have arrived, and once the processes exist. */
void ckpt_events_before_restore(const struct ckpt_job *j);
int ckpt_events_patch(struct ckpt_job *j);
int ckpt_events_load(struct ckpt_job *j);
/* Restore: once no step creates a process any more. */
void ckpt_events_continue_pids(const struct ckpt_job *j);

#endif
