// SPDX-License-Identifier: GPL-2.0
/* Checks this node's limits and the paths that only have to exist; ckpt/check/needs/needs_kernel.c lists them. */
#include "kernel_settings.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "requirements.h"
#include "userland/lib/kernel/values.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/kernel/lsm.h"

/* Returns -1 if the kernel has no such limit. */
static long long read_sysctl(const char *name)
{
	char path[128], *dot;

	snprintf(path, sizeof(path), "%s", name);
	while ((dot = strchr(path, '.')))
		*dot = '/';
	return value_read("", -1, "/proc/sys/%s", path);
}

/* io_setup() makes room for at least four requests for each possible CPU, and a ring must keep its size. */
static void check_aio_ring_size(json_t *refusals, long long requests)
{
	const long long least = 4 * sysconf(_SC_NPROCESSORS_CONF);
	char reason[160], remedy[128];

	if (!requests || requests >= least)
		return;
	snprintf(reason, sizeof(reason),
		 "a Linux AIO context has room for %lld requests, but the target node's CPUs need at least "
		 "%lld",
		 requests, least);
	snprintf(remedy, sizeof(remedy),
		 "configure a queue depth of %lld in the program, or choose a node with fewer CPUs", least);
	move_check_add(refusals, KIND_TARGET_CPU, "", remedy, reason);
}

static void check_upper_bound(json_t *refusals, const char *name, long long value, long long most)
{
	char reason[128], remedy[192];

	snprintf(reason, sizeof(reason),
		 "this setting is %lld on the target node, but the restore needs %lld", value, most);
	snprintf(remedy, sizeof(remedy), "run `sysctl %.100s=%lld` on the target node", name, most);
	if (value > most)
		move_check_add(refusals, KIND_TARGET_LIMIT, name, remedy, reason);
}

/* The suggestion leaves room for growth, as far as the kernel accepts. */
static long long suggested_limit(const char *name, long long least)
{
	const long long most = strcmp(name, "kernel.pid_max") == 0 ? 4 << 20 : INT_MAX & ~63;

	return 2 * least > most && least <= most ? most : 2 * least;
}

void move_check_sysctl(json_t *refusals, const char *name, json_t *need)
{
	const char *usage = field_string(need, "besides");
	long long least = field_int(need, "least") + (usage ? read_sysctl(usage) : 0),
		  limit = read_sysctl(name);
	char reason[128], remedy[192];

	check_aio_ring_size(refusals, field_int(need, "smallest_ring"));
	if (json_object_get(need, "most"))
		check_upper_bound(refusals, name, limit, field_int(need, "most"));
	if (limit < 0 || limit >= least)
		return;
	snprintf(reason, sizeof(reason),
		 "this limit is %lld on the target node, but the application needs %lld", limit, least);
	snprintf(remedy, sizeof(remedy), "run `sysctl %.100s=%lld` on the target node", name,
		 suggested_limit(name, least));
	move_check_add(refusals, KIND_TARGET_LIMIT, name, remedy, reason);
}

static void check_profiles(json_t *refusals, json_t *profiles)
{
	const char *name;
	json_t *unused;

	json_object_foreach(profiles, name, unused)
	{
		if (!apparmor_has_profile(name))
			move_check_add(
				refusals, KIND_TARGET_KERNEL, name,
				"install the profile there, and load it with `apparmor_parser -r FILE`",
				"this AppArmor profile confines the application, but the target node has "
				"not loaded it");
	}
}

void move_check_path_exists(json_t *refusals, const char *path, json_t *need)
{
	ino_t inode = (ino_t)field_int(need, "inode");
	json_t *shared = json_object_get(need, "shared");
	struct stat st;

	if (shared		   ? !json_is_true(shared)
	    : lstat(path, &st) < 0 ? errno == ENOENT
				   : inode && st.st_ino != inode)
		move_check_add(refusals, KIND_TARGET_FILE, path, field_string(need, "remedy") ?: "create it",
			       field_string(need, "reason") ?: "this path is missing");
	else
		check_profiles(refusals, json_object_get(need, "profiles"));
}
