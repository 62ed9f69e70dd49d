/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Measures how a running process shares its anonymous memory. A restore shares a page again only between a child and
 * its parent, whether CRIU or a fork of a worker process creates the child.
 */
#ifndef SSI_CKPT_MEMORY_SHARING_H
#define SSI_CKPT_MEMORY_SHARING_H

#include <stdint.h>
#include <sys/types.h>

struct memory_sharing {
	uint64_t own;	      /* the bytes that the parent lacks; a restore allocates them for this process */
	uint64_t with_others; /* the part of `own` that another process has too */
};

/* Returns the anonymous bytes in RAM and in swap. */
uint64_t memory_anonymous_bytes(pid_t pid);
/* Like memory_anonymous_bytes(), but divides each page by the number of its users. */
uint64_t memory_proportional_bytes(pid_t pid);
/* Reads the page tables of both processes. Before Linux 6.7, `own` is only the proportional share. */
struct memory_sharing memory_sharing_with(pid_t pid, pid_t parent);

#endif
