/* SPDX-License-Identifier: GPL-2.0 */
/* The files in /proc that ckpt/events/proc_files.c leaves for ckpt/preload/files/proc_files.c to open. */
#ifndef SSI_CKPT_EVENTS_PROC_FILES_H
#define SSI_CKPT_EVENTS_PROC_FILES_H

#include <stdint.h>

#include "ckpt/error.h"

#define PROC_FILES_FILE "proc-files" /* in the image directory: an array of struct saved_procfs_fd */

struct saved_procfs_fd {
	int32_t pid, fd, flags;
	int64_t position;
	char path[128]; /* relative to /proc; "" if the process or thread has exited */
};

/*
 * Runs inside CRIU before the restored processes resume. `images` is a directory fd. Returns 0, or -errno with
 * a message in `error`.
 */
int procfs_fds_reopen_after_restore(int images, char error[CKPT_ERROR_MAX]);

#endif
