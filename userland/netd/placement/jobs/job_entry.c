// SPDX-License-Identifier: GPL-2.0
#include "job_entry.h"

struct kddm_set *job_entry_get_table(struct netd *n)
{
	return kddm_find_set_by_id(n->kddm, OBJECT_CONF);
}

bool job_entry_parse(const struct kddm_object *obj, struct queued_job *job)
{
	const size_t prefix = strlen(JOB_PREFIX);
	char text[QUEUE_TEXT_SIZE];

	if (!obj || obj->key_len <= prefix || memcmp(obj->key, JOB_PREFIX, prefix))
		return false;
	*job = (struct queued_job){.owner = obj->owner, .version = obj->version};
	snprintf(job->name, sizeof(job->name), "%.*s", (int)(obj->key_len - prefix),
		 (const char *)obj->key + prefix);
	snprintf(text, sizeof(text), "%.*s", (int)obj->value_len, (const char *)obj->value);
	if (!job_queue_parse_job(text, job))
		return false;
	job->order = job->order ?: obj->version;
	return true;
}

int job_entry_add_write_to_batch(struct netd *n, struct kddm_batch *b, const struct queued_job *job)
{
	const struct queued_job_table_key key = queued_job_make_table_key(job->name);
	char text[QUEUE_TEXT_SIZE];
	size_t len = job_queue_serialize_job(job, text);

	return kddm_put_and_take_ownership(b, job_entry_get_table(n), key.text, key.len, text, len,
					   job->version, job->owner);
}

bool job_entry_has_started(struct netd *n, const struct queued_job *job)
{
	return job->node && tables_read_app_record(&n->sets, job->name, nullptr, nullptr);
}
