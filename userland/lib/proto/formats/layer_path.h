/* SPDX-License-Identifier: GPL-2.0 */
/* The location of the writable layers of images (image/layers.h), which migrate like --data directories. */
#ifndef SSI_PROTO_LAYER_PATH_H
#define SSI_PROTO_LAYER_PATH_H

#include <string.h>

#define IMAGE_LAYERS "/var/lib/netssi/layers"

static inline bool image_is_layer(const char *dir)
{
	return strncmp(dir, IMAGE_LAYERS "/", sizeof(IMAGE_LAYERS)) == 0;
}

#endif
