/* SPDX-License-Identifier: GPL-2.0 */
/* Image references, as described in containers-transports(5), and the short names that people type. */
#ifndef SSI_IMAGE_REFERENCE_H
#define SSI_IMAGE_REFERENCE_H

#include <stddef.h>

#define IMAGE_REFERENCE_MAX 1024

/*
 * Completes a reference, so that "redis" becomes "docker://docker.io/library/redis:latest" and paths become
 * absolute. Returns false if `given` is not a reference.
 */
bool image_reference_complete(const char *given, char out[IMAGE_REFERENCE_MAX]);
/* The following functions take a complete reference. */
bool image_reference_is_registry(const char *reference);
bool image_reference_is_path(const char *reference);
/* Replaces the tag of a registry's image with `digest`. Other references are copied unchanged. */
void image_reference_pin(const char *reference, const char *digest, char out[IMAGE_REFERENCE_MAX]);
/* Gets the default name of the application, such as "redis". */
void image_reference_name(const char *reference, char *out, size_t size);

#endif
