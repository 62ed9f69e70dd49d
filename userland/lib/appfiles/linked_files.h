/* SPDX-License-Identifier: GPL-2.0 */
/* Describes what a symbolic link in a data directory leads to, so that two nodes can compare it. */
#ifndef SSI_LINKED_FILES_H
#define SSI_LINKED_FILES_H

#include <stdint.h>

#define LINKED_FILES_KEY "#@" /* followed by the path, in the requirements on the target */

/* The work that may still be done. All links of an application share it. */
struct linked_files_budget {
	int64_t entries, bytes;
};
#define LINKED_FILES_BUDGET ((struct linked_files_budget){20000, 64 << 20})

/* Returns true for the directories of which each node has its own version, such as /etc. */
bool linked_files_are_per_node(const char *path);
/*
 * Returns a checksum of the names and contents at `path`. It omits logs, PID files and the contents of installed
 * programs. Returns 0 if `path` is missing, unreadable or exceeds the budget.
 */
uint32_t linked_files_checksum(const char *path, struct linked_files_budget *budget);

#endif
