// SPDX-License-Identifier: GPL-2.0
#include "temporary_files.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <string.h>
#include <sys/vfs.h>

#include "file_contents.h"
#include "userland/netd/migration/check/requirements.h"
#include "userland/lib/appfiles/made_files.h"
#include "userland/lib/appfiles/made_journal.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"

json_t *move_temporary_files_name_staging(json_t *files)
{
	json_t *staging = nullptr, *root;
	const char *key;

	json_object_foreach(files, key, root)
	{
		if (*key != '$' || !field_true(root, "streamed"))
			continue;
		staging = staging ?: json_array();
		json_array_append_new(staging, json_sprintf("%s/" MADE_STAGING "%08x%08x", key + 1,
							    arc4random(), arc4random()));
	}
	return staging;
}

void move_temporary_files_refuse_links(json_t *notes, json_t *files)
{
	const char *key;
	json_t *root;

	json_object_foreach(files, key, root)
	{
		if (*key == '$' && field_true(root, "linked"))
			move_check_add(
				notes, KIND_TEMPORARY_FILES, key + 1, "upgrade the target node",
				"the target node's release would separate the hard links in this directory");
	}
}

/* Returns true if the restore can use what this node has at the path; see ckpt/files/runfiles_restore.c. */
static bool is_usable(const char *path, json_t *file, const struct stat *st)
{
	const mode_t type = (mode_t)field_int(file, "type") ?: S_IFREG;
	const uid_t uid = (uid_t)field_int(file, "uid");
	char link[PATH_MAX] = "";

	if (type == S_IFDIR && S_ISLNK(st->st_mode))
		return !st->st_uid;
	if (type == S_IFLNK && streams_is_made_socket(st->st_mode))
		return true;
	if ((st->st_mode & S_IFMT) != type)
		return false;
	if (type == S_IFDIR)
		return !uid || st->st_uid == uid || (!st->st_uid && (st->st_mode & ALLPERMS) == STREAMS_MADE);
	if (type == S_IFLNK)
		return readlink(path, link, sizeof(link) - 1) > 0 && !strcmp(link, field_text(file, "link"));
	return type != S_IFREG || (st->st_size == field_int(file, "size") &&
				   (!st->st_size || (json_object_get(file, "digest") &&
						     !move_contents_file_differs(path, file, st))));
}

void move_temporary_files_check_name(json_t *refusals, json_t *notes, const char *app, const char *path,
				     json_t *file)
{
	_close_ int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	const bool is_directory = field_int(file, "type") == S_IFDIR; /* its files would have no place */
	struct stat st;

	if (fstat(fd, &st) == 0 && !made_is_leftover(fd, app, field_true(file, "of_unit")) &&
	    !is_usable(path, file, &st))
		move_check_add(is_directory ? refusals : notes,
			       is_directory ? KIND_TARGET_FILE : KIND_TEMPORARY_FILES, path,
			       "remove the file on the target node if it is not needed",
			       "another program's file has this name on the target node");
}

/* The restore creates missing directories. */
static bool stat_nearest(const char *root, struct statfs *fs, struct stat *st)
{
	_free_ char *path = must(strdup(root));
	char *slash;

	while (stat(path, st) < 0 && (slash = strrchr(path, '/')))
		*slash = '\0';
	return statfs(path, fs) == 0;
}

uint64_t move_temporary_files_check_space(json_t *refusals, json_t *files)
{
	json_auto_t *used = json_object(); /* by file system, because roots can share one */
	char device[32], reason[160];
	uint64_t in_memory = 0;
	struct statfs fs;
	const char *key;
	struct stat st;
	json_t *root;

	json_object_foreach(files, key, root)
	{
		uint64_t bytes = (uint64_t)field_int(root, "bytes"), available;

		if (*key != '$' || !stat_nearest(key + 1, &fs, &st))
			continue;
		in_memory += fs.f_type == TMPFS_MAGIC ? bytes : 0;
		snprintf(device, sizeof(device), "%ju", (uintmax_t)st.st_dev);
		bytes += (uint64_t)field_int(used, device);
		json_object_set_new(used, device, json_integer((json_int_t)bytes));
		available = fs.f_bavail * (uint64_t)fs.f_frsize;
		if (fs.f_blocks && bytes > available)
			snprintf(reason, sizeof(reason),
				 "the temporary files need %ju kB, but the target node has only %ju kB free",
				 (uintmax_t)(bytes >> 10), (uintmax_t)(available >> 10));
		else if (fs.f_files && (uint64_t)field_int(root, "inodes") > fs.f_ffree)
			snprintf(reason, sizeof(reason),
				 "the target node has too few inodes for the temporary files");
		else
			continue;
		move_check_add(refusals, KIND_NO_SPACE, key + 1, "free some space there on the target node",
			       reason);
	}
	return in_memory;
}
