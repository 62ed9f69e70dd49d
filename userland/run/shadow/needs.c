// SPDX-License-Identifier: GPL-2.0
#include "userland/run/shadow/needs.h"

#include <string.h>
#include <sys/stat.h>

#include "ckpt/datadir/data.h"
#include "ckpt/files/round_files.h"
#include "ckpt/outside.h"
#include "ckpt/refusals.h"
#include "ckpt/sockets/inet/inner.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/run/migrate/migrate_int.h"

#define UNLINKED_KEY "file[" /* begins CRIU's name for an unlinked program file */

static struct round_needs newest, confirmed; /* these own their fields */
static json_t *frozen;			     /* the needs of the newest round in its freeze */

static void clear(struct round_needs *needs)
{
	json_decref(needs->files);
	json_decref(needs->cpu);
	json_decref(needs->notes);
	json_decref(needs->listed);
	*needs = (struct round_needs){0};
}

/* Workers are left to the list after the thaw, so that their number does not lengthen the freeze. */
const char *needs_begin_round(uint64_t bytes)
{
	const struct ckpt_supervisor_context o = migrate_outside();
	_free_ pid_t *pids = migrate_pids(), *of_criu = ckpt_dump_list_pids_for_criu(&o, pids);

	clear(&newest);
	newest.bytes = bytes;
	newest.notes = json_deep_copy(migrate_round_notes());
	json_decref(frozen);
	frozen = ckpt_list_needs_of_round(of_criu, data_dirs_resolve_symlinks(run.opts.data), migration.dir);
	return frozen ? nullptr : "cannot write the list of the logs; free some space in /run";
}

static json_t *encode(const struct round_needs *needs)
{
	return message_encode(round_needs_fields, needs);
}

json_t *needs_of_newest(void)
{
	_free_ pid_t *pids = nullptr;

	if (newest.files)
		return encode(&newest);
	pids = app_ns_list_pids(&run.ns);
	inner_spare_connections(true);
	newest.files = migrate_needs(pids, &(struct migration_plan){.shadow = true}, frozen, newest.notes);
	inner_spare_connections(false);
	newest.cpu = migrate_cpu();
	return encode(&newest);
}

json_t *needs_of_confirmed(void)
{
	return confirmed.files ? encode(&confirmed) : nullptr;
}

json_t *needs_notes(void)
{
	return json_array_size(confirmed.notes) ? confirmed.notes : nullptr;
}

/* netd reads the program files after the thaw, and may then have seen a newer version than the round. */
static bool has_replaced_code(void)
{
	const char *path;
	struct stat st;
	json_t *file;

	json_object_foreach(frozen, path, file)
	{
		if (field_true(file, "code") && stat(path, &st) == 0 &&
		    (json_int_t)st.st_ino != field_int(file, "inode"))
			return true;
	}
	return false;
}

/* The dump has left out the unlinked files of the order, whose processes may have exited since the thaw. */
static int save_paths(const struct round_approval *approval, const struct shadow_request *order)
{
	json_auto_t *paths = json_object();
	const char *name;
	json_t *path;

	json_object_foreach(order->program, name, path)
	{
		if (!strncmp(name, UNLINKED_KEY, strlen(UNLINKED_KEY)))
			json_object_set(paths, name, path);
	}
	json_object_update(paths, approval->program);
	return round_files_save(migration.dir, paths, approval->spares);
}

const char *needs_approve(const struct round_approval *approval, const struct shadow_request *order,
			  bool *is_outdated)
{
	*is_outdated = approval->refusal;
	if (*is_outdated)
		return approval->refusal;
	if (has_replaced_code())
		return "an executable or library was replaced during the round";
	if (save_paths(approval, order))
		return "cannot write the list of the program files; free some space in /run";
	json_object_update(newest.files, approval->contents);
	json_decref(newest.notes);
	newest.notes = json_incref(approval->notes);
	newest.listed = json_incref(approval->listed);
	return nullptr;
}

void needs_confirm(void)
{
	clear(&confirmed);
	confirmed = newest;
	newest = (struct round_needs){0};
}

void needs_forget(void)
{
	clear(&newest);
	clear(&confirmed);
	json_decref(take_ptr(frozen));
}
