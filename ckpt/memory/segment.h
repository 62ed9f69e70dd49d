/* SPDX-License-Identifier: GPL-2.0 */
/* The kinds of shared memory on the source: how the tracker finds a segment, and what the target needs for it. */
#ifndef SSI_CKPT_MEMORY_SEGMENT_H
#define SSI_CKPT_MEMORY_SEGMENT_H

#include <sys/stat.h>

#include "ckpt/memory/stream.h"
#include "userland/lib/kernel/procfs.h"

struct segment_file {
	int fd;
	int ipc; /* System V: its IPC namespace; otherwise -1 */
	struct stat st;
	struct memory_segment description;
	time_t attached_s, detached_s, checked_s; /* System V: at the last look at its status */
};

/* Call first. `init` has the application's private /dev/shm, and is 0 if the application uses the node's IPC. */
void segment_use_ipc_of(pid_t init);

/* Returns 0 if the mapping cannot belong to a segment. */
enum segment_kind segment_kind_of(const struct procfs_map *map);
dev_t segment_device_of(const struct procfs_map *map);
bool segment_is_mapped_by(const struct segment_file *s, const struct procfs_map *map);
/*
 * Returns false unless the mapping belongs to a segment that has enough data. Fills in `st` in either case. With
 * `takes_small_files`, any file in /dev/shm has enough, because archiving it would take longer.
 */
bool segment_open(struct segment_file *s, pid_t pid, const struct procfs_map *map, bool takes_small_files);
void segment_close(struct segment_file *s);

/* Returns the size of everything in the private /dev/shm, and in the System V segments of the application's process. */
uint64_t segment_named_bytes(pid_t pid);

/* Returns false if only its mappings can change the segment. */
bool segment_has_descriptor(const struct segment_file *s);
/* Returns false if a System V segment has had exactly its `views` mappings since the last call, and for other kinds. */
bool segment_may_have_other_views(struct segment_file *s, unsigned int views);
/* Returns true if the description is no longer right. */
bool segment_is_outdated(const struct segment_file *s);
/* Describes a file in /dev/shm as it is now. */
struct memory_link segment_link(const struct segment_file *s);

#endif
