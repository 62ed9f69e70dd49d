/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tests that clients reach the VIPs. Every few seconds each node asks others to act as a client: to resolve
 * the VIP, and to send a packet that this node's data path must count. serve.h publishes the results and
 * draws the conclusions.
 *
 *   reach.c          chooses the testers and accumulates the results
 *   reach_test.h     runs one test and finds the cause of a failure
 *   reach_client.c   acts as the client for other nodes
 *   reach_outside.h  asks hosts outside the cluster while tests fail
 *
 * Event loop thread only.
 */
#ifndef SSI_REACH_H
#define SSI_REACH_H

#include "userland/netd/datapath/director/director_entries.h"

#define REACH_REQUEST "vip-reach"

struct reach_results {
	struct serve_evidence tests;
	struct fault_entry fault; /* describes tests.fault */
	unsigned int passes;	  /* counts the completed passes */
	bool has_doubt;		  /* tests keep failing, though perhaps not yet often enough for a fault */
};

/* Return 0 or -errno. */
int reachability_tests_start(struct datapath *dp);
int reachability_peer_test_handler_start(struct datapath *dp);
void reachability_tests_stop(struct datapath *dp);
void reachability_peer_test_handler_stop(struct datapath *dp);

/* Returns this node's results. director_schedule_selection() is called when they change. */
struct reach_results reach_results_of(const struct datapath *dp, const struct vip *v);
/* Call when another node's tests fail. This node then tests often too, in case the nodes share the fault. */
void reach_note_doubt(struct datapath *dp, const struct vip *v);

#endif
