// SPDX-License-Identifier: GPL-2.0
#include "userland/run/system/cgroup_limits.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/kernel/cgroup_files.h"
#include "userland/lib/util/cleanup.h"

#define SECOND_US      1000000
#define CPU_PERIOD_US  100000 /* the default of the kernel, systemd and podman */
#define DEFAULT_WEIGHT 100

const struct limit_names limit_names[LIMITS] = {
	[LIMIT_MEMORY_MAX] = {"memory-max", "MemoryMax", "MemoryMax", "memory", "memory.max"},
	[LIMIT_MEMORY_HIGH] = {"memory-high", "MemoryHigh", "MemoryHigh", "memory", "memory.high"},
	[LIMIT_SWAP_MAX] = {"swap-max", "MemorySwapMax", "MemorySwapMax", "memory", "memory.swap.max"},
	[LIMIT_CPU_MAX] = {"cpu-max", "CPUQuota", "CPUQuotaPerSecUSec", "cpu", "cpu.max"},
	[LIMIT_CPU_WEIGHT] = {"cpu-weight", "CPUWeight", "CPUWeight", "cpu", "cpu.weight"},
	[LIMIT_TASKS_MAX] = {"tasks-max", "TasksMax", "TasksMax", "pids", "pids.max"},
};

bool limit_is_supported(const char *root, enum limit limit)
{
	char path[PATH_MAX + 32], word[32];
	_fclose_ FILE *file = nullptr;

	snprintf(path, sizeof(path), "%s/cgroup.controllers", root);
	file = fopen(path, "re");
	while (file && fscanf(file, "%31s", word) == 1)
		if (!strcmp(word, limit_names[limit].controller))
			return limit != LIMIT_SWAP_MAX || access("/proc/swaps", F_OK) == 0;
	return false;
}

void limit_enable(const char *dir, enum limit limit)
{
	char text[16];

	snprintf(text, sizeof(text), "+%s", limit_names[limit].controller);
	cgroup_write(dir, "cgroup.subtree_control", text);
}

int limit_write(const char *dir, enum limit limit, uint64_t value)
{
	char text[48] = "max";

	if (limit == LIMIT_CPU_WEIGHT && value == LIMIT_NONE)
		value = DEFAULT_WEIGHT;
	if (value != LIMIT_NONE && limit == LIMIT_CPU_MAX)
		snprintf(text, sizeof(text), "%" PRIu64 " %d", value / (SECOND_US / CPU_PERIOD_US),
			 CPU_PERIOD_US);
	else if (value != LIMIT_NONE)
		snprintf(text, sizeof(text), "%" PRIu64, value);
	return cgroup_write(dir, limit_names[limit].file, text);
}

static uint64_t limit_read(const char *dir, enum limit limit)
{
	uint64_t value, period = 0;
	_fclose_ FILE *file = nullptr;
	char path[PATH_MAX + 32];

	snprintf(path, sizeof(path), "%s/%s", dir, limit_names[limit].file);
	file = fopen(path, "re");
	if (!file || fscanf(file, "%" SCNu64 " %" SCNu64, &value, &period) < 1)
		return LIMIT_NONE;
	if (limit == LIMIT_CPU_WEIGHT && value == DEFAULT_WEIGHT)
		return LIMIT_NONE;
	return period ? value * SECOND_US / period : value;
}

uint64_t limit_in_effect(const char *dir, enum limit limit)
{
	uint64_t lowest = limit_read(dir, limit);
	char above[PATH_MAX], *slash;

	snprintf(above, sizeof(above), "%s", dir);
	while (limit != LIMIT_CPU_WEIGHT && (slash = strrchr(above, '/'))) {
		uint64_t value;

		*slash = '\0';
		value = limit_read(above, limit);
		lowest = value < lowest ? value : lowest;
	}
	return lowest;
}
