/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Linux AIO requests that are in flight. CRIU saves only the ring of completed requests, and a device accesses
 * buffers and files long after io_submit() has returned. Memory and files are therefore final only once a
 * process has had no request in flight.
 */
#ifndef SSI_CKPT_TASK_AIO_H
#define SSI_CKPT_TASK_AIO_H

#include <sys/types.h>

#include "bpf/migrate/aio_requests.h"
#include "ckpt/error.h"

#define AIO_COUNTER_ENV "SSI_AIO_COUNTER" /* pre-dump: the argument for aio_set_bpf_counter_program() */

#define AIO_POLL_REASON "a pending poll request of Linux AIO (IOCB_CMD_POLL) cannot be migrated"
#define AIO_POLL_REMEDY "configure the program to wait with epoll, or restart it on the target node"

/* Call first, with the result of aio_requests_load(). A forked process inherits the choice. */
void aio_set_bpf_counter_program(unsigned int program_id);

/* A `pid` of 0 stands for all processes in the caller's PID namespace. Returns 0 or -errno. */
int aio_count_requests(pid_t pid, struct aio_counts *counts);
/* Returns true if every request that the process has submitted before this call has completed. */
bool aio_is_idle(pid_t pid);
/* Waits for the requests of stopped processes. Returns 0, or -errno with a message in `error`. */
int aio_await_idle(pid_t pid, char error[CKPT_ERROR_MAX]);

#endif
