/* SPDX-License-Identifier: GPL-2.0 */
/* The parts of ckpt_find_blockers() in check_events.c. */
#ifndef SSI_CKPT_CHECK_EVENTS_H
#define SSI_CKPT_CHECK_EVENTS_H

#include "ckpt/proc/refusal.h"

void check_anon_inode_or_pty_fd_migratable(struct migration_check *c, const struct ckpt_process_fd *f);
void check_directory_position(struct migration_check *c, const struct ckpt_process_fd *f);
void check_blocked_calls(struct migration_check *c);
/* These two are in check_awaited_pipes.c. */
void check_awaited_pipes(struct migration_check *c);
/* Returns true if a process outside the application waits in open() for this named pipe. */
bool check_is_pipe_awaited_outside(const struct migration_check *c, const struct stat *pipe);
void check_ipc_objects_migratable(struct migration_check *c);

#endif
