/* SPDX-License-Identifier: GPL-2.0 */
/* Reads a unit from systemd. */
#ifndef SSI_RUN_UNIT_PROPERTIES_H
#define SSI_RUN_UNIT_PROPERTIES_H

#include <jansson.h>

/*
 * Returns the D-Bus properties of the unit (org.freedesktop.systemd1(5)), or NULL with errno. Structures become
 * arrays, and the largest unsigned number becomes -1. `systemctl show` would lose the quoting of commands.
 */
json_t *unit_properties(const char *unit);
/* Returns the paths of the unit's file and drop-ins, without the one that blocks it. */
json_t *unit_files(json_t *properties);
/* Returns {KEY: last value} for the settings in these files. The properties do not tell which were set. */
json_t *unit_keys(json_t *files);

#endif
