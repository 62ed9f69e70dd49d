// SPDX-License-Identifier: GPL-2.0
#include "userland/streams/unix/app.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/kernel/cgroup_root.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/kernel/running_fds.h"
#include "userland/lib/proto/formats/app_scope.h"
#include "userland/lib/util/cleanup.h"

constexpr int64_t SWEEP_MS = 60000;

struct apps apps = LIST_HEAD_INITIALIZER(apps);

struct app *app_find(const char *name)
{
	struct app *a;

	LIST_FOREACH(a, &apps, entry)
		if (strcmp(a->name, name) == 0)
			return a;
	return nullptr;
}

struct app *app_get(const char *name)
{
	struct app *a = app_find(name);

	if (a || !*name)
		return a;
	a = must(calloc(1, sizeof(*a)));
	snprintf(a->name, sizeof(a->name), "%s", name);
	LIST_INSERT_HEAD(&apps, a, entry);
	return a;
}

int64_t apps_turn(int64_t now_ms)
{
	static int64_t next_ms;

	if (now_ms < next_ms)
		return INT64_MAX;
	next_ms = now_ms + SWEEP_MS;
	for (struct app *a = LIST_FIRST(&apps), *next; a; a = next) {
		next = LIST_NEXT(a, entry);
		if (LIST_EMPTY(&a->owned) && LIST_EMPTY(&a->facing) && !a->leaves && !a->here) {
			LIST_REMOVE(a, entry);
			json_decref(a->sockets);
			free(a);
		}
	}
	return INT64_MAX;
}

FILE *app_open_processes(const char *name)
{
	char procs[PATH_MAX];

	snprintf(procs, sizeof(procs), "%.3000s/" APP_SLICE "/%s/cgroup.procs", cgroup_root() ?: "",
		 app_scope(name).name);
	return fopen(procs, "re");
}

/* Only the slice directly below the root counts, because a user can give any name to a delegated cgroup. */
struct app_name app_of_process(pid_t pid)
{
	static const char prefix[] = "0::/" APP_SLICE "/" APP_SCOPE_PREFIX;
	_procfs_ struct procfs file = procfs_open(pid, "cgroup");
	struct app_name app = {};

	while (!*app.text && procfs_next_line(&file)) {
		const char *name = strncmp(file.line, prefix, strlen(prefix)) ? nullptr : file.line,
			   *end = name ? strstr(name, APP_SCOPE_SUFFIX) : nullptr;

		if (end)
			snprintf(app.text, sizeof(app.text), "%.*s", (int)(end - name - (int)strlen(prefix)),
				 name + strlen(prefix));
	}
	app_scope_undo(app.text);
	return app;
}

static json_t *list_sockets(const char *name)
{
	_fclose_ FILE *pids = app_open_processes(name);
	json_t *links = json_object();
	int pid;

	while (pids && fscanf(pids, "%d", &pid) == 1)
		running_each_fd(fd, pid) {
			char link[32] = "";

			if (readlink(fd.path, link, sizeof(link) - 1) > 0 && !strncmp(link, "socket:", 7))
				json_object_set_new(links, link, json_true());
		}
	return links;
}

bool app_has_socket(struct app *a, uint32_t inode)
{
	char link[32];

	if (!a->sockets)
		a->sockets = list_sockets(a->name);
	snprintf(link, sizeof(link), "socket:[%u]", inode);
	return json_object_get(a->sockets, link);
}

void app_set_target(struct app *a, const char *node)
{
	snprintf(a->target, sizeof(a->target), "%s", node);
	json_decref(take_ptr(a->sockets));
}
