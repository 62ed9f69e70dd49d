/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A drain migrates an application to its shadow's node, which ends that shadow. The drain therefore first orders a second
 * shadow, if a third node can keep one. `notes` is a JSON object in which one drain keeps its progress.
 */
#ifndef SSI_SECOND_SHADOW_H
#define SSI_SECOND_SHADOW_H

#include <jansson.h>

#include "userland/netd/netd.h"

/* Returns the node to which the application should migrate, or 0. */
uint32_t second_shadow_preferred_node(struct netd *n, json_t *notes, const char *app);
/* Returns true while a second shadow is being filled without a problem. */
bool second_shadow_is_filling(struct netd *n, const char *app);
/*
 * Returns false if the migration to `target` can begin. Otherwise tries the next node for a second shadow, and then calls
 * `done`. `notes` and `app` must stay valid until then.
 */
bool second_shadow_order(struct netd *n, json_t *notes, const char *app, uint32_t target,
			 void (*done)(void *arg), void *arg);

#endif
