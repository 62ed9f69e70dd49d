// SPDX-License-Identifier: GPL-2.0
#include "lsm.h"

#include <limits.h>
#include <linux/lsm.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "userland/lib/kernel/procfs.h"
#include "userland/lib/util/cleanup.h"

#define LSMS_MAX 64

/* The system call exists since Linux 6.8, and the file only where securityfs is mounted. */
bool lsm_runs_bpf(void)
{
	uint64_t id[LSMS_MAX];
	uint32_t size = sizeof(id);
	long n = syscall(__NR_lsm_list_modules, id, &size, 0);
	_fclose_ FILE *list = n < 0 ? fopen(LSM_LIST, "re") : nullptr;
	char names[256];

	for (long i = 0; i < n; i++)
		if (id[i] == LSM_ID_BPF)
			return true;
	return list && fgets(names, sizeof(names), list) && strstr(names, "bpf");
}

/* Shortens "NAME (MODE)" to the name. The label "unconfined" has no mode. */
static bool remove_mode(char *label)
{
	char *mode = strrchr(label, '(');

	if (!mode || mode == label)
		return false;
	mode[-1] = '\0';
	return true;
}

bool apparmor_profile_of(pid_t pid, char *name, size_t size)
{
	_procfs_ struct procfs label = procfs_open(pid, "attr/apparmor/current");

	if (!procfs_next_line(&label) || !remove_mode(label.line))
		return false;
	snprintf(name, size, "%s", label.line);
	return true;
}

bool apparmor_has_profile(const char *name)
{
	_fclose_ FILE *profiles = fopen(APPARMOR_PROFILES, "re");
	char line[PATH_MAX];

	while (profiles && fgets(line, sizeof(line), profiles))
		if (remove_mode(line) && !strcmp(line, name))
			return true;
	return false;
}
