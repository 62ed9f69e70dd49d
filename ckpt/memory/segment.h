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
};

/* Call first. `init` has the application's private /dev/shm, and is 0 if the application uses the node's IPC. */
void segment_use_ipc_of(pid_t init);

/* Returns 0 if the mapping cannot belong to a segment. */
enum segment_kind segment_kind_of(const struct procfs_map *map);
bool segment_is_mapped_by(const struct segment_file *s, const struct procfs_map *map);
/* Returns false unless the mapping belongs to a segment that has enough data. */
bool segment_open(struct segment_file *s, pid_t pid, const struct procfs_map *map);
void segment_close(struct segment_file *s);

/* Returns true if no descriptor refers to the segment, so that only its mappings can change it. */
bool segment_is_anonymous(const struct segment_file *s);
bool segment_has_descriptor(const struct segment_file *s);
/* Returns true if the description is no longer right. */
bool segment_is_outdated(const struct segment_file *s);
/* Describes a file in /dev/shm as it is now. */
struct memory_link segment_link(const struct segment_file *s);

#endif
