/* SPDX-License-Identifier: GPL-2.0 */
/* Describes the VIPs and their state on each node, for `netctl vips` and for the result of a change. */
#ifndef SSI_NETD_VIPS_LIST_H
#define SSI_NETD_VIPS_LIST_H

#include "userland/netd/datapath/datapath_int.h"

#define VIP_STATE_MS 5000	       /* limit for the peer request "vip-state" */
#define VIP_NOT_YET  "not exposed yet" /* state of a VIP that a node has not applied */

/* Returns an enum vip_mode, or -1. */
int vip_parse_mode(const char *name);
const char *vip_address_text(const struct vip_key *key);
/* `answers` has the nodes' answers to "vip-state". */
json_t *vip_to_json(struct datapath *dp, const struct vip_key *key, const struct vip_record *v,
		    json_t *answers);
void vips_register_list_command(struct datapath *dp);

#endif
