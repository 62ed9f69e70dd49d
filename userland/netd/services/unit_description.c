// SPDX-License-Identifier: GPL-2.0
/*
 * A description takes a process, a copy of the unit in systemd, and digests of its programs. Monitoring calls `netctl status`
 * constantly, so this node repeats a description for as long as the files that it depends on are unchanged.
 */
#include "unit_description.h"

#include "userland/lib/proto/messages/services.h"
#include "userland/lib/proto/options/unit.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/file_stamp.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/netd.h"
#include "userland/netd/system/loop/behind.h"
#include "userland/netd/system/loop/spawn.h"

#define KEEP_MS 600000 /* users from a directory service are in no file */

struct inquiry {
	uv_work_t work;
	struct netd *netd;
	struct peer_call *call;
	json_t *request;
	char *text;    /* of the request */
	json_t *entry; /* from the cache, while its inputs are compared */
	bool is_current;
};

static struct {
	json_t *entries;   /* {REQUEST: {"description","inputs","until_ms"}} */
	bool is_comparing; /* a file system may hang, and the same thread pool writes the Raft log */
	bool has_stopped;
} cache;

static void end_inquiry(struct inquiry *i, json_t *description)
{
	if (!cache.has_stopped)
		peer_call_send_reply(i->call, json_deep_copy(description));
	json_decref(i->request);
	json_decref(i->entry);
	free(i->text);
	free(i);
}

static void drop_expired(struct netd *n)
{
	const char *text;
	json_t *entry;
	void *next;

	json_object_foreach_safe(cache.entries, next, text, entry)
	{
		if ((uint64_t)field_int(entry, "until_ms") <= uv_now(n->loop))
			json_object_del(cache.entries, text);
	}
}

/* The lifetimes differ, so that the entries do not all expire in the same call. */
static void keep(struct inquiry *i, json_t *description)
{
	const uint64_t until_ms = uv_now(i->netd->loop) + KEEP_MS - arc4random_uniform(KEEP_MS / 2);

	cache.entries = cache.entries ?: json_object();
	drop_expired(i->netd);
	json_object_set_new(cache.entries, i->text,
			    json_pack("{sO sO sI}", "description", description, "inputs",
				      json_object_get(description, "inputs"), "until_ms",
				      (json_int_t)until_ms));
	json_object_del(description, "inputs");
}

static void on_described(void *arg, const struct spawn_result *result)
{
	json_auto_t *description = result && !result->failure ? json_loads(result->output, 0, nullptr)
							      : nullptr;

	if (!description)
		description =
			answer_error("see `journalctl -u netd` on that node", "ssi-run cannot read the unit");
	if (json_object_get(description, "inputs") && !cache.has_stopped)
		keep(arg, description);
	end_inquiry(arg, description);
}

static void describe(struct inquiry *i)
{
	const struct spawn_options run = {
		.argv = (char *[]){"ssi-run", UNIT_DESCRIBE_OPTION,
				   (char *)(DECODE(unit_request, i->request).unit ?: ""), nullptr},
		.input = i->text,
		.output = SPAWN_CAPTURE,
		.limit_ms = UNIT_DESCRIBE_MS,
		.done = on_described,
		.arg = i};

	if (cache.has_stopped || spawn_child_process(i->netd->loop, &run, nullptr) < 0)
		on_described(i, nullptr);
}

static void compare_inputs(uv_work_t *work)
{
	_low_priority_ struct low_priority behind = low_priority_begin();
	struct inquiry *i = work->data;
	const char *path;
	json_t *stamp;

	json_object_foreach(json_object_get(i->entry, "inputs"), path, stamp)
	{
		if (file_stamp(path) != json_integer_value(stamp))
			return;
	}
	i->is_current = true;
}

static void on_compared(uv_work_t *work, int status)
{
	struct inquiry *i = work->data;

	cache.is_comparing = false;
	if (i->is_current)
		end_inquiry(i, json_object_get(i->entry, "description"));
	else
		describe(i);
}

void unit_description_on_call(void *arg, uint32_t from, json_t *request, struct peer_call *call)
{
	struct inquiry *i = must(malloc(sizeof(*i)));
	struct netd *n = arg;

	*i = (struct inquiry){.work.data = i,
			      .netd = n,
			      .call = call,
			      .request = json_incref(request),
			      .text = must(json_dumps(request, JSON_COMPACT))};
	i->entry = json_incref(json_object_get(cache.entries, i->text));
	if ((uint64_t)field_int(i->entry, "until_ms") > uv_now(n->loop) && !cache.is_comparing &&
	    uv_queue_work(n->loop, &i->work, compare_inputs, on_compared) == 0)
		cache.is_comparing = true;
	else
		describe(i);
}

void unit_description_stop(void)
{
	cache.has_stopped = true;
	json_decref(take_ptr(cache.entries));
}
