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
void ckpt_tasks_prepare(void);
/* Records a refusal or a note for each kind of state that cannot be restored. */
void check_tasks(struct check *c);
/*
 * Returns {"cpus", "nodes"}: the numbers of the CPUs and NUMA nodes that the processes have selected.
 * "unix_peers" is true if they have UNIX connections or listeners, whose credentials release 0.2 loses.
 */
json_t *ckpt_tasks_read_affinity(const pid_t *pids);
/* Writes the state of the frozen processes to `images`. Fails if they have acquired state that is refused. */
int ckpt_tasks_save(const pid_t *pids, const char *images, char error[CKPT_ERROR_MAX]);
/* On the target, makes the BPF programs available to the code that runs in CRIU (restore.h). */
int ckpt_tasks_offer_readers(const char *images, char error[CKPT_ERROR_MAX]);
/* On the target, corrects the capabilities of threads that AppArmor confines. Returns 0 or -errno. */
int ckpt_capabilities_patch(const char *images);

/* The rest is internal to this layer. */
struct tasks;

/* blockers.c */
void tasks_check(struct check *c, const struct tasks *all);

/*
 * mapped_locks.c. After tasks_classify_locks(), RANGE_FILE_LOCK marks only the locks that no fd holds, and
 * RANGE_FLOCK those among them that ranges.c can take again. tasks_check_locks() refuses the others.
 */
void tasks_classify_locks(struct tasks *all, const pid_t *pids);
void tasks_check_locks(struct check *c, const struct tasks *all);

/*
 * landlock.c. tasks_find_landlock() forks at its first call. It returns the domain's bit in security_words,
 * or 0.
 */
unsigned int tasks_find_landlock(void);

#endif
