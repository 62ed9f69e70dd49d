/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides what one node must do next for one instance of a service. These functions do no I/O.
 *
 *   UNPLACED --leader--> STARTING --ready--> RUNNING --stop, restart--> STOPPING --> STARTING, or removed
 *                        STARTING, RUNNING --ends--> BACKOFF --> STARTING, or UNPLACED for another node
 */
#ifndef SSI_INSTANCE_RULES_H
#define SSI_INSTANCE_RULES_H

#include "userland/netd/tables/records/service_table.h"

#define FAILURES_PER_NODE 3	/* consecutive failures after which another node is tried */
#define STABLE_MS	  60000 /* a failure after this time counts as the first */
#define BACKOFF_MAX_MS	  30000

/* The state of the ssi-run that this node has started for the instance. */
enum launch_state {
	LAUNCH_NONE,
	LAUNCH_RUNS,
	LAUNCH_OVER, /* it has failed or succeeded, or the application has exited here */
};

/* The state of the check whether the service's definition can start on this node. */
enum trial_state { TRIAL_DUE, TRIAL_RUNS, TRIAL_PASSED };

/* Whether a rolling restart may stop an instance. */
enum instance_turn {
	TURN_NOW,
	TURN_IF_STABLE, /* once the instances that were restarted before have stayed healthy for some time */
	TURN_LATER,
	TURN_NEVER, /* no other instance serves clients, and none is about to */
};

/* One instance of a service, as the others see it. */
struct service_instance_status {
	const struct service_instance_record *value; /* NULL if the leader has not created it yet */
	bool healthy;				     /* it is running, and its health check does not fail */
	bool serves;				     /* it is healthy, and gets new clients */
};

struct instance_decision_inputs {
	const struct service_record *service; /* NULL if it was deleted */
	const struct service_instance_record *instance;
	uint32_t self, owner;
	bool leader;
	uint64_t now_ms; /* Unix time, which is only recorded */
	uint64_t age_ms; /* how long the instance has been in its state */
	/* The application with the instance's name: */
	uint32_t app_node; /* its node if it was started for a service, otherwise 0 */
	bool name_taken;   /* it exists, and was not started for a service */
	/* The remaining facts are about this node, and are needed only if it is the owner. */
	enum launch_state launch;
	bool ready;	 /* the application accepts clients */
	bool is_overdue; /* its readiness check has not passed within the start timeout */
	bool supervised; /* a supervisor has the name, and may still be writing its log */
	bool usable;	 /* the instance may be started here */
	bool halted;	 /* the cluster is shut down, or a service that this one starts after is stopped */
	bool needed;	 /* the whole service stops, and services that start after it are still running */
	bool killed;	 /* the stop timeout has ended the application, and the record does not say so yet */
	bool was_shut_down; /* the planned shutdown of this drained node has ended the application */
	bool is_mistaken; /* the application is from a cancelled start, or has another image than its siblings */
	uint64_t applied; /* the generation to which the supervisor was updated, if the record has another one */
	/* For a running instance that is outdated: */
	bool is_updatable;    /* it needs no new process */
	bool awaits_surplus;  /* it has no node yet, but a scale-down is about to free one */
	const char *obstacle; /* why it could not be started again, or NULL */
	enum trial_state trial;
	enum instance_turn turn;
};

enum instance_action {
	ACT_NOTHING,
	ACT_WRITE, /* store `next` with `owner`, unless the record has changed */
	ACT_FAIL,  /* like ACT_WRITE, after filling in `next.last` */
	ACT_REPLACE, /* like ACT_WRITE, but fails if another instance has done the same or the service has changed */
	ACT_REMOVE,  /* remove the record, unless it has changed */
	ACT_ASSIGN,  /* find a node, and use instance_mark_assigned_to_node() or instance_set_wait_reason() */
	ACT_TRY,     /* check whether the definition can start */
	ACT_UPDATE,  /* give the live options to the supervisor */
	ACT_UPDATED, /* like ACT_WRITE, together with the rules and the weight of the application */
	ACT_LAUNCH,
	ACT_CANCEL, /* kill the ssi-run that has not claimed the name yet */
	ACT_STOP,   /* ask the supervisor to stop the application */
};

struct instance_next_action {
	enum instance_action action;
	uint32_t owner;
	uint64_t wait_ms; /* if not 0, decide again after this time */
	struct service_instance_record next;
};

void instance_decide_next_action(const struct instance_decision_inputs *f, struct instance_next_action *step);

bool instance_should_be_running(const struct service_record *service, unsigned int index);
/* Returns true if the instance was started before the last restart or change of the definition. */
bool instance_is_outdated(const struct service_record *service, const struct service_instance_record *v);
/* `all` has one element for each wanted instance. */
enum instance_turn instance_decide_rolling_restart_turn(const struct service_record *service,
							const struct service_instance_status *all,
							unsigned int index);
/* When the number of instances is lowered, those with the highest values stay. */
int instance_scale_down_keep_priority(const struct service_record *service,
				      const struct service_instance_status *s);
/* Returns the time until the next start of an instance in INSTANCE_BACKOFF. */
uint64_t instance_restart_backoff_left_ms(const struct service_instance_record *v, uint64_t age_ms);

/*
 * The lower half of a generation is the serial of the last change that needs a new process. The upper half is that of a
 * later change of live options, or 0.
 */
static inline uint32_t generation_of_process(uint64_t generation)
{
	return (uint32_t)generation;
}

static inline uint64_t generation_after_update(uint64_t generation, uint64_t serial)
{
	return serial << 32 | generation_of_process(generation);
}

/* In a cluster of more than 64 nodes, a failure also makes the leader avoid a few others. */
static inline uint64_t instance_failed_node_mask_bit(uint32_t node)
{
	return 1ULL << node % 64;
}

/* Update an instance for which the leader has found `node`, or that has to wait because of `why`. */
void instance_mark_assigned_to_node(struct service_instance_record *v, const struct service_record *service,
				    uint32_t node, uint64_t now_ms);
void instance_set_wait_reason(struct service_instance_record *v, const struct service_record *service,
			      const char *why);
/* Makes the owner stop the instance, which then gets a fresh start wherever it may run. */
void instance_mark_stopping(struct service_instance_record *v, uint64_t now_ms);

#endif
