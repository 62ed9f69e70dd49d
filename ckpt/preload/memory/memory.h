/* SPDX-License-Identifier: GPL-2.0 */
/* The hooks for the memory that the memory stream carries. See ckpt/memory/target/plan.h. */
#ifndef SSI_CKPT_PRELOAD_MEMORY_H
#define SSI_CKPT_PRELOAD_MEMORY_H

#include <sys/socket.h>
#include <sys/types.h>

#include "ckpt/error.h"

/* memory_hide.c. Returns true if it has replaced the file that CRIU opens. *fd may then be -1, with errno set. */
bool memory_synthesize_smaps_on_criu_open(int dir, const char *path, int *fd);

/* memory_place.c. Call after CRIU has opened a file. */
void memory_receive_or_restore_on_image_open(const char *path);
/* Moves the private pages to their addresses in the stopped processes. Returns 0, or -errno with a message. */
int memory_remap_received_pages(int images, char error[CKPT_ERROR_MAX]);

/* Returns the area with the pages of the worker processes. It has no pages if there are none. */
const struct received_memory_area *memory_get_worker_pages_area(void);

/* memory_space.c. `process` is the directory /proc/PID of a frozen process. Both return 0 or -errno. */
int memory_file_preallocation_save(int images, int process, pid_t pid);
int memory_file_preallocation_restore(int images, char error[CKPT_ERROR_MAX]);

/* memory_segments.c. shm_segments_adopt_received() borrows its arguments. */
struct memory_placement_plan;
struct received_memory_area;
void shm_segments_adopt_received(const struct memory_placement_plan *plan,
				 struct received_memory_area *areas);
void shm_segments_replace_memfd_on_image_open(const char *path);
void shm_segments_replace_memfd_on_fill_request(const struct msghdr *m);
/* Returns true if the application must get CRIU's IPC namespace, because segments are waiting there. */
bool shm_segments_need_criu_ipc_ns(void);
int shm_segments_verify_restored(const struct memory_placement_plan *plan, int images,
				 char error[CKPT_ERROR_MAX]);

#endif
