/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds the node that owns all ports of a VIP. Clients should send to that node, which then forwards nothing.
 * Event loop thread only.
 */
#ifndef SSI_SOLE_OWNER_H
#define SSI_SOLE_OWNER_H

#include <stdint.h>

#include "userland/netd/datapath/vips/vips.h"

struct datapath;
struct kddm_object;

struct sole_owner {
	uint16_t node; /* 0 if the VIP has no ports, or has ports on several nodes */
	bool has_ports;
	bool is_moving; /* a port is queueing packets, or its application has yet to resume on this node */
};

/* Returns true if this object of the table `ports` counts as a port of its VIP. */
bool sole_owner_counts_port(const struct kddm_object *obj);
/* Fills in an element for each index of a VIP. */
void sole_owners_find(const struct datapath *dp, struct sole_owner owners[DATAPATH_VIPS]);

#endif
