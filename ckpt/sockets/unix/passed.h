/* SPDX-License-Identifier: GPL-2.0 */
/* Locked files and TCP connections in unread SCM_RIGHTS messages. */
#ifndef SSI_CKPT_PASSED_H
#define SSI_CKPT_PASSED_H

#include <stdint.h>
#include <sys/types.h>

#include "ckpt/error.h"

#define PASSED_LOCK_REASON "a file that only an unread message holds would lose its lock or lease"

struct ckpt_fd_list;

/* Calls fn with a temporary duplicate of each fd in the messages of a frozen process's socket. */
void scm_rights_for_each(int sock, void (*fn)(void *arg, int fd), void *arg);
/* Returns true if any message holds an fd. */
bool scm_rights_has_queued_fds(const struct ckpt_fd_list *all);
/* Returns true if the caller's `fd` has a lock or lease, and none of the processes has the same open file. */
bool scm_rights_would_lose_lock(int fd, const pid_t *pids);
/* Applies that test to every message of frozen processes. Returns 0, or -EBUSY with a message. */
int scm_rights_check_locks(const struct ckpt_fd_list *all, const pid_t *pids, char error[CKPT_ERROR_MAX]);
/* For restored, stopped processes: advances the timestamp clocks of the connections, and ends their repair mode. */
void scm_rights_activate_queued_tcp_conns(const struct ckpt_fd_list *all, uint32_t advance_ms);

#endif
