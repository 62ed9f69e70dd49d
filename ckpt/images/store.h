/* SPDX-License-Identifier: GPL-2.0 */
/* Internal interface between store.c and store_incremental.c. */
#ifndef SSI_CKPT_KEPT_H
#define SSI_CKPT_KEPT_H

#include <jansson.h>
#include <stdint.h>

#define KEPT_PATH   4096
#define KEPT_SHARED ".shared" /* temporary file with the {"rounds","since"} part of the future manifest */

/* Returns the manifest of a version if its checksum is `crc`, and NULL otherwise. */
json_t *kept_manifest(const char *version, uint32_t crc);

#endif
