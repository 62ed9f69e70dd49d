/* SPDX-License-Identifier: GPL-2.0 */
/* Internals of the file store. A `name` is a path relative to the store directory: DIGEST/usr/lib/... */
#ifndef SSI_FILE_STORE_INT_H
#define SSI_FILE_STORE_INT_H

#include <sys/stat.h>

/* This lock protects creating and removing names, and updating last-use times. */
void file_store_lock(void);
void file_store_unlock(void);

/* Opens the store directory. Returns the fd, -EPERM if non-root users can write to it, or another -errno. */
int file_store_open(const char *dir);
/* Opens `name` without following symlinks or crossing mounts. Returns the fd or -errno. */
int file_store_open_in(int store, const char *name, int flags);
/* Unlinks `name` with the given unlinkat() flags. Returns 0 or -errno. The caller holds the lock. */
int file_store_remove(int store, const char *name, int flags);
/* Removes the empty parent directories of `name`. The caller holds the lock. */
void file_store_prune(int store, const char *name);

#endif
