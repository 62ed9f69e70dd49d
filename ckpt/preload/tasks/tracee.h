/* SPDX-License-Identifier: GPL-2.0 */
/* Hooks that run inside CRIU while it is the tracer of the application's threads; see tracee.c. */
#ifndef SSI_PRELOAD_TRACEE_H
#define SSI_PRELOAD_TRACEE_H

#include <signal.h>
#include <stdint.h>

#include "ckpt/events/tracee.h"

/* release_locks.c */
void keep_thread_stopped_after_file_unlock(pid_t tid);

/* same_cpu.c */
void cpu_unpin_and_set_next_tracee_to_pin(pid_t tid);
void cpu_pin_tracer_and_tracee(pid_t tid);
void cpu_unpin_tracer_and_tracee(void);

/* stop_reports.c. job_control_restore_all_check_tid_detached() returns true if the thread has already been detached. */
void job_control_save_stop_state(pid_t tid);
bool job_control_restore_all_check_tid_detached(pid_t tid);
/* Returns the mask of the signals that are pending for the whole process. */
uint64_t process_pending_signal_mask(pid_t pid);

/* timer_signals.c */
void timer_signals_mark_dumped(pid_t tid, const siginfo_t *list, long n);
void timer_signals_save_late_arrivals(pid_t tid);

#endif
