// SPDX-License-Identifier: GPL-2.0
/* Saves executables and libraries in a checkpoint and loads them from it. */
#include "checkpoint_program.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/copy_range.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/netd/system/store/file_store.h"
#include "userland/netd/paths.h"

/* the manifest must fit into one request; files beyond this limit must exist unchanged at restore */
#define LIST_BYTES (96 << 10)

/* ---- saving ---- */

static int open_dir(const char *above, bool make)
{
	char path[PATH_MAX];
	int fd;

	if (snprintf(path, sizeof(path), "%s/" CHECKPOINT_PROGRAM, above) >= (int)sizeof(path))
		return -ENAMETOOLONG;
	if (make && mkdir(path, 0700) < 0 && errno != EEXIST)
		return -errno;
	fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW);
	return fd < 0 ? -errno : fd;
}

static int copy(const struct program_file *f, int to)
{
	_close_ int in = program_file_open(f);
	_close_ int out = in < 0 ? -1 : openat(to, f->digest, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (in < 0)
		return in;
	return out < 0 ? -errno : copy_range(out, in, 0, (off_t)f->size);
}

static json_t *entry(const struct program_file *f)
{
	return json_pack("{so so ss sI si sb}", "name", jsonline_string(f->image, PATH_MAX), "path",
			 jsonline_string(f->path, PATH_MAX), "digest", f->digest, "size", (json_int_t)f->size,
			 "mode", (int)f->mode, "closed", f->closed);
}

/* Append the file to the list. Returns false if the list is full. */
static bool list(json_t *all, const struct program_file *f, size_t *bytes)
{
	json_t *e = entry(f);
	size_t size = json_dumpb(e, nullptr, 0, JSON_COMPACT);

	if (*bytes + size > LIST_BYTES) {
		json_decref(e);
		return false;
	}
	*bytes += size;
	json_array_append_new(all, e);
	return true;
}

json_t *checkpoint_binaries_save(const struct program_files *files, const char *images, const char *before,
				 uint64_t *bytes)
{
	_close_ int to = open_dir(images, true), from = open_dir(before, false);
	json_t *all = json_array();
	int err = to < 0 ? to : 0;
	size_t listed = 0;

	for (const struct program_file *f = files->list; !err && f < files->list + files->n; f++) {
		if (f->unlinked || !list(all, f, &listed))
			continue;
		/* Several files may have the same content. */
		if (faccessat(to, f->digest, F_OK, 0) < 0 &&
		    (from < 0 || linkat(from, f->digest, to, f->digest, 0) < 0)) {
			err = copy(f, to);
			*bytes += f->size;
		}
	}
	if (!err)
		return all;
	json_decref(all);
	errno = -err;
	return nullptr;
}

/* ---- loading ---- */

static int store_file(int from, json_t *file)
{
	const char *digest = field_string(file, "digest");
	const char *path = field_string(file, "path");
	const struct file_store_new f = {
		.digest = digest,
		.path = path,
		.mode = (mode_t)field_int(file, "mode") & ALLPERMS,
		.size = (uint64_t)field_int(file, "size"),
		.closed = field_true(file, "closed"),
	};
	_close_ int fd = -1;

	if (!digest || !path || !digest_is_valid(digest))
		return -EBADMSG;
	fd = openat(from, digest, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	return fd < 0 ? -errno : file_store_put(NETD_FILES_DIR, &f, fd);
}

int checkpoint_binaries_copy_to_file_store(const char *version, json_t *program, json_t *send,
					   const char **file)
{
	_close_ int from = open_dir(version, false);
	json_t *place, *f;
	int err = 0;
	size_t i;

	json_array_foreach(send, i, place)
	{
		f = json_array_get(program, (size_t)json_integer_value(place));
		*file = field_text(f, "path");
		err = store_file(from, f);
		if (err)
			break;
	}
	return err;
}

json_t *checkpoint_binaries_list_required(json_t *program)
{
	json_t *list = json_is_array(program) ? json_array() : nullptr, *f;
	size_t i;

	json_array_foreach(program, i, f)
	{
		json_t *entry = json_pack("[OOO]", json_object_get(f, "path"), json_object_get(f, "digest"),
					  json_object_get(f, "size"));

		json_array_append_new(list, entry ?: json_null());
	}
	return list;
}

json_t *checkpoint_binaries_map_changed_paths(json_t *program, json_t *there)
{
	json_t *names = json_object(), *f;
	size_t i;

	json_array_foreach(program, i, f)
	{
		const char *name = field_string(f, "name");
		json_t *place = json_array_get(there, i);

		if (name && json_is_string(place) && strcmp(json_string_value(place), name) != 0)
			json_object_set(names, name, place);
	}
	return names;
}
