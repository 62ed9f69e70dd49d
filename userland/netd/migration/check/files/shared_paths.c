// SPDX-License-Identifier: GPL-2.0
#include "shared_paths.h"

#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/apps/data/shared_storage.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/netd/migration/check/files/temporary_files.h"
#include "userland/netd/migration/source/source.h"

#define CONDITION "unless_shared"
/* These are kept in the check's JSON object. */
#define VERDICTS "shared"
#define DEFERRED "deferred"

constexpr json_int_t LARGE_BYTES = 16 << 20; /* a smaller file is read sooner than it is probed */

/* Returns the path that a probe must examine for an entry of ckpt_list_target_requirements(), or NULL. */
static const char *path_to_prove(const char *key, json_t *file)
{
	if (*key == '?')
		return json_object_get(file, "inode") ? key + 1 : nullptr;
	if (*key != '/' || json_object_get(file, "log") || json_object_get(file, "made"))
		return nullptr;
	return field_true(file, "grows") || field_true(file, "probe") ||
			       (field_int(file, "size") > LARGE_BYTES && !field_true(file, "code"))
		       ? key
		       : nullptr;
}

static bool awaits_verdict(const struct check_reply *checked, json_t *entry)
{
	const char *path = field_string(entry, CONDITION);

	return path && !json_object_get(json_object_get(checked->json, VERDICTS), path);
}

static void add_conditions(json_t *paths, const struct check_reply *checked, json_t *list)
{
	json_t *entry;
	size_t i;

	json_array_foreach(list, i, entry)
	{
		if (awaits_verdict(checked, entry))
			json_array_append(paths, json_object_get(entry, CONDITION));
	}
}

static void add_unlisted_files(json_t *notes, const char *dir)
{
	json_t *loss =
		blocker_new(KIND_FILE_DIFFERS, 0, -1, dir,
			    "the application has too many open files to compare those in this directory",
			    "put the directory on shared storage, or pass it to ssi-run --data");

	json_object_set_new(loss, CONDITION, json_string(dir));
	json_array_append_new(notes, loss);
}

/* A checkpoint can be restored anywhere, so any other node represents the target. A witness rarely has the storage. */
static uint32_t find_other_node(struct netd *n)
{
	const uint32_t self = member_own_node_number(n->member);
	uint32_t last_resort = self;

	for (uint32_t node = 1; node <= NODES_MAX; node++) {
		if (node == self || !member_node_is_alive(n->member, node))
			continue;
		if (!member_node_is_witness(n->member, node))
			return node;
		last_resort = node;
	}
	return last_resort;
}

static void on_proved(void *steps, json_t *verdicts)
{
	step_runner_deliver_reply(steps, 0, verdicts, nullptr);
}

void move_shared_paths_defer(const struct check_reply *checked)
{
	json_t *deferred = json_array();

	for (size_t i = json_array_size(checked->notes); i--;) {
		if (!awaits_verdict(checked, json_array_get(checked->notes, i)))
			continue;
		json_array_insert(deferred, 0, json_array_get(checked->notes, i));
		json_array_remove(checked->notes, i);
	}
	json_object_set_new(checked->json, DEFERRED, deferred);
}

bool move_shared_paths_prove(struct step_runner *steps, uint32_t node, const struct check_reply *checked)
{
	json_auto_t *paths = json_array();
	const char *key;
	json_t *file;

	json_array_extend(checked->notes, json_object_get(checked->json, DEFERRED));
	json_object_del(checked->json, DEFERRED);
	json_object_foreach(checked->files, key, file)
	{
		if (*key == '-')
			add_unlisted_files(checked->notes, key + 1);
		else
			json_array_append_new(paths, json_string(path_to_prove(key, file)));
	}
	add_conditions(paths, checked, checked->refusals);
	add_conditions(paths, checked, checked->notes);
	if (json_array_size(paths))
		shared_storage_prove(steps->netd, node ?: find_other_node(steps->netd), paths, on_proved,
				     steps);
	return json_array_size(paths);
}

void move_shared_paths_drop(const struct check_reply *checked, json_t *list)
{
	for (size_t i = json_array_size(list); i--;) {
		const char *path = field_string(json_array_get(list, i), CONDITION);

		if (path && field_true(json_object_get(checked->json, VERDICTS), path))
			json_array_remove(list, i);
	}
}

void move_shared_paths_apply(const struct check_reply *checked, json_t *verdicts, bool is_checkpoint)
{
	json_t *all = json_copy(verdicts);
	const char *key;
	json_t *file;

	json_object_update(all, json_object_get(checked->json, VERDICTS));
	json_object_set_new(checked->json, VERDICTS, all);
	move_shared_paths_drop(checked, checked->refusals);
	move_shared_paths_drop(checked, checked->notes);
	json_object_foreach(checked->files, key, file)
	{
		json_t *verdict = json_object_get(verdicts, path_to_prove(key, file));

		if (!is_checkpoint)
			json_object_set(file, "shared", verdict);
		else if (*key == '/' && json_is_true(verdict) && !field_true(file, "grows"))
			json_object_update_new(file, json_pack("{sb sb}", "shared", true, "unchanged", true));
	}
}

static bool prove(void *arg)
{
	struct move_source *s = arg;

	/* COMPAT(0.6): it would restore each name as a file of its own. */
	if (!member_node_has_feature_level(s->netd->member, s->dst, LEVEL_0_7))
		move_temporary_files_refuse_links(s->checked.notes, s->checked.files);
	return move_shared_paths_prove(&s->steps, s->dst, &s->checked);
}

static bool on_verdicts(void *arg, json_t *verdicts)
{
	move_shared_paths_apply(&((struct move_source *)arg)->checked, verdicts, false);
	return true;
}

const struct operation_step source_shared_paths = {.begin = prove, .done = on_verdicts};
