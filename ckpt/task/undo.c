// SPDX-License-Identifier: GPL-2.0
/*
 * Restores SEM_UNDO adjustments. No system call sets one directly. One atomic semop() therefore changes the
 * semaphore by the amount and back, with SEM_UNDO on one of the two operations. The value stays the same and
 * no waiter wakes up. The kernel records the time and the process of the call, as it did for the original
 * one.
 */
#include <errno.h>
#include <string.h>
#include <sys/sem.h>
#include <sys/syscall.h>

#include "ckpt/task/restore.h"

static long change_and_return(struct tracee_syscall_context *r, const struct task_undo *u, bool raise_first)
{
	const struct sembuf plain = {(unsigned short)u->number, (short)u->amount, IPC_NOWAIT};
	const struct sembuf undone = {plain.sem_num, (short)-u->amount, IPC_NOWAIT | SEM_UNDO};
	const bool plain_first = (u->amount > 0) == raise_first;
	const struct sembuf both[2] = {plain_first ? plain : undone, plain_first ? undone : plain};

	return remote_call(r, SYS_semop, (unsigned long)u->set,
			   tracee_copy_syscall_argument(r, both, sizeof(both)), 2);
}

static int restore_one(struct tracee_syscall_context *r, const struct task_undo *u)
{
	long err = tracee_switch_to_thread_by_saved_tid(r, u->pid) ?: change_and_return(r, u, true);

	return (int)(err == -ERANGE ? change_and_return(r, u, false) : err);
}

int tasks_restore_sem_undo(struct tracee_syscall_context *r, const struct task_snapshot *was,
			   const struct task_snapshot *is, char error[CKPT_ERROR_MAX])
{
	if (is->undos) /* this version of CRIU has restored them */
		return 0;
	for (size_t i = 0; i < was->undos; i++) {
		const struct task_undo *u = &was->undo[i];
		int err = restore_one(r, u);

		if (!err)
			continue;
		snprintf(error, CKPT_ERROR_MAX,
			 "cannot restore the SEM_UNDO adjustment of process %d for semaphore set %d: %s",
			 u->pid, u->set, strerror(-err));
		return err;
	}
	return 0;
}
