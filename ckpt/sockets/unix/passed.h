/* SPDX-License-Identifier: GPL-2.0 */
/* Files and TCP connections in unread SCM_RIGHTS messages. */
#ifndef SSI_CKPT_PASSED_H
#define SSI_CKPT_PASSED_H

#include <stdint.h>
#include <sys/types.h>

#include "ckpt/error.h"

struct ckpt_fd_list;

/* Calls fn with a temporary duplicate of each fd in the messages of a frozen process's socket. */
void scm_rights_for_each(int sock, void (*fn)(void *arg, int fd), void *arg);
/* Returns true if any message holds an fd. */
bool scm_rights_has_queued_fds(const struct ckpt_fd_list *all);
/* Describes the state that the caller's `fd` would lose in a message to these processes, or returns NULL. */
const char *scm_rights_find_loss(int fd, const pid_t *pids);
/* Applies that test to every message of frozen processes. Returns 0, or -EBUSY with a message. */
int scm_rights_check_files(const struct ckpt_fd_list *all, const pid_t *pids, char error[CKPT_ERROR_MAX]);
/* For restored, stopped processes: advances the timestamp clocks of the connections, and ends their repair mode. */
void scm_rights_activate_queued_tcp_conns(const struct ckpt_fd_list *all, uint32_t advance_ms);

#endif
