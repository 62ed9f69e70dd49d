// SPDX-License-Identifier: GPL-2.0
/* See worker_processes.h. */
#include "worker_processes.h"

#include <string.h>

#include "userland/lib/proto/supervisor/workers.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/member.h"
#include "userland/netd/migration/source/source.h"

#define ATTEMPTS_WITH_WORKERS 2 /* an obstacle that only the freeze finds must not prevent the migration */

json_t *move_worker_procs_target_support_json(int format)
{
	return json_pack("{si ss}", "format", format == WORKERS_FORMAT ? workers_format() : 0, "kernel",
			 workers_kernel_build().text);
}

/* The value 0 of both settings is "auto". */
bool move_worker_procs_detection_is_needed(struct move_source *s)
{
	if (member_get_setting_uint(s->netd->member, "workers"))
		s->workers.why = "the setting `workers` selects CRIU";
	else if (member_get_setting_uint(s->netd->member, "memory"))
		s->workers.why = "the setting `memory` selects CRIU";
	else if (s->retries >= ATTEMPTS_WITH_WORKERS)
		s->workers.why = "an earlier attempt has failed";
	return !s->workers.why;
}

void move_worker_procs_decide_criu_bypass(struct move_source *s, const struct prepare_reply *target)
{
	json_t *here = s->checked.workers, *there = target->workers;

	if (s->workers.why || !field_int(here, "forked"))
		return;
	if (!target->json)
		s->workers.why = "the target node has refused the migration";
	else if (field_int(here, "format") != field_int(there, "format"))
		s->workers.why =
			"the target node has another release, or is not amd64 with Linux 6.12 or later";
	else if (field_int(here, "forked") < WORKERS_FAMILY_MIN)
		s->workers.why = "fewer than four children of one parent qualify";
	else if (!s->plan.memory_stream || !s->checked.workers_pay)
		s->workers.why = "netssi cannot pre-copy the memory of this application";
	s->plan.workers = !s->workers.why;
	s->plan.same_kernel = field_equals(there, "kernel", workers_kernel_build().text);
}

void move_worker_procs_permit(struct move_source *s, const struct prepare_reply *target)
{
	s->plan.workers = !s->workers.why && s->plan.memory_stream && workers_format() &&
			  field_int(target->workers, "format") == workers_format();
	s->plan.same_kernel = field_equals(target->workers, "kernel", workers_kernel_build().text);
}

bool move_worker_procs_disable_for_retry(struct move_source *s)
{
	if (!s->plan.workers || s->kind != KIND_WORKER_RESTORE)
		return false;
	s->retries = ATTEMPTS_WITH_WORKERS - 1;
	return true;
}

double move_worker_procs_expected_fraction(const struct move_source *s)
{
	json_t *expected = s->checked.workers;
	const double forked = field_number(expected, "forked");

	return s->plan.workers ? forked / (forked + field_number(expected, "criu")) : 0;
}

void move_worker_procs_add_to_result(const struct move_source *s, json_t *result)
{
	json_t *workers = json_deep_copy(DECODE(dump_reply, s->dumped).workers ?: s->checked.workers);

	if (!workers) /* netd was restarted */
		return;
	json_object_del(workers, "format");
	if (s->workers.why)
		json_object_update_new(workers,
				       json_pack("{si sI ss}", "forked", 0, "criu",
						 field_int(workers, "forked") + field_int(workers, "criu"),
						 "why", s->workers.why));
	json_object_set_new(result, "workers", workers);
}
