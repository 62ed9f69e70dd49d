/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A snapshot of the state of threads, processes and mappings: credentials, attributes, SEM_UNDO adjustments
 * and memory flags. The source saves one with the images. The target takes another after CRIU's restore,
 * corrects the differences and compares again (restore.h). The result therefore does not depend on which
 * attributes a version of CRIU restores.
 *
 * The files of this layer that run inside CRIU use only libc; ckpt/build.mk lists them.
 */
#ifndef SSI_CKPT_TASK_STATE_H
#define SSI_CKPT_TASK_STATE_H

#include <stdio.h>
#include <sys/types.h>

#include "bpf/migrate/task_state.h"

/* Files in the image directory. Images of earlier releases have no TASKS_FILE. */
#define TASKS_FILE	   "tasks"
#define TASKS_READERS_LINK "task-readers" /* a symlink that holds the IDs of the two BPF programs */

/* The working directory of a thread that does not share it with its main thread. */
struct task_cwd {
	pid_t tid;
	char *path;
};

/* A zeroed structure is empty. The sizes are the allocated bytes. */
struct task_snapshot {
	struct task_thread *thread;
	struct task_undo *undo;
	struct task_range *range;
	struct task_range *guard; /* of MADV_GUARD_INSTALL; each has only its process and its addresses */
	struct task_cwd *directory;
	size_t threads, undos, ranges, guards, directories;
	size_t thread_size, undo_size, range_size, guard_size, directory_size;
};

void task_snapshot_add_thread(struct task_snapshot *all, const struct task_thread *thread);
void task_snapshot_add_sem_undo(struct task_snapshot *all, const struct task_undo *undo);
void task_snapshot_add_memory_range(struct task_snapshot *all, const struct task_range *range);
void task_snapshot_add_guard(struct task_snapshot *all, const struct task_range *guard);
void task_snapshot_add_cwd(struct task_snapshot *all, pid_t tid, const char *path);
void task_snapshot_free(struct task_snapshot *all);
#define _tasks_ __attribute__((cleanup(task_snapshot_free))) struct task_snapshot

/* These return an fd or -1. `pid` is as for task_snapshot_read_from_kernel(). */
int task_snapshot_open_bpf_program(unsigned int id);
int task_snapshot_open_bpf_iterator(int program, pid_t pid);

/*
 * Adds the output of a BPF program (lib/bpf/inspect/task_state.h) for one process, or for all processes in the
 * caller's PID namespace if `pid` is 0. Returns 0 or -errno.
 */
int task_snapshot_read_from_kernel(struct task_snapshot *all, int program, pid_t pid);

/* guards.c. Adds the guard pages in a range. `pid` is the caller's ID for its process. Returns 0 or -errno. */
int task_snapshot_read_guards(struct task_snapshot *all, const struct task_range *range, pid_t pid);

/* Sorts the threads by ID, and the ranges and guards by process and address. The look-ups below need that order. */
void task_snapshot_sort(struct task_snapshot *all);
const struct task_thread *task_snapshot_find_thread(const struct task_snapshot *all, pid_t tid);
/* Returns the range of the process that contains `address`, or NULL. */
const struct task_range *task_snapshot_find_memory_range(const struct task_snapshot *all, pid_t pid,
							 __u64 address);

/* Returns false if the thread's CPU mask is empty, which stands for the node's default. */
bool task_has_cpu_affinity(const struct task_thread *thread);

/* state_file.c. task_snapshot_parse() sorts the result, and returns 0 or -EPROTO. */
void task_snapshot_write_text(const struct task_snapshot *all, FILE *to);
int task_snapshot_parse(struct task_snapshot *all, FILE *from);
/* Parses TASKS_FILE in the directory `images`, if that file exists. Returns 0 or -errno. */
int task_snapshot_load_from_images(struct task_snapshot *all, int images);

#endif
