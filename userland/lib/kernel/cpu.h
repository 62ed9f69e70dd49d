/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_LIB_CPU_H
#define SSI_LIB_CPU_H

#include <jansson.h>

/* The platform of a list of features that names none. */
#define CPU_PLATFORM_AMD64 "amd64 with 4 KiB pages"

/*
 * Returns a JSON string that describes this node's architecture, page size and, on arm64, the other properties that
 * must be equal on both nodes of a migration.
 */
json_t *cpu_platform(void);

/*
 * Returns the names of this node's CPU features that user space can use, as a JSON array. It also names the platform,
 * unless that is CPU_PLATFORM_AMD64.
 */
json_t *cpu_features(void);

/* Returns the platform of the node that such an array comes from. The string is borrowed. */
const char *cpu_platform_in(json_t *features);

#endif
