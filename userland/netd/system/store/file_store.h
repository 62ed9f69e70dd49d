/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The file store holds executables and libraries that applications use but that this node does not have, or
 * no longer has.
 *
 * A file is stored as DIR/DIGEST/PATH, where PATH is its original location
 * (DIR/5ac1.../usr/lib/x86_64-linux-gnu/libc.so.6). The copies belong to root and have no setuid or setgid
 * bits or capabilities. Directories are searchable but not listable, so only a user who knows a file's
 * digest can reach it. A file that was not accessible to all users is restricted to root, which is enough
 * for a process that has it mapped.
 *
 * Call functions that do file I/O from a worker thread. Safe for any number of threads in one process.
 */
#ifndef SSI_FILE_STORE_H
#define SSI_FILE_STORE_H

#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

#include "digest.h"

#define FILE_STORE_ERROR 256

/*
 * Builds a file's path in the store. Returns 0, -ENAMETOOLONG, or -EINVAL if `path` is not absolute or
 * contains "..", "." or "//".
 */
int file_store_path(const char *dir, const char *digest, const char *path, char out[PATH_MAX]);
/*
 * Splits a store path into the digest and the original path, which points into `stored`. Returns false for
 * a path outside the store.
 */
bool file_store_origin(const char *dir, const char *stored, char digest[DIGEST_SIZE], const char **path);

/* Returns true if the file is present and intact, and updates its last-use time; see file_store_sweep(). */
bool file_store_has(const char *dir, const char *digest, const char *path);

/*
 * Checks that `bytes` can be stored and executed. Returns 0, or -errno with a reason and a remedy: -EACCES
 * (mounted noexec), -EROFS, -EPERM (writable by non-root users), or -ENOSPC (the larger of 64 MiB and 5
 * percent must stay free; not checked for 0 bytes).
 */
int file_store_refuse(const char *dir, uint64_t bytes, char why[FILE_STORE_ERROR],
		      char remedy[FILE_STORE_ERROR]);

/*
 * Returns the mode for a stored file: the original one without group and other write access, or root-only
 * if access was restricted.
 */
mode_t file_store_mode(mode_t had, bool closed);

struct file_store_new {
	const char *digest, *path;
	mode_t mode; /* original mode */
	uint64_t size;
	bool closed; /* the original was not accessible to all users */
};

/*
 * Reads f->size bytes from `from` (a stream or a file) into the store. The file appears atomically or not
 * at all. If it already exists, the input is discarded and the existing mode is kept.
 *
 * Returns 0, -EBADMSG if the data does not match the digest, -EPIPE if the input ended early, -EPERM if
 * non-root users can write to the store, or another -errno such as -ENOSPC, after which the position of
 * `from` is undefined.
 */
[[nodiscard]] int file_store_put(const char *dir, const struct file_store_new *f, int from);

/*
 * Removes files that no process has open or mapped and that were not requested or stored within `idle_s`.
 * Returns the number of remaining files. Nothing is removed if some process cannot be inspected. Incomplete
 * files need no cleanup because they have no name.
 */
unsigned int file_store_sweep(const char *dir, unsigned int idle_s);

#endif
