/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Compares the content of the read-only files that are not transferred, such as the libraries of a Python
 * virtual environment in /srv. The source adds "digest", "changed" and "elf" to their entries in the
 * ckpt_list_target_requirements() list. Both nodes cache the digests, so each reads a file only once.
 */
#ifndef SSI_MIGRATION_FILE_CONTENTS_H
#define SSI_MIGRATION_FILE_CONTENTS_H

#include <jansson.h>
#include <sys/stat.h>

#include "userland/netd/system/store/program_files.h"

/* Returns a copy of the entries of read-only files, which a worker thread may use. */
json_t *move_contents_select_readonly_files(json_t *files);
/* Adds the digests in a worker thread. Removes the entries of `program`, and of the files that have been replaced. */
void move_contents_add_digests(json_t *selected, const struct program_files *program);
/* Returns the number of bytes that the target may have to read. */
uint64_t move_contents_bytes_to_read(json_t *selected);
/* On the target, returns true if the entry has a digest and the file `st` at `path` is not known to match it. */
bool move_contents_file_differs(const char *path, json_t *file, const struct stat *st);

#endif
