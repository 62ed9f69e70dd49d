/* SPDX-License-Identifier: GPL-2.0 */
/* netctl jobs: list the running jobs and the queue. */
#include "userland/tools/commands/shadow_text.h"
#include "userland/tools/netctl.h"
#include "userland/lib/util/array.h"

static char *memory_text(json_t *job)
{
	json_t *bytes = json_object_get(job, "memory");

	return json_integer_value(bytes) ? table_text(bytes, TABLE_BYTES) : nullptr;
}

static int run_jobs(struct netctl *c)
{
	static const struct table_column columns[] = {
		{"JOB", "job", TABLE_BOLD, nullptr},	{"STATE", "state", TABLE_STATE, nullptr},
		{"NODE", "node", 0, nullptr},		SHADOW_COLUMN,
		{"CPUS", "cpus", TABLE_RIGHT, nullptr}, {"MEMORY", "memory", TABLE_RIGHT, memory_text},
		{"SINCE", "since", TABLE_AGE, nullptr}, {"USER", "user", 0, nullptr},
		{"SUBMITTED ON", "origin", 0, nullptr}, {"COMMAND", "cmd", TABLE_CUT, nullptr},
	};

	if (!c->arg[0])
		return netctl_list(c, "jobs", nullptr, columns, ARRAY_SIZE(columns),
				   "no jobs; submit one with `ssi-run --job CMD`");
	return netctl_list(c, "jobs", json_pack("{ss}", "job", c->arg[0]), columns, ARRAY_SIZE(columns),
			   "no job of this name is waiting or running; `netctl history` has the results of "
			   "earlier jobs");
}

const struct netctl_command cmd_jobs = {
	.name = "jobs",
	.summary = "list the running jobs, and the waiting ones in the order of the queue",
	.args = {{.value = "JOB", .kind = VALUE_APP, .optional = true}},
	.run = run_jobs,
};
