// SPDX-License-Identifier: GPL-2.0
/* Starts the guards of lib/appfiles/data_absent.h: for a new entry, after a reboot, and if one has been killed. */
#include <glob.h>
#include <sys/stat.h>

#include "data_int.h"
#include "userland/lib/appfiles/data_absent.h"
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

void data_guards_start(struct netd *n)
{
	mkdir(DATA_ABSENT_LIST, 0700);
	uv_fs_event_init(n->loop, &watcher);
	uv_fs_event_start(&watcher, on_changed, DATA_ABSENT_LIST, 0);
	uv_unref((uv_handle_t *)&watcher);
	check(nullptr);
}
