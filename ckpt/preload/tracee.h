/* SPDX-License-Identifier: GPL-2.0 */
/* Hooks that run inside CRIU while it is the tracer of the application's threads; see tracee.c. */
#ifndef SSI_PRELOAD_TRACEE_H
#define SSI_PRELOAD_TRACEE_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>

#include "ckpt/events/tracee.h"

/* release_locks.c */
void released_locks_keep_stopped(pid_t tid);

/* same_cpu.c */
void same_cpu_registers_set(pid_t tid);
void pin_to_tracee_cpu(pid_t tid);
void unpin_from_tracee_cpu(void);

/* stop_reports.c. stop_report_released() returns true if the thread has already been detached. */
void stop_report_record(pid_t tid);
bool stop_report_released(pid_t tid);
/* Returns the mask of the signals that are pending for the whole process. */
uint64_t pending_signals(pid_t pid);

/* timer_signals.c */
void timer_signals_dumped(pid_t tid, const siginfo_t *list, long n);
void timer_signals_record(pid_t tid);

#endif
