// SPDX-License-Identifier: GPL-2.0
/*
 * Selects the runtime files that migrate because the application created them (created.h), although it may
 * not have them open. A file that cannot arrive as it is counts as a loss.
 */
#include <stdio.h>
#include <string.h>
#include <sys/xattr.h>

#include "ckpt/files/runfiles.h"
#include "userland/lib/kernel/procfs.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/fd_path.h"

#define USE_DATA "have the application write to a directory of its own, and pass that to ssi-run --data"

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

/* Returns NULL if the file can migrate. */
static const char *why_it_stays(const struct runtime_files_save_state *b, const struct ckpt_used_file *f,
				const struct stat *in, size_t files)
{
	if (f->user && runtime_file_may_be_secret(f->name, in))
		return "this temporary file is not migrated, because another user owns it in a private "
		       "directory";
	if (b->shadow && files >= RUNFILES_SHADOW_FILES)
		return "a shadow cannot copy this temporary file, because there are more than 4096 of them";
	if (b->shadow && S_ISREG(f->st.st_mode) && f->st.st_size > RUNFILES_SHADOW_BYTES - b->bytes)
		return "a shadow cannot copy this temporary file, because they exceed 16 MB in total";
	return nullptr;
}

static void check_attributes(struct migration_check *c, const struct ckpt_used_file *f, int fd)
{
	char names[XATTR_LIST_MAX];
	const ssize_t n = S_ISLNK(f->st.st_mode) ? 0 : listxattr(fd_path(fd).text, names, sizeof(names));
	bool is_lost = S_ISREG(f->st.st_mode) && f->st.st_mode & (S_ISUID | S_ISGID);

	for (const char *name = names; name < names + n; name += strlen(name) + 1)
		is_lost |= !strncmp(name, "user.", strlen("user.")) || !strcmp(name, "security.capability");
	if (is_lost)
		migration_check_add(c, KIND_TEMPORARY_FILES, 0, -1, f->name,
				    "this temporary file would lose its extended attributes or set-ID bits",
				    USE_DATA);
}

/* `missing` has [PATH, number] for each inode with names that have not been seen yet. */
static void count_name(json_t *missing, const struct ckpt_used_file *f)
{
	char inode[48];
	json_t *seen;
	json_int_t left;

	if (!S_ISREG(f->st.st_mode) || f->st.st_nlink < 2)
		return;
	snprintf(inode, sizeof(inode), "%ju:%ju", (uintmax_t)f->st.st_dev, (uintmax_t)f->st.st_ino);
	seen = json_object_get(missing, inode);
	left = (seen ? json_integer_value(json_array_get(seen, 1)) : (json_int_t)f->st.st_nlink) - 1;
	if (left)
		json_object_set_new(missing, inode, json_pack("[sI]", f->name, left));
	else
		json_object_del(missing, inode);
}

static int open_entry(const char *path, struct stat *in, struct stat *st)
{
	const char *last;
	_close_ int above = runtime_file_open_parent(path, &last);
	_close_ int fd = above < 0 ? -1 : openat(above, last, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0 || fstat(above, in) < 0 || fstat(fd, st) < 0 || !is_migratable_type(st) ||
	    !runtime_file_is_on_local_fs(fd))
		return -1;
	return take_fd(fd);
}

static void add_loss(struct migration_check *c, const char *path, const char *reason)
{
	migration_check_add(c, KIND_TEMPORARY_FILES, 0, -1, path, reason, USE_DATA);
}

void runtime_files_for_each_unsaved_created_file(struct runtime_files_save_state *b,
						 struct migration_check *c, runfiles_created_fn *fn)
{
	json_auto_t *owners = json_object(), *missing = json_object();
	const char *path, *why;
	size_t files = 0;
	json_t *value;

	json_object_foreach(b->created.paths, path, value)
	{
		struct ckpt_used_file f = {.fd = -1, .name = path};
		_close_ int fd = -1;
		struct stat in;

		if (is_handled_elsewhere(b, path) || (fd = open_entry(path, &in, &f.st)) < 0 ||
		    !created_file_is_listed(b->created.paths, path, fd))
			continue;
		count_name(missing, &f);
		check_attributes(c, &f, fd);
		if (json_object_get(json_object_get(b->list, path), "inode"))
			continue;
		if (!is_own_user(owners, c->pids, f.st.st_uid) && !runtime_file_is_placed_by_root(path, &in))
			f.user = (uid_t)-1;
		why = why_it_stays(b, &f, &in, files) ?: fn(b, &f, fd, &in);
		if (why)
			add_loss(c, path, why);
		else
			files++;
	}
	json_object_foreach(missing, path, value) add_loss(
		c, json_string_value(json_array_get(value, 0)),
		"this temporary file would be separated from a hard link that does not migrate with it");
	if (b->created.incomplete)
		add_loss(c, "",
			 "temporary files that the application has closed may not be migrated, because not "
			 "all of them could be tracked");
}

/* The restore puts nothing into a directory that has another owner on the target, even if the application has only found it. */
static void list_parent(json_t *list, const struct ckpt_used_file *f, const struct stat *in)
{
	_free_ char *parent = must(strndup(f->name, (size_t)(strrchr(f->name, '/') - f->name)));

	if (in->st_uid && in->st_uid == f->st.st_uid && runtime_file_strip_tmp_dir_prefix(parent) &&
	    !json_object_get(list, parent))
		json_object_set_new(list, parent,
				    json_pack("{si si}", "type", S_IFDIR, "uid", (int)in->st_uid));
}

static const char *list_file(struct runtime_files_save_state *b, const struct ckpt_used_file *f, int fd,
			     const struct stat *in)
{
	const bool is_regular = S_ISREG(f->st.st_mode);
	char link[PATH_MAX] = "";
	json_t *file;

	if (is_regular) {
		b->bytes += f->st.st_size;
		file = json_pack("{sI sI sI so*}", "size", (json_int_t)f->st.st_size, "inode",
				 (json_int_t)f->st.st_ino, "stored",
				 (json_int_t)(f->st.st_blocks * S_BLKSIZE / (f->st.st_nlink ?: 1)), "linked",
				 f->st.st_nlink > 1 ? json_true() : nullptr);
	} else {
		file = json_pack(
			"{si si so*}", "type", (int)(f->st.st_mode & S_IFMT), "uid", (int)f->st.st_uid,
			"link", readlinkat(fd, "", link, sizeof(link) - 1) > 0 ? json_string(link) : nullptr);
	}
	if (created_file_is_of_unit(&b->created, f->name))
		json_object_set_new(file, "of_unit", json_true());
	list_parent(b->list, f, in);
	json_object_set_new(b->list, f->name, file);
	return nullptr;
}

json_t *runtime_files_list_migratable_closed_files(struct migration_check *c)
{
	struct runtime_files_save_state b = {.data = c->data,
					     .shadow = c->shadow,
					     .list = json_object(),
					     .created = created_files_query_list(c->pids)};

	runtime_files_for_each_unsaved_created_file(&b, c, list_file);
	created_files_free_list(&b.created);
	return b.list;
}
