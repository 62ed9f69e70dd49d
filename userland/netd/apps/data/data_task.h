/* SPDX-License-Identifier: GPL-2.0 */
/* Does a node's task (tables/records/data_record.h) on its disk. */
#ifndef SSI_DATA_TASK_H
#define SSI_DATA_TASK_H

#include "userland/netd/tables/records/data_record.h"

/*
 * Blocks, and returns 0 or -errno. `current` is the node with the current copy. Sets *identity to that of the
 * copy that the task leaves on this node, or to 0.
 */
int data_dir_run_pending_disk_task(const struct data_dir_node_entry *e, const char *dir, const char *current,
				   uint64_t *identity);

#endif
