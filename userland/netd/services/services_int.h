/* SPDX-License-Identifier: GPL-2.0 */
/* Interfaces between the files of this subsystem. */
#ifndef SSI_SERVICES_INT_H
#define SSI_SERVICES_INT_H

#include <jansson.h>

#include "instance_rules.h"
#include "userland/netd/netd.h"

/* A copy of an instance's record. Its version is KDDM_ABSENT if the leader has not created it yet. */
struct instance {
	char service[APP_NAME_MAX];
	uint64_t version;
	struct instance_value value;
};

/* ---- services.c ---- */

/* Examines all instances again after at most `ms`. */
void services_wake(uint64_t ms);
/* Stores the instance unless its record has changed. Without `v`, removes the record. */
void instance_write(struct netd *n, const struct instance *i, const struct instance_value *v, uint32_t owner);

typedef void instance_fn(void *arg, const char *service, const struct instance_value *v, uint32_t owner);
/* Calls `fn` for each instance, and for each assignment that is still being written. */
void instances_each(struct netd *n, instance_fn *fn, void *arg);

/* ---- assign.c ---- */

/* Returns the node that has the service's data directories, or 0 if the cluster has no record of them. */
uint32_t assign_recorded_node(struct netd *n, const char *name, json_t *definition);
/* Returns true if an instance that is assigned to `node` may start there. */
bool assign_usable(struct netd *n, const struct instance *i, const struct kddm_object *service,
		   uint32_t node);
/* Writes the instance's node, or the reason why it has none. Returns false while another choice is pending. */
bool assign_instance(struct netd *n, const struct instance *i);

/* ---- launch.c ---- */

enum launch_state launch_state(const char *app);
/* Does nothing while too many starts are in progress. The end of a start calls services_wake(). */
void launch_begin(struct netd *n, const char *app, const struct kddm_object *service);
void launch_cancel(const char *app);
/* Returns false while the application's first health check or, for a backend, its port is awaited. */
bool launch_is_ready(struct netd *n, const char *app, const struct app_value *v);
/* Describes why the application has ended on this node. */
void launch_describe_end(const char *app, struct instance_exit *last);
/* Returns to LAUNCH_NONE, unless ssi-run is still running. */
void launch_forget(const char *app);
/* The same, but keeps an exit that has not been recorded yet. */
void launch_forget_start(const char *app);
void launch_stop(void);

/* ---- service_cmd.c ---- */

int service_cmd_start(struct netd *n);
/* Answers the commands whose result is now known. */
void service_cmd_settle(struct netd *n);
void service_cmd_stop(void);

#endif
