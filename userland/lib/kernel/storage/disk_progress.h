/* SPDX-License-Identifier: GPL-2.0 */
/* Reads facts about a block device from sysfs, which does not block if the device hangs. */
#ifndef SSI_DISK_PROGRESS_H
#define SSI_DISK_PROGRESS_H

#include <stdint.h>
#include <sys/types.h>

enum disk_direction { DISK_READS, DISK_WRITES, DISK_DIRECTIONS };

/* The arrays count requests. The writes include discards and flushes. */
struct disk_progress {
	unsigned long long completed[DISK_DIRECTIONS];
	unsigned int in_flight[DISK_DIRECTIONS];
	unsigned long long written_sectors;
};

/* Leaves `out` as it is if the device does not exist. */
void disk_progress_read(dev_t device, struct disk_progress *out);
/* Returns true if the device has no volatile write cache. */
bool disk_is_write_through(dev_t device);

#endif
