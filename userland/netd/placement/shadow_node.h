/* SPDX-License-Identifier: GPL-2.0 */
/* Chooses the node for a shadow. A takeover obeys the rules of a start, and so does this choice. */
#ifndef SSI_SHADOW_NODE_H
#define SSI_SHADOW_NODE_H

#include <jansson.h>

#include "userland/netd/netd.h"
#include "userland/netd/tables/records/shadow_table.h"

/* Considers only the tables, and not the load. */
bool shadow_node_is_permitted(struct netd *n, const char *app, const struct app_record *v, uint32_t node);
/*
 * Sets `filling` and `bytes` for a new shadow, which the primary node fills once `v` is written. Returns false if there is
 * no node. `samples` are those of survey.h, and the keys of `excluded` are names of nodes.
 */
bool shadow_node_choose(struct netd *n, const char *app, json_t *samples, json_t *excluded,
			struct shadow_record *v);

#endif
