/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The planner: pure functions that choose nodes from a snapshot of the cluster. survey.h builds the
 * snapshot. CPU figures are in CPUs, and loads are percentages of a node's capacity.
 */
#ifndef SSI_PLAN_H
#define SSI_PLAN_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "userland/lib/proto/app_rules.h"

#define PLAN_SUSTAINED 3  /* consecutive overloaded rounds after which the planner acts */
#define PLAN_MARGIN    10 /* percentage points by which a target must stay below the limits */

enum plan_sample {
	PLAN_SAMPLED,
	PLAN_SILENT, /* the node did not respond */
};

struct plan_node {
	char name[64];
	uint32_t number;
	enum plan_sample sample;
	const char *platform; /* see cpu_platform(); NULL if it is unknown */
	bool closed;	      /* accepts no applications */
	unsigned int cpus, apps, reserved_cpus;
	uint64_t memory_total, reserved_memory;
	double cpu, memory; /* demand, including that of the applications */
	unsigned int hot;   /* consecutive rounds above a limit */
	bool settled;	    /* plan_next_move() found no further migration that relieves it */
};

struct plan_app {
	char name[64];
	struct app_rules rules;
	struct plan_node *node; /* NULL if it has not started yet */
	double cpu, memory;
	const char *held; /* why the balancer must not migrate it now, or NULL */
	uint64_t refused; /* nodes excluded by plan_exclude_node() */
	bool shared;	  /* a backend of a load-balanced port */
	/* Its localhost connections to other nodes, and their other end if that is the same for all. */
	unsigned int split;
	struct plan_app *peer;
	struct plan_node *peer_node;
	struct plan_app *next_apart; /* circular list of the group; set by plan_build_index() */
	bool examined;		     /* plan_next_move() has checked its rules against its node */
};

struct plan {
	struct plan_node *nodes; /* in the order of their numbers */
	struct plan_app *apps;
	size_t n_nodes, n_apps;
	unsigned int cpu_high, memory_high; /* limits */
	/* Returns true if the node already serves a port of the backend `app`. */
	bool (*serves)(void *arg, const struct plan_app *app, const struct plan_node *node);
	void *arg;
};

/* Sorts the applications by name and links the groups. Call it before anything else refers to them. */
void plan_build_index(struct plan *p);
/* These return NULL if there is no such node or application. */
struct plan_node *plan_node(const struct plan *p, uint32_t number);
struct plan_node *plan_find_node_by_name(const struct plan *p, const char *name);
struct plan_app *plan_app(const struct plan *p, const char *name);

/* Return the node's load, with `extra` added to its demand. */
double plan_cpu_load(const struct plan_node *node, double extra);
double plan_memory_load(const struct plan_node *node, double extra);
bool plan_node_is_overloaded(const struct plan *p, const struct plan_node *node);

/*
 * Counts the overloaded rounds, and smooths CPU demand so that it rises at once and falls slowly. `before`
 * is the previous round, and is empty for the first.
 */
void plan_smooth_load(struct plan *p, const struct plan *before);

/* Returns why `to` cannot take the application, or NULL if it can. Load is not considered. */
const char *plan_refusal_text(const struct plan *p, const struct plan_app *app, const struct plan_node *to,
			      enum rules_occasion occasion);

enum plan_outcome {
	PLAN_FOUND,
	PLAN_FULL,  /* no node can take the application now */
	PLAN_NEVER, /* its rules or its reservation exclude every node that is up */
};

/* Chooses the node for a start, a drain or `migrate APP auto`. It accepts a busy node as a last resort. */
enum plan_outcome plan_choose_node(const struct plan *p, const struct plan_app *app,
				   enum rules_occasion occasion, struct plan_node **to);

struct plan_move {
	struct plan_app *app;
	struct plan_node *to;
	char reason[160];
};

/*
 * Finds the most urgent balancing migration, and returns false if there is none. Before the next call,
 * pass it to plan_apply_move() or plan_exclude_node().
 */
bool plan_next_move(struct plan *p, struct plan_move *move);
/* Accounts for a migration in the snapshot. */
void plan_apply_move(const struct plan_move *move);
/* Records that the target has refused the application. */
void plan_exclude_node(const struct plan_move *move);
/* Returns why the balancer must not migrate the application to any node, or NULL. */
const char *plan_why_app_is_fixed(const struct plan_app *app);
/* Returns why the balancer leaves the application on its node. */
const char *plan_why_app_stays(const struct plan *p, const struct plan_app *app);

#endif
