// SPDX-License-Identifier: GPL-2.0
#include "late_files.h"

#include <limits.h>
#include <stdio.h>

#include "file_contents.h"
#include "userland/netd/migration/check/requirements.h"
#include "shared_paths.h"
#include "userland/lib/proto/formats/used_files.h"
#include "userland/lib/proto/messages/storage.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/membership/state/member_level.h"
#include "userland/netd/migration/source/source.h"

#define LATE "late" /* in the check's JSON object */

constexpr size_t REQUEST_BYTES = 512 << 10;
constexpr uint64_t READ_BYTES = 64 << 20; /* that each node may read in the freeze */

/* ---- the list ---- */

/* The check has judged a directory with too many files as a whole. */
static bool is_in_unlisted_directory(json_t *checked, const char *path)
{
	char key[PATH_MAX + 1];

	snprintf(key, sizeof(key), "-%.*s", (int)(strrchr(path, '/') - path) ?: 1, path);
	return json_object_get(checked, key) || json_object_get(checked, "-/");
}

static bool is_checked(json_t *checked, const char *path, json_int_t inode, json_int_t written)
{
	json_t *file = json_object_get(checked, path);

	if (!file)
		return is_in_unlisted_directory(checked, path);
	return field_true(file, "grows") || json_object_get(file, "log") || json_object_get(file, "made") ||
	       field_true(file, "shared") ||
	       (field_int(file, "inode") == inode && field_int(file, "written") == written);
}

/* A file that has changed keeps its other requirements. Steals `found`. */
static json_t *new_entry(json_t *earlier, json_t *found)
{
	json_object_update_missing(found, earlier);
	json_object_del(found, "digest");
	return found;
}

/* COMPAT(0.6): its supervisors write no list. */
static void add_late(json_t *late, json_t *checked, const char *images, const char *name)
{
	json_int_t inode, size, written;
	_free_ char *path = nullptr;
	_fclose_ FILE *list = nullptr;
	char file[PATH_MAX];
	size_t room = 0;

	snprintf(file, sizeof(file), "%s/%s", images, name);
	list = fopen(file, "re");
	while (list && fscanf(list, "%lld %lld %lld ", &inode, &size, &written) == 3 &&
	       getdelim(&path, &room, 0, list) > 0)
		if (*path == '/' && !is_checked(checked, path, inode, written))
			json_object_set_new(late, path,
					    new_entry(json_object_get(checked, path),
						      json_pack("{sI sI sI}", "inode", inode, "size", size,
								"written", written)));
}

/* Files on shared storage need no comparison, which matters only if there is too much to read. */
static void request_probes_if_large(json_t *late)
{
	uint64_t bytes = 0;
	const char *path;
	json_t *file;

	json_object_foreach(late, path, file) bytes += (uint64_t)field_int(file, "size");
	if (bytes > READ_BYTES)
		json_object_foreach(late, path, file) json_object_set(file, "probe", json_true());
}

void move_late_files_find(const struct check_reply *checked, const char *images,
			  const struct program_files *program)
{
	json_t *late = json_object();

	add_late(late, checked->files, images, USED_FILES);
	add_late(late, checked->files, images, USED_FILES_OF_WORKERS);
	move_omit_ssi_init_from_needed_files(late);
	for (size_t i = 0; i < program->n; i++)
		json_object_del(late, program->list[i].image);
	request_probes_if_large(late);
	json_object_set_new(checked->json, LATE, late);
}

struct check_reply move_late_files_of(const struct check_reply *checked)
{
	struct check_reply late = *checked;

	late.files = json_object_get(checked->json, LATE);
	return late;
}

/* ---- the source ---- */

static bool prove(void *arg)
{
	struct move_source *s = arg;
	struct check_reply late;

	/* COMPAT(0.6): it does not know the request. */
	if (member_node_has_feature_level(s->netd->member, s->dst, LEVEL_0_7))
		move_late_files_find(&s->checked, s->dir, &s->program->files);
	late = move_late_files_of(&s->checked);
	return move_shared_paths_prove(&s->steps, s->dst, &late);
}

static bool on_verdicts(void *arg, json_t *verdicts)
{
	struct move_source *s = arg;
	const struct check_reply late = move_late_files_of(&s->checked);

	move_shared_paths_apply(&late, verdicts, false);
	return move_source_admit_losses(s);
}

const struct operation_step source_late_paths = {.begin = prove, .done = on_verdicts};

static int add_digests(void *contents)
{
	move_contents_add_digests(contents, &(struct program_files){});
	return 0;
}

/* The check of the next attempt compares the files that are still open then. */
static void give_up(struct move_source *s, json_t *late)
{
	move_check_add(s->checked.notes, KIND_FILE_DIFFERS, json_object_iter_key(json_object_iter(late)),
		       "try again, or put the files on shared storage",
		       "the application has opened more just before the freeze than can be compared");
	json_object_clear(late);
	json_object_clear(s->program->contents);
}

static bool digest(void *arg)
{
	struct move_source *s = arg;
	json_t *late = move_late_files_of(&s->checked).files;

	if (!json_object_size(late))
		return false;
	json_decref(s->program->contents);
	s->program->contents = move_contents_select_readonly_files(late);
	if (move_contents_bytes_to_read(s->program->contents) > READ_BYTES ||
	    json_dumpb(late, nullptr, 0, JSON_COMPACT) > REQUEST_BYTES / 4) /* the digests follow */
		give_up(s, late);
	pause_watchdog_set_wait_condition(s->pause, 0, "the recently opened files are compared");
	return step_runner_run_in_thread(&s->steps, add_digests, s->program->contents);
}

static bool on_digests(void *arg, json_t *answer)
{
	struct move_source *s = arg;

	json_object_update(move_late_files_of(&s->checked).files, s->program->contents);
	return move_source_admit_losses(s);
}

const struct operation_step source_late_digests = {.begin = digest, .done = on_digests};

static bool ask_target(void *arg)
{
	struct move_source *s = arg;
	json_t *late = move_late_files_of(&s->checked).files;

	return json_object_size(late) &&
	       step_runner_call_peer(&s->steps, s->dst, files_compare_call.name,
				     ENCODE(storage_paths, .paths = late), MOVE_CHECK_MS);
}

static bool on_compared(void *arg, json_t *answer)
{
	const struct file_differences reply = DECODE(file_differences, answer);
	struct move_source *s = arg;

	blockers_merge(s->refusals, reply.refusals);
	blockers_merge(s->checked.notes, reply.notes);
	return move_source_admit_losses(s);
}

const struct operation_step source_late_files = {
	.begin = ask_target, .done = on_compared, .what = "cannot compare the recently opened files"};

/* ---- the target ---- */

static void reply(void *call, json_t *refusals, json_t *notes, json_t *program)
{
	peer_call_send_reply(call, ENCODE(file_differences, .refusals = refusals, .notes = notes));
}

static void peer_compare(void *n, uint32_t from, json_t *request, struct peer_call *call)
{
	move_check_requirements_on_target(
		n, &(struct move_requirements){.files = DECODE(storage_paths, request).paths}, reply, call);
}

int move_late_files_register_handler(struct netd *n)
{
	return peer_register_call_handler(n->peers, files_compare_call.name, peer_compare, n);
}
