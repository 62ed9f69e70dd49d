/* SPDX-License-Identifier: GPL-2.0 */
/* Compares the CPUs and NUMA nodes that an application has selected with those of the target node. */
#ifndef SSI_MIGRATION_AFFINITY_H
#define SSI_MIGRATION_AFFINITY_H

#include <jansson.h>

/* Returns this node's {"cpus", "nodes"} as lists in the kernel's format, such as "0-3,8". */
json_t *move_affinity_list_online_cpus_numa(void);
/* Adds a note for each kind in `used` (ckpt_tasks_read_cpu_numa_needs()) of which the target lacks a member. */
void move_affinity_note_mismatches(json_t *notes, json_t *used, json_t *online);

#endif
