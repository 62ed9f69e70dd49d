/* SPDX-License-Identifier: GPL-2.0 */
/*
 * `ssi-run --detach` and a restore return when the program runs, and the table `apps` says so one log entry later.
 * A migration returns before the removal of its record has reached every node. A command that needs a running
 * application waits for these entries, so that a script can issue it at once.
 */
#ifndef SSI_AWAIT_START_H
#define SSI_AWAIT_START_H

#include "userland/netd/peers/peer.h"

struct netd;

#define APP_AWAIT_MS 20000 /* covers a stalled leader and the election of another */

/* Calls `then` at once unless such an entry is due, and otherwise after at most APP_AWAIT_MS. `app` must outlast the wait. */
void app_await_start(struct netd *n, const char *app, void (*then)(void *arg), void *arg);
/* Waits only for the record of a migration whose outcome is decided. */
void app_await_end_of_migration(struct netd *n, const char *app, void (*then)(void *arg), void *arg);
/* Waits until this node has released the name of an application that it has just terminated. */
void app_await_release(struct netd *n, const char *app, void (*then)(void *arg), void *arg);
/* Like app_await_start(), for a peer's request that names the application in "app". The handler's argument is `n`. */
void app_await_start_then_handle_peer_request(struct netd *n, uint32_t from, json_t *request,
					      struct peer_call *call, peer_handler_fn *handler);
/* Likewise waits for the supervisor of a job that was just submitted here, which netd discovers a moment later. */
void job_await_supervisor_then_handle_peer_request(struct netd *n, uint32_t from, json_t *request,
						   struct peer_call *call, peer_handler_fn *handler);

#endif
