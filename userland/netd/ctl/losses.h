/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Collects the state that an application loses during a migration, checkpoint or restore when a rollback is
 * no longer possible, and adds it to the result of the command. netd's own steps call loss_report(). The
 * supervisor's losses (run/app/loss.h) and those of a migration's target arrive through app_state_losses_add_from_message(). Runs on
 * the event loop thread.
 */
#ifndef SSI_LOSSES_H
#define SSI_LOSSES_H

#include "userland/lib/util/json/error_kind.h"

/* Starts collecting. The losses of an earlier attempt that had no result are kept. */
void app_state_losses_begin_collecting(const char *app);
/* Logs a loss and collects it. The format states what was lost and why. */
__attribute__((format(printf, 4, 5))) void loss_report(const char *app, enum error_kind kind,
						       const char *remedy, const char *fmt, ...);
/* Collects the losses in the "notes" of a message. Its sender has already logged them. */
void app_state_losses_add_from_message(const char *app, json_t *message);
/*
 * Stops collecting, and appends the losses to the "notes" of `answer`, which may be NULL. An error also names
 * the first loss in its text. Returns `answer`.
 */
json_t *app_state_losses_finish_and_add_to_reply(const char *app, json_t *answer);

#endif
