/* SPDX-License-Identifier: GPL-2.0 */
/* The hooks for the memory that the memory stream carries. See ckpt/memory/plan.h. */
#ifndef SSI_CKPT_PRELOAD_MEMORY_H
#define SSI_CKPT_PRELOAD_MEMORY_H

#include <stdbool.h>
#include <sys/types.h>

#include "ckpt/error.h"

/* memory_hide.c. Returns true if it has replaced the file that CRIU opens. *fd may then be -1, with errno set. */
bool memory_open_smaps(int dir, const char *path, int *fd);

/* memory_place.c. Call after CRIU has opened a file. */
void memory_on_image_opened(const char *path);
/* Moves the private pages to their addresses in the stopped processes. Returns 0, or -errno with a message. */
int memory_place_pages(int images, char error[CKPT_ERROR_MAX]);

/* Returns the area with the pages of the worker processes. It has no pages if there are none. */
const struct received_area *memory_workers_store(void);

/* memory_space.c. `process` is the directory /proc/PID of a frozen process. Both return 0 or -errno. */
int memory_space_save(int images, int process, pid_t pid);
int memory_space_restore(int images, char error[CKPT_ERROR_MAX]);

/* memory_segments.c, for memory_place.c. segments_take_received() borrows its arguments. */
struct plan;
struct received_area;
void segments_take_received(const struct plan *plan, struct received_area *areas);
void segments_on_image_opened(const char *path);
/* Returns true if the application must get CRIU's IPC namespace, because segments are waiting there. */
bool segments_need_own_ipc(void);
int segments_check(int images, char error[CKPT_ERROR_MAX]);

#endif
