/* SPDX-License-Identifier: GPL-2.0 */
/* The owners of the processes' open files, as saved by ckpt_save_file_owners_and_runtime_files(). See owners.c. */
#ifndef SSI_CKPT_OWNERS_H
#define SSI_CKPT_OWNERS_H

#include <stddef.h>
#include <stdio.h>
#include <sys/stat.h>

#include "ckpt/proc/files.h"

#define OWNERS_FILE "owners" /* in the image directory */

struct owner;
struct saved_file_owners {
	struct owner *list; /* sorted by name */
	size_t n, size;	    /* elements used, bytes allocated */
};

void file_owners_write_record(FILE *f, const struct ckpt_used_file *file);
/* Returns 0, -ENOENT if the images come from a version that does not write this file, or another -errno. */
int file_owners_load_from_images(struct saved_file_owners *o, int images);
void file_owners_free(struct saved_file_owners *o);
/*
 * Returns 1 if the owner in `st` is acceptable for the file saved under `name`, 0 if it is not, or -ENOENT
 * if no such file was saved.
 */
int file_owners_check_against_saved_owner(const struct saved_file_owners *o, const char *name,
					  const struct stat *st, bool writes);

#endif
