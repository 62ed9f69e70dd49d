/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Enforces the applications' placement rules (lib/proto/options/app_rules.h), and implements the `rules` command.
 * The application's record is authoritative. The supervisor keeps a copy for restarts and checkpoints.
 */
#ifndef SSI_CONSTRAINTS_H
#define SSI_CONSTRAINTS_H

#include <jansson.h>

#include "userland/lib/proto/options/app_rules.h"

struct ctl_request;
struct netd;

/*
 * Reads the rules and their defaults from an app-start request, a hello or a checkpoint's description.
 * Returns NULL or an error message.
 */
const char *placement_rules_from_json(json_t *desc, struct app_rules *rules);

/* Returns the node with this name if it may run applications. Otherwise fails `r` and returns 0. */
uint32_t placement_find_eligible_node_or_reply_error(struct netd *n, struct ctl_request *r, const char *name);
/*
 * Returns false after failing `r` if --nodes names anything else. Check only what a user has just entered:
 * the removal of a node must not prevent restarts and restores.
 */
bool placement_rules_validate_node_names(struct netd *n, struct ctl_request *r,
					 const struct app_rules *rules);

/*
 * Checks the rules against the tables. Two members of a group may be claiming the same node at once, so
 * check again after the claim is applied, and pass its log index as `entry`. Claims after that entry are
 * ignored, so exactly one wins. `entry` is 0 before the claim.
 */
enum rules_verdict placement_rules_check_node(struct netd *n, const char *app, const struct app_rules *rules,
					      enum rules_occasion occasion, uint32_t node, uint64_t entry);
/* Returns true for an instance of a service that has run before. Such an instance breaks --apart rather than stay down. */
bool placement_may_break_apart(struct netd *n, const char *app);
/* Returns true if another instance of the backend's service is assigned to the node, runs there or is migrating there. */
bool placement_node_has_sibling(struct netd *n, const char *app, uint32_t node, uint64_t entry);
/* Returns an error reply for the verdict, or NULL for RULES_ALLOW. */
json_t *placement_verdict_to_error_reply(const char *app, enum rules_verdict verdict);
/* Combines these checks for the migration of a local application. */
json_t *placement_rules_check_migration(struct netd *n, const char *app, uint32_t node, uint64_t entry);

/* Copies the rules of a local application to its supervisor, or back if the record has lost them. */
void placement_rules_sync_with_supervisor(struct netd *n, const char *app);
/* Appends a warning for `netctl status` for each application that breaks a rule on its node. */
void placement_rules_append_violation_warnings(struct netd *n, json_t *problems);

void placement_rules_register_command(struct netd *n);

#endif
