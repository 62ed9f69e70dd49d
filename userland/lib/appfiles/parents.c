// SPDX-License-Identifier: GPL-2.0
#include "userland/lib/appfiles/parents.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/posix_acl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "userland/lib/appfiles/acls.h"
#include "userland/lib/appfiles/made_journal.h"
#include "userland/lib/proto/relay/streams.h"
#include "userland/lib/util/cleanup.h"
#include "userland/lib/util/json/json_fields.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/lib/util/system/safe_path.h"
#include "userland/lib/util/text/quote.h"

/* ---- the kernel's permission check ---- */

/* Accounts can be added at any time, so the comparison tries each mentioned user with each pair of mentioned groups. */
struct user {
	json_int_t uid;
	json_int_t gids[2];
};

constexpr json_int_t OTHER_ID = -1;

static bool is_member(const struct user *u, json_int_t gid)
{
	return gid == u->gids[0] || gid == u->gids[1];
}

static json_t *acl_of(json_t *access)
{
	return json_object_get(json_object_get(access, "acls"), "access");
}

/* Returns the bits rwx. An owner can change the mode. With an ACL, the mode's group bits are the mask. */
static int permissions(json_t *access, const struct user *u)
{
	const int mode = (int)field_int(access, "mode"), mask = mode >> 3 & 7;
	json_t *acl = mask ? acl_of(access) : nullptr, *entry;
	int of_groups = 0, tag, granted;
	bool in_group = false;
	json_int_t id;
	size_t i;

	if (u->uid == field_int(access, "uid"))
		return 7;
	if (!acl)
		return is_member(u, field_int(access, "gid")) ? mask : mode & 7;
	json_array_foreach(acl, i, entry)
	{
		if (json_unpack(entry, "[iiI]", &tag, &granted, &id) < 0)
			continue;
		if (tag == ACL_USER && id == u->uid)
			return granted & mask;
		if ((tag == ACL_GROUP && is_member(u, id)) ||
		    (tag == ACL_GROUP_OBJ && is_member(u, field_int(access, "gid")))) {
			in_group = true;
			of_groups |= granted;
		}
	}
	return in_group ? of_groups & mask : mode & 7;
}

static json_t *first_barrier(json_t *directories, const struct user *u)
{
	json_t *access;
	size_t i;

	json_array_foreach(directories, i, access) if (!(permissions(access, u) & ACL_EXECUTE)) return access;
	return nullptr;
}

static bool can_use(json_t *file, const struct user *u)
{
	const mode_t mode = (mode_t)field_int(file, "mode");
	const int needed = S_ISSOCK(mode)  ? ACL_WRITE
			   : S_ISDIR(mode) ? ACL_READ | ACL_EXECUTE
					   : ACL_READ | ACL_WRITE;

	return !file || permissions(file, u) & needed;
}

/* ---- comparing two paths ---- */

static void add_id(json_t *ids, json_int_t id)
{
	for (size_t i = 0; i < json_array_size(ids); i++)
		if (json_integer_value(json_array_get(ids, i)) == id)
			return;
	json_array_append_new(ids, json_integer(id));
}

/* `key` is "uid" with ACL_USER, or "gid" with ACL_GROUP. */
static json_t *mentioned_ids(json_t *accesses, const char *key, int wanted)
{
	json_t *ids = json_pack("[I]", OTHER_ID), *access, *entry;
	int tag, granted;
	json_int_t id;
	size_t i, k;

	json_array_foreach(accesses, i, access)
	{
		add_id(ids, field_int(access, key));
		json_array_foreach(acl_of(access), k, entry)
		{
			if (json_unpack(entry, "[iiI]", &tag, &granted, &id) == 0 && tag == wanted)
				add_id(ids, id);
		}
	}
	return ids;
}

static json_t *last_of(json_t *array)
{
	return json_array_get(array, json_array_size(array) - 1);
}

static json_t *find_path(json_t *accesses, const char *path)
{
	json_t *access;
	size_t i;

	json_array_foreach(accesses, i, access) if (field_equals(access, "path", path)) return access;
	return nullptr;
}

/* Equal nodes need no search, which is slow with long ACLs. */
static json_t *differing_barriers(json_t *description, json_t *directories)
{
	json_t *differing = json_array(), *barrier;
	size_t i;

	json_array_foreach(json_object_get(description, "barriers"), i, barrier)
	{
		json_auto_t *access = json_copy(barrier);

		json_object_del(access, "group");
		if (!json_equal(access, find_path(directories, field_text(access, "path"))))
			json_array_append(differing, barrier);
	}
	return differing;
}

/* Returns a barrier of the description that stops a user who passes `directories`, or NULL. The data's owner does not count. */
static json_t *find_lost_barrier(json_t *description, json_t *directories)
{
	json_t *file = json_object_get(description, "file");
	json_auto_t *barriers = differing_barriers(description, directories);
	const json_int_t owner = field_int(file ?: last_of(json_object_get(description, "parents")), "uid");
	json_auto_t *all = json_pack("[O*]", file), *uids = nullptr, *gids = nullptr;
	json_t *lost = nullptr;
	size_t n;

	json_array_extend(all, barriers);
	json_array_extend(all, directories);
	uids = mentioned_ids(all, "uid", ACL_USER);
	gids = mentioned_ids(all, "gid", ACL_GROUP);
	n = json_array_size(barriers) ? json_array_size(gids) : 0;
	for (size_t i = 0; !lost && i < json_array_size(uids) * n * n; i++) {
		const struct user u = {json_integer_value(json_array_get(uids, i / n / n)),
				       {json_integer_value(json_array_get(gids, i / n % n)),
					json_integer_value(json_array_get(gids, i % n))}};

		if (u.uid && u.uid != owner && can_use(file, &u) && !first_barrier(directories, &u))
			lost = first_barrier(barriers, &u);
	}
	return lost;
}

json_t *parents_needed_barrier(json_t *description)
{
	return find_lost_barrier(description, nullptr);
}

/* ---- reading ---- */

static json_t *read_access(const char *path)
{
	struct stat st;

	if (stat(path, &st) < 0)
		return nullptr;
	return json_pack("{so si sI sI so*}", "path", jsonline_string(path, PATH_MAX), "mode",
			 (int)st.st_mode, "uid", (json_int_t)st.st_uid, "gid", (json_int_t)st.st_gid, "acls",
			 acls_read(path));
}

/* Returns the access of each directory that precedes a slash in `path`, except for the root. */
static json_t *read_directories(const char *path)
{
	json_t *directories = json_array();

	for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
		_free_ char *dir = must(strndup(path, (size_t)(slash - path)));

		json_array_append_new(directories, read_access(dir));
	}
	return directories;
}

/* Returns the directories in the resolved path of `dir`, including the last one. */
static json_t *read_resolved(const char *dir)
{
	char real[PATH_MAX + 1];

	return realpath(dir, real) && real[1] ? read_directories(strcat(real, "/")) : json_array();
}

static json_t *group_name(json_t *access)
{
	struct group group, *found = nullptr;
	char buffer[16384];

	getgrgid_r((gid_t)field_int(access, "gid"), &group, buffer, sizeof(buffer), &found);
	return found ? json_string(found->gr_name) : nullptr;
}

static json_t *select_barriers(json_t *directories)
{
	json_t *barriers = json_array(), *access;
	size_t i;

	json_array_foreach(directories, i, access)
	{
		if (!acl_of(access) && !(~field_int(access, "mode") & (S_IXGRP | S_IXOTH)))
			continue;
		json_object_set_new(access, "group", group_name(access));
		json_array_append(barriers, access);
	}
	return barriers;
}

json_t *parents_describe(const char *path)
{
	_free_ char *above = must(strndup(path, (size_t)(strrchr(path, '/') - path) + 1));
	json_auto_t *file = read_access(path), *resolved = file ? read_resolved(above) : nullptr;

	if (!file)
		return nullptr;
	return json_pack("{sO sO* so so}", "path", json_object_get(file, "path"), "file",
			 strcmp(above, path) ? file : nullptr, "parents", read_directories(path), "barriers",
			 select_barriers(resolved));
}

/* ---- where the file arrives ---- */

/* A directory that exists only as a mount point for another node's sockets counts as missing. */
static bool is_mount_point(int fd)
{
	struct stat st;

	return fstat(fd, &st) == 0 && !st.st_uid && st.st_mode == (S_IFDIR | STREAMS_MADE);
}

/* A restore also takes over the application's own directories. */
static bool is_replaced(const char *path, const char *app)
{
	_close_ int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC);

	return is_mount_point(fd) || (app && made_is_leftover(fd, app, false));
}

/* A package's group can have another GID on each node. */
static void adopt_gid_of_same_group(json_t *access, json_t *barrier)
{
	json_auto_t *name = barrier ? group_name(access) : nullptr;

	if (json_equal(name, json_object_get(barrier, "group")))
		json_object_set(access, "gid", json_object_get(barrier, "gid"));
}

/* Returns the directories that a user will have to search on this node. */
static json_t *expected_directories(json_t *description, const char *app)
{
	json_t *parents = json_object_get(description, "parents"), *directories, *access;
	size_t existing = json_array_size(parents), i;
	struct stat st;

	while (existing && lstat(field_text(json_array_get(parents, existing - 1), "path"), &st) < 0)
		existing--;
	directories =
		read_resolved(existing ? field_text(json_array_get(parents, existing - 1), "path") : "/");
	json_array_foreach(directories, i, access)
	{
		const char *path = field_text(access, "path");

		if (find_path(parents, path) && is_replaced(path, app))
			json_array_set(directories, i, find_path(parents, path));
		else
			adopt_gid_of_same_group(access,
						find_path(json_object_get(description, "barriers"), path));
	}
	for (i = existing; i < json_array_size(parents); i++)
		json_array_append(directories, json_array_get(parents, i));
	return directories;
}

bool parents_admit_more(json_t *description, const char *app, char reason[PARENTS_TEXT_MAX],
			char remedy[PARENTS_TEXT_MAX])
{
	json_auto_t *directories = expected_directories(description, app);
	json_t *lost = find_lost_barrier(description, directories);
	const char *path = field_text(lost, "path");
	json_t *here = find_path(directories, path);
	_free_ char *word = words_quote(here ? path : field_text(description, "path"));

	if (!lost)
		return false;
	snprintf(reason, PARENTS_TEXT_MAX,
		 "more users would have access, because %.4000s is less private on the target node", path);
	if (!here)
		snprintf(remedy, PARENTS_TEXT_MAX,
			 "use the same symbolic links on both nodes, or run `chmod go= %.4000s` on the "
			 "source node",
			 word);
	else if (acl_of(lost) || acl_of(here))
		snprintf(remedy, PARENTS_TEXT_MAX,
			 "give it the owner, group and ACL that `getfacl %.4000s` shows on the source node",
			 word);
	else
		snprintf(remedy, PARENTS_TEXT_MAX,
			 "run `chown %lld:%lld %.4000s; chmod %llo %.4000s` on the target node",
			 field_int(lost, "uid"), field_int(lost, "gid"), word,
			 (unsigned long long)field_int(lost, "mode") & ALLPERMS, word);
	return true;
}

static int create_directory(json_t *access)
{
	const char *name;
	_close_ int above = safe_path_above(field_text(access, "path"), &name, true), dir = -1;
	bool is_new;
	int err;

	if (above < 0)
		return above;
	is_new = mkdirat(above, name, 0700) == 0;
	if (!is_new && errno != EEXIST)
		return -errno;
	dir = openat(above, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (!is_new && !is_mount_point(dir))
		return 0;
	err = dir < 0 || fchown(dir, (uid_t)field_int(access, "uid"), (gid_t)field_int(access, "gid")) < 0
		      ? -errno
		      : acls_apply(dir, json_object_get(access, "acls"));
	if (!err && fchmod(dir, (mode_t)field_int(access, "mode") & ALLPERMS) < 0)
		err = -errno;
	if (err && is_new)
		unlinkat(above, name, AT_REMOVEDIR);
	return err;
}

int parents_create(json_t *description)
{
	json_t *access;
	int err = 0;
	size_t i;

	json_array_foreach(json_object_get(description, "parents"), i, access)
	{
		const char *path = field_text(access, "path");

		if (!err && (faccessat(AT_FDCWD, path, F_OK, 0) < 0 || is_replaced(path, nullptr)))
			err = create_directory(access);
	}
	return err;
}
