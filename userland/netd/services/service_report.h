/* SPDX-License-Identifier: GPL-2.0 */
/* Describes services from the local tables. Command: services. */
#ifndef SSI_SERVICE_REPORT_H
#define SSI_SERVICE_REPORT_H

#include <jansson.h>

#include "userland/netd/tables/records/service_table.h"

struct ctl_request;
struct netd;

/* Returns a row of `netctl services`. It contains no secrets. */
json_t *service_to_json(struct netd *n, const struct kddm_object *service);
/* Appends a warning for `netctl status` for each service that lacks an instance or has undeclared files. */
void service_append_status_warnings(struct netd *n, json_t *problems, json_t *advice);
/* Returns a new string, or NULL unless the instance waits for the node with its undeclared files. */
json_t *service_remedy_for_undeclared_wait(const char *name, const struct service_instance_record *v);

/* Returns true if an instance with at least the index `first` has a record. */
bool service_has_instance_at_or_above_index(struct netd *n, const char *name, unsigned int first);
/* Returns the named service. Otherwise fails `r` and returns NULL. */
const struct kddm_object *service_find_for_request(struct netd *n, struct ctl_request *r, const char *name);

/* These return a string that the caller frees. The subject of the text is the instance. */
char *service_describe_instance_exit(struct netd *n, const struct service_instance_exit_info *last);
/* Says why an instance is not running, with its last line of output. */
char *service_describe_instance_failure(struct netd *n, const struct service_instance_record *v);

void service_list_command_register(struct netd *n);

/* Records an instance that was killed at the end of its stop timeout. Every node sees each such change of a record. */
void service_stop_timeout_log_append(struct netd *n, const struct service_instance_record *v);
size_t service_stop_timeout_log_position(void);
/* Returns a new array of sentences about the kills after `mark`. `services` is NULL, or an object with the names to report. */
json_t *service_stop_timeout_log_list_since(size_t mark, json_t *services);
/* Returns the instance of a service whose application has this name, or NULL. */
const struct kddm_object *service_instance_of_app(struct netd *n, const char *app);

#endif
