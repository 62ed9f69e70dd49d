/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Process state during a dump or restore: tracing, scheduling priority, and the thread attributes that get
 * lost. PID lists hold host PIDs and are 0-terminated.
 */
#ifndef SSI_CKPT_PROCESSES_H
#define SSI_CKPT_PROCESSES_H

#include <sys/types.h>

/*
 * Forks with this PID in the innermost namespace, or with the next free one, so that CRIU stays clear of
 * the application's PIDs. Returns -errno on failure.
 */
pid_t ckpt_fork_with_pid_or_next_free(pid_t pid);

/* Returns a thread's state as ps(1) shows it, or 'X' if it has exited. */
char ckpt_thread_state_letter(pid_t tid);
/* Returns the tracer of the first process, normally CRIU, or 0. */
pid_t ckpt_find_tracer(const pid_t *pids);
bool ckpt_first_process_is_traced(const pid_t *pids);
/* Returns true if all threads are traced. */
bool ckpt_all_threads_are_traced(const pid_t *pids);

/*
 * Real-time priorities during the freeze. The frozen processes get the lower one so that they cannot delay
 * CRIU and the worker.
 */
#define CKPT_RT_PRIORITY_FROZEN 1
#define CKPT_RT_PRIORITY	2
/* Boosts all threads to CKPT_RT_PRIORITY_FROZEN, or removes the boost. */
void ckpt_set_frozen_app_rt_priority_boost(const pid_t *pids, bool on);
/* Prefaults the caller's stack and heap before the freeze begins. */
void ckpt_prefault_own_stack_and_heap(void);
/*
 * Preserve timer slack and I/O priority, which threads would otherwise lose. ckpt_thread_sched_attrs_save() writes
 * them to `dir` before the freeze and returns 0 or -errno. ckpt_thread_sched_attrs_restore() restores them when the
 * processes resume, on either node.
 */
int ckpt_thread_sched_attrs_save(const pid_t *pids, const char *dir);
void ckpt_thread_sched_attrs_restore(const pid_t *pids, const char *dir);
/* Restores the CPU affinity of a thread that a killed CRIU had bound to its own CPU. */
void ckpt_thread_restore_cpu_affinity(const pid_t *pids, const char *dir);

#endif
