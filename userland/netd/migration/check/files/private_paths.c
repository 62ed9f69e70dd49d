// SPDX-License-Identifier: GPL-2.0
#include "private_paths.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "userland/netd/migration/check/requirements.h"
#include "userland/lib/appfiles/data_dirs.h"
#include "userland/lib/appfiles/parents.h"
#include "userland/lib/proto/formats/layer_path.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/text/format.h"

#define KEY_PREFIX  "#<"
#define OTHER_BYTES (128 << 10) /* of a request, besides its list of files */

/* ---- source ---- */

enum filled {
	FILLED_DATA,	 /* its parents are copied even if they are public */
	FILLED_RESTORED, /* see "restored" */
	FILLED_OTHER,
};

static void add_path(json_t *paths, const char *path, const char *suffix, enum filled kind)
{
	if (path && *path == '/')
		json_array_append_new(paths, json_pack("[s+i]", path, suffix, (int)kind));
}

static void select_directories(json_t *paths, json_t *desc)
{
	static const char *const options[] = {"directory", "runtime-directory"};
	json_t *volume = json_object_get(json_object_get(desc, "settings"), "volume"), *value;
	size_t i;

	json_array_foreach(json_object_get(desc, "data"), i, value)
	{
		if (!move_target_already_has_data_dirs(desc) &&
		    !image_is_layer(json_string_value(value) ?: ""))
			add_path(paths, json_string_value(value), "", FILLED_DATA);
	}
	if (!json_is_object(json_object_get(desc, "image")))
		add_path(paths, json_string_value(json_array_get(volume, 1)), "", FILLED_DATA);
	for (size_t k = 0; k < ARRAY_SIZE(options); k++)
		json_array_foreach(json_object_get(json_object_get(desc, "settings"), options[k]), i, value)
			add_path(paths, json_string_value(json_array_get(value, 0)), "/", FILLED_OTHER);
	json_array_foreach(json_object_get(json_object_get(desc, "image"), "mounts"), i, value)
	{
		if (!field_equals(value, "kind", "bind"))
			continue;
		add_path(paths, field_string(value, "source"), "/", FILLED_OTHER);
		add_path(paths, field_string(value, "source"), "", FILLED_OTHER); /* it may be a file */
	}
}

json_t *move_private_paths_select(json_t *files, json_t *desc, bool creates)
{
	json_t *paths = json_array(), *file;
	const char *key;

	select_directories(paths, desc);
	json_object_foreach(files, key, file)
	{
		if (*key == '/' && (field_true(file, "grows") || json_object_get(file, "made")))
			add_path(paths, key, "", FILLED_RESTORED);
		else if (*key && strchr("+|=", *key))
			add_path(paths, key + 1, "", FILLED_RESTORED);
		else if (*key == '*' && field_equals(file, "kind", "deleted"))
			add_path(paths, key + 1, "",
				 field_true(file, "restored") ? FILLED_RESTORED : FILLED_OTHER);
	}
	return json_pack("{so sb sI}", "paths", paths, "creates", creates, "bytes",
			 (json_int_t)json_dumpb(files, nullptr, 0, JSON_COMPACT));
}

/* COMPAT(0.6): its netd ignores the description, and would create the directory for all users. */
static void require_barrier_on_old_target(json_t *files, json_t *barrier)
{
	_free_ char *key = must_format("?%s", field_text(barrier, "path"));

	json_object_set_new(
		files, key,
		json_pack("{sb ss ss}", "described", true, "reason",
			  "this directory keeps the application's data private, but is missing on "
			  "the target node",
			  "remedy", "create it there with the same owner and mode, or upgrade that node"));
}

/* The content of a data directory arrives with its own directories. */
static bool is_in_data(json_t *data, const char *path)
{
	json_t *dir;
	size_t i;

	json_array_foreach(data, i, dir) if (data_dirs_overlap(json_string_value(dir), path) &&
					     strlen(path) > json_string_length(dir)) return true;
	return false;
}

/* Returns false if another file of the same directory has the same permissions. */
static bool is_first_of_its_kind(json_t *seen, json_t *description)
{
	json_auto_t *file = json_copy(json_object_get(description, "file"));
	const char *path = field_text(description, "path");
	_free_ char *text = nullptr;

	json_object_set_new(file, "path", json_stringn(path, (size_t)(strrchr(path, '/') - path)));
	text = json_dumps(file, JSON_COMPACT);
	return !text || (!json_object_get(seen, text) && json_object_set(seen, text, json_true()) == 0);
}

int move_private_paths_describe(json_t *selected, json_t *files)
{
	json_auto_t *data = json_array(), *seen = json_object();
	size_t i, bytes = (size_t)field_int(selected, "bytes");
	json_t *item;

	json_array_foreach(json_object_get(selected, "paths"), i, item)
	{
		const char *path = json_string_value(json_array_get(item, 0));
		const enum filled kind = (enum filled)json_integer_value(json_array_get(item, 1));
		json_auto_t *entry = is_in_data(data, path) ? nullptr : parents_describe(path);
		json_t *barrier = parents_needed_barrier(entry);
		_free_ char *key = must_format(KEY_PREFIX "%s", path);
		char real[PATH_MAX];

		if (kind == FILLED_DATA) {
			json_array_append_new(data, json_string(path));
			json_array_append_new(data, json_string(realpath(path, real)));
			if (barrier)
				require_barrier_on_old_target(files, barrier);
		} else if (!barrier || !is_first_of_its_kind(seen, entry)) {
			continue;
		}
		json_object_set_new(entry, "restored", json_boolean(kind == FILLED_RESTORED));
		json_object_set_new(entry, "creates",
				    json_boolean(kind != FILLED_RESTORED && field_true(selected, "creates")));
		json_object_set(files, key, entry);
		bytes += strlen(key) + json_dumpb(entry, nullptr, 0, JSON_COMPACT);
		if (bytes > JSONLINE_MAX - OTHER_BYTES)
			return -E2BIG;
	}
	return 0;
}

/* ---- target ---- */

static void check_entry(json_t *refusals, json_t *entry, const char *app)
{
	char reason[PARENTS_TEXT_MAX], remedy[PARENTS_TEXT_MAX];
	json_t *other;
	size_t i;

	if (!parents_admit_more(entry, field_true(entry, "restored") ? app : nullptr, reason, remedy))
		return;
	json_array_foreach(refusals, i, other) if (field_equals(other, "reason", reason)) return;
	move_check_add(refusals, KIND_TARGET_FILE, field_text(entry, "path"), remedy, reason);
}

static void create_parents(json_t *refusals, json_t *entry)
{
	const int err = parents_create(entry);
	_free_ char *reason = err ? must_format("cannot create the parent directories on the target node: %s",
						strerror(-err))
				  : nullptr;

	if (err)
		move_check_add(refusals, KIND_TARGET_FILE, field_text(entry, "path"),
			       "create them there with the same owners, modes and ACLs, and without a "
			       "user's symlink",
			       reason);
}

void move_private_paths_provide(json_t *refusals, json_t *files, const char *app)
{
	const char *key;
	json_t *entry;

	json_object_foreach(files, key, entry)
	{
		if (!strncmp(key, KEY_PREFIX, strlen(KEY_PREFIX)))
			check_entry(refusals, entry, app);
	}
	json_object_foreach(files, key, entry)
	{
		if (!strncmp(key, KEY_PREFIX, strlen(KEY_PREFIX)) && field_true(entry, "creates") &&
		    !json_array_size(refusals))
			create_parents(refusals, entry);
	}
}
