/* SPDX-License-Identifier: GPL-2.0 */
/* Reads a process with the iterators of bpf/migrate/worker_state.bpf.c, on either node. */
#ifndef SSI_CKPT_WORKERS_STATE_H
#define SSI_CKPT_WORKERS_STATE_H

#include <stdint.h>
#include <sys/types.h>

#include "bpf/migrate/worker_state.h"
#include "ckpt/task/state.h"
#include "userland/lib/bpf/inspect/worker_state.h"
#include "userland/lib/util/vector.h"

/* The kernel's flags of a mapping. */
#define VMA_PROTECTION	  7ULL /* the same bits as PROT_READ, PROT_WRITE and PROT_EXEC */
#define VMA_WRITE	  (1ULL << 1)
#define VMA_MAY_WRITE	  (1ULL << 5)
#define VMA_SHARED	  (1ULL << 7)
#define VMA_GROWS_DOWN	  (1ULL << 8)
#define VMA_MAYBE_GUARD	  (1ULL << 11) /* from Linux 6.19 */
#define VMA_NO_RESERVE	  (1ULL << 21)
#define VMA_DROPPABLE	  (1ULL << 40)
#define VMA_NOT_INHERITED (1ULL << 17 | 1ULL << 25) /* MADV_DONTFORK and MADV_WIPEONFORK */
#define VMA_DONT_DUMP	  (1ULL << 26)
#define VMA_SEALED	  (1ULL << 42 | 1ULL << 63)
/* These follow from the arguments of mmap(). */
#define VMA_CREATED (VMA_PROTECTION | VMA_SHARED | VMA_GROWS_DOWN | VMA_NO_RESERVE | VMA_DROPPABLE)

/* A zeroed structure is empty. Both arrays ascend. */
struct worker_process_snapshot {
	struct worker_process process;
	VECTOR(struct worker_vma) vmas;
	VECTOR(struct worker_fd) fds;
};

/* Each process that reads opens the programs once. Returns 0 or -errno. */
int worker_open_bpf_iterator_programs(const struct worker_readers *readers);

/* These return false if the process has exited. A running process has at most WORKER_RUNNING_FDS_MAX fds. */
enum worker_activity { WORKER_IS_RUNNING, WORKER_IS_STOPPED };
bool worker_snapshot_read_from_kernel(struct worker_process_snapshot *s, pid_t pid,
				      enum worker_activity activity);
bool worker_snapshot_read_fds(struct worker_process_snapshot *s, pid_t pid, enum worker_activity activity);
bool worker_read_process_attributes(struct worker_process *out, pid_t pid);
/* Adds the process's threads and SEM_UNDO adjustments. */
bool worker_read_threads_and_sem_undo(struct task_snapshot *all, pid_t pid);
void worker_snapshot_free(struct worker_process_snapshot *s);

/* Returns NULL if the descriptor is not open. */
const struct worker_fd *worker_snapshot_find_fd(const struct worker_process_snapshot *s, uint32_t fd);
/* Returns the first number above all descriptors. */
uint32_t worker_snapshot_max_fd_plus_one(const struct worker_process_snapshot *s);
/* Returns the special mapping, such as the vDSO, with this name and size, or NULL. */
const struct worker_vma *worker_snapshot_find_special_vma(const struct worker_process_snapshot *s,
							  uint64_t name, uint64_t size);

#endif
