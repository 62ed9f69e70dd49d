/* SPDX-License-Identifier: GPL-2.0 */
/* Resolves a path in an image's read-only files, where the path need not exist yet. */
#ifndef SSI_RUN_IMAGE_PLACE_H
#define SSI_RUN_IMAGE_PLACE_H

#include <limits.h>

/*
 * Stores the absolute path without symlinks, "." and ".." in `out`; the root itself becomes "". A relative
 * path starts at the root. A symlink in the last component is followed only with `follow_last`. Returns false
 * if the path is too long or has a loop.
 */
bool image_place_resolve(int root, const char *path, bool follow_last, char out[PATH_MAX]);

#endif
