/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The origin of an application is the node from which a drain has migrated it. The origin is valid while an
 * application of that name runs, is suspended or awaits its next start where the drain has left it.
 */
#ifndef SSI_PLACE_ORIGINS_H
#define SSI_PLACE_ORIGINS_H

#include <jansson.h>

#include "userland/netd/membership/member.h"

struct netd;

/* Returns 0 if the application has no valid origin. */
uint32_t origin_of_app(struct netd *n, const char *app);
/* Returns the sorted names of the applications whose origin is `node`. */
json_t *origins_list_apps(struct netd *n, uint32_t node);
void origin_record(struct netd *n, const char *app, uint32_t origin, uint32_t target, member_done_fn *done,
		   void *arg);
/* Removes the origins that are invalid or equal to `node`, which may be 0. A failure is ignored. */
void origins_forget(struct netd *n, uint32_t node, void (*done)(void *arg), void *arg);

#endif
