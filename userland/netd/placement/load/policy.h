/* SPDX-License-Identifier: GPL-2.0 */
/* The operator's policy, a program that replaces the planner's choices. docs/reference/placement.md describes its interface. */
#ifndef SSI_PLACE_POLICY_H
#define SSI_PLACE_POLICY_H

#include "survey.h"
#include "userland/netd/paths.h"

#define POLICY_PATH NETD_ETC_DIR "/policy"

/*
 * `answer` is borrowed. It is NULL if there is no policy, or if the policy failed; `failure` then says
 * how. Each element of its "moves" is valid if the earlier ones are carried out first.
 */
typedef void policy_fn(void *arg, json_t *answer, const char *failure);
/*
 * `app` is the application to place, or NULL for RULES_BALANCE. The survey must stay valid until `done` is
 * called, which may happen before this returns.
 */
void placement_policy_run_program(struct netd *n, struct load_survey *s, enum rules_occasion occasion,
				  const struct placement_app *app, policy_fn *done, void *arg);
/* Converts an element of "moves". Its `app` and `to` are NULL if they are unknown. */
struct placement_move placement_policy_parse_move(const struct placement_snapshot *p, json_t *move);

#define POLICY_PROBLEM_SIZE 256
/* Returns why the last run of the policy on `node` failed, or NULL. This is known on every node. */
const char *placement_policy_last_error(struct netd *n, uint32_t node, char text[POLICY_PROBLEM_SIZE]);
/* If the policy has failed on this node, runs it again without effect, so that a repair clears the failure. */
void placement_policy_dry_run_if_failed(struct netd *n);

/* Sets a key of the table `conf`, or returns false if it has that value. A missing key counts as "-". */
bool placement_set_cluster_conf_key(struct netd *n, const char *key, const char *value);

#endif
