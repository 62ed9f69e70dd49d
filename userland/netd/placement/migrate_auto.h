/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_PLACE_MIGRATE_AUTO_H
#define SSI_PLACE_MIGRATE_AUTO_H

#include "userland/lib/util/json/error_kind.h"

struct netd;

struct target_result {
	uint32_t node;	   /* its dry run has found no blockers; otherwise 0 */
	uint32_t best;	   /* the first node that was tried, or 0 */
	const char *why;   /* without `node`: the first blocker, or why no node was tried */
	bool is_transient; /* without `node`: a later search may succeed without an intervention */
};

struct target_query {
	const char *app;
	loss_set accept;
	bool (*permits)(void *arg, uint32_t node); /* optional */
	void (*done)(void *arg, const struct target_result *result);
	void *arg;
};

/* Does dry runs against the nodes, best first. `done` is called exactly once, possibly before this returns. */
void migrate_find_target(struct netd *n, const struct target_query *query);

/* Extends the `migrate` command with the node "auto". Call it after moves_subsystem_start(). */
void migrate_register_auto_target_command(struct netd *n);

#endif
