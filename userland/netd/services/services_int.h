/* SPDX-License-Identifier: GPL-2.0 */
/* Interfaces between the files of this subsystem. */
#ifndef SSI_SERVICES_INT_H
#define SSI_SERVICES_INT_H

#include <jansson.h>

#include "instance_rules.h"
#include "userland/netd/netd.h"

#define WHY_SIZE     sizeof(((struct instance_value *)NULL)->waits)
#define NO_QUORUM_MS 10000 /* how long a command waits without a quorum */

/* A copy of an instance's record. Its version is KDDM_ABSENT if the leader has not created it yet. */
struct instance {
	char service[APP_NAME_MAX];
	uint64_t version;
	struct instance_value value;
};

/* ---- services.c ---- */

/* Examines all instances again after at most `ms`. */
void services_wake(uint64_t ms);
/*
 * Stores the instance unless its record has changed. Without `v`, removes the record. `with` is NULL, or a batch with
 * other changes, which this function takes over.
 */
void instance_write(struct netd *n, const struct instance *i, const struct instance_value *v, uint32_t owner,
		    struct kddm_batch *with);

typedef void instance_fn(void *arg, const char *service, const struct instance_value *v, uint32_t owner);
/* Calls `fn` for each instance, and for each assignment that is still being written. */
void instances_for_each(struct netd *n, instance_fn *fn, void *arg);

/* ---- assign.c ---- */

/* Returns the node that has the service's data directories, or 0 if the cluster has no record of them. */
uint32_t service_recorded_data_node(struct netd *n, const char *name, json_t *definition);
/* Returns the only node on which a service with data can start, or 0 for a service without data. */
uint32_t service_data_node(struct netd *n, const struct kddm_object *service);
/* Returns a node that could start the instance after it has stopped on `node`, preferably that one, or 0. */
uint32_t assign_choose_next_node(struct netd *n, const struct instance *i, const struct kddm_object *service,
				 uint32_t node, char why[WHY_SIZE]);
/* Returns true if an instance that is assigned to `node` may start there. */
bool assign_node_is_usable(struct netd *n, const struct instance *i, const struct kddm_object *service,
			   uint32_t node);
/* Writes the instance's node, or the reason why it has none. Returns false while another choice is pending. */
bool assign_instance(struct netd *n, const struct instance *i);

/* ---- order.c: --after ---- */

enum order {
	ORDER_GO,
	ORDER_SOON,    /* a service that comes first is starting */
	ORDER_BLOCKED, /* such a service is failing or has no node */
	ORDER_HALT,    /* such a service is stopped, or the cluster is shut down */
};

/* `why` may be NULL. */
enum order order_start_verdict(struct netd *n, const char *name, char why[WHY_SIZE]);
/* Returns a new object whose keys are the services that start after `name`, directly or not. */
json_t *order_list_dependents(struct netd *n, const char *name);
bool order_dependents_are_running(struct netd *n, const char *name);
/*
 * Returns a new string that says why `name` cannot get the list `after`, or be deleted if that is NULL. Otherwise returns
 * NULL. `earlier` is NULL or {SERVICE: list, or null if deleted}, for the earlier lines of a command file.
 */
json_t *order_refusal_text(struct netd *n, const char *name, json_t *after, json_t *earlier);
/* Call when a definition has changed. */
void order_forget(void);

/* ---- rolling.c ---- */

int rolling_start(struct netd *n);
/* Returns an array with an element for each index below `count`, which the caller frees. */
struct sibling *instance_list_siblings(struct netd *n, const char *service, unsigned int count);
/* Adds the facts about a running instance that is outdated. `why` is the buffer for the obstacle. */
void rolling_restart_gather_facts(struct netd *n, const struct instance *i, const struct kddm_object *service,
				  struct instance_facts *f, char why[WHY_SIZE]);
void rolling_restart_try_definition(struct netd *n, const char *app, const struct kddm_object *service);
/* Adds writes that change nothing, so that the batch fails if the reasons to stop the instance no longer hold. */
void rolling_restart_add_guard(struct netd *n, struct kddm_batch *b, const struct instance *i,
			       const struct kddm_object *service);
/* Adds the change that sends the new clients of a stopping backend to the others. */
void rolling_restart_redirect_clients(struct netd *n, struct kddm_batch *b, const struct instance *i,
				      const struct service_value *service);
/* Call after each examination. Forgets the instances that it has not asked about. */
void rolling_restart_sweep(void);

/* ---- kept.c: see sets/kept_table.h ---- */

bool kept_state_is_usable(struct netd *n);
/* Returns the service's object with the rules of `netctl rules`. */
struct service_value kept_state_rules(struct netd *n, const struct kddm_object *service, const char *app);
/* Returns the input of `ssi-run --service`, which the caller frees. It contains secrets. */
char *kept_state_apply_to_definition(struct netd *n, const struct kddm_object *service, const char *app);
enum kept_state { KEPT_STORED, KEPT_PENDING, KEPT_OTHER_IMAGE };
/* Stores what the start of a local instance has resolved. */
enum kept_state kept_state_store(struct netd *n, const struct instance *i, const struct app_value *app);
/* Removes the objects of deleted services. Only the leader calls this function. */
void kept_state_prune(struct netd *n);
void kept_state_start(struct netd *n);
void kept_state_stop(void);

/* ---- launch.c ---- */

enum launch_state launch_state(const char *app);
/* Does nothing while too many starts are in progress. The end of a start calls services_wake(). */
void launch_begin(struct netd *n, const char *app, const struct kddm_object *service);
void launch_cancel(const char *app);
/* Returns false while the program's report, its first health check or, for a backend, its port is awaited. */
bool launch_is_ready(struct netd *n, const char *app, const struct app_value *v);
/* Returns true if the stop timeout has ended the application, and `v` does not say so yet. */
bool launch_was_killed(const struct instance_value *v);
/* Describes why the application has ended on this node. */
void launch_describe_end(const char *app, struct instance_exit *last);
/* Returns to LAUNCH_NONE, unless ssi-run is still running. */
void launch_forget(const char *app);
/* The same, but keeps an exit that has not been recorded yet. */
void launch_forget_start(const char *app);
void launch_stop(void);

/* ---- service_cmd.c and service_wait.c ---- */

int service_cmd_start(struct netd *n);
/* Answers the commands whose result is now known. */
void service_wait_check_commands(struct netd *n);
void service_wait_stop(void);

/* ---- carrier.c ---- */

int carrier_start(struct netd *n);
/* Only its own node knows for certain whether an application is a carrier. */
bool carrier_may_be_running(const struct app_value *app);
/* Returns true if the local application is a carrier that has arrived, or that no migration has used for some time. */
bool carrier_is_abandoned(struct netd *n, const char *name, const struct app_value *app);

/* ---- shutdown.c ---- */

int shutdown_start(struct netd *n);
/* Ends the shutdown once the nodes have booted again. Only the leader calls this function. */
void shutdown_check_progress(struct netd *n);

#endif
