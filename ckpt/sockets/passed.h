/* SPDX-License-Identifier: GPL-2.0 */
/* TCP connections in unread SCM_RIGHTS messages of restored, still stopped processes. */
#ifndef SSI_CKPT_PASSED_H
#define SSI_CKPT_PASSED_H

#include <stdbool.h>
#include <stdint.h>

struct ckpt_fd_list;

/* Returns true if any message holds an fd. */
bool scm_rights_has_queued_fds(const struct ckpt_fd_list *all);
/* Advances the timestamp clocks of these connections, and takes them out of repair mode. */
void scm_rights_activate_queued_tcp_conns(const struct ckpt_fd_list *all, uint32_t advance_ms);

#endif
