// SPDX-License-Identifier: GPL-2.0
#include "userland/tools/cli/submitted_jobs.h"

#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/print.h"

static enum error_kind loss_of(json_t *job)
{
	if (!json_object_get(job, "attached"))
		return field_equals(job, "state", "waiting") || field_equals(job, "state", "starting")
			       ? KIND_WAITING_JOB
			       : KIND_NONE; /* COMPAT(0.6): its netd omits the field */
	return field_true(job, "attached") ? KIND_STDIO : KIND_NONE;
}

/* A queue can have thousands of jobs, so the entry names only the first. */
static void add_entry(json_t *stayed, json_t *jobs, const char *node, enum error_kind kind)
{
	const bool waits = kind == KIND_WAITING_JOB;
	const char *first = nullptr;
	size_t i, count = 0;
	json_t *job, *entry;

	json_array_foreach(jobs, i, job)
	{
		if (field_equals(job, "origin", node) && loss_of(job) == kind && !count++)
			first = field_text(job, "job");
	}
	if (!count)
		return;
	entry = json_pack(
		"{ss ss so so}", "app", first, "part", "ssi-run", "reason",
		json_sprintf(waits ? "%zu waiting job%s would be lost if %s stops"
				   : "the output of %zu job%s would be diverted to `netctl logs` if %s stops",
			     count, count == 1 ? "" : "s", node),
		"remedy",
		json_sprintf("wait until the jobs from %s in `netctl jobs` have %s, or pass --accept %s",
			     node, waits ? "started" : "ended", kind_name(kind)));
	json_array_append_new(stayed, error_set_kind(entry, kind));
}

int submitted_jobs_find(struct netctl *c, const char *node, json_t *stayed)
{
	json_auto_t *jobs = nullptr;
	const int r = netctl_query(c, "jobs", nullptr, &jobs);

	if (!kind_is_accepted(KIND_WAITING_JOB, c->accept))
		add_entry(stayed, jobs, node, KIND_WAITING_JOB);
	if (!kind_is_accepted(KIND_STDIO, c->accept))
		add_entry(stayed, jobs, node, KIND_STDIO);
	return r;
}

int submitted_jobs_check(struct netctl *c, const char *node)
{
	json_auto_t *stayed = json_array();
	int r = submitted_jobs_find(c, node, stayed);
	json_t *entry;
	size_t i;

	json_array_foreach(stayed, i, entry)
	{
		r = print_error(EXIT_FAILED, field_text(entry, "remedy"), "the ssi-run of %s is on %s: %s",
				field_text(entry, "app"), node, field_text(entry, "reason"));
	}
	return r;
}
