/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The rule for losses. A migration, checkpoint, restore or shadow is refused if it would cause a loss whose kind was not
 * accepted. Each loss that does happen is recorded in the history, and fails the command unless it was accepted.
 */
#ifndef SSI_LOSS_RULE_H
#define SSI_LOSS_RULE_H

#include "userland/lib/util/json/error_kind.h"

struct netd;

/* Returns the --accept options in a supervisor's hello, which may be NULL. */
loss_set loss_rule_accepted_in(json_t *hello);
/* The same for an application on this node. */
loss_set loss_rule_accepted_by_app(struct netd *n, const char *app);

/* Moves the losses that are not accepted from `notes` to `refusals`. Returns true if `refusals` is empty. */
bool loss_rule_admits(json_t *refusals, json_t *notes, loss_set accepted);

/*
 * Ends app_state_losses_begin_collecting(), and records the losses in the "notes" of `answer`. If one was not accepted,
 * its reason becomes "unaccepted_loss". Returns `answer`.
 */
json_t *loss_rule_conclude(struct netd *n, const char *app, loss_set accepted, json_t *answer);

#endif
