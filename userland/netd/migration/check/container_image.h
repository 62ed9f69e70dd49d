/* SPDX-License-Identifier: GPL-2.0 */
/* Checks for applications that run from a container image (userland/run/image/description.h). */
#ifndef SSI_MIGRATION_CONTAINER_IMAGE_H
#define SSI_MIGRATION_CONTAINER_IMAGE_H

#include <jansson.h>

/* On the target, in a worker thread: checks that the root can be mounted. `image` may be NULL. */
void move_check_container_image(json_t *refusals, json_t *image);

#endif
