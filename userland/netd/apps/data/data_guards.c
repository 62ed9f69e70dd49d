// SPDX-License-Identifier: GPL-2.0
/* Starts the guards of lib/appfiles/data_absent.h: for a new entry, after a reboot, and if one has been killed. */
#include <glob.h>
#include <sys/stat.h>

#include "data_int.h"
#include "userland/lib/appfiles/data_absent.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/data_place.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/system/loop/later.h"
#include "userland/netd/system/loop/spawn.h"

constexpr uint64_t CHECK_MS = 5000;

static uv_fs_event_t watcher;
static struct later *due;

static void check(void *arg)
{
	_cleanup_(globfree) glob_t found = {0};
	const struct spawn_options start = {.argv = (char *[]){"ssi-run", GUARD_OPTION, nullptr}};
	bool lacks_guard = false;

	due = nullptr;
	glob(DATA_ABSENT_ENTRIES, 0, nullptr, &found);
	for (size_t i = 0; i < found.gl_pathc; i++)
		lacks_guard |= !data_absent_has_guard(found.gl_pathv[i]);
	if (lacks_guard)
		spawn_child_process(watcher.loop, &start, nullptr);
	if (found.gl_pathc || !uv_is_active((uv_handle_t *)&watcher))
		due = deferred_call_schedule(watcher.loop, CHECK_MS, check, nullptr);
}

static void on_changed(uv_fs_event_t *handle, const char *name, int events, int status)
{
	if (name && *name == '.') /* an unfinished entry */
		return;
	deferred_call_cancel(&due);
	due = deferred_call_schedule(watcher.loop, 0, check, nullptr);
}

/* ---- the links that an earlier release or a stopped netd has left ---- */

struct search {
	uv_work_t work;
	json_t *dirs;
};

static void register_links(uv_work_t *work)
{
	char node[DATA_LINK_MAX];
	json_t *dir;
	size_t i;

	json_array_foreach(((struct search *)work)->dirs, i,
			   dir) if (data_place_link(json_string_value(dir), node))
		data_absent_register(json_string_value(dir));
}

static void on_registered(uv_work_t *work, int status)
{
	json_decref(((struct search *)work)->dirs);
	free(work);
}

void data_guards_cover_links(struct netd *n)
{
	struct search *s = must(malloc(sizeof(*s)));
	const struct kddm_object *obj;

	s->dirs = json_array();
	kddm_for_each(n->sets.data, obj)
		json_array_append_new(s->dirs, json_string_nocheck(data_record_of_object(obj)->path));
	uv_queue_work(n->loop, &s->work, register_links, on_registered);
}

void data_guards_start(struct netd *n)
{
	mkdir(DATA_ABSENT_LIST, 0700);
	uv_fs_event_init(n->loop, &watcher);
	uv_fs_event_start(&watcher, on_changed, DATA_ABSENT_LIST, 0);
	uv_unref((uv_handle_t *)&watcher);
	check(nullptr);
}
