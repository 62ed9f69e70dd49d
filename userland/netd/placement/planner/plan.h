/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The planner: pure functions that choose nodes from a snapshot of the cluster. survey.h builds the
 * snapshot. CPU figures are in CPUs, and loads are percentages of a node's capacity.
 */
#ifndef SSI_PLAN_H
#define SSI_PLAN_H

#include <stddef.h>
#include <stdint.h>

#include "userland/lib/proto/options/app_rules.h"

#define PLAN_SUSTAINED 3  /* consecutive overloaded cycles after which the planner acts */
#define PLAN_MARGIN    10 /* percentage points by which a target must stay below the limits */

enum plan_sample {
	PLAN_SAMPLED,
	PLAN_SILENT, /* the node did not respond */
};

struct placement_node {
	char name[64];
	uint32_t number;
	enum plan_sample sample;
	const char *platform; /* see cpu_platform(); NULL if it is unknown */
	bool closed;	      /* accepts no applications */
	unsigned int cpus, apps, reserved_cpus;
	uint64_t memory_total, reserved_memory;
	double cpu, memory; /* demand, including that of the applications */
	unsigned int hot;   /* consecutive cycles above a limit */
	bool settled;	    /* placement_next_balancing_move() found no further migration that relieves it */
};

struct placement_app {
	char name[64];
	struct app_rules rules;
	struct placement_node *node; /* NULL if it has not started yet */
	double cpu, memory;
	const char *held; /* why the balancer must not migrate it now, or NULL */
	bool rests;	  /* `held` is set only because of balance_rest_ms */
	uint64_t refused; /* nodes excluded by placement_mark_move_target_refused() */
	bool shared;	  /* a backend of a load-balanced port */
	/* Its localhost connections to other nodes, and their other end if that is the same for all. */
	unsigned int split;
	struct placement_app *peer;
	struct placement_node *peer_node;
	struct placement_app
		*next_apart; /* circular list of the group; set by placement_sort_and_group_apps() */
	bool examined;	     /* placement_next_balancing_move() has checked its rules against its node */
};

struct placement_snapshot {
	struct placement_node *nodes; /* in the order of their numbers */
	struct placement_app *apps;
	size_t n_nodes, n_apps;
	unsigned int cpu_high, memory_high; /* limits */
	/* Returns true if the node already serves a port of the backend `app`. */
	bool (*serves)(void *arg, const struct placement_app *app, const struct placement_node *node);
	void *arg;
};

/* Sorts the applications by name and links the groups. Call it before anything else refers to them. */
void placement_sort_and_group_apps(struct placement_snapshot *p);
/* These return NULL if there is no such node or application. */
struct placement_node *placement_find_node_by_number(const struct placement_snapshot *p, uint32_t number);
struct placement_node *placement_find_node_by_name(const struct placement_snapshot *p, const char *name);
struct placement_app *placement_find_app(const struct placement_snapshot *p, const char *name);

/* Return the node's load, with `extra` added to its demand. */
double placement_node_cpu_percent(const struct placement_node *node, double extra);
double placement_node_memory_percent(const struct placement_node *node, double extra);
bool placement_node_is_overloaded(const struct placement_snapshot *p, const struct placement_node *node);

/*
 * Counts the overloaded cycles, and smooths CPU demand so that it rises at once and falls slowly. `before`
 * is the previous cycle, and is empty for the first.
 */
void placement_smooth_load_and_count_overload(struct placement_snapshot *p,
					      const struct placement_snapshot *before);

/* Returns why `to` cannot take the application, or NULL if it can. Load is not considered. */
const char *placement_why_node_refuses_app(const struct placement_snapshot *p,
					   const struct placement_app *app, const struct placement_node *to,
					   enum rules_occasion occasion);

/* With RULES_DRAIN, a node for which one of these is true is the last resort. */
bool placement_breaks_apart(const struct placement_app *app, const struct placement_node *to);
bool placement_overbooks(const struct placement_app *app, const struct placement_node *to);

enum plan_outcome {
	PLAN_FOUND,
	PLAN_FULL,  /* no node can take the application now */
	PLAN_NEVER, /* its rules or its reservation exclude every node that is up */
};

/* Chooses the node for a start, a drain or `migrate APP auto`. It accepts a busy node as a last resort. */
enum plan_outcome placement_compute_best_node(const struct placement_snapshot *p,
					      const struct placement_app *app, enum rules_occasion occasion,
					      struct placement_node **to);

/*
 * For a drain: closes the nodes on which `movers[0]` would have fewer partners than on the best one. The other `movers`
 * leave the same node next, and count where the rules and the room allow it. `settled` has the number of further partners
 * for each node of the snapshot.
 */
void placement_keep_together(struct placement_snapshot *p, struct placement_app *const *movers,
			     size_t n_movers, const unsigned int *settled);

struct placement_move {
	struct placement_app *app;
	struct placement_node *to;
	char reason[160];
};

/*
 * Finds the most urgent balancing migration, and returns false if there is none. Before the next call,
 * pass it to placement_account_for_move() or placement_mark_move_target_refused().
 */
bool placement_next_balancing_move(struct placement_snapshot *p, struct placement_move *move);
/* Likewise, but finds a migration that makes the numbers of applications on the nodes more even. */
bool placement_next_even_move(struct placement_snapshot *p, struct placement_move *move);
/* Returns why placement_next_even_move() leaves the application on its node. */
const char *placement_why_even_leaves_app(const struct placement_snapshot *p,
					  const struct placement_app *app);
/* Accounts for a migration in the snapshot. */
void placement_account_for_move(const struct placement_move *move);
/* Records that the target has refused the application. */
void placement_mark_move_target_refused(const struct placement_move *move);
/* Returns why the balancer must not migrate the application to any node, or NULL. */
const char *placement_why_app_is_immovable(const struct placement_app *app);
/* Returns why the balancer leaves the application on its node. */
const char *placement_why_app_stays_on_node(const struct placement_snapshot *p,
					    const struct placement_app *app);

#endif
