// SPDX-License-Identifier: GPL-2.0
/*
 * Checks and saves file state after the freeze and before CRIU dumps, when the set of open files can no
 * longer change.
 */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/check/check.h"
#include "ckpt/check/blockers/check_events.h"
#include "ckpt/proc/files.h"
#include "ckpt/files/paths.h"
#include "ckpt/files/owners.h"
#include "ckpt/refusals.h"
#include "userland/lib/util/json/json_fields.h"

#define NOTES_FILE "notes" /* in the image directory */

struct still {
	struct migration_check check;
	struct runtime_files_save_state runfiles;
	FILE *out;
};

static void inspect_file(void *arg, const struct ckpt_used_file *f)
{
	struct still *s = arg;

	check_deleted_file_link_remap_safe(&s->check, f);
	if (f->fd >= 0 && S_ISDIR(f->st.st_mode))
		check_directory_position(
			&s->check, &(struct ckpt_process_fd){.pid = f->pid, .fd = f->fd, .link = f->name});
	file_owners_write_record(s->out, f);
	runtime_files_add_open_file(&s->runfiles, f);
}

static int report_first_refusal(json_t *refusals, char error[CKPT_ERROR_MAX])
{
	json_t *first = json_array_get(refusals, 0);

	if (first)
		snprintf(error, CKPT_ERROR_MAX, "%.700s: %s", field_string(first, "path"),
			 field_string(first, "reason"));
	return first ? -EAGAIN : 0;
}

int ckpt_save_file_owners_and_runtime_files(const pid_t *pids, char *const *data, const char *images,
					    json_t *staging, bool shadow, char error[CKPT_ERROR_MAX])
{
	struct still s = {
		.check = {.refusals = json_array(), .notes = json_array(), .pids = pids, .shadow = shadow},
		.runfiles = {.data = data,
			     .images = images,
			     .staging = staging,
			     .shadow = shadow,
			     .created = created_files_query_list(pids),
			     .contents = -1}};
	char path[PATH_MAX];
	int err, late;

	snprintf(path, sizeof(path), "%s/" OWNERS_FILE, images);
	s.out = fopen(path, "we");
	if (s.out)
		files_for_each_used_by_pids(pids, inspect_file, &s);
	if (!s.out || ferror(s.out) | (fclose(s.out) != 0)) {
		snprintf(error, CKPT_ERROR_MAX, "cannot write %.900s: %s", path, strerror(errno));
		err = -EIO;
	} else {
		err = report_first_refusal(s.check.refusals, error);
	}
	if (!err)
		runtime_files_add_closed_files(&s.runfiles, &s.check);
	err = err ?: report_first_refusal(s.check.refusals, error);
	late = runtime_files_finish_saving(&s.runfiles, err ? nullptr : error);
	snprintf(path, sizeof(path), "%s/" NOTES_FILE, images);
	if (json_array_size(s.check.notes) && json_dump_file(s.check.notes, path, JSON_COMPACT) < 0 && !err) {
		snprintf(error, CKPT_ERROR_MAX, "cannot write %.900s: %s", path, strerror(errno));
		err = -EIO;
	}
	json_decref(s.check.notes);
	json_decref(s.check.refusals);
	return err ?: late;
}

json_t *ckpt_load_notes_of_checks_in_freeze(const char *images)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/" NOTES_FILE, images);
	return json_load_file(path, 0, nullptr);
}
