// SPDX-License-Identifier: GPL-2.0
#include "job_entry.h"

struct kddm_set *job_table(struct netd *n)
{
	return kddm_set_by_id(n->kddm, OBJECT_CONF);
}

bool job_read(const struct kddm_object *obj, struct queued_job *job)
{
	const size_t prefix = strlen(JOB_PREFIX);
	char text[QUEUE_TEXT_SIZE];

	if (!obj || obj->key_len <= prefix || memcmp(obj->key, JOB_PREFIX, prefix))
		return false;
	*job = (struct queued_job){.owner = obj->owner, .version = obj->version};
	snprintf(job->name, sizeof(job->name), "%.*s", (int)(obj->key_len - prefix),
		 (const char *)obj->key + prefix);
	snprintf(text, sizeof(text), "%.*s", (int)obj->value_len, (const char *)obj->value);
	if (!queue_parse_job(text, job))
		return false;
	job->order = job->order ?: obj->version;
	return true;
}

int job_write(struct netd *n, struct kddm_batch *b, const struct queued_job *job)
{
	const struct job_key key = job_key(job->name);
	char text[QUEUE_TEXT_SIZE];
	size_t len = queue_format_job(job, text);

	return kddm_grab_object(b, job_table(n), key.text, key.len, text, len, job->version, job->owner);
}

bool job_has_started(struct netd *n, const struct queued_job *job)
{
	return job->node && objects_read_app(&n->sets, job->name, NULL, NULL);
}
