/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The supervisor's part in migrating task state (state.h). PID lists hold host PIDs and are 0-terminated.
 * Functions that return int return 0, or -errno with a message in `error`.
 */
#ifndef SSI_CKPT_TASK_TASKS_H
#define SSI_CKPT_TASK_TASKS_H

#include "ckpt/error.h"
#include "ckpt/proc/refusal.h"

/* Loads the BPF programs. Both nodes call this before the freeze; later steps report a failure. */
void ckpt_tasks_load_bpf_programs(void);
/* Records a refusal or a note for each kind of state that cannot be restored. */
void ckpt_tasks_check_restorable(struct migration_check *c);
/* Returns {"cpus", "nodes"}: the numbers of the CPUs and NUMA nodes that the processes have selected. */
json_t *ckpt_tasks_read_cpu_numa_needs(const pid_t *pids);
/*
 * Writes the state of the frozen processes to `images`. Fails if they have acquired state that is refused, and adds
 * to `losses`. The plain mappings are listed only for the processes in `of_criu`, because a worker is compared with its description.
 */
int ckpt_tasks_save_snapshot(const pid_t *pids, const pid_t *of_criu, const char *images,
			     int64_t frozen_at_ms, json_t *losses, char error[CKPT_ERROR_MAX]);
/* On the target, makes the BPF programs available to the code that runs in CRIU (restore.h). */
int ckpt_tasks_pass_bpf_progs_to_criu(const char *images, char error[CKPT_ERROR_MAX]);
/* On the target, corrects the capabilities of threads that AppArmor confines. Returns 0 or -errno. */
int ckpt_tasks_patch_apparmor_caps(const char *images);

/* The rest is internal to this layer. */
struct task_snapshot;

/* blockers.c */
void task_snapshot_check_restorable(struct migration_check *c, const struct task_snapshot *all);

/*
 * mapped_locks.c. After task_snapshot_classify_mmap_file_locks(), RANGE_FILE_LOCK marks only the locks that no fd holds, and
 * RANGE_FLOCK those among them that ranges.c can take again. task_snapshot_check_mmap_file_locks() refuses the others.
 */
void task_snapshot_classify_mmap_file_locks(struct task_snapshot *all, const pid_t *pids);
void task_snapshot_check_mmap_file_locks(struct migration_check *c, const struct task_snapshot *all);

/*
 * landlock.c. task_probe_landlock_domain_bit() forks at its first call. It returns the domain's bit in security_words,
 * or 0.
 */
unsigned int task_probe_landlock_domain_bit(void);

#endif
