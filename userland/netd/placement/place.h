/* SPDX-License-Identifier: GPL-2.0 */
/* Chooses a node for one application. Commands: place and load. */
#ifndef SSI_PLACE_H
#define SSI_PLACE_H

#include "userland/netd/placement/planner/plan.h"

struct netd;

#define PLACE_START_AGE_MS 1000 /* a suitable `age_ms` for starts, which come in bursts */

struct placement_query {
	const char *app;
	const struct app_rules *rules; /* RULES_START only; otherwise the application's record has them */
	enum rules_occasion occasion;
	unsigned int age_ms; /* samples of this age may be reused */
	/* Optional: may close nodes or add reservations that the tables do not show yet. */
	void (*adjust)(void *arg, struct placement_snapshot *p);
	/* `node` is 0 unless the outcome is PLAN_FOUND. `reason` explains the outcome and is borrowed. */
	void (*done)(void *arg, uint32_t node, enum plan_outcome outcome, const char *reason);
	void *arg;
	uint32_t preferred; /* Optional: is chosen whatever its load, if it can take the application. */
};

/*
 * Asks the operator's policy, or else the planner. The query is copied. `done` is called exactly once,
 * possibly before this returns, and with PLAN_FULL if netd is shutting down.
 */
void placement_choose_node_by_policy_or_planner(struct netd *n, const struct placement_query *query);
/* An `adjust` function for a query that must not choose a node. The policy is then not asked. */
void placement_adjust_to_choose_no_node(void *arg, struct placement_snapshot *p);

/* Starts the whole subsystem. */
int placement_subsystem_init(struct netd *n);

#endif
