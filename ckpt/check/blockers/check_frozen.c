// SPDX-License-Identifier: GPL-2.0
/*
 * Checks and saves file state after the freeze and before CRIU dumps, when the set of open files can no
 * longer change.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "ckpt/files/runfiles.h"
#include "ckpt/check/check.h"
#include "ckpt/check/blockers/check_events.h"
#include "ckpt/proc/files.h"
#include "ckpt/files/paths.h"
#include "ckpt/files/owners.h"
#include "ckpt/files/used.h"
#include "ckpt/refusals.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

#define NOTES_FILE "notes" /* in the image directory */

struct still {
	struct migration_check check;
	struct runtime_files_save_state runfiles;
	FILE *out, *used;
};

/* The restore creates the logs and the application's runtime files itself. */
static bool is_made_by_restore(const struct still *s, const struct ckpt_used_file *f)
{
	if (!runtime_file_strip_tmp_dir_prefix(f->name) && !files_path_is_under_var_log(f->name))
		return false;
	return json_object_get(s->runfiles.list, f->name) ||
	       json_object_get(s->runfiles.created.paths, f->name) ||
	       (f->fd >= 0 &&
		fds_access_mode(&(struct ckpt_process_fd){.pid = f->pid, .fd = f->fd}) != O_RDONLY);
}

static void inspect_file(void *arg, const struct ckpt_used_file *f)
{
	struct still *s = arg;

	check_deleted_file_link_remap_safe(&s->check, f);
	if (f->fd >= 0 && S_ISDIR(f->st.st_mode))
		check_directory_position(
			&s->check,
			&(struct ckpt_process_fd){.pid = f->pid, .fd = f->fd, .link = f->name, .st = f->st});
	file_owners_write_record(s->out, f);
	runtime_files_add_open_file(&s->runfiles, f);
	if (!s->check.shadow && S_ISREG(f->st.st_mode) && !is_made_by_restore(s, f))
		used_files_write_record(s->used, f->name, &f->st, s->runfiles.data);
}

static FILE *create_list(const char *images, const char *name)
{
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s/%s", images, name);
	return fopen(path, "we");
}

static int inspect_files(struct still *s, const char *images, char error[CKPT_ERROR_MAX])
{
	_fclose_ FILE *owners = create_list(images, OWNERS_FILE), *used = create_list(images, USED_FILES);

	s->out = owners;
	s->used = used;
	if (owners && used) {
		files_for_each_used_by_pids(s->check.pids, inspect_file, s);
		if (!fflush(owners) && !fflush(used) && !ferror(owners) && !ferror(used))
			return 0;
	}
	snprintf(error, CKPT_ERROR_MAX, "cannot list the open files in %.900s: %s", images, strerror(errno));
	return -EIO;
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
	int err = inspect_files(&s, images, error) ?: report_first_refusal(s.check.refusals, error), late;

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
