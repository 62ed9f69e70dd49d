// SPDX-License-Identifier: GPL-2.0
/*
 * Tracks the CPU features that the application may depend on. A program detects features once, after exec,
 * and relies on them on every later node. Migrated processes therefore need the features of the node where
 * they started, and programs executed since then need those of this node.
 */
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "ckpt/images/crc32c.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/kernel/cpu.h"
#include "userland/run/migrate/migrate_int.h"

static json_t *inherited_features; /* features received with the migration, or NULL */
static json_t *migrated_programs;  /* IDs of the migrated programs; see exec_id() */

/*
 * Identifies an execve() by a checksum of the auxiliary vector. Its randomized addresses differ for each
 * execve(), but are preserved by fork and migration.
 */
static json_int_t exec_id(pid_t pid)
{
	char path[64], auxv[1024];
	_close_ int fd = -1;
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/%d/auxv", pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	n = fd < 0 ? 0 : read(fd, auxv, sizeof(auxv));
	return ckpt_crc32c(0, auxv, n > 0 ? (size_t)n : 0);
}

static bool has(json_t *list, json_t *wanted)
{
	json_t *v;
	size_t i;

	json_array_foreach(list, i, v) if (json_equal(v, wanted)) return true;
	return false;
}

static void add(json_t *list, json_t *value)
{
	if (!has(list, value))
		json_array_append(list, value);
}

static bool all_programs_migrated(void)
{
	_free_ pid_t *pids = app_ns_list_pids(&run.ns);
	bool all = inherited_features;

	for (pid_t *p = pids; p && *p && all; p++) {
		json_t *program = json_integer(exec_id(*p));

		all = has(migrated_programs, program);
		json_decref(program);
	}
	return all;
}

json_t *migrate_cpu(void)
{
	static json_t *here;
	json_t *seen = inherited_features ? json_copy(inherited_features) : json_array(), *feature;
	size_t i;

	if (all_programs_migrated())
		return seen;
	if (!here)
		here = cpu_features();
	json_array_foreach(here, i, feature) add(seen, feature);
	return seen;
}

static void add_programs(json_t *programs, const pid_t *pids)
{
	for (const pid_t *p = pids; p && *p; p++) {
		json_t *program = json_integer(exec_id(*p));

		add(programs, program);
		json_decref(program);
	}
}

json_t *migrate_cpu_programs(const pid_t *pids)
{
	json_t *programs = json_array();

	add_programs(programs, pids);
	return programs;
}

void migrate_cpu_import(const pid_t *pids, json_t *features, json_t *programs)
{
	json_decref(inherited_features);
	json_decref(migrated_programs);
	inherited_features = json_incref(features);
	migrated_programs = json_is_array(programs) ? json_copy(programs) : json_array();
	add_programs(migrated_programs, pids);
}
