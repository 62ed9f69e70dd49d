// SPDX-License-Identifier: GPL-2.0
#include "userland/run/unit/data.h"

#include <sys/stat.h>
#include <sys/xattr.h>

#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/kernel/sandbox.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/text/packaged.h"
#include "userland/run/system/cgroup.h"
#include "userland/run/unit/observe.h"
#include "userland/run/unit/translate.h"

#define STATE_BASE "/var/lib/"

/* Processes show their paths without symlinks. */
static void add_resolved(json_t *set, const char *base, json_t *names)
{
	char path[PATH_MAX], real[PATH_MAX];
	json_t *name;
	size_t i;

	json_array_foreach(names, i, name)
	{
		snprintf(path, sizeof(path), "%s%s", base, json_string_value(name) ?: "");
		json_object_set_new(set, realpath(path, real) ?: path, json_true());
	}
}

json_t *unit_observe_server(const struct unit_source *u, const char *service)
{
	char scope[NAME_MAX + 32];

	snprintf(scope, sizeof(scope), CGROUP_SLICE "/ssi-%.64s.scope", service);
	return unit_observe_processes(u->is_blocked ? scope : field_text(u->state, "ControlGroup"));
}

/* Databases run in their data directory. Other programs often run where they are installed. */
static void classify_dir(struct unit_data *d, const char *dir, json_t *cwds, const char *expected)
{
	const bool is_state = !strncmp(dir, STATE_BASE, strlen(STATE_BASE));
	const char *cwd = unit_containing_dir(cwds, dir);

	if (unit_containing_dir(d->dirs, dir))
		return;
	if (expected && sandbox_path_is_within(dir, expected))
		json_object_set_new(d->dirs, expected, json_true());
	else if (cwd && !data_dirs_shared(cwd) && (expected || is_state))
		json_object_set_new(d->dirs, cwd, json_true());
	else if (is_state)
		json_object_setn_new(d->dirs, dir,
				     strlen(STATE_BASE) + strcspn(dir + strlen(STATE_BASE), "/"),
				     json_true());
	else
		json_object_set_new(d->unclear, dir, json_true());
}

/* A working directory says nothing if the unit has chosen it, or if root has installed the program there. */
static void drop_installation_dirs(json_t *cwds, json_t *settings)
{
	const char *chosen = unit_working_directory(settings), *dir;
	json_t *unused;
	struct stat st;
	void *next;

	json_object_foreach_safe(cwds, next, dir, unused)
	{
		if (!strcmp(dir, chosen) ||
		    ((sandbox_path_is_within(dir, "/opt") || sandbox_path_is_within(dir, "/usr")) &&
		     stat(dir, &st) == 0 && !st.st_uid))
			json_object_del(cwds, dir);
	}
}

static void classify_seen(struct unit_data *d, json_t *seen, json_t *covered, const char *expected)
{
	json_auto_t *used = json_copy(json_object_get(seen, "cwd"));
	const char *dir;
	json_t *unused;

	json_object_update(used, json_object_get(seen, "written"));
	json_object_foreach(used, dir, unused)
	{
		if (!unit_containing_dir(covered, dir))
			classify_dir(d, dir, json_object_get(seen, "cwd"), expected);
	}
}

static void add_declared(json_t *dirs, json_t *settings, const struct unit_request *request)
{
	json_t *name;
	size_t i;

	json_array_foreach(json_object_get(settings, "StateDirectory"), i, name)
	{
		char path[PATH_MAX];

		snprintf(path, sizeof(path), STATE_BASE "%s", json_string_value(name));
		json_object_set_new(dirs, path, json_true());
	}
	json_array_foreach(request->kept, i, name)
		json_object_set_new(dirs, json_string_value(name) ?: "", json_true());
}

/* A placeholder in which the unit's own server runs has become this node's data. */
static void unmark_placeholders(json_t *dirs)
{
	const char *dir;
	json_t *unused;

	json_object_foreach(dirs, dir, unused) lremovexattr(dir, DATA_PLACEHOLDER);
}

void unit_data_find(struct unit_data *d, struct unit_source *u, const struct unit_request *request,
		    const char *pgdata)
{
	const bool is_given = request->given, is_decided = is_given || request->kept;
	_free_ char *listed = packaged_data(field_text(u->state, "Id"), pgdata),
		    *real = listed ? realpath(listed, nullptr) : nullptr;
	const char *expected = real ?: listed;
	json_auto_t *seen = unit_observe_server(u, request->service ?: ""), *covered = json_object();
	const bool has_evidence = json_object_size(json_object_get(seen, "written")) ||
				  json_object_size(json_object_get(seen, "cwd"));

	*d = (struct unit_data){json_object(), json_object()};
	if (!is_given)
		add_declared(d->dirs, u->settings, request);
	add_resolved(covered, STATE_BASE,
		     is_given ? nullptr : json_object_get(u->settings, "StateDirectory"));
	add_resolved(covered, "", request->given ?: request->kept);
	add_resolved(covered, "", request->volume);
	if (!expected)
		drop_installation_dirs(json_object_get(seen, "cwd"), u->settings);
	if (!is_decided && (expected || !request->shares))
		classify_seen(d, seen, covered, expected);
	if (expected && !is_decided && !has_evidence && !json_object_size(d->dirs))
		json_object_set_new(d->dirs, expected, json_true());
	if (seen && !u->is_blocked) {
		unmark_placeholders(d->dirs);
		unmark_placeholders(covered);
	}
	d->named = json_incref(json_object_get(seen, "named"));
}

void unit_data_free(struct unit_data *d)
{
	json_decref(d->dirs);
	json_decref(d->unclear);
	json_decref(d->named);
}
