/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Registry of the data directories (ssi-run --data) in use on this node. If two applications used the same
 * or nested directories, migrating either one would lose writes. To detect this, each supervisor lists its
 * directories in its lock file, SUPERVISOR_LOCKS/NAME.
 */
#ifndef SSI_DATA_DIRS_H
#define SSI_DATA_DIRS_H

#include <limits.h>
#include <stddef.h>

/* Returns true if the paths are equal or one contains the other. */
bool data_dirs_overlap(const char *a, const char *b);
/* Returns true if `dir` is a system directory or overlaps one of netssi's own directories. */
bool data_dirs_shared(const char *dir);
/* Returns true unless --data would refuse `path` as a file or as a shared directory. It does not wait for a file server. */
bool data_dirs_can_adopt(const char *path);
#define DATA_DIRS_PREPARATION "give the program a directory of its own, and name that with --data"
/* Writes the NULL-terminated list `dirs` to the lock file. Returns 0 or -errno. */
int data_dirs_note(int lock, char *const *dirs);
/*
 * Returns true if an application other than `app` has a local data directory that overlaps `dir`, and
 * stores its name in `name`.
 */
bool data_dirs_taken(const char *dir, const char *app, char name[NAME_MAX + 1]);
/* Returns true if `path` overlaps a local data directory. It does not ask whether the supervisor is alive, which could block. */
bool data_dirs_are_here(const char *path);

/*
 * A migrated directory leaves a symlink to "NODE:DIR" behind, or a placeholder: a directory with that text in the xattr
 * DATA_PLACEHOLDER. Returns false if `dir` is neither.
 */
#define DATA_PLACEHOLDER "trusted.netssi.migrated"
#define DATA_UNPACKAGED \
	"trusted.netssi.unpackaged" /* a further xattr of a placeholder that no package needs */
#define DATA_LINK_MAX 64
bool data_dirs_link(const char *dir, char node[DATA_LINK_MAX]);

/* Returns the length of a supervisor's entry in "written" without its final slash; see run/app/written/written.h. */
size_t written_directory_length(const char *entry);

#endif
