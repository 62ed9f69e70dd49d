/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides whether a node can serve a VIP, as pure functions. serve_judge() compares the node's test results
 * with those of the other nodes, and serve_settle() keeps the outcome from flapping.
 */
#ifndef SSI_SERVE_RULES_H
#define SSI_SERVE_RULES_H

#include <stddef.h>
#include <stdint.h>

#define SERVE_NODES 1024 /* exclusive upper bound of node numbers */

/* The work that a node accepts for a VIP, from most to least. */
enum serve_role {
	SERVE_ALL,
	SERVE_UNPROVEN, /* the same, but the node is the last choice for a new director */
	SERVE_BACKEND,	/* applications, but not the director's role */
	SERVE_NOTHING,
	SERVE_ROLES,
};

/* docs/reference/data-paths.md describes the causes. */
enum serve_fault {
	FAULT_NONE,
	FAULT_TC_ORDER,
	FAULT_NOT_STEERED,
	FAULT_SWITCH,
	FAULT_SEGMENT,
	FAULT_TUNNEL,
	FAULT_ROUTING,
	FAULT_RESOLUTION,
	FAULT_CONFLICT,
	FAULT_LINK,
	FAULT_PEER,
	FAULT_DIRECTOR,
	FAULT_HOOKS,
	FAULT_RECOVERING,
	FAULT_KINDS,
};

/* A fault that all nodes share is named, but leaves the role as it is. */
struct serve_state {
	enum serve_role role;
	enum serve_fault fault;
};

/* Which hosts outside the cluster answer the node on the VIP's interface; see reach_outside.h. */
enum serve_outside {
	OUTSIDE_UNKNOWN,
	OUTSIDE_SILENT,
	OUTSIDE_ANSWERS, /* a host answers, but no gateway does */
	OUTSIDE_GATEWAY,
	OUTSIDE_KINDS,
};

struct node_set {
	uint8_t bits[SERVE_NODES / 8];
};

static inline bool node_set_has(const struct node_set *s, uint32_t node)
{
	return node < SERVE_NODES && s->bits[node / 8] >> node % 8 & 1;
}

static inline void node_set_put(struct node_set *s, uint32_t node, bool in)
{
	if (node < SERVE_NODES)
		s->bits[node / 8] = (uint8_t)((s->bits[node / 8] & ~(1u << node % 8)) | in << node % 8);
}

static inline bool node_set_is_empty(const struct node_set *s)
{
	for (size_t i = 0; i < sizeof(s->bits); i++)
		if (s->bits[i])
			return false;
	return true;
}

/* The results of one node's reachability tests. */
struct serve_evidence {
	enum serve_fault fault; /* the reason why the tests with all other nodes fail */
	enum serve_outside outside;
	struct node_set misses; /* the nodes whose test packets or answers do not arrive */
	bool passed;		/* a recent test has delivered a packet to the VIP */
};

struct serve_node {
	uint32_t number;
	enum serve_role role; /* as published so far */
	struct serve_evidence tests;
	bool is_away; /* netd is stopped, so the results may be out of date */
};

/* All nodes that have the VIP's link. */
struct serve_view {
	const struct serve_node *nodes;
	size_t n;
	uint32_t director; /* 0 if the VIP has none */
};

/* Returns the state that the tests suggest for `self`, which is an element of the view. */
struct serve_state serve_judge(const struct serve_view *view, const struct serve_node *self);

#define SERVE_CONFIRM_MS  4000	 /* the other nodes have found a shared fault by then */
#define SERVE_DIRECTOR_MS 12000	 /* a director that can be replaced is gone by then */
#define SERVE_HOLD_MS	  10000	 /* before a repaired node gets work again; doubles with each relapse */
#define SERVE_BAR_MS	  30000	 /* before a failed director may try again; doubles likewise */
#define SERVE_WAIT_MAX_MS 240000 /* the limit of both */

enum serve_hooks { HOOKS_OPEN, HOOKS_DONE, HOOKS_FAIL };

struct serve_input {
	struct serve_state found; /* from serve_judge(), or FAULT_LINK */
	enum serve_hooks hooks;	  /* the result of this node's hooks; open unless it is the director */
	unsigned int passes;	  /* counts the node's completed test passes */
	uint64_t now_ms;
};

struct serve_backoff {
	uint64_t wait_ms, last_ms;
};

/* All zero at first. */
struct serve_memory {
	struct serve_state tested; /* the confirmed outcome of the tests */
	enum serve_role found;	   /* the latest outcome, and when it began */
	uint64_t found_ms;
	unsigned int found_passes;
	struct serve_backoff hold, bar;
	enum serve_fault barred_by; /* a fault that only a director can observe */
	bool fails;		    /* that fault is being observed now */
	uint64_t unproven_until_ms;
};

/* Returns the state to publish. Call at least every second while that differs from SERVE_ALL. */
struct serve_state serve_settle(struct serve_memory *m, const struct serve_input *in);
/* Returns the memory with which a restarted netd continues from the state that it published. */
struct serve_memory serve_resume(struct serve_state published, uint64_t now_ms);

#endif
