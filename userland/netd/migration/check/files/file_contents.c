// SPDX-License-Identifier: GPL-2.0
/* Digests of the read-only files that must already be on the target; see file_contents.h. */
#include "file_contents.h"

#include <elf.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "userland/lib/util/array.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/system/fd_path.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/netd/migration/program/configuration.h"

constexpr json_int_t CLOSED_BYTES_MAX = 1 << 20;

/* These describe the node, and every program is meant to see those of the node on which it runs. */
static bool is_per_node(const char *path)
{
	static const char *const patterns[] = {"/var/cache/nscd/*", "/var/db/nscd/*",	 "/var/lib/sss/mc/*",
					       "/run/nscd/*",	    "/etc/machine-id",	 "/etc/hostname",
					       "/etc/hosts",	    PROGRAM_LOADER_CACHE};

	for (size_t i = 0; i < ARRAY_SIZE(patterns); i++)
		if (fnmatch(patterns[i], path, 0) == 0)
			return true;
	return false;
}

/* The target may keep a file of its own in place of a closed temporary file, if it has the same content. */
static bool needs_digest(const char *key, json_t *file)
{
	if (*key == '+')
		return field_int(file, "size") <= CLOSED_BYTES_MAX;
	return *key == '/' && !field_true(file, "grows") && !field_true(file, "shared") &&
	       !json_object_get(file, "log") &&
	       (!json_object_get(file, "made") || field_true(file, "found")) && !is_per_node(key);
}

json_t *move_contents_select_readonly_files(json_t *files)
{
	json_t *selected = json_object(), *file;
	const char *key;

	json_object_foreach(files, key, file)
	{
		if (*key == '<' || (field_int(file, "size") > 0 && needs_digest(key, file)))
			json_object_set_new(selected, key, json_deep_copy(file));
	}
	return selected;
}

/* A user may have replaced the path, and opening a FIFO or a device has side effects. */
static int open_regular(const char *path, ino_t inode)
{
	_close_ int at = open(path, O_PATH | O_CLOEXEC);
	struct stat st;

	if (at < 0 || fstat(at, &st) < 0 || !S_ISREG(st.st_mode) || st.st_ino != inode)
		return -1;
	return open(fd_path(at).text, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

static bool is_elf(int fd)
{
	char magic[SELFMAG];

	return pread(fd, magic, SELFMAG, 0) == SELFMAG && memcmp(magic, ELFMAG, SELFMAG) == 0;
}

static json_int_t ns_of(struct timespec t)
{
	return (json_int_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

/* A file that cannot be read gets an empty digest, which nothing matches. */
static bool add_digest(const char *key, json_t *file)
{
	_close_ int fd = open_regular(key + (*key == '+'), (ino_t)field_int(file, "inode"));
	char digest[DIGEST_SIZE];
	struct stat st;

	if (fstat(fd, &st) < 0)
		return false;
	digest_of(fd, digest);
	json_object_set_new(file, "digest", json_string(digest));
	json_object_set_new(file, "changed", json_integer(ns_of(st.st_ctim)));
	if (is_elf(fd))
		json_object_set_new(file, "elf", json_true());
	return true;
}

void move_contents_add_digests(json_t *selected, const struct program_files *program)
{
	const char *path;
	json_t *file;
	void *next;

	for (size_t i = 0; i < program->n; i++)
		json_object_del(selected, program->list[i].image);
	json_object_foreach_safe(selected, next, path, file)
	{
		if (!(*path == '<' ? move_configuration_describe(path + 1, file) : add_digest(path, file)))
			json_object_del(selected, path);
	}
}

uint64_t move_contents_bytes_to_read(json_t *selected)
{
	uint64_t bytes = 0;
	const char *path;
	json_t *file;

	json_object_foreach(selected, path, file) bytes += (uint64_t)field_int(file, "size");
	return bytes;
}

/* Unlike the modification time, the ctime cannot be set. */
static bool is_unchanged_inode(json_t *file, const struct stat *st)
{
	return field_int(file, "inode") == (json_int_t)st->st_ino &&
	       field_int(file, "changed") == ns_of(st->st_ctim);
}

bool move_contents_file_differs(const char *path, json_t *file, const struct stat *st)
{
	const char *digest = field_string(file, "digest");
	char here[DIGEST_SIZE];
	_close_ int fd = -1;

	if (!digest || is_unchanged_inode(file, st))
		return false;
	fd = open_regular(path, st->st_ino);
	return digest_of(fd, here) < 0 || strcmp(here, digest) != 0;
}
