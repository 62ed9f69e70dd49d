/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds an application's program files, such as its executables and libraries.
 *
 * A program file is a file that a process has mapped or open read-only, and that is either in the file
 * store (file_store.h) or below /usr, /lib or /opt with only root able to modify it and its path. Package
 * upgrades replace such files while processes keep using the old ones. Files that any of the processes can
 * write to are excluded. is_packaged() has the directory list, which docs/reference/migration-limits.md and
 * netctl(8) repeat.
 *
 * Reads /proc, at a few microseconds per mapping. Call from worker threads.
 */
#ifndef SSI_PROGRAM_FILES_H
#define SSI_PROGRAM_FILES_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "digest.h"

#define PROGRAM_LOADER_CACHE "/etc/ld.so.cache"

struct program_file {
	char *path;    /* path where the package installed it */
	char *image;   /* name in CRIU's images: the path, or file[MNT:INODE] if unlinked */
	char link[64]; /* /proc link that opens this very file; "" if its process has exited */
	int held;      /* fd that keeps an unlinked file alive, or -1 */
	dev_t dev;
	ino_t ino;
	uint64_t size;
	mode_t mode;
	bool unlinked; /* removed or replaced by an upgrade */
	bool closed;   /* not readable by all users at its location */
	char digest[DIGEST_SIZE];
};

struct program_files {
	struct program_file *list;
	size_t n, room;	    /* `room` is in bytes */
	const int *skipped; /* ascending PIDs that program_files_rescan() need not read; borrowed */
	size_t n_skipped;
};

/*
 * Lists the program files of all processes in the cgroup and its descendants, each once and without
 * digests. `store` is the file store's directory.
 */
void program_files_read(const char *cgroup, const char *store, struct program_files *out);
/* Scans again and adds new files. Returns true if the application has started processes recently. */
bool program_files_rescan(const char *cgroup, const char *store, struct program_files *out);
/*
 * Adds a file used by a process that may have exited, provided that `name` still has inode `ino` and is a
 * program file.
 */
void program_files_add(struct program_files *out, const char *store, const char *name, ino_t ino);
/*
 * Adds the dynamic loader's cache. Every exec and dlopen() maps it for a moment, so a process may have it at
 * the freeze although no scan has seen it.
 */
void program_files_add_loader_cache(struct program_files *out, const char *store);
/* Removes the files in this directory, which is migrated separately (ssi-run --data). */
void program_files_exclude(struct program_files *files, const char *dir);
/*
 * Computes the digests. Returns 0, or -errno for the first file that cannot be read because it was replaced
 * meanwhile.
 */
int program_files_digest(struct program_files *files);
void program_files_free(struct program_files *files);

/*
 * Opens the file for reading, even if its process has exited. Returns the fd or -errno; -ESTALE means that
 * it was replaced.
 */
int program_file_open(const struct program_file *f);

#endif
