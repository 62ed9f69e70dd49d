/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Each round of a shadow carries the paths of its program files on the shadow's node, because a package update on either
 * node changes them between two rounds.
 */
#ifndef SSI_CKPT_ROUND_FILES_H
#define SSI_CKPT_ROUND_FILES_H

#include <jansson.h>

/*
 * `paths` is the `program` of struct ckpt_job. `spares` is {NAME: [PATH, COPY, inode, ctime in ns]} for the files that the
 * shadow's node has itself. A takeover opens PATH while that has the same inode and ctime, and otherwise COPY.
 * Returns 0 or -errno.
 */
int round_files_save(const char *images, json_t *paths, json_t *spares);
/* Returns the `program` for a restore at this moment, or NULL if the images are not those of such a round. */
json_t *round_files_load(const char *images);

#endif
