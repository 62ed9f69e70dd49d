/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Drained nodes accept no applications. The drain flag is the replicated setting "drain/NUMBER" in `conf`.
 * It either persists across reboots of the node or applies to one incarnation only.
 */
#ifndef SSI_MEMBER_DRAIN_H
#define SSI_MEMBER_DRAIN_H

#include <stdint.h>

#include "userland/netd/membership/member.h"

bool member_node_is_drained(struct member *m, uint32_t node);
/* Returns true if the node is drained or the cluster is shut down. */
bool member_node_refuses_apps(struct member *m, uint32_t node);

/*
 * Drain the node; with `until_boot`, only until it reboots. Returns false without calling `done` if the
 * node is already drained for at least that long.
 */
bool member_drain_set_flag(struct member *m, uint32_t node, bool until_boot, struct json_t *note,
			   member_done_fn *done, void *arg);
void member_drain_clear_flag(struct member *m, uint32_t node, struct json_t *note, member_done_fn *done,
			     void *arg);

/*
 * A rolling operation drains and resumes nodes with the same flag. member_drain_mark_admin_requested() records, after the
 * flag is set, that an administrator wants the drain too. member_drain_clear_unless_admin_requested() then leaves it in place.
 */
void member_drain_mark_admin_requested(struct member *m, uint32_t node, bool until_boot, member_done_fn *done,
				       void *arg);
void member_drain_clear_unless_admin_requested(struct member *m, uint32_t node, struct json_t *note,
					       member_done_fn *done, void *arg);

/*
 * Call once, before the node is in a cluster. Registers a callback that clears the drain flag of a node
 * that leaves.
 */
void member_drain_init(struct member *m);

#endif
