/* SPDX-License-Identifier: GPL-2.0 */
/* Runs bpf/migrate/passing.bpf.c. All supervisors of a node share one pinned instance (kept_programs.h). */
#ifndef SSI_PASSING_H
#define SSI_PASSING_H

#include <sys/types.h>

#include "bpf/migrate/passing.h"

/* Begins an empty record for the application whose PID 1 is `init`. */
void passing_watch(pid_t init, __u64 cgroup_id);
/* Returns the number of used slots in that application's record. */
unsigned int passing_read(struct passing_record *record);
bool passing_has_used(__u32 socket_inode);

#endif
