// SPDX-License-Identifier: GPL-2.0
/*
 * Tells the cluster which applications on this node have a data directory on a full file system. Such a server
 * usually passes its health check while it refuses its clients' writes.
 */
#include <sys/statvfs.h>

#include "data_int.h"
#include "userland/netd/system/loop/beat.h"

#define CHECK_MS   2000
#define FREE_MIN   65536 /* bytes */
#define NAMES_SIZE 240
#define NONE	   "-"

static struct {
	struct netd *netd; /* NULL after data_space_stop() */
	struct beat beat;
	bool is_busy; /* from the start of a check until its result is written */
	/* The worker thread owns these fields during a check, because statvfs() may block. */
	uv_work_t work;
	json_t *directories; /* {APP: [PATH]} */
	char names[NAMES_SIZE];
} space;

static const char *key_of(char key[32], uint32_t node)
{
	snprintf(key, 32, "data-full/%u", node);
	return key;
}

static const char *published(struct netd *n, uint32_t node, char names[NAMES_SIZE])
{
	char key[32];

	return member_get_setting(n->member, key_of(key, node), names, NAMES_SIZE) ?: NONE;
}

static bool any_is_full(json_t *paths)
{
	struct statvfs fs;
	json_t *path;
	size_t i;

	json_array_foreach(paths, i, path)
	{
		if (statvfs(json_string_value(path), &fs) == 0 &&
		    ((fs.f_blocks && fs.f_bavail * fs.f_frsize < FREE_MIN) || (fs.f_files && !fs.f_favail)))
			return true;
	}
	return false;
}

static void find_full(uv_work_t *work)
{
	const char *app;
	json_t *paths;

	json_object_foreach(space.directories, app, paths)
	{
		const size_t len = strlen(space.names);

		if (!any_is_full(paths))
			continue;
		if (len + strlen(app) + sizeof(",  and others") > NAMES_SIZE) {
			strcat(space.names, " and others");
			break;
		}
		snprintf(space.names + len, NAMES_SIZE - len, "%s%s", len ? ", " : "", app);
	}
}

/* The next check repeats a write that has failed. */
static void on_written(void *arg, const struct member_error *error)
{
	space.is_busy = false;
}

static void publish(uv_work_t *work, int status)
{
	const char *names = *space.names ? space.names : NONE;
	char key[32], old[NAMES_SIZE];
	struct netd *n = space.netd;

	json_decref(space.directories);
	space.is_busy = n && member_get_own_status(n->member) == MEMBER_LIVE &&
			strcmp(names, published(n, member_own_node_number(n->member), old));
	if (space.is_busy)
		member_set_setting(n->member, key_of(key, member_own_node_number(n->member)), names,
				   on_written, nullptr);
}

static void check(void *arg)
{
	struct netd *n = space.netd;
	const struct kddm_object *obj;
	struct app_record app;

	if (space.is_busy)
		return;
	space.is_busy = true;
	space.directories = json_object();
	*space.names = '\0';
	kddm_for_each(n->sets.data, obj)
	{
		const struct data_dir_record *v = data_record_of_object(obj);

		if (v->idle || !tables_read_app_record(&n->sets, *v->names, &app, nullptr) ||
		    app.node != member_own_node_number(n->member))
			continue;
		if (!json_object_get(space.directories, *v->names))
			json_object_set_new(space.directories, *v->names, json_array());
		json_array_append_new(json_object_get(space.directories, *v->names),
				      json_string_nocheck(v->path));
	}
	if (!json_object_size(space.directories) || uv_queue_work(n->loop, &space.work, find_full, publish))
		publish(&space.work, 0);
}

json_t *data_dirs_list_apps_without_space(struct netd *n, uint32_t node)
{
	char names[NAMES_SIZE];

	return strcmp(published(n, node, names), NONE) ? json_string(names) : nullptr;
}

void data_space_start(struct netd *n)
{
	space.netd = n;
	space.beat = (struct beat){.every_ms = CHECK_MS, .due = check};
	beat_start(&space.beat);
}

void data_space_stop(void)
{
	beat_stop(&space.beat);
	space.netd = nullptr;
}
