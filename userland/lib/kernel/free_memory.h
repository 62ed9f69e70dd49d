/* SPDX-License-Identifier: GPL-2.0 */
/* How much more memory can be allocated before the kernel has to kill a process. All values are in bytes. */
#ifndef SSI_FREE_MEMORY_H
#define SSI_FREE_MEMORY_H

#include <stdint.h>

#define FREE_MEMORY_UNLIMITED UINT64_MAX

struct free_memory {
	uint64_t ram; /* includes the caches that the kernel can drop */
	uint64_t swap;
	uint64_t shmem; /* the memory that is in use for tmpfs and shared memory */
};

/* `proc` is the mount point of procfs. `ram` is unlimited if that has no figures. */
struct free_memory free_memory_of_node(const char *proc);
/*
 * Returns the size of the per-CPU lists of free pages, which `ram` lacks. For a minute after a large program has
 * exited, they can hold hundreds of megabytes. The cost grows with the number of CPUs.
 */
uint64_t free_memory_of_cpus(const char *proc);
/* Returns what the limits of one cgroup leave, with at most `swap` bytes of swap space. `dir` is its absolute path. */
uint64_t free_memory_of_cgroup(const char *dir, uint64_t swap);

#endif
