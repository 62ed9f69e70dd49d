// SPDX-License-Identifier: GPL-2.0
#include "ckpt/files/runfiles_stream.h"

#include <errno.h>
#include <sys/file.h>
#include <time.h>

#include "ckpt/datastream/file.h"
#include "ckpt/files/runfiles.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/remove_tree.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/format.h"

constexpr json_int_t STREAMED_BYTES = 8 << 20; /* less is copied sooner than a stream ends */
constexpr int LEFTOVER_S = 60;

static char *parent_of(const char *path)
{
	return must(strndup(path, (size_t)(strrchr(path, '/') - path)));
}

char *runtime_stream_root(const char *staging)
{
	return parent_of(staging);
}

/* ---- source ---- */

static void select_mount(void *root, const char *dir, const struct stat *in, const struct stat *st)
{
	if (in->st_dev != st->st_dev)
		snprintf(root, PATH_MAX, "$%s", dir);
}

/* `known` has the entry for each directory. */
static json_t *root_entry(json_t *files, json_t *known, const char *path)
{
	_free_ char *dir = parent_of(path);
	char key[PATH_MAX];

	if (json_object_get(known, dir))
		return json_object_get(known, dir);
	snprintf(key, sizeof(key), "$%.*s",
		 (int)((runtime_file_strip_tmp_dir_prefix(path) ?: path + 2) - path) - 1, path);
	runtime_file_for_each_parent_dir(path, select_mount, key);
	if (!json_object_get(files, key))
		json_object_set_new(files, key, json_object());
	json_object_set(known, dir, json_object_get(files, key));
	return json_object_get(files, key);
}

static void add_to(json_t *root, const char *field, json_int_t amount)
{
	json_object_set_new(root, field, json_integer(field_int(root, field) + amount));
}

void runtime_stream_add_requirements(json_t *files, json_t *closed)
{
	json_auto_t *known = json_object();
	char at[PATH_MAX];
	const char *path;
	json_t *file;

	json_object_foreach(closed, path, file)
	{
		json_t *root = root_entry(files, known, path);

		add_to(root, "inodes", 1);
		add_to(root, "bytes", field_int(file, "stored"));
		add_to(root, "content", field_int(file, "size"));
		json_object_set(root, "linked", json_object_get(file, "linked"));
		json_object_del(file, "stored");
	}
	json_object_foreach(files, path, file)
	{
		if (*path == '$' && field_int(file, "content") > STREAMED_BYTES &&
		    safe_path(path + 1, at) == 0)
			json_object_set_new(file, "streamed", json_true());
	}
}

/* Returns the part of `path` below the root, or NULL. */
static const char *below_root(const char *staging, const char *path)
{
	const size_t len = (size_t)(strrchr(staging, '/') - staging) + 1;

	return strncmp(staging, path, len) ? nullptr : path + len;
}

/* The stream does not enter other mounts. */
json_t *runtime_stream_find_staging(json_t *staging, const char *path)
{
	json_t *dir;
	size_t i;

	json_array_foreach(staging, i, dir)
	{
		const char *below = below_root(json_string_value(dir), path);
		_free_ char *name = parent_of(json_string_value(dir));
		_close_ int root = below ? open(name, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
		_close_ int file = below ? file_open_beneath_dir(root, below, O_PATH) : -1;

		if (file >= 0)
			return dir;
	}
	return nullptr;
}

/* ---- target ---- */

/* A receiver keeps its staging directory locked. */
static void remove_when_unlocked(const char *staging, int flags)
{
	_close_ int dir = open(staging, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	char at[PATH_MAX];

	if (safe_path(staging, at) == 0 && TEMP_FAILURE_RETRY(flock(dir, LOCK_EX | flags)) == 0)
		remove_tree(staging);
}

/* The new process outlives the receiver and its supervisor. It also removes what a power failure has left. */
static void start_cleaner(const char *staging)
{
	_free_ char *root = parent_of(staging);
	struct stat st;

	if (!child_fork_detached())
		return;
	close_range(0, ~0U, 0);
	dir_each(e, opendir(root)) {
		_free_ char *other = must_format("%s/%s", root, e.name);

		if (!strncmp(e.name, MADE_STAGING, strlen(MADE_STAGING)) && lstat(other, &st) == 0 &&
		    st.st_mtime < time(nullptr) - LEFTOVER_S)
			remove_when_unlocked(other, LOCK_NB);
	}
	remove_when_unlocked(staging, 0);
	_exit(0);
}

static int make_and_open(int dir, const char *name)
{
	const int fd = mkdirat(dir, name, 0700) < 0
			       ? -1
			       : openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return fd < 0 ? -errno : fd;
}

int runtime_stream_make_staging(const char *staging, int *copy, int *spare)
{
	_free_ char *root = parent_of(staging);
	char at[PATH_MAX];
	const int dir = safe_path(root, at) ?: make_and_open(AT_FDCWD, staging); /* stays open for the lock */

	if (dir < 0)
		return dir;
	flock(dir, LOCK_EX);
	start_cleaner(staging);
	*copy = make_and_open(dir, RECORD_COPY);
	*spare = *copy < 0 ? *copy : make_and_open(dir, RECORD_SPARE);
	return *spare < 0 ? *spare : 0;
}

static int open_below_copy(const char *staging, const char *path, int flags)
{
	_free_ char *name = must_format("%s/" RECORD_COPY "/%s", strrchr(staging, '/') + 1,
					below_root(staging, path) ?: "");
	_free_ char *parent = parent_of(staging);
	_close_ int root = open(parent, O_PATH | O_DIRECTORY | O_CLOEXEC);

	return file_open_beneath_dir(root, name, flags);
}

int runtime_stream_open_copy(const char *staging, const char *path)
{
	return open_below_copy(staging, path, O_RDWR | O_NONBLOCK);
}

int runtime_stream_unlink_copy(const char *staging, const char *path)
{
	_free_ char *parent = must_format("%.*s/.", (int)(strrchr(path, '/') - path), path);
	_close_ int dir = open_below_copy(staging, parent, O_PATH);

	return dir < 0 ? dir : unlinkat(dir, strrchr(path, '/') + 1, 0) < 0 ? -errno : 0;
}
