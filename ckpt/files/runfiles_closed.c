// SPDX-License-Identifier: GPL-2.0
/*
 * Selects the runtime files that migrate because the application created them (created.h), although it may
 * not have them open. Files that exceed the limits stay on the source and are reported. They do not block
 * the migration, because a large closed file is more often a result than an input. They do block a round of
 * a shadow, because the files are gone with their node when the application misses them.
 */
#include <stdio.h>
#include <string.h>

#include "ckpt/files/runfiles.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"

#define FILES_MAX 4096 /* each adds about 0.1 ms to the freeze */
#define USE_DATA  "have the application write to a directory of its own, and pass that to ssi-run --data"

/* A restore stages a data directory as DIR.netssi and leaves DIR.netssi-N, DIR.moved or DIR.before behind. */
static bool is_data_copy(char *const *data, const char *path)
{
	static const char *const suffixes[] = {".netssi", ".moved", ".before"};

	for (; data && *data; data++) {
		size_t len = strlen(*data);

		for (size_t i = 0; strncmp(path, *data, len) == 0 && i < ARRAY_SIZE(suffixes); i++)
			if (strncmp(path + len, suffixes[i], strlen(suffixes[i])) == 0)
				return true;
	}
	return false;
}

static bool is_handled_elsewhere(const struct runtime_files_save_state *b, const char *path)
{
	char *const images[] = {(char *)b->images, nullptr};

	return files_path_is_in_data_dirs(b->data, path) || is_data_copy(b->data, path) ||
	       files_path_is_in_data_dirs(images, path);
}

/* CRIU binds sockets again, and home_place.c makes its mount points on each node. */
static bool is_migratable_type(const struct stat *st)
{
	if (S_ISDIR(st->st_mode))
		return st->st_uid || (st->st_mode & ALLPERMS) != STREAMS_MADE;
	return S_ISREG(st->st_mode) || S_ISFIFO(st->st_mode) || S_ISLNK(st->st_mode);
}

/*
 * An unprivileged application can link or rename files that it may not read or remove. The real UID counts,
 * because anyone can run a set-user-ID program. ssi-init is not part of the application.
 * `known` caches the answer for each owner.
 */
static bool is_own_user(json_t *known, const pid_t *pids, uid_t owner)
{
	bool own = false;
	char key[16];

	snprintf(key, sizeof(key), "%u", owner);
	if (json_object_get(known, key))
		return field_true(known, key);
	for (; pids && *pids && !own; pids++) {
		int64_t user = procfs_status(*pids, "Uid", 0, -1);

		own = (user == 0 || user == owner) && strcmp(procfs_stat(*pids).comm, "ssi-init") != 0;
	}
	json_object_set_new(known, key, json_boolean(own));
	return own;
}

static void require_root_only(void *is_so, const char *dir, const struct stat *in, const struct stat *st)
{
	*(bool *)is_so &= runtime_dir_is_root_only(in);
}

/* Only a privileged process can have put the file there, such as a server that has changed its user since, or a hook. */
static bool is_placed_by_root(const char *path, const struct stat *in)
{
	bool is_so = runtime_dir_is_root_only(in);

	runtime_file_for_each_parent_dir(path, require_root_only, &is_so);
	return is_so;
}

/* Returns NULL if the file can migrate. */
static const char *why_it_stays(const struct runtime_files_save_state *b, const struct stat *st, size_t files)
{
	if (files >= FILES_MAX)
		return "this temporary file is not migrated, because the application has more than 4096 of "
		       "them";
	if (!S_ISREG(st->st_mode))
		return nullptr;
	if (st->st_nlink > 1)
		return "this temporary file is not migrated, because it has several hard links";
	if (st->st_size > RUNFILES_MAX - b->bytes)
		return "this temporary file is not migrated, because the temporary files exceed 16 MB in "
		       "total";
	return nullptr;
}

static int open_entry(const char *path, struct stat *in, struct stat *st)
{
	const char *last;
	_close_ int above = safe_path_above(path, &last, false);
	_close_ int fd = above < 0 ? -1 : openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0 || fstat(above, in) < 0 || fstat(fd, st) < 0 || !is_migratable_type(st) ||
	    !runtime_file_is_on_local_fs(fd))
		return -1;
	return take_fd(fd);
}

void runtime_files_for_each_unsaved_created_file(struct runtime_files_save_state *b,
						 struct migration_check *c, runfiles_created_fn *fn)
{
	const char *path, *why;
	size_t files = 0;
	json_t *value, *owners = json_object();

	json_object_foreach(b->created.paths, path, value)
	{
		struct ckpt_used_file f = {.fd = -1, .name = path};
		_close_ int fd = -1;
		struct stat in;

		if (json_object_get(json_object_get(b->list, path), "inode") ||
		    is_handled_elsewhere(b, path) || (fd = open_entry(path, &in, &f.st)) < 0 ||
		    !created_file_is_listed(b->created.paths, path, fd))
			continue;
		if (is_own_user(owners, c->pids, f.st.st_uid) || is_placed_by_root(path, &in))
			why = why_it_stays(b, &f.st, files) ?: fn(b, &f, fd, &in);
		else
			why = "this temporary file is not migrated, because another user owns it";
		if (why && c->shadow)
			migration_check_add_refusal(c, KIND_FILE_TOO_LARGE, 0, -1, path, why, USE_DATA);
		else if (why)
			migration_check_add(c, KIND_TEMPORARY_FILES, 0, -1, path, why, USE_DATA);
		else
			files++;
	}
	json_decref(owners);
	if (b->created.incomplete)
		migration_check_add(
			c, KIND_TEMPORARY_FILES, 0, -1, "",
			"temporary files that the application has closed may not be migrated, because not "
			"all of "
			"them could be tracked",
			USE_DATA);
}

static const char *count_file(struct runtime_files_save_state *b, const struct ckpt_used_file *f, int fd,
			      const struct stat *in)
{
	if (!S_ISREG(f->st.st_mode))
		return nullptr;
	b->bytes += f->st.st_size;
	json_object_set_new(b->list, f->name,
			    json_pack("{sI sb}", "size", (json_int_t)f->st.st_size, "of_unit",
				      created_file_is_of_unit(&b->created, f->name)));
	return nullptr;
}

json_t *runtime_files_list_migratable_closed_files(struct migration_check *c)
{
	struct runtime_files_save_state b = {
		.data = c->data, .list = json_object(), .created = created_files_query_list(c->pids)};

	runtime_files_for_each_unsaved_created_file(&b, c, count_file);
	created_files_free_list(&b.created);
	return b.list;
}
