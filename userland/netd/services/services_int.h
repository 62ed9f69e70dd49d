/* SPDX-License-Identifier: GPL-2.0 */
/* Interfaces between the files of this subsystem. */
#ifndef SSI_SERVICES_INT_H
#define SSI_SERVICES_INT_H

#include <jansson.h>

#include "instance_rules.h"
#include "userland/lib/proto/messages/services.h"
#include "userland/netd/netd.h"
#include "userland/netd/tables/engine/feature_level.h"

#define WHY_SIZE     sizeof(((struct service_instance_record *)nullptr)->waits)
#define TRIAL_MS     3600000 /* the import of an image can take long */
#define NO_QUORUM_MS 10000   /* how long a command waits without a quorum */

/* A copy of an instance's record. Its version is KDDM_ABSENT if the leader has not created it yet. */
struct service_instance {
	char service[APP_NAME_MAX];
	uint64_t version;
	struct service_instance_record value;
};

/* `release` is the field `since` of an option. Returns 0 if every node that can be a member knows such an option. */
static inline enum feature_level service_level_of_release(int release)
{
	return (enum feature_level)(release - 1 >= LEVEL_0_7 ? release - 1 : 0);
}

/* ---- services.c ---- */

/* Examines all instances again after at most `ms`. */
void services_schedule_reconcile(uint64_t ms);
/*
 * Stores the instance unless its record has changed. Without `v`, removes the record. `with` is NULL, or a batch with
 * other changes, which this function takes over.
 */
void instance_submit_record_change(struct netd *n, const struct service_instance *i,
				   const struct service_instance_record *v, uint32_t owner,
				   struct kddm_batch *with);

typedef void instance_fn(void *arg, const char *service, const struct service_instance_record *v,
			 uint32_t owner);
/* Calls `fn` for each instance, and for each assignment that is still being written. */
void service_for_each_instance(struct netd *n, instance_fn *fn, void *arg);

/* ---- assign.c ---- */

/* Also finds a node that has left. An unknown name gives a number that no node has. */
uint32_t service_find_node_number(struct netd *n, const char *name);
/* Returns the node that has the service's data directories, or 0 if the cluster has no record of them. */
uint32_t service_recorded_data_node(struct netd *n, const char *name, json_t *definition);
/* Returns the only node on which a service with data can start, or 0 for a service without data. */
uint32_t service_node_required_by_data(struct netd *n, const struct kddm_object *service);
/* Returns a node that could start the instance after it has stopped on `node`, preferably that one, or 0. */
uint32_t instance_choose_restart_node(struct netd *n, const struct service_instance *i,
				      const struct kddm_object *service, uint32_t node, char why[WHY_SIZE]);
/* Returns true if an instance that is assigned to `node` may start there. */
bool instance_may_start_on_node(struct netd *n, const struct service_instance *i,
				const struct kddm_object *service, uint32_t node);
/* Returns true if the instance could start on `node` after a stop, provided that its --data directories move there. */
bool instance_may_relocate_to_node(struct netd *n, const struct service_instance *i,
				   const struct kddm_object *service, uint32_t node);
/* Returns true if --nodes lists a member other than `node`. */
bool service_rules_list_other_member(struct netd *n, struct app_rules rules, const char *node);
/* Writes the instance's node, or the reason why it has none. Returns false while another choice is pending. */
bool instance_choose_and_assign_node(struct netd *n, const struct service_instance *i);

/* ---- order.c: --after ---- */

enum order {
	ORDER_GO,
	ORDER_SOON,    /* a service that comes first is starting */
	ORDER_BLOCKED, /* such a service is failing or has no node */
	ORDER_HALT,    /* such a service is stopped, or the cluster is shut down */
};

/* `why` may be NULL. */
enum order service_deps_check_can_start(struct netd *n, const char *name, char why[WHY_SIZE]);
/* Returns a new object whose keys are the services that start after `name`, directly or not. */
json_t *service_deps_list_dependents(struct netd *n, const char *name);
bool service_deps_has_running_dependents(struct netd *n, const char *name);
/*
 * Returns a new string that says why `name` cannot get the list `after`, or be deleted if that is NULL. Otherwise returns
 * NULL. `earlier` is NULL or {SERVICE: list, or null if deleted}, for the earlier lines of a command file.
 */
json_t *service_deps_why_change_is_refused(struct netd *n, const char *name, json_t *after, json_t *earlier);
/* Call when a definition has changed. */
void service_deps_invalidate_cache(void);

/* ---- rolling.c ---- */

int rolling_restart_register_dry_run_handler(struct netd *n);
/* Returns an array with an element for each index below `count`, which the caller frees. */
struct service_instance_status *service_list_instance_statuses(struct netd *n, const char *service,
							       unsigned int count);
/* Adds the facts about a running instance that is outdated. `why` is the buffer for the obstacle. */
void rolling_restart_fill_decision_inputs(struct netd *n, const struct service_instance *i,
					  const struct kddm_object *service,
					  struct instance_decision_inputs *f, char why[WHY_SIZE]);
void rolling_restart_dry_run_definition(struct netd *n, const char *app, const struct kddm_object *service);
/* Adds writes that change nothing, so that the batch fails if the reasons to stop the instance no longer hold. */
void rolling_restart_add_preconditions(struct netd *n, struct kddm_batch *b, const struct service_instance *i,
				       const struct kddm_object *service);
/* Adds the change that sends the new clients of a stopping backend to the others. */
void rolling_restart_batch_add_backend_drain(struct netd *n, struct kddm_batch *b,
					     const struct service_instance *i,
					     const struct service_record *service);
/* Call after each examination. Forgets the instances that it has not asked about. */
void rolling_restart_prune_stale_state(void);

/* ---- update.c ---- */

#define NOT_UPDATED "keeps running with its earlier options: " /* begins the obstacle of an update */

/* Returns true if an instance has to leave its node, and thus restart, because it gets these rules. */
bool update_rules_displace(struct netd *n, const char *name, const struct app_record *app,
			   const struct service_record *service);
/* Adds the facts about a running instance, after those of rolling.c. */
void update_fill_decision_inputs(struct netd *n, const struct service_instance *i,
				 const struct kddm_object *service, const struct app_record *app,
				 struct instance_decision_inputs *f);
void update_advance(struct netd *n, const char *app, const struct kddm_object *service);
/* Adds the application's record with the service's rules and weight. */
void update_batch_add_app(struct netd *n, struct kddm_batch *b, const char *name,
			  const struct kddm_object *service);
/* Call after each examination. Forgets the instances that it has not asked about. */
void update_prune_stale_state(void);

/* ---- kept.c: see tables/records/kept_table.h ---- */

/* COMPAT(0.6): returns the service's object with the overrides of `netctl rules` that convert.c has not folded into it. */
struct service_record
service_state_get_record_with_saved_rules(struct netd *n, const struct kddm_object *service, const char *app);
/* Returns the input of `ssi-run --service`, which the caller frees. It contains secrets. */
char *service_state_build_launch_input(struct netd *n, const struct kddm_object *service, const char *app);
enum kept_state { KEPT_STORED, KEPT_PENDING, KEPT_OTHER_IMAGE };
/* Stores what the start of a local instance has resolved. */
enum kept_state service_state_save_resolved_at_start(struct netd *n, const struct service_instance *i,
						     const struct app_record *app);
/* Removes the objects of deleted services, except for their marks. Only the leader calls this function. */
void service_state_prune_deleted(struct netd *n);
void service_state_table_init(struct netd *n);
void service_state_table_cleanup(void);

/* ---- convert.c ---- */

/* On the leader, rewrites one definition that an earlier release has stored. The end of the write causes an examination. */
void service_conversions_store_next(struct netd *n);
/* Call when a definition has changed. */
void service_conversions_search_again(void);

/* ---- launch.c ---- */

enum launch_state instance_launch_get_state(const char *app);
/* Does nothing while too many starts are in progress. The end of a start calls services_schedule_reconcile(). */
void instance_launch_begin(struct netd *n, const char *app, const struct kddm_object *service);
void instance_launch_cancel(const char *app);
/* Returns false while the program's report, its first health check or, for a backend, its port is awaited. */
bool instance_launch_app_is_ready(struct netd *n, const char *app, const struct app_record *v);
/* Returns true if the stop timeout has ended the application, and `v` does not say so yet. */
bool instance_was_killed_on_stop_timeout(const struct service_instance_record *v);
bool instance_was_ended_by_shutdown(const char *app);
/* Describes why the application has ended on this node. */
void instance_launch_get_exit_info(const char *app, struct service_instance_exit_info *last);
/* Returns to LAUNCH_NONE, unless ssi-run is still running. */
void instance_launch_reset_if_finished(const char *app);
/* The same, but keeps an exit that has not been recorded yet. */
void instance_launch_reset_unless_app_ran(const char *app);
void instance_launch_terminate_all_launchers(void);

/* ---- service_cmd.c and service_wait.c ---- */

int service_commands_register(struct netd *n);
/* Answers the commands whose result is now known. */
void service_reply_to_finished_commands(struct netd *n);
void service_fail_waiting_commands(void);

/* ---- courier.c ---- */

int data_move_placeholder_commands_register(struct netd *n);
/* Returns true if the local application is a courier that has arrived, or that no migration has used for some time. */
bool data_move_placeholder_is_done_or_idle(struct netd *n, const char *name, const struct app_record *app);

/* ---- only_copies.c and relocate.c ---- */

void only_copies_command_register(struct netd *n);
void service_relocate_command_register(struct netd *n);

/* ---- restore.c ---- */

void service_restore_register(void);

/* ---- shutdown.c ---- */

int cluster_shutdown_command_register(struct netd *n);
/* Ends the shutdown once the nodes have booted again. Only the leader calls this function. */
void cluster_shutdown_end_if_rebooted(struct netd *n);

#endif
