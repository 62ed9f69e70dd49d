/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Completes and verifies the state of the restored tasks. These functions run inside CRIU
 * (ckpt/preload/plugin.c) after its last change to the tasks and before it resumes them. They return 0, or
 * -errno with a message in `error`, in which case the tasks must not resume. `images` is a directory fd.
 */
#ifndef SSI_CKPT_TASK_RESTORE_H
#define SSI_CKPT_TASK_RESTORE_H

#include "ckpt/error.h"
#include "ckpt/task/remote.h"
#include "ckpt/task/state.h"

/* The processes that do not exist until the others are complete, because they inherit their state from those. */
struct late_forked_task_hooks {
	bool (*include)(pid_t pid);
	int (*create)(char error[CKPT_ERROR_MAX]);
};

/* Does all of the following. */
int tasks_finish_restore(int images, const struct late_forked_task_hooks *late, char error[CKPT_ERROR_MAX]);

/* compare.c. Checks that `is` has the state in `was`. Both are sorted. The error is -EXDEV. */
int tasks_verify_restored_state(const struct task_snapshot *was, const struct task_snapshot *is,
				char error[CKPT_ERROR_MAX]);
/* Returns the flags of `was` that are missing in some part of it, and these two. */
#define RANGE_LACKS_PKEY   (1U << 30)
#define RANGE_LACKS_POLICY (1U << 31)
__u32 task_vma_missing_flags(const struct task_range *was, const struct task_snapshot *is);

/* ranges.c. Gives a range the properties in `lacks`. Returns 0 or the last -errno. */
int task_vma_restore_flags(struct tracee_syscall_context *r, const struct task_range *was, __u32 lacks);

/* ranges.c. Empties a range of the type RANGE_DROPPABLE, and gives it that type again. Returns 0 or -errno. */
int task_vma_renew_droppable(struct tracee_syscall_context *r, const struct task_range *was, bool has_guards);

/* locks.c */
int tasks_restore_file_locks(struct tracee_syscall_context *r, int images, char error[CKPT_ERROR_MAX]);

/* undo.c */
int tasks_restore_sem_undo(struct tracee_syscall_context *r, const struct task_snapshot *was,
			   const struct task_snapshot *is, char error[CKPT_ERROR_MAX]);

/* reseed.c. This is a separate step, after tasks_finish_restore(). */
int tasks_reseed_openssl(int images, char error[CKPT_ERROR_MAX]);

#endif
