/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Whether a node can serve a VIP, and why not. Each node derives its own state from its link, its takeover
 * hooks and all nodes' reachability tests (reach.h), and publishes it. The directors, the backends'
 * weights, placement, evacuation and the reports read only the published state, so all nodes agree.
 *
 *   serve_rules.h   the decision
 *   serve.c         this node's state, and the queries
 *   serve_text.h    the text forms of the causes and of the replicated entry
 *   serve_report.c  the causes in `status` and `vips`
 *
 * A set of VIPs is a bit mask of their indexes. `dp` is NULL during shutdown, and all sets are then empty.
 * Event loop thread only.
 */
#ifndef SSI_SERVE_H
#define SSI_SERVE_H

#include <jansson.h>

#include "serve_text.h"

struct datapath;
struct kddm_batch;
struct serve;
struct vip;

/* A node that does not expose the VIP has SERVE_NOTHING, possibly without a fault. */
struct serve_state serve_state_of(const struct datapath *dp, const struct vip *v, uint32_t node);
uint32_t vip_mask_served_by_node(const struct datapath *dp, uint32_t node);
/* Returns the VIPs that the node cannot serve because of a fault, while another node can. */
uint32_t vip_mask_given_up_by_node(const struct datapath *dp, uint32_t node);
/* Returns the reason why the node has given up one of these VIPs, or FAULT_NONE. A recovery comes last. */
enum serve_fault serve_reason_for_giving_up(const struct datapath *dp, uint32_t node, uint32_t vips);
/* Returns the VIPs on which the application has ports. */
uint32_t vip_mask_used_by_app(const struct datapath *dp, const char *app);

/* Returns the fault that keeps clients from reaching the VIP on the node, if there is one. */
enum serve_fault serve_fault_for_clients(const struct datapath *dp, const struct vip *v, uint32_t node);
bool serve_vip_has_problem(const struct datapath *dp, const struct vip *v);
/* Adds the problems of all nodes and VIPs to the list of `status`. */
void serve_append_status_problems(const struct datapath *dp, json_t *list);
/* Adds "can_serve", "can_direct" and "cause" to a node's entry in the output of `vips`. */
void serve_add_fields_to_node_json(const struct datapath *dp, const struct vip *v, uint32_t node, json_t *o);

/* ---- private to the data path ---- */

struct serve *serve_new(struct datapath *dp);
void serve_free(struct serve *s);
/* Updates this node's state. director_schedule_selection() is called whenever that is due. */
void serve_update(struct serve *s, const struct vip *v, enum serve_hooks hooks);
/* Adds this node's state and test results to a batch. Returns true if they differ from the published ones. */
bool serve_publish(const struct serve *s, struct kddm_batch *b, const struct vip *v);

#endif
