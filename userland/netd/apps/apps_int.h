/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interfaces of the files that implement apps.h:
 *   apps.c        keeps the supervisors and the `apps` table consistent
 *   apps_rules.c  decision rules for application names
 *   starts.c      pending application starts
 *   app_names.c   this node's updates to the `apps` table
 *   apps_cmd.c    the apps, signal and logs commands
 */
#ifndef SSI_APPS_INT_H
#define SSI_APPS_INT_H

#include "apps.h"
#include "apps_rules.h"

#define LOST_WITH_NODE "it was running on %s, which failed"

struct kddm_object;
struct start;

struct apps_subsystem {
	struct supervisors *supervisors;
	struct start *starts;
	const struct apps_supervisor_callbacks *events;
	bool settled;
	bool drained;	 /* state of this node after the previous log entry */
	bool publishing; /* the list of waiting restarts is being written */
};

/* starts.c: the app-start command */
void pending_starts_init_and_register_command(struct netd *n);
void pending_starts_cleanup(struct netd *n);
/* A supervisor has connected. Returns true if a pending start was waiting for it. */
bool pending_starts_on_supervisor_hello(struct netd *n, struct supervisor *k);
/* Fill in the fields of `f` that describe a pending local start of this name. */
void pending_starts_fill_app_name_claim_state(struct netd *n, const char *name,
					      struct app_name_claim_state *f);
/* This node was granted a name that a local start is waiting for. */
void pending_starts_on_app_name_granted(struct netd *n, const char *name);
/* Returns the starts that wait on this node, as rows of the `apps` command. */
json_t *pending_starts_waiting_to_json(struct netd *n);
/* Retry the waiting starts because a name was released or the cluster regained its quorum. */
void pending_starts_retry(struct netd *n);

/*
 * app_names.c: like apps_mark_running(), but writes `value` whatever the table holds for the application by
 * then.
 */
void apps_publish_running_record(struct netd *n, const char *name, const struct app_record *value,
				 uint32_t pid);

/* apps_cmd.c */
int apps_commands_register(struct netd *n);
/* Format the fields that an application has even before it starts. */
json_t *app_basic_fields_to_json(struct netd *n, const char *name, const struct app_record *v,
				 const char *state);
/* Format an application for the `apps` command and its events. */
json_t *app_record_to_json(struct netd *n, const struct kddm_object *obj);

#endif
