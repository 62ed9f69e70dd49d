/* SPDX-License-Identifier: GPL-2.0 */
/* Imports container images into this node's store (lib/image/store.h) with skopeo, umoci and mkfs.erofs. */
#ifndef SSI_RUN_IMAGE_IMPORT_H
#define SSI_RUN_IMAGE_IMPORT_H

#include <jansson.h>

#include "userland/run/image/options.h"

/*
 * Returns a new reference to the store's description of the image, which is imported first if necessary.
 * `reference` must be complete. Returns NULL after printing an error.
 */
json_t *image_import(const char *reference, enum image_pull pull);

#endif
