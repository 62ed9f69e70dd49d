/* SPDX-License-Identifier: GPL-2.0 */
/* Initializes an empty --data directory from the image, as podman does with a new named volume. */
#ifndef SSI_CKPT_ROOT_VOLUME_H
#define SSI_CKPT_ROOT_VOLUME_H

#include "userland/lib/image/root.h"

/*
 * `root` is the overlay, before anything is mounted in it. Does nothing if the volume has any file, and leaves
 * it empty after a failure. Returns 0 or -errno.
 */
int rootfs_populate_empty_data_dir_from_image(int root, const struct image_mount *volume);
/* Returns true if `name` in the directory `at` is an empty directory. */
bool is_empty_directory_at(int at, const char *name);

#endif
