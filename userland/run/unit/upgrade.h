/* SPDX-License-Identifier: GPL-2.0 */
/* Distinguishes the systemctl commands of package scripts from all others. */
#ifndef SSI_RUN_UNIT_UPGRADE_H
#define SSI_RUN_UNIT_UPGRADE_H

#include <stdbool.h>

/* Returns true while dpkg or rpm holds its lock, unless a systemctl that it has not started is changing the unit. */
bool unit_is_upgrading(const char *unit);

#endif
