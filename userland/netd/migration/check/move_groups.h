/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Multicast memberships of a migrating application. The restoring supervisor rejoins the groups, unless it
 * is from an older release.
 */
#ifndef SSI_MOVE_GROUPS_H
#define SSI_MOVE_GROUPS_H

#include <jansson.h>

/*
 * On the target: returns why groups cannot be joined on the interface `on` (an entry of ckpt_list_target_requirements()), or
 * NULL if they can.
 */
const char *move_multicast_iface_refusal_reason(json_t *on);
/*
 * On the source: returns a new refusal if the application has multicast memberships and the target did not
 * confirm that it rejoins them, otherwise NULL.
 */
json_t *move_multicast_refuse_unless_target_rejoins(json_t *files, bool rejoins);

#endif
