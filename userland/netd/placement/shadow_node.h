/* SPDX-License-Identifier: GPL-2.0 */
/* Chooses the node for a shadow. A takeover obeys the rules of a start, and so does this choice. */
#ifndef SSI_SHADOW_NODE_H
#define SSI_SHADOW_NODE_H

#include <jansson.h>

#include "userland/netd/netd.h"

/* Considers only the tables, and not the load. */
bool shadow_node_is_permitted(struct netd *n, const char *app, const struct app_record *v, uint32_t node);
/*
 * Returns 0 if there is no node. `samples` are those of survey.h, and the keys of `excluded` are names of nodes. Stores
 * the application's memory in *bytes.
 */
uint32_t shadow_node_choose(struct netd *n, const char *app, json_t *samples, json_t *excluded,
			    uint64_t *bytes);

#endif
