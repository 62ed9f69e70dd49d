// SPDX-License-Identifier: GPL-2.0
/*
 * Stores checkpoints as DIR/1, DIR/2, and so on. Each has a manifest with the size and checksum of every
 * file; the files of its pre-copy iterations (store_incremental.c) are listed separately. A version gets its
 * number only when it is complete and on disk. It is treated as untrusted input when read back.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "ckpt/images/checkpoints.h"
#include "ckpt/images/crc32c.h"
#include "ckpt/images/images.h"
#include "ckpt/images/store.h"
#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/dirs.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/proto/formats/manifest.h"
#include "userland/lib/util/system/safe_path.h"

#define BUFFER	   (256 << 10)
#define NUMBER_MAX 99999999

__attribute__((format(printf, 3, 4))) static int fail(char *error, int err, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	vsnprintf(error, CKPT_ERROR_MAX, fmt, ap);
	va_end(ap);
	return err;
}

/* ---- the checkpoint directory ---- */

/* Checks that only root can modify the path, and creates the directory if it is missing. */
static int make_checkpoint_dir(const char *dir, char *error)
{
	char at[PATH_MAX];
	int err = safe_path(dir, at);

	if (err == -ENOENT) /* check again: another user could create it first */
		err = mkdir(dir, 0700) < 0 ? -errno : safe_path(dir, at);
	if (err == -EPERM)
		return fail(
			error, err,
			"%s: %s is writable by users other than root; run `chown root` and `chmod go-w` on "
			"it, or choose another directory",
			dir, at);
	if (err == -ENOENT)
		return fail(error, err, "%s: %s does not exist; run `mkdir -p %.*s`", dir, at,
			    (int)(strrchr(dir, '/') - dir), dir);
	return err ? fail(error, err, "%s: %s", dir, strerror(-err)) : 0;
}

static int check_checkpoint_dir(const char *dir, char *error)
{
	struct statvfs vfs;
	struct stat st;
	int err;

	if (*dir != '/' || strlen(dir) > KEPT_PATH - 64)
		return fail(error, -EINVAL, "%.200s: the path must be absolute", dir);
	err = make_checkpoint_dir(dir, error);
	if (err)
		return err;
	if (lstat(dir, &st) < 0 || !S_ISDIR(st.st_mode))
		return fail(error, -ENOTDIR, "%s is not a directory", dir);
	if (st.st_uid != 0 || (st.st_mode & 022))
		return fail(
			error, -EPERM,
			"%s is writable by users other than root; run `chown root` and `chmod go-w` on it",
			dir);
	if (statvfs(dir, &vfs) < 0 || (vfs.f_flag & ST_RDONLY))
		return fail(error, -EROFS, "%s is read-only", dir);
	return vfs.f_bavail || !vfs.f_blocks ? 0 : fail(error, -ENOSPC, "%s: the disk is full", dir);
}

static bool is_number(const char *name)
{
	size_t len = strspn(name, "0123456789");

	return len && len < 9 && !name[len] && name[0] != '0';
}

int ckpt_check_dir(const char *dir, unsigned int *number, char error[CKPT_ERROR_MAX])
{
	int err = check_checkpoint_dir(dir, error);

	*number = 1;
	dir_each(e, err ? nullptr : opendir(dir)) {
		unsigned int n = is_number(e.name) ? (unsigned int)atoi(e.name) : 0;

		if (e.name[0] == '.' || strcmp(e.name, "lost+found") == 0)
			continue;
		if (!n)
			return fail(error, -ENOTEMPTY,
				    "%s is not empty: %s is not a checkpoint; choose another directory", dir,
				    e.name);
		if (n >= *number)
			*number = n + 1;
	}
	return err;
}

/* ---- writing ------------------------------------------------------------------------------------ */

static int sum_file(int dir, const char *name, char *buf, uint64_t *size, uint32_t *crc)
{
	_close_ int fd = openat(dir, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	ssize_t n = -1;

	*size = *crc = 0;
	while (fd >= 0 && (n = read(fd, buf, BUFFER)) > 0) {
		*crc = ckpt_crc32c(*crc, buf, (size_t)n);
		*size += (uint64_t)n;
	}
	return n < 0 ? -errno : 0;
}

static bool plain_name(const char *name)
{
	return *name && *name != '.' && !strchr(name, '/') && strlen(name) < 200;
}

static bool is_log(const char *name)
{
	return strcmp(name, CKPT_LOG_DUMP) == 0 || strcmp(name, CKPT_LOG_RESTORE) == 0;
}

/* Returns {NAME: {"size","crc"}} for all files in `dir`, or NULL on error. */
static json_t *sum_files(const char *dir, uint64_t *bytes, char *error)
{
	_free_ char *buf = must(malloc(BUFFER));
	DIR *d = opendir(dir);
	json_t *images = json_object();
	struct dirent *e;
	int err = d ? 0 : fail(error, -errno, "%s: %s", dir, strerror(errno));

	while (!err && (e = readdir(d))) {
		struct stat st;
		uint64_t size;
		uint32_t crc;

		if (e->d_name[0] == '.' || is_log(e->d_name) ||
		    (fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW) == 0 && !S_ISREG(st.st_mode)))
			continue;
		err = sum_file(dirfd(d), e->d_name, buf, &size, &crc);
		if (err)
			fail(error, err, "%s: %s", e->d_name, strerror(-err));
		*bytes += size;
		json_object_set_new(images, e->d_name,
				    json_pack("{sI sI}", "size", (json_int_t)size, "crc", (json_int_t)crc));
	}
	if (d)
		closedir(d);
	if (!err)
		return images;
	json_decref(images);
	return nullptr;
}

/*
 * Iterations shared with an earlier version already have checksums. Computes them for the newly written
 * ones.
 */
static int sum_rounds(const char *dir, json_t *manifest, uint64_t *bytes, char *error)
{
	char path[KEPT_PATH + 32];
	json_t *shared, *rounds, *images;
	struct stat st;

	snprintf(path, sizeof(path), "%s/" KEPT_SHARED, dir);
	shared = json_load_file(path, 0, nullptr);
	unlink(path);
	json_object_update(manifest, shared);
	json_decref(shared);
	rounds = json_object_get(manifest, "rounds");
	rounds = rounds ? json_incref(rounds) : json_array();
	for (;;) {
		precopy_round_build_dir_path(path, sizeof(path), dir,
					     (unsigned int)json_array_size(rounds) + 1);
		if (lstat(path, &st) < 0)
			break;
		images = sum_files(path, bytes, error);
		if (!images) {
			json_decref(rounds);
			return -EIO;
		}
		json_array_append_new(rounds, json_pack("{so}", "images", images));
	}
	if (json_array_size(rounds))
		json_object_set(manifest, "rounds", rounds);
	json_decref(rounds);
	return 0;
}

static int write_manifest(const char *dir, json_t *manifest, uint32_t *crc)
{
	_free_ char *text = json_dumps(manifest, JSON_INDENT(1));
	char path[KEPT_PATH + 32];
	_close_ int fd = -1;
	size_t len = text ? strlen(text) : 0;

	snprintf(path, sizeof(path), "%s/" CKPT_MANIFEST, dir);
	fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	errno = 0;
	if (!text || fd < 0 || write(fd, text, len) != (ssize_t)len || syncfs(fd) < 0)
		return errno ? -errno : -ENOSPC;
	*crc = ckpt_crc32c(0, text, len);
	return 0;
}

/*
 * Renames `dir` to `to`, or to the next free number if another application has taken that one in the
 * meantime.
 */
static int rename_to_version(const char *dir, const char *to, unsigned int *number)
{
	char path[KEPT_PATH + 16], up[KEPT_PATH];
	_close_ int parent = -1;

	snprintf(up, sizeof(up), "%.*s", (int)(strrchr(to, '/') - to), to);
	*number = (unsigned int)atoi(strrchr(to, '/') + 1);
	snprintf(path, sizeof(path), "%s", to);
	while (rename(dir, path) < 0) {
		if ((errno != ENOTEMPTY && errno != EEXIST) || ++*number > NUMBER_MAX)
			return -errno;
		snprintf(path, sizeof(path), "%s/%u", up, *number);
	}
	parent = open(up, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	return parent < 0 || fsync(parent) < 0 ? -errno : 0;
}

/* Returns the oldest format that can describe the checkpoint, so that the previous release can restore it. */
static int oldest_format(json_t *manifest)
{
	json_t *desc = json_object_get(manifest, "desc"), *image = json_object_get(desc, "image");

	if (json_object_get(json_object_get(desc, "settings"), "filters"))
		return 9;
	if (field_string(json_object_get(desc, "settings"), "source"))
		return 8;
	if (field_string(json_object_get(desc, "settings"), "listen"))
		return 7;
	if (field_true(json_object_get(desc, "settings"), "sandbox"))
		return 6;
	if (json_object_get(desc, "hostname") || json_object_get(desc, "settings") ||
	    json_object_get(image, "layout"))
		return 5;
	if (image)
		return 4;
	if (json_object_get(json_object_get(manifest, "images"), CKPT_FASTPATH))
		return 3;
	return json_object_get(manifest, "rounds") ? 2 : 1;
}

int ckpt_seal(const char *dir, const char *to, json_t *about, struct ckpt_sealed *out,
	      char error[CKPT_ERROR_MAX])
{
	json_t *manifest = json_copy(about), *images = nullptr;
	int err;

	*out = (struct ckpt_sealed){};
	if (sum_rounds(dir, manifest, &out->bytes, error) == 0)
		images = sum_files(dir, &out->bytes, error);
	if (!images) {
		json_decref(manifest);
		return -EIO;
	}
	json_object_set_new(manifest, "images", images);
	json_object_set_new(manifest, "netssi", json_integer(oldest_format(manifest)));
	err = write_manifest(dir, manifest, &out->crc) ?: rename_to_version(dir, to, &out->number);
	json_decref(manifest);
	return err ? fail(error, err, "%s: %s; free some disk space", to, strerror(-err)) : 0;
}

/* ---- removing -------------------------------------------------------------------------------------- */

/*
 * First renames the version to the application's temporary name, so that it stops being a checkpoint
 * atomically. The next checkpoint removes any remains.
 */
static void remove_version(const char *dir, const char *app, unsigned int n)
{
	char path[KEPT_PATH + 16], aside[KEPT_PATH + 256];

	snprintf(path, sizeof(path), "%s/%u", dir, n);
	snprintf(aside, sizeof(aside), "%s/.%.200s", dir, app);
	if (rename(path, aside) == 0)
		ckpt_image_dir_remove(aside);
}

/* The directory may hold checkpoints of several applications. */
static bool belongs_to_app(const char *dir, unsigned int n, const char *app)
{
	char path[KEPT_PATH + 32];
	json_t *manifest;
	bool is;

	snprintf(path, sizeof(path), "%s/%u/" CKPT_MANIFEST, dir, n);
	manifest = json_load_file(path, 0, nullptr);
	is = strcmp(field_text(manifest, "app"), app) == 0;
	json_decref(manifest);
	return is;
}

void ckpt_prune(const char *dir, const char *app, unsigned int newest, unsigned int keep)
{
	/* newest versions seen so far, in descending order */
	unsigned int *kept = calloc(keep, sizeof(*kept));

	dir_each(e, kept ? opendir(dir) : nullptr) {
		unsigned int n = is_number(e.name) ? (unsigned int)atoi(e.name) : 0;

		if (!n || n > newest || !belongs_to_app(dir, n, app))
			continue;
		for (unsigned int i = 0; i < keep; i++) {
			unsigned int less = kept[i];

			if (n <= less)
				continue;
			kept[i] = n;
			n = less;
		}
		if (n)
			remove_version(dir, app, n);
	}
	free(kept);
}

/* ---- reading --------------------------------------------------------------------------------------- */

json_t *kept_manifest(const char *version, uint32_t crc)
{
	_free_ char *buf = must(malloc(BUFFER));
	_close_ int dir = open(version, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	char path[KEPT_PATH + 32];
	uint64_t size;
	uint32_t is;

	if (dir < 0 || sum_file(dir, CKPT_MANIFEST, buf, &size, &is) < 0 || !size || is != crc)
		return nullptr;
	snprintf(path, sizeof(path), "%s/" CKPT_MANIFEST, version);
	return json_load_file(path, JSON_REJECT_DUPLICATES, nullptr);
}

/*
 * Memory pages, data directories and unlinked files are symlinked instead of copied, because they may not
 * fit in /run.
 */
static bool is_bulk_file(const char *name)
{
	static const char *const large[] = {"pages-", "data-", "shm.tar", "ghost-file-"};

	for (size_t i = 0; i < ARRAY_SIZE(large); i++)
		if (strncmp(name, large[i], strlen(large[i])) == 0)
			return true;
	return false;
}

static int link_file(int from, int to, const char *name)
{
	char path[KEPT_PATH];
	ssize_t n;

	n = readlink(fd_path(from).text, path, sizeof(path) - strlen(name) - 2);
	if (n <= 0)
		return -errno;
	snprintf(path + n, sizeof(path) - (size_t)n, "/%s", name);
	return symlinkat(path, to, name) < 0 ? -errno : 0;
}

static int copy_file(int from, int to, const char *name, char *buf, uint64_t *size, uint32_t *crc)
{
	_close_ int in = openat(from, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	_close_ int out = openat(to, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
	ssize_t n = -1;

	*size = *crc = 0;
	while (in >= 0 && out >= 0 && (n = read(in, buf, BUFFER)) > 0) {
		*crc = ckpt_crc32c(*crc, buf, (size_t)n);
		*size += (uint64_t)n;
		if (write(out, buf, (size_t)n) != n)
			return errno ? -errno : -ENOSPC;
	}
	return n < 0 ? -errno : 0;
}

static int load_file(int from, int to, const char *name, char *buf, uint64_t *size, uint32_t *crc)
{
	int err;

	if (!plain_name(name))
		return -EINVAL;
	if (!is_bulk_file(name))
		return copy_file(from, to, name, buf, size, crc);
	err = sum_file(from, name, buf, size, crc);
	return err ?: link_file(from, to, name);
}

/* `of` names the version that wrote the images, for error messages. */
static int load_images(json_t *images, int from, int to, const char *of, uint64_t *bytes, char *error)
{
	_free_ char *buf = must(malloc(BUFFER));
	const char *name;
	json_t *image;

	json_object_foreach(images, name, image)
	{
		uint64_t size;
		uint32_t crc;
		int err = load_file(from, to, name, buf, &size, &crc);

		if (err == -ENOENT)
			return fail(error, err, "the checkpoint is incomplete: %.200s%s is missing", name,
				    of);
		if (err)
			return fail(error, err, "%.200s%s: %s", name, of, strerror(-err));
		if ((json_int_t)size != field_int(image, "size") ||
		    (json_int_t)crc != field_int(image, "crc"))
			return fail(error, -EBADMSG,
				    "the checkpoint is damaged: %.200s%s has the wrong size or checksum",
				    name, of);
		*bytes += size;
	}
	return 0;
}

/* Loads iteration k of a version (0 for the final images) and makes iteration `before` its parent. */
static int load_round(const char *from, const char *dir, unsigned int k, unsigned int before, json_t *round,
		      uint64_t *bytes, char *error)
{
	char there[KEPT_PATH + 16], here[KEPT_PATH + 16], of[32] = "";
	json_t *version = json_object_get(round, "version");
	_close_ int in = -1, out = -1;

	precopy_round_build_dir_path(there, sizeof(there), from, k);
	precopy_round_build_dir_path(here, sizeof(here), dir, k);
	if (k && mkdir(here, 0700) < 0)
		return fail(error, -errno, "%s: %s", here, strerror(errno));
	if (version)
		snprintf(of, sizeof(of), " of version %d", (int)json_integer_value(version));
	in = open(there, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	out = open(here, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (in < 0 || out < 0)
		return fail(error, -errno, "the checkpoint is incomplete: %s%s: %s", in < 0 ? there : here,
			    of, strerror(errno));
	if (precopy_round_has_memory_images(dir, before) &&
	    precopy_round_create_parent_symlink(dir, k, before) < 0)
		return fail(error, -EIO, "%s: cannot create a symbolic link in this directory", here);
	return load_images(json_object_get(round, "images"), in, out, of, bytes, error);
}

int ckpt_load(const char *from, const char *dir, unsigned int *rounds, uint64_t *bytes,
	      char error[CKPT_ERROR_MAX])
{
	char path[KEPT_PATH + 32];
	json_t *manifest, *list;
	json_int_t format;
	int err = 0;

	*bytes = 0;
	*rounds = 0;
	snprintf(path, sizeof(path), "%s/" CKPT_MANIFEST, from);
	manifest = json_load_file(path, JSON_REJECT_DUPLICATES, nullptr);
	list = json_object_get(manifest, "rounds");
	format = field_int(manifest, "netssi");
	if (format < 1 || format > CKPT_FORMAT || !json_object_size(json_object_get(manifest, "images")))
		err = fail(error, -EBADMSG, "%s is not a checkpoint that this version of netssi can read",
			   from);
	for (; !err && *rounds < json_array_size(list); ++*rounds)
		err = load_round(from, dir, *rounds + 1, *rounds, json_array_get(list, *rounds), bytes,
				 error);
	if (!err)
		err = load_round(from, dir, 0, *rounds, manifest, bytes, error);
	json_decref(manifest);
	return err;
}
