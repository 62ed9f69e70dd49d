/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Derives an application's state, and its successor after a node failure, from the entries that the replicated tables
 * have under its name. These functions are pure. app_status.h looks the entries up.
 */
#ifndef SSI_APP_STATUS_RULES_H
#define SSI_APP_STATUS_RULES_H

#include "userland/netd/tables/records/shadow_table.h"

/* Each member is NULL if its table has no entry for the name. */
struct app_entries {
	const struct app_record *app;
	const struct app_record
		*suspended; /* the copy from a dead node, beside `app` only while that is starting */
	const struct migration_record *migration;
	const struct shadow_record *shadow;
	const struct kddm_object *queued; /* see job_key.h */
};

enum app_life_state {
	APP_IS_ABSENT,
	APP_IS_QUEUED,	 /* the job has not claimed its name yet */
	APP_IS_STARTING, /* a start or a restore has claimed the name */
	APP_IS_RUNNING,
	APP_IS_FROZEN,	    /* by `netctl freeze` */
	APP_IS_MIGRATING,   /* from the preparation until the switchover or the rollback */
	APP_IS_SUSPENDED,   /* its node is dead, but it may continue there until a successor executes */
	APP_IS_TAKING_OVER, /* only its shadow is left, and has not resumed yet */
	APP_LIFE_STATES,
};

struct app_status {
	enum app_life_state state;
	/* The node of the processes, of the shadow that takes over, or of a queued job's ssi-run; otherwise 0. */
	uint32_t node;
	bool holds_name;	  /* the table `apps` has the application */
	struct app_record record; /* from that table, or the suspended copy; otherwise zero */
	/* The next two entries can outlast the states to which they belong. */
	enum move_step migration_step;	  /* 0 if there is no migration record */
	const struct kddm_object *queued; /* valid until the next log entry is applied */
};

struct app_status app_status_derive(const struct app_entries *e);

/* Returns true if the processes exist on `node`, and neither a start nor a migration is changing that. */
static inline bool app_status_is_steady(const struct app_status *s)
{
	return s->state == APP_IS_RUNNING || s->state == APP_IS_FROZEN;
}

/* Returns true if `record` is valid: the application holds its name, or gets it back when its node returns. */
static inline bool app_status_has_record(const struct app_status *s)
{
	return s->holds_name || s->state == APP_IS_SUSPENDED;
}

/* Each command has released its own words for the states. */
enum app_vocabulary {
	APP_WORDS_APPS,	   /* `netctl apps`, which lists the applications that hold their names */
	APP_WORDS_JOBS,	   /* `netctl jobs` */
	APP_WORDS_BALANCE, /* why the balancer leaves the application where it is */
	APP_VOCABULARIES,
};

/* Returns NULL if the command does not show the state. */
const char *app_state_word(enum app_life_state state, enum app_vocabulary vocabulary);

enum app_successor {
	SUCCESSOR_NONE,	  /* the application holds its name */
	SUCCESSOR_SHADOW, /* from the death of the primary node until the takeover has succeeded or failed */
	SUCCESSOR_FIRST_CLAIM, /* the name is free, and the first claim in the log gets it */
};

enum app_successor app_successor_derive(const struct app_entries *e);

#endif
