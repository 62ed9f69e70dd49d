// SPDX-License-Identifier: GPL-2.0
/* Migration steps that transfer the application's executables and libraries; see program_transfer.h. */
#include <errno.h>

#include "userland/netd/migration/source/source.h"
#include "userland/lib/util/cleanup.h"
#include "userland/netd/migration/check/files/private_paths.h"
#include "userland/netd/volumes/volumes.h"

/* A retry scans the files again, because an upgrade may have happened in between. */
static bool program(void *arg)
{
	struct move_source *s = arg;
	json_t *hello = supervisor_get_status_json(move_source_find_supervisor(s));

	s->program = move_program_files_new(s->app, s->checked.files, s->checked.redundant,
					    json_object_get(hello, "data"));
	s->program->filled = move_private_paths_select(
		s->checked.files, hello, s->how != MOVE_DRY_RUN && !json_array_size(s->refusals));
	if (!json_object_get(hello, "image"))
		json_array_append_new(s->program->data,
				      json_string(volumes_mount_point_of_app(s->netd, s->app)));
	return step_runner_run_in_thread(&s->steps, move_program_scan_and_hash_files, s->program);
}

static bool on_scanned(void *arg, json_t *answer)
{
	struct move_source *s = arg;

	json_object_update(s->checked.files, s->program->contents);
	return true;
}

static enum step_failure on_scan_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	snprintf(s->why, sizeof(s->why), "%.200s", s->program->error);
	return STEP_FAILS;
}

const struct operation_step source_program = {.begin = program, .done = on_scanned, .failed = on_scan_failed};

static bool open_files_stream(void *arg)
{
	struct move_source *s = arg;

	if (!s->program->n_which)
		return false;
	return move_steps_open_stream_to_target(s, "program-files", ENCODE(app_request, .app = s->app));
}

const struct operation_step source_files_way = {.begin = open_files_stream,
						.what = "cannot open a stream to the target node"};

static bool files(void *arg)
{
	struct move_source *s = arg;

	if (s->stream < 0)
		return false;
	s->program->stream = take_fd(s->stream);
	return step_runner_run_in_thread(&s->steps, move_program_send_files, s->program);
}

static enum step_failure on_send_failed(void *arg, int status, json_t *error)
{
	struct move_source *s = arg;

	s->kind = status == -ESTALE ? KIND_BUSY : KIND_FAILED;
	snprintf(s->why, sizeof(s->why), "%.250s", s->program->error);
	return STEP_FAILS;
}

const struct operation_step source_files = {.begin = files, .failed = on_send_failed};
