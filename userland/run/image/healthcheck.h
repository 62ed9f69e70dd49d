/* SPDX-License-Identifier: GPL-2.0 */
/* Converts an image's HEALTHCHECK into a health check of ssi-run. */
#ifndef SSI_RUN_IMAGE_HEALTHCHECK_H
#define SSI_RUN_IMAGE_HEALTHCHECK_H

#include <jansson.h>

/*
 * Takes "Healthcheck" and "Shell" from the image's configuration. Returns a new object in the format of
 * "health" in the hello, with the start period in "start_ms", or NULL if the image has no check.
 */
json_t *image_healthcheck(json_t *given, json_t *shell);

#endif
