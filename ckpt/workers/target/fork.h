/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Forks the workers from their restored parents. These functions run inside the target's CRIU when all other
 * processes are complete and stopped, and CRIU becomes the tracer of the workers too.
 */
#ifndef SSI_CKPT_WORKERS_FORK_H
#define SSI_CKPT_WORKERS_FORK_H

#include <stddef.h>
#include <sys/types.h>

#include "ckpt/error.h"

/* Both return 0, or -errno with a message. `images` is a directory fd. */
int workers_load_descriptions(int images, char error[CKPT_ERROR_MAX]);
/* `store` has the workers' own pages, which are freed there. `forked` learns of each new process at once. */
int workers_fork_from_restored_parents(char *store, size_t store_pages,
				       void (*forked)(pid_t parent, pid_t pid), char error[CKPT_ERROR_MAX]);
/* Call after workers_load_descriptions(). */
bool workers_exist_in_image(void);
bool workers_image_contains_pid(pid_t pid);

#endif
