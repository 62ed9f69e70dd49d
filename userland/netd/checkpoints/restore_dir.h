/* SPDX-License-Identifier: GPL-2.0 */
/* Validation of a checkpoint directory before anything is restored from it. */
#ifndef SSI_RESTORE_DIR_H
#define SSI_RESTORE_DIR_H

#include <jansson.h>

#define RESTORE_DIR_MAX 3900

struct restore_dir {
	char path[RESTORE_DIR_MAX];	 /* as given by the user: one version, or a directory of versions */
	char from[RESTORE_DIR_MAX + 16]; /* version to restore: `path` or its latest version */
	unsigned int version;
	json_t *manifest;	      /* see lib/proto/formats/manifest.h; owned by the caller */
	json_int_t bytes;	      /* total size of the images */
	json_int_t largest_pages;     /* size of the largest image of memory pages */
	char error[512], remedy[160]; /* "" on success */
};

/* Does blocking disk I/O, so it must not run on the event loop thread. */
void restore_dir_read(struct restore_dir *d);

#endif
