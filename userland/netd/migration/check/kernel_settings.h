/* SPDX-License-Identifier: GPL-2.0 */
/* Checks of the entries "!SYSCTL" and "?PATH" of a ckpt_list_target_requirements() list. Both append to `refusals`. */
#ifndef SSI_MIGRATION_KERNEL_SETTINGS_H
#define SSI_MIGRATION_KERNEL_SETTINGS_H

#include <jansson.h>

void move_check_sysctl(json_t *refusals, const char *name, json_t *need);
void move_check_path_exists(json_t *refusals, const char *path, json_t *need);

#endif
