/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Live migration of applications. The record in the replicated `moves` table decides which node may run the
 * application. Each step is committed with compare-and-set, so the target's switchover (FLIPPED) and the
 * source's abort exclude each other. The one exception is a restored copy that never ran, which is returned
 * to the source (move_batch_return_app_to_source()).
 *
 *   source                               target
 *   record PREPARED
 *   send prepare request            ->   a supervisor waits for images
 *   ports to HOLD, applied on both
 *   freeze, dump, send images       ->   receive
 *                                        record IMAGE_COMPLETE; restore in parallel, stopped
 *                                        one log entry: FLIPPED, take over ports and name
 *   discard the frozen copy         <-   resume, release the held packets
 *   remove the record
 *
 * Each node learns the outcome, switchover or abort, only by applying the record, never from the reply to
 * its own write. A write whose result was unknown for a while therefore needs no special handling.
 */
#ifndef SSI_MIGRATION_H
#define SSI_MIGRATION_H

#include <jansson.h>

#include "userland/lib/proto/supervisor/supervisor.h"

struct ctl_request;
struct supervisor;
struct migrate_arguments;
struct netd;

int moves_subsystem_start(struct netd *n);
void moves_subsystem_stop(struct netd *n);

/* The `migrate` command; `arg` is the struct netd. */
void moves_on_migrate_command(void *arg, struct ctl_request *r, json_t *args);
/* Find the command's application by name, by a listening port or by PID. `app` must be "" on entry. */
bool moves_resolve_app_name(struct netd *n, const struct migrate_arguments *given, char *app);

/*
 * Recover the migrations that were in progress when netd stopped or the node was cut off. Call moves_defer_packet_release()
 * before the BPF tables are synchronized with the replicated state, and moves_reconcile_with_records() afterwards.
 */
void moves_defer_packet_release(struct netd *n);
void moves_reconcile_with_records(struct netd *n);

/* Callbacks for struct apps_supervisor_callbacks. */
void moves_on_supervisor_hello(struct netd *n, struct supervisor *k);
void moves_on_supervisor_event(struct netd *n, struct supervisor *k, enum supervisor_event what,
			       json_t *event);
void moves_on_supervisor_gone(struct netd *n, struct supervisor *k);
void moves_on_supervisor_early_exit(struct netd *n, const char *name);

#endif
