/* SPDX-License-Identifier: GPL-2.0 */
/* Multicast memberships of a migrating application. The restoring supervisor rejoins the groups. */
#ifndef SSI_MIGRATION_MULTICAST_GROUPS_H
#define SSI_MIGRATION_MULTICAST_GROUPS_H

#include <jansson.h>

/*
 * On the target: returns why groups cannot be joined on the interface `on` (an entry of ckpt_list_target_requirements()), or
 * NULL if they can.
 */
const char *move_multicast_iface_refusal_reason(json_t *on);

#endif
