// SPDX-License-Identifier: GPL-2.0
#include "hidden_files.h"

#include <fcntl.h>
#include <string.h>
#include <sys/fanotify.h>

#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/proto/options/option_words.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/records/service_table.h"

static int group = -1;

static void deny(uv_poll_t *poll, int status, int events)
{
	struct fanotify_event_metadata event;

	if (read(group, &event, sizeof(event)) != sizeof(event) || event.fd < 0)
		return;
	write(group, &(struct fanotify_response){event.fd, FAN_DENY}, sizeof(struct fanotify_response));
	close(event.fd);
}

static bool open_group(uv_loop_t *loop)
{
	static uv_poll_t poll;

	if (group >= 0)
		return true;
	group = fanotify_init(FAN_CLASS_CONTENT | FAN_CLOEXEC | FAN_NONBLOCK, O_RDONLY | O_CLOEXEC);
	if (group < 0)
		return false;
	uv_poll_init(loop, &poll, group);
	uv_poll_start(&poll, UV_READABLE, deny);
	uv_unref((uv_handle_t *)&poll);
	return true;
}

/* The file is always new, because the directory's owner could have put another one there. */
static void guard(const char *place)
{
	_free_ char *path = must_format("%s/" DATA_ABSENT_MARK, place);
	_close_ int mark = safe_path_open(path, false), file = -1;

	if (mark < 0)
		return;
	unlinkat(mark, DATA_ABSENT_FILE, 0);
	file = openat(mark, DATA_ABSENT_FILE, O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	fanotify_mark(group, FAN_MARK_ADD, FAN_OPEN_PERM, file, nullptr);
}

/* A place may be on a file server that hangs, so a worker thread visits them. */
static struct {
	uv_work_t work;
	json_t *places; /* NULL unless the worker runs */
	bool repeats;
} visit;

static void guard_places(uv_work_t *work)
{
	for (size_t i = 0; i < json_array_size(visit.places); i++)
		guard(json_string_value(json_array_get(visit.places, i)));
}

static void on_guarded(uv_work_t *work, int status)
{
	struct netd *n = work->data;

	json_decref(take_ptr(visit.places));
	if (visit.repeats && n->apps)
		hidden_files_guard(n);
}

void hidden_files_guard(struct netd *n)
{
	json_auto_t *places = json_array();
	const struct kddm_object *obj;

	visit.repeats = visit.places;
	if (visit.repeats)
		return;
	kddm_for_each(n->sets.services, obj)
	{
		const bool has_volume = service_object_is_definition(obj) &&
					((const struct service_record *)obj->value)->flags & SERVICE_VOLUME;
		json_auto_t *definition = has_volume ? service_parse_definition(obj) : nullptr;
		const char *place = strchr(option_value(definition, "volume") ?: "", '/');

		if (place && !option_value(definition, "image"))
			json_array_append_new(places, json_string(place));
	}
	if (!json_array_size(places) || !open_group(n->loop))
		return;
	visit.places = take_ptr(places);
	visit.work.data = n;
	uv_queue_work(n->loop, &visit.work, guard_places, on_guarded);
}
