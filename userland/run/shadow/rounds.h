/* SPDX-License-Identifier: GPL-2.0 */
/* Makes the rounds of a shadow on the primary node, from `shadow-send` to `shadow-stop`. */
#ifndef SSI_RUN_ROUNDS_H
#define SSI_RUN_ROUNDS_H

#include "userland/lib/proto/messages/message.h"
#include "userland/run/app/control.h"

/* Returns the shadow_status for the hello, or NULL. */
json_t *rounds_status(void);
/* Sends the event `shadow` if that status has changed. */
void rounds_report(void);
/* Ends the rounds until the next `shadow-send`. */
void rounds_stop(void);
bool rounds_are_dumping(void);
bool rounds_have_tracking(void);
/* Leaves the tracking to a migration or checkpoint. Call only between two dumps. */
void rounds_yield(void);
/* For loan.c: takes `stream`, and returns false unless the rounds go to the shadow `id`. */
bool rounds_use_stream(uint64_t id, int stream);
const struct recv_request *rounds_epoch(void);
void rounds_take_reply(json_t *line);
/* Call before each poll. */
void rounds_advance(void);
/* Call on SIGCHLD. The application may have to wait for a stopped worker, even between the rounds. */
void rounds_wake_workers(void);

#endif
