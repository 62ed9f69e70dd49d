/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The mode `routed`: every node forwards as a director does, and the routers choose among the nodes that announce
 * the VIP. netd only maintains the route that a routing daemon announces (lib/kernel/net/vip_routes.h).
 *
 *   routed.c         this node's routes
 *   routed_report.c  all nodes' routes and this node's counters, for the reports and the drain
 *   uplinks.h        the interfaces on which a routed VIP's packets arrive and leave
 *
 * Event loop thread only.
 */
#ifndef SSI_ROUTED_H
#define SSI_ROUTED_H

#include <jansson.h>

#include "userland/netd/datapath/director/director_entries.h"
#include "userland/netd/datapath/vips/vips.h"

static inline bool vip_is_routed(const struct vip *v)
{
	return v->used && v->value.mode == VIP_ROUTED;
}

/* Returns the state of this node's route, as last written to the kernel. */
enum route_state routed_own_state(const struct datapath *dp, const struct vip *v);

struct routed_counts {
	uint64_t received; /* includes the packets that other nodes have forwarded to this one */
	uint64_t forwarded; /* omits those that a backend passes to the next one, which need not come from a router */
};
struct routed_counts routed_read_counts(const struct datapath *dp, const struct vip *v);

/* Returns true for a routed VIP whose route no node has. */
bool routed_is_unannounced(const struct datapath *dp, const struct vip *v);
/* Writes the names of the nodes that have the route, such as "n1 (preferred), n2". */
void routed_name_announcers(const struct datapath *dp, const struct vip *v, char *text, size_t size);
/* Returns true, and sets *addr to a VIP, while the node has its route or still forwards its packets. */
bool routed_node_gets_packets(const struct datapath *dp, uint32_t node, struct ipaddr *addr);
bool routed_vip_exists(const struct datapath *dp);
/* Adds "announces", "preferred", "received" and "forwarded" to this node's entry in the output of `vips`. */
void routed_add_fields_to_node_json(const struct datapath *dp, const struct vip *v, json_t *o);
void routed_append_status_problems(const struct datapath *dp, json_t *list);

/* ---- private to the data path ---- */

void routed_start(struct datapath *dp);
/* The routes stay, so that a restart of netd changes nothing. */
void routed_stop(struct datapath *dp);
/* Brings the routes up to date. Call this after the forwarding tables, and when the lease ends. */
void routed_update(struct datapath *dp);
/* Adds the state of this node's route to a batch. Returns true if it differs from the published one. */
bool routed_publish(struct datapath *dp, struct kddm_batch *b, const struct vip *v);
/* Returns the -errno with which the routes could not be written, or 0. */
int routed_last_error(const struct datapath *dp);

#endif
