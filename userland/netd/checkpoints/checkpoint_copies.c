// SPDX-License-Identifier: GPL-2.0
/* Checkpoint steps that save the application's executables and libraries; see checkpoint_program.h. */
#include "checkpoint_int.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/util/cleanup.h"
#include "userland/netd/apps/supervisor/app_cgroup.h"
#include "userland/netd/migration/check/files/file_contents.h"
#include "userland/netd/migration/check/files/late_files.h"
#include "userland/netd/migration/check/files/private_paths.h"
#include "userland/netd/migration/check/files/shared_paths.h"

/* ---- before the freeze: list the files ---- */

static bool prove_shared(void *arg)
{
	struct checkpoint_operation *c = arg;

	return move_shared_paths_prove(&c->steps, 0, &c->checked);
}

static bool on_verdicts(void *arg, json_t *verdicts)
{
	move_shared_paths_apply(&((struct checkpoint_operation *)arg)->checked, verdicts, true);
	return checkpoint_admit(arg);
}

const struct operation_step checkpoint_shared_paths = {.begin = prove_shared, .done = on_verdicts};

/* No process maps a container image, so the scan does not find it. */
static void add_image(struct checkpoint_operation *c)
{
	struct stat st;

	if (c->image && stat(json_string_value(c->image), &st) == 0)
		program_files_add(&c->program, NETD_FILES_DIR, json_string_value(c->image), st.st_ino);
}

static int read_program(void *arg)
{
	struct checkpoint_operation *c = arg;
	char cgroup[PATH_MAX];
	json_t *dir;
	size_t i;

	app_cgroup_path(c->app, cgroup);
	program_files_read(cgroup, NETD_FILES_DIR, &c->program);
	program_files_add_loader_cache(&c->program, NETD_FILES_DIR);
	add_image(c);
	json_array_foreach(c->data, i, dir) program_files_exclude(&c->program, json_string_value(dir));
	move_contents_add_digests(c->contents, &c->program);
	return move_private_paths_describe(c->filled, c->contents) ?: program_files_digest(&c->program);
}

static bool start_file_scan(void *arg)
{
	struct checkpoint_operation *c = arg;
	json_t *hello = supervisor_get_status_json(checkpoint_find_supervisor(c));

	c->data = json_deep_copy(json_object_get(hello, "data"));
	c->image = json_deep_copy(json_object_get(json_object_get(hello, "image"), "file"));
	c->contents = move_contents_select_readonly_files(c->checked.files);
	c->filled = move_private_paths_select(c->checked.files, hello, true);
	return step_runner_run_in_thread(&c->steps, read_program, c);
}

static bool on_files_scanned(void *arg, json_t *answer)
{
	struct checkpoint_operation *c = arg;

	json_object_update(c->checked.files, c->contents);
	return true;
}

const struct operation_step checkpoint_program = {
	.begin = start_file_scan,
	.done = on_files_scanned,
	.what = "cannot list the application's executables, libraries and private directories"};

/* ---- after the dump: add what is new since the check ---- */

static bool prove_late(void *arg)
{
	struct checkpoint_operation *c = arg;
	struct check_reply late;

	move_late_files_find(&c->checked, c->images, &c->program);
	late = move_late_files_of(&c->checked);
	return move_shared_paths_prove(&c->steps, 0, &late);
}

static bool on_late_verdicts(void *arg, json_t *verdicts)
{
	struct checkpoint_operation *c = arg;
	const struct check_reply late = move_late_files_of(&c->checked);

	move_shared_paths_apply(&late, verdicts, true);
	return checkpoint_admit(c);
}

const struct operation_step checkpoint_late_paths = {.begin = prove_late, .done = on_late_verdicts};

static int read_late_files(void *arg)
{
	struct checkpoint_operation *c = arg;

	move_contents_add_digests(c->contents, &c->program);
	return 0;
}

/* The manifest shares the list of the check. */
static bool digest_late(void *arg)
{
	struct checkpoint_operation *c = arg;
	json_t *late = move_late_files_of(&c->checked).files;

	json_object_update(c->checked.files, late);
	json_decref(c->contents);
	c->contents = move_contents_select_readonly_files(late);
	pause_watchdog_set_wait_condition(c->pause, move_contents_bytes_to_read(c->contents),
					  "the recently opened files are read");
	return json_object_size(c->contents) && step_runner_run_in_thread(&c->steps, read_late_files, c);
}

const struct operation_step checkpoint_late_digests = {.begin = digest_late, .done = on_files_scanned};

/* ---- copy the files next to the images ---- */

static int copy_program(void *arg)
{
	struct checkpoint_operation *c = arg;
	char before[CHECKPOINT_DIR_MAX + 16];

	snprintf(before, sizeof(before), "%s/%u", c->dir, c->number - 1);
	c->copies = checkpoint_binaries_save(&c->program, c->images, before, &c->copied);
	return c->copies ? 0 : -errno;
}

static bool start_file_copy(void *arg)
{
	struct checkpoint_operation *c = arg;
	uint64_t bytes = 0;

	for (size_t i = 0; i < c->program.n; i++)
		bytes += c->program.list[i].size;
	pause_watchdog_set_wait_condition(c->pause, bytes * FREEZE_DISK_FACTOR,
					  "the executables and libraries are copied");
	return step_runner_run_in_thread(&c->steps, copy_program, c);
}

static bool on_files_copied(void *arg, json_t *answer)
{
	struct checkpoint_operation *c = arg;

	json_object_set(c->about, "program", c->copies);
	return true;
}

const struct operation_step checkpoint_copies = {
	.begin = start_file_copy,
	.done = on_files_copied,
	.what = "cannot copy the application's executables and libraries",
};
