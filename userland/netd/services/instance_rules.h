/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides what one node must do next for one instance of a service. These functions do no I/O.
 *
 *   UNPLACED --leader--> STARTING --ready--> RUNNING --stop, restart--> STOPPING --> STARTING, or removed
 *                        STARTING, RUNNING --ends--> BACKOFF --> STARTING, or UNPLACED for another node
 */
#ifndef SSI_INSTANCE_RULES_H
#define SSI_INSTANCE_RULES_H

#include "userland/netd/sets/service_table.h"

#define FAILURES_PER_NODE 3	/* consecutive failures after which another node is tried */
#define STABLE_MS	  60000 /* a failure after this time counts as the first */
#define BACKOFF_MAX_MS	  30000

/* The state of the ssi-run that this node has started for the instance. */
enum launch_state {
	LAUNCH_NONE,
	LAUNCH_RUNS,
	LAUNCH_OVER, /* it has failed or succeeded, or the application has exited here */
};

struct instance_facts {
	const struct service_value *service; /* NULL if it was deleted */
	const struct instance_value *instance;
	uint32_t self, owner;
	bool leader;
	uint64_t now_ms; /* Unix time */
	/* The application with the instance's name: */
	uint32_t app_node; /* its node if it was started for a service, otherwise 0 */
	bool name_taken;   /* it exists, and was not started for a service */
	/* The remaining facts are about this node, and are needed only if it is the owner. */
	enum launch_state launch;
	bool ready;	 /* the application accepts clients */
	bool supervised; /* a supervisor has the name, and may still be writing its log */
	bool usable;	 /* the instance may be started here */
	bool held_up;	 /* instance_holds_up() is true for another instance */
};

enum instance_action {
	ACT_NOTHING,
	ACT_WRITE,  /* store `next` with `owner`, unless the record has changed */
	ACT_FAIL,   /* like ACT_WRITE, after filling in `next.last` */
	ACT_REMOVE, /* remove the record, unless it has changed */
	ACT_ASSIGN, /* find a node, and use instance_assign() or instance_wait() */
	ACT_LAUNCH,
	ACT_CANCEL, /* kill the ssi-run that has not claimed the name yet */
	ACT_STOP,   /* ask the supervisor to stop the application */
};

struct instance_step {
	enum instance_action action;
	uint32_t owner;
	uint64_t wait_ms; /* if not 0, decide again after this time */
	struct instance_value next;
};

void instance_decide(const struct instance_facts *f, struct instance_step *step);

bool instance_wanted(const struct service_value *service, unsigned int index);
/* Returns true if the instance was started before the last restart or change of the definition. */
bool instance_outdated(const struct service_value *service, const struct instance_value *v);
/* Returns true if a rolling restart must leave the instance `index` running because of `other`. */
bool instance_holds_up(const struct service_value *service, const struct instance_value *other,
		       unsigned int index);
/* Returns the time until the next start of an instance in INSTANCE_BACKOFF. */
uint64_t instance_backoff_left(const struct instance_value *v, uint64_t now_ms);

/* In a cluster of more than 64 nodes, a failure also makes the leader avoid a few others. */
static inline uint64_t instance_node_bit(uint32_t node)
{
	return 1ULL << node % 64;
}

/* Update an instance for which the leader has found `node`, or no node because of `why`. */
void instance_assign(struct instance_value *v, const struct service_value *service, uint32_t node,
		     uint64_t now_ms);
void instance_wait(struct instance_value *v, const struct service_value *service, const char *why);

#endif
