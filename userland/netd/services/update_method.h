/* SPDX-License-Identifier: GPL-2.0 */
/* Decides how an instance gets options that need no new process. The forecast and the change both ask here. */
#ifndef SSI_UPDATE_METHOD_H
#define SSI_UPDATE_METHOD_H

#include "services_int.h"
#include "userland/netd/placement/migrate_auto.h"

enum update_method {
	UPDATE_IN_PLACE,
	UPDATE_AFTER_MIGRATION, /* or, if update_find_target() fails for good, like UPDATE_BY_NEW_START */
	UPDATE_BY_NEW_START,	/* the supervisor is too old, and no migration can replace it */
	UPDATE_ON_OTHER_NODE,	/* the new rules exclude the node, so the instance restarts elsewhere */
};

struct update_query {
	struct netd *netd;
	char app[APP_NAME_MAX];
	bool is_starting;
	struct service_record wanted; /* with the rules of `netctl rules` */
	int release;		      /* the highest `since` among the options */
};

struct update_query update_query_of(struct netd *n, const struct service_instance_record *v,
				    const struct service_record *wanted, json_t *definition);
/* `hello` is that of the supervisor. NULL stands for one that is not known to be too old. */
enum update_method update_choose_method(const struct update_query *q, const struct app_record *app,
					json_t *hello);
/* Searches for a node that takes the instance and gives it a suitable supervisor. The query is copied. */
void update_find_target(const struct update_query *q,
			void (*done)(void *arg, const struct target_result *result), void *arg);

/* Returns true if an instance has to leave its node because it gets these rules. */
bool update_rules_displace(struct netd *n, const char *name, const struct app_record *app,
			   const struct service_record *service);

#endif
