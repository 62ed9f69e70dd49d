/* SPDX-License-Identifier: GPL-2.0 */
/* The kinds of shared memory on the source: how the tracker finds a segment, and what the target needs for it. */
#ifndef SSI_CKPT_MEMORY_SEGMENT_H
#define SSI_CKPT_MEMORY_SEGMENT_H

#include <sys/stat.h>

#include "ckpt/memory/format/stream.h"
#include "userland/lib/kernel/procfs.h"

struct shared_memory_segment {
	int fd;
	int ipc; /* System V: its IPC namespace; otherwise -1 */
	struct stat st;
	struct memory_stream_shm_description description;
	time_t attached_s, detached_s, checked_s; /* System V: at the last look at its status */
};

/* Call first. `init` has the application's private /dev/shm, and is 0 if the application uses the node's IPC. */
void shm_segment_init_dev_shm_and_device_ids(pid_t init);

/* Returns 0 if the mapping cannot belong to a segment. */
enum segment_kind shm_segment_kind_of_mapping(const struct procfs_map *map);
dev_t shm_segment_device_of_mapping(const struct procfs_map *map);
bool shm_segment_backs_mapping(const struct shared_memory_segment *s, const struct procfs_map *map);
/*
 * Returns false unless the mapping belongs to a segment that has enough data. Fills in `st` in either case. With
 * `takes_small_files`, any file in /dev/shm has enough, because archiving it would take longer.
 */
bool shm_segment_open_from_mapping(struct shared_memory_segment *s, pid_t pid, const struct procfs_map *map,
				   bool takes_small_files);
void shm_segment_close(struct shared_memory_segment *s);

/* Returns the size of everything in the private /dev/shm, and in the System V segments of the application's process. */
uint64_t shm_total_posix_and_sysv_bytes(pid_t pid);

/* Returns false if only its mappings can change the segment. */
bool shm_segment_is_writable_via_fd(const struct shared_memory_segment *s);
/* Returns false if a System V segment has had exactly its `views` mappings since the last call, and for other kinds. */
bool shm_segment_may_have_other_mappings(struct shared_memory_segment *s, unsigned int views);
/* Returns true if the description is no longer right. */
bool shm_segment_has_stale_metadata(const struct shared_memory_segment *s);
/* Describes a file in /dev/shm as it is now. */
struct memory_stream_shm_file_attrs shm_segment_get_file_attrs(const struct shared_memory_segment *s);

#endif
