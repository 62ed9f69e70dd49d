/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps the declared instances of all services running. Commands: services, service-* and shutdown. */
#ifndef SSI_SERVICES_H
#define SSI_SERVICES_H

#include <jansson.h>
#include <stdint.h>

struct ctl_request;
struct app_record;
struct netd;
struct supervisor;

int services_start(struct netd *n);
void services_stop(struct netd *n);

/* Report that a local application has exited, and that a supervisor has come, gone or become ready. */
void services_on_app_exited(struct supervisor *k, json_t *event);
void services_on_supervisor_changed(void);
/* Only its own node knows for certain whether an application is a courier. */
bool app_may_be_data_move_placeholder(const struct app_record *app);
/* Fails the request and returns true if `node` has the data of a service. */
bool services_refuse_leave_if_node_has_data(struct netd *n, struct ctl_request *r, uint32_t node);
/* Returns a new array with a sentence for each service whose --nodes lists the leaving node, or NULL if there is none. */
json_t *services_notes_on_leave(struct netd *n, const char *node);
/* The same for each data directory of the node that no service or running application uses. */
json_t *services_notes_on_abandoned_data(struct netd *n, uint32_t node);

#endif
