/* SPDX-License-Identifier: GPL-2.0 */
/* The fd list that ckpt_fd_list_read() returns. */
#ifndef SSI_CKPT_OPEN_H
#define SSI_CKPT_OPEN_H

#include "ckpt/proc/fds.h"
#include "ckpt/sockets/sockets.h"

struct ckpt_fd_list {
	struct ckpt_process_fd *fd;
	size_t n;
};

void ckpt_fd_list_for_each(const struct ckpt_fd_list *all,
			   void (*fn)(void *arg, const struct ckpt_process_fd *f), void *arg);
/* Like open_sockets_each(), but obeys fds_iteration_filter_set(). */
void ckpt_sockets_each_filtered(pid_t pid, open_sockets_fn *fn, void *arg);

#endif
