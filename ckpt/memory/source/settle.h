/* SPDX-License-Identifier: GPL-2.0 */
/* Waits for work in progress that changes memory or files unseen. PID lists are 0-terminated. */
#ifndef SSI_CKPT_MEMORY_SETTLE_H
#define SSI_CKPT_MEMORY_SETTLE_H

#include <sys/types.h>

/* Returns false if some system call may still be in progress. */
bool wait_for_running_syscalls_to_finish(const pid_t *pids, bool (*interrupted)(int wait_ms));

enum aio_patience {
	AIO_LOOK,  /* one look */
	AIO_WAIT,  /* a short wait for a moment without requests */
	AIO_PAUSE, /* after that wait, the process is stopped until its requests have completed */
};
/* Returns true if every Linux AIO request that was submitted before this call has completed. */
bool wait_for_aio_requests(const pid_t *pids, enum aio_patience patience);

#endif
