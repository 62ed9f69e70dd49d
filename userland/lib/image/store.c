// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/image/store.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/image/layers.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/system/safe_path.h"

#define NAMES	   IMAGE_STORE "/images"
#define LOCKS	   "/run/netssi/imports" /* has one byte for each reference */
#define ID_LENGTH  12
#define LINK_TRIES 3 /* netd removes empty directories from the store at any time */

/* References are too long for file names, so their FNV-1a hash is used. */
static uint64_t hash_of(const char *reference)
{
	uint64_t hash = 0xcbf29ce484222325;

	for (; *reference; reference++)
		hash = (hash ^ (unsigned char)*reference) * 0x100000001b3;
	return hash;
}

static void name_path(const char *reference, const char *suffix, char out[PATH_MAX])
{
	snprintf(out, PATH_MAX, NAMES "/%016llx%s", (unsigned long long)hash_of(reference), suffix);
}

int image_store_lock(const char *reference)
{
	const struct flock byte = {
		.l_type = F_WRLCK, .l_start = (off_t)(hash_of(reference) >> 2), .l_len = 1};
	_close_ int fd = open(LOCKS, O_RDWR | O_CREAT | O_CLOEXEC, 0600);

	return fd < 0 || fcntl(fd, F_SETLKW, &byte) < 0 ? -1 : take_fd(fd);
}

json_t *image_store_find(const char *reference)
{
	char path[PATH_MAX];
	json_t *image;

	name_path(reference, ".json", path);
	image = json_load_file(path, 0, nullptr);
	if (!strcmp(field_text(image, "reference"), reference) &&
	    access(field_text(image, "file"), F_OK) == 0)
		return image;
	json_decref(image);
	return nullptr;
}

/* All users must be able to search the store, whatever the umask is. */
static void make_searchable_dir(const char *dir)
{
	if (mkdir(dir, 0700) == 0)
		chmod(dir, 0711);
}

int image_store_create(void)
{
	char at[PATH_MAX];
	int err, fd;

	make_searchable_dir(IMAGE_STORE);
	mkdir(NAMES, 0700);
	err = safe_path(NAMES, at);
	fd = err ? -1 : open(NAMES, O_TMPFILE | O_RDWR | O_CLOEXEC, 0400);
	return fd < 0 ? err ?: -errno : fd;
}

static int link_unnamed(int fd, const char *path)
{
	return linkat(AT_FDCWD, fd_path(fd).text, AT_FDCWD, path, AT_SYMLINK_FOLLOW) < 0 && errno != EEXIST
		       ? -errno
		       : 0;
}

static bool has_content(const char *path, int fd)
{
	_close_ int old = open(path, O_RDONLY | O_CLOEXEC);
	char a[1 << 15], b[sizeof(a)];
	ssize_t n;

	for (off_t at = 0; (n = pread(fd, a, sizeof(a), at)) >= 0; at += n) {
		if (pread(old, b, sizeof(b), at) != n || memcmp(a, b, (size_t)n) != 0)
			return false;
		if (n == 0)
			return true;
	}
	return false;
}

/* An existing file is kept for its users and its other names, unless it is damaged. */
static int put_file(int fd, const char *sha256, char file[PATH_MAX])
{
	int err = fsync(fd) < 0 ? -errno : -ENOENT;

	for (int i = 0; i < LINK_TRIES && err == -ENOENT; i++) {
		snprintf(file, PATH_MAX, IMAGE_STORE "/%s", sha256);
		make_searchable_dir(file);
		strcat(file, "/" IMAGE_FILE);
		if (!has_content(file, fd))
			unlink(file);
		err = link_unnamed(fd, file);
	}
	return err;
}

static int link_name(const char *file, const char *reference)
{
	char path[PATH_MAX];

	name_path(reference, "", path);
	unlink(path);
	return link(file, path) < 0 && errno != EEXIST ? -errno : 0;
}

/* If `file` has replaced a damaged one, the links of its other names still refer to that. */
static void relink_names(const char *file)
{
	json_t *all = image_store_list(), *image;
	size_t i;

	json_array_foreach(all, i, image)
	{
		if (field_true(image, "named") && !strcmp(field_text(image, "file"), file))
			link_name(file, field_text(image, "reference"));
	}
	json_decref(all);
}

int image_store_add(int fd, const char *sha256, const char *reference, const char *digest)
{
	char file[PATH_MAX], path[PATH_MAX];
	_close_ int about = image_store_create();
	int err = about < 0 ? about : put_file(fd, sha256, file);
	json_t *image;

	if (err < 0)
		return err;
	image = json_pack("{ss ss ss}", "reference", reference, "digest", digest, "file", file);
	err = !image ? -EILSEQ : json_dumpfd(image, about, 0) < 0 ? -ENOSPC : 0;
	json_decref(image);
	if (err < 0)
		return err;
	relink_names(file);
	err = link_name(file, reference);
	if (err < 0)
		return err;
	name_path(reference, ".json", path);
	unlink(path);
	return link_unnamed(about, path);
}

/* ---- listing and removal ---- */

/* Steals `image`. */
static void append(json_t *list, json_t *image, bool named)
{
	const char *file = field_text(image, "file");
	struct stat st;

	if (strlen(file) > sizeof(IMAGE_STORE) + ID_LENGTH && stat(file, &st) == 0) {
		json_object_update_new(image, json_pack("{ss# sI sb s[]}", "id", file + sizeof(IMAGE_STORE),
							ID_LENGTH, "bytes", (json_int_t)st.st_size, "named",
							named, "apps"));
		json_array_append(list, image);
	}
	json_decref(image);
}

static bool is_listed(json_t *list, const char *file)
{
	json_t *image;
	size_t i;

	json_array_foreach(list, i, image) if (!strcmp(field_text(image, "file"), file)) return true;
	return false;
}

/* A supervisor's note is a description with the additional field "app". */
static void add_user(void *list, const char *note)
{
	json_t *user = json_loads(note, 0, nullptr), *image;
	size_t i;

	json_array_foreach(list, i, image)
	{
		if (!json_equal(json_object_get(image, "file"), json_object_get(user, "file")))
			continue;
		json_array_append(json_object_get(image, "apps"), json_object_get(user, "app"));
		json_object_update_missing(image, user);
		json_object_del(image, "app");
	}
	json_decref(user);
}

json_t *image_store_list(void)
{
	json_t *list = json_array();
	glob_t names = {0}, files = {0};

	glob(NAMES "/*.json", 0, nullptr, &names);
	for (size_t i = 0; i < names.gl_pathc; i++)
		append(list, json_load_file(names.gl_pathv[i], 0, nullptr), true);
	glob(IMAGE_STORE "/*/" IMAGE_FILE, 0, nullptr, &files);
	for (size_t i = 0; i < files.gl_pathc; i++)
		if (!is_listed(list, files.gl_pathv[i]))
			append(list, json_pack("{ss}", "file", files.gl_pathv[i]), false);
	globfree(&names);
	globfree(&files);
	image_scratch_each(add_user, list);
	return list;
}

int image_store_remove(json_t *image)
{
	char path[PATH_MAX];
	struct stat st;

	if (field_true(image, "named")) {
		name_path(field_text(image, "reference"), ".json", path);
		if (unlink(path) < 0)
			return -errno;
		name_path(field_text(image, "reference"), "", path);
		unlink(path);
	}
	snprintf(path, sizeof(path), "%s", field_text(image, "file"));
	if (stat(path, &st) < 0 || st.st_nlink > 1)
		return 0;
	if (unlink(path) < 0)
		return -errno;
	*strrchr(path, '/') = '\0';
	rmdir(path);
	return 0;
}
