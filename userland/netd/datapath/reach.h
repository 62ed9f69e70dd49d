/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests that clients reach the VIPs. Every few seconds each node asks another one
 * to act as a client: to resolve the VIP, and to send a packet that this node's data path must count. A
 * node that fails several tests in a row publishes the likely cause in the table `conf`.
 *
 *   reach.c         asks for the tests and evaluates them
 *   reach_client.c  acts as the client for other nodes
 *   reach_report.c  the causes, in `status` and the metrics
 *
 * Event loop thread only.
 */
#ifndef SSI_REACH_H
#define SSI_REACH_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

struct datapath;
struct vip;

#define REACH_REQUEST "vip-reach"

enum reach_cause {
	REACH_FINE,
	REACH_TC_ORDER,
	REACH_NOT_STEERED,
	REACH_SWITCH,
	REACH_SEGMENT,
	REACH_TUNNEL,
	REACH_ROUTING,
	REACH_RESOLUTION,
	REACH_CONFLICT,
	REACH_LINK, /* known without a test */
	REACH_CAUSES,
};

struct vip_reachability_fault {
	enum reach_cause cause;
	char text[200];
};

/* Return 0 or -errno. */
int reachability_tests_start(struct datapath *dp);
int reachability_peer_test_handler_start(struct datapath *dp);
void reachability_tests_stop(struct datapath *dp);
void reachability_peer_test_handler_stop(struct datapath *dp);

/* Returns this node's current result. director_schedule_selection() is called when it changes. */
struct vip_reachability_fault reachability_get_local_vip_fault(const struct datapath *dp,
							       const struct vip *v);
/* Returns the cause's name, which is part of the replicated entry and of the metrics. */
const char *reachability_fault_cause_name(enum reach_cause cause);
/* Returns true if any node has published a fault of the VIP. */
bool reachability_vip_has_fault(const struct datapath *dp, const struct vip *v);
/* Adds the published faults of all nodes to the problem list of `status`. */
void reachability_append_status_problems(const struct datapath *dp, json_t *list);

#endif
