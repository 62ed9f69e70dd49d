/* SPDX-License-Identifier: GPL-2.0 */
/* Compares the configuration files that a service keeps reading: the entries "<PATH" of run/app/written/reread.h. */
#ifndef SSI_MIGRATION_CONFIGURATION_H
#define SSI_MIGRATION_CONFIGURATION_H

#include <jansson.h>

/* Both run in a worker thread. The first returns false if this node has no such regular file. */
bool move_configuration_describe(const char *path, json_t *file);
void move_configuration_check(json_t *notes, const char *path, json_t *file);

#endif
