/* SPDX-License-Identifier: GPL-2.0 */
/* Reports state that the application has lost at a point where a rollback is no longer possible. */
#ifndef SSI_RUN_LOSS_H
#define SSI_RUN_LOSS_H

#include "userland/lib/util/json/error_kind.h"

/*
 * Logs the loss and sends it to netd, which adds it to the result of the current migration, checkpoint or
 * restore. Call it before the reply to netd's last request. `err` is -errno, or 0 if `what` names the cause.
 */
void run_loss(enum error_kind kind, const char *what, int err, const char *remedy);

#endif
