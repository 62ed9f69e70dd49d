// SPDX-License-Identifier: GPL-2.0
/* Detects file locks that would block a restore on this node. */
#include "file_locks.h"

#include <stdio.h>
#include <sys/stat.h>

#include "userland/netd/migration/check/requirements.h"
#include "userland/lib/appfiles/file_lock.h"
#include "userland/lib/util/json/json_fields.h"

/* True if one of the locks conflicts with an existing lock. */
static bool lock_conflicts(const char *path, json_t *locks)
{
	struct file_lock l;
	json_t *o;
	size_t i;

	json_array_foreach(locks, i, o) if (file_lock_load(o, &l) && file_lock_taken(path, &l)) return true;
	return false;
}

void move_locks_mark_holder_exited(json_t *files)
{
	const char *path;
	json_t *file;

	json_object_foreach(files, path,
			    file) if (json_object_get(file, "locks") || json_object_get(file, "made"))
		json_object_set_new(file, "ended", json_true());
}

const char *move_locks_refusal_reason(const char *path, json_t *file, const char **remedy)
{
	struct stat st;
	bool same;

	if (!lock_conflicts(path, json_object_get(file, "locks")))
		return nullptr;
	same = !json_object_get(file, "ended") && stat(path, &st) == 0 &&
	       field_int(file, "inode") == (json_int_t)st.st_ino;
	*remedy =
		same ? "if no other program uses the directory, start the application with --exclusive DIR; "
		       "or keep the file in /run, /tmp or a --data directory"
		     : "stop the program that holds the lock on the target node";
	return same ? "the application has locked this file on shared storage, so the restored process "
		      "could not acquire the lock"
		    : "the application has locked this file, and another program holds a lock on it on the "
		      "target node";
}

/* ---- leases ---- */

/* Returns the leased files as a set of inode numbers. The device in /proc/locks may differ from st_dev. */
static json_t *leased_inodes(void)
{
	FILE *f = fopen("/proc/locks", "re");
	json_t *inodes = json_object();
	char line[256], inode[24];

	while (f && fgets(line, sizeof(line), f))
		if (sscanf(line, "%*d: LEASE %*s %*s %*d %*x:%*x:%23[0-9]", inode) == 1)
			json_object_set_new(inodes, inode, json_true());
	if (f)
		fclose(f);
	return inodes;
}

/* True if the file must be opened to test its locks, its digest or the PID that it contains. */
static bool check_opens(json_t *file)
{
	return json_object_get(file, "locks") || json_object_get(file, "digest") ||
	       json_array_get(json_object_get(file, "log"), 3);
}

void move_locks_omit_leased_from_requirements(json_t *files, json_t *notes)
{
	json_t *leased = nullptr, *file;
	const char *path;
	char inode[24];
	struct stat st;
	void *next;

	json_object_foreach_safe(files, next, path, file)
	{
		if (*path != '/' || !check_opens(file) || stat(path, &st) < 0 || !S_ISREG(st.st_mode))
			continue;
		leased = leased ?: leased_inodes();
		snprintf(inode, sizeof(inode), "%llu", (unsigned long long)st.st_ino);
		if (!json_object_get(leased, inode))
			continue;
		move_check_add(
			notes, KIND_FILE_DIFFERS, path,
			"make that program close the file if the migration fails",
			"this file was not checked, because a program on the target node holds a lease "
			"on it");
		json_object_del(files, path);
	}
	json_decref(leased);
}
