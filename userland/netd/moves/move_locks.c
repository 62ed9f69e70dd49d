// SPDX-License-Identifier: GPL-2.0
/* Detects file locks that would block a restore on this node. */
#include "move_locks.h"

#include <sys/stat.h>

#include "userland/lib/appfiles/file_lock.h"

/* True if one of the locks conflicts with an existing lock. */
static bool lock_conflicts(const char *path, json_t *locks)
{
	struct file_lock l;
	json_t *o;
	size_t i;

	json_array_foreach(locks, i, o) if (file_lock_load(o, &l) && file_lock_taken(path, &l)) return true;
	return false;
}

void move_locks_ended(json_t *files)
{
	const char *path;
	json_t *file;

	json_object_foreach(files, path,
			    file) if (json_object_get(file, "locks") || json_object_get(file, "made"))
		json_object_set_new(file, "ended", json_true());
}

const char *move_locks_refuse(const char *path, json_t *file, const char **remedy)
{
	struct stat st;
	bool same;

	if (!lock_conflicts(path, json_object_get(file, "locks")))
		return NULL;
	same = !json_object_get(file, "ended") && stat(path, &st) == 0 &&
	       json_integer_value(json_object_get(file, "inode")) == (json_int_t)st.st_ino;
	*remedy = same ? "keep the file in a node-local place, such as /run, /tmp or an ssi-run --data "
			 "directory; or have the application release the lock, and try again"
		       : "stop the program that holds the lock on the target node";
	return same ? "the application has locked this file on shared storage, so the restored process "
		      "could not acquire the lock"
		    : "the application has locked this file, and another program holds a lock on it on the "
		      "target node";
}
