/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The volumes that an image declares. Without a mount, a volume is in the writable layer, which each restart erases. A new
 * service therefore gets a default data directory for it, and any other server is refused.
 */
#ifndef SSI_RUN_IMAGE_VOLUMES_H
#define SSI_RUN_IMAGE_VOLUMES_H

#include "userland/run/image/options.h"

/* Returns false after printing an error if the description has a volume without a mount. `service` may be NULL. */
bool image_volumes_are_kept(json_t *description, const char *service, bool may_have_data);
/*
 * Returns the values of the --data options that the service needs besides its own. `stored` is its present definition,
 * whose default directories stay. If that is NULL, the image is imported, and a failure is left to the start.
 */
json_t *image_volumes_default_data(const struct image_options *o, const char *service, json_t *stored);
bool image_volumes_is_default(const char *dir);
/* Creates `dir` if it is a missing default directory. */
void image_volumes_create_default(const char *dir);

#endif
