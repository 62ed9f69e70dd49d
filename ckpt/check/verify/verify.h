/* SPDX-License-Identifier: GPL-2.0 */
/* Verifies that a dump or restore has lost nothing. */
#ifndef SSI_CKPT_WHOLE_H
#define SSI_CKPT_WHOLE_H

#include "ckpt/job.h"
#include "ckpt/sockets/sockets.h"

/*
 * Compares the kernel's state with the images: processes with their parents, sessions, groups and threads,
 * open files, shared pipes and sockets, and listening and connected ports. After a dump (CKPT_AFTER_DUMP),
 * the images must contain everything that the kernel has. After a restore (CKPT_AFTER_RESTORE), the reverse
 * must hold. The processes must be stopped, and `all` comes from ckpt_fd_list_read(). Returns 0, or -errno with
 * the first difference in `error`.
 */
enum ckpt_side { CKPT_AFTER_DUMP, CKPT_AFTER_RESTORE };
int ckpt_verify_images_match_processes(enum ckpt_side side, const pid_t *pids, const struct ckpt_fd_list *all,
				       const char *images, enum ckpt_tcp tcp, char error[CKPT_ERROR_MAX]);

#endif
