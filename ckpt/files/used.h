/* SPDX-License-Identifier: GPL-2.0 */
/* Writes the lists of used_files.h. */
#ifndef SSI_CKPT_USED_H
#define SSI_CKPT_USED_H

#include <stdio.h>
#include <sys/stat.h>

#include "userland/lib/proto/formats/used_files.h"

/* Skips a file that has no content or has lost this name, or whose place is not the target's to provide. */
void used_files_write_record(FILE *list, const char *path, const struct stat *st, char *const *data);

#endif
