/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takes and releases the file locks of stopped processes. Only its owner can change a POSIX lock, so the calls run
 * in the processes (remote.h). Functions that return int return 0 or -errno.
 */
#ifndef SSI_CKPT_TASK_LOCKS_H
#define SSI_CKPT_TASK_LOCKS_H

#include <limits.h>
#include <stdint.h>

#include "ckpt/task/remote.h"

/*
 * The handover of locks (files/handover.h) uses two files in the image directory. The first is an array of the
 * locks that the source releases. The second is CRIU's image of all locks, under a name that CRIU does not read.
 */
#define LOCKS_HANDED_FILE "handed-locks"
#define LOCKS_LATE_FILE	  "late-locks"
/* This packet on the RPC socket makes a waiting CRIU release the locks. The reply is an int. */
#define LOCKS_RELEASE_REQUEST "netssi: release the locks"

struct task_file_lock {
	int32_t pid, fd; /* as in the images */
	int32_t kind;	 /* enum lock_kind */
	int32_t type;	 /* F_RDLCK or F_WRLCK */
	int64_t start, length;
};

/* Reads CRIU's image of locks. The caller frees *all, even on failure. A missing image has no locks. */
int task_file_locks_load_image(int images, const char *name, struct task_file_lock **all, size_t *n);
/* Counts the consecutive locks, of at most `n`, that have the same process and fd as the first. */
size_t task_file_locks_count_same_fd(const struct task_file_lock *first, size_t n);
/* Sets the lock to `type`, which may be F_UNLCK, in the selected thread. A conflict is -EAGAIN. */
int task_file_lock_set_in_tracee(struct tracee_syscall_context *r, const struct task_file_lock *lock,
				 int type);
/* Returns `path` with the name of the locked file, or with "" if the process has exited. */
const char *task_file_lock_get_locked_file_path(pid_t pid, const struct task_file_lock *lock,
						char path[PATH_MAX]);
const char *task_file_lock_strerror(int err);

#endif
