// SPDX-License-Identifier: GPL-2.0
/* The /proc parsers. Applications control the command names and paths in these files. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "userland/lib/kernel/procfs.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *line = calloc(1, size + 1);
	struct procfs_mount mount;
	struct procfs_stat stat;
	struct procfs_map map;

	memcpy(line, data, size);
	if (procfs_parse_stat(line, &stat))
		assert(strlen(stat.comm) < size);
	if (procfs_parse_map(line, &map))
		assert(strlen(map.path) < size);
	if (procfs_parse_mount(line, &mount))
		assert(strlen(mount.root) + strlen(mount.path) + strlen(mount.type) < size);
	free(line);
	return 0;
}
