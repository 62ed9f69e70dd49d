/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Source-side state of a migration. Private to source.c (object lifetime), step_table.c (step order),
 * before_freeze.c, program_steps.c and freeze.c (steps), outcome.c (completion), retry.c
 * and cancel.c. Used on the event loop thread.
 */
#ifndef SSI_MIGRATION_SOURCE_H
#define SSI_MIGRATION_SOURCE_H

#include "userland/netd/migration/migration_int.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/netd/migration/connstate/connstate_transfer.h"
#include "userland/netd/migration/source/methods/bulk_network.h"
#include "userland/netd/migration/source/methods/connection_method.h"
#include "userland/netd/migration/source/methods/worker_processes.h"
#include "convergence.h"
#include "userland/netd/migration/source/methods/data_stream.h"
#include "userland/netd/migration/state_machine.h"
#include "userland/netd/migration/source/methods/localhost_relay.h"
#include "userland/netd/migration/source/methods/memory_stream.h"
#include "userland/netd/migration/source/methods/onto_shadow.h"
#include "userland/netd/migration/estimate/estimate.h"
#include "userland/netd/migration/program/program_transfer.h"
#include "footprint.h"
#include "progress.h"
#include "precopy.h"
#include "shadow_setup.h"
#include "userland/netd/apps/operations/freeze_watch.h"
#include "userland/netd/apps/operations/steps.h"
#include "userland/netd/apps/operations/app_operation.h"

/* Why a retry may succeed where this attempt failed; see retry.c. */
enum move_retry {
	AGAIN_NOT,
	AGAIN_OPENED,	 /* the application opened a port that was not on hold */
	AGAIN_MOMENTARY, /* its state blocked the migration, perhaps only briefly */
	AGAIN_RAN,	 /* it was executing an unlisted program, or the target needs another method */
};

/* The result of scanning the frozen application's sockets while CRIU dumps it. */
enum move_scan {
	SCAN_NONE,
	SCAN_PORTS_HELD,     /* all of its source ports are on hold */
	SCAN_NOTHING_TO_PIN, /* and no closed connection lacks a flow exception */
};

struct move_source {
	struct step_runner steps;
	struct move_source *next;
	struct netd *netd;
	char app[APP_NAME_MAX];
	uint64_t id;
	/* the application's start time, which distinguishes it from later users of the name */
	uint64_t since_ms;
	uint32_t dst;
	enum move_how how;
	struct move_order ordered;
	uint32_t max_pause_ms;	    /* limit for the estimated freeze, 0 if none */
	uint64_t bandwidth;	    /* limit for pre-copy in bytes per second, 0 if none */
	loss_set accepted;	    /* by the command or by the application */
	bool hurried;		    /* see move_run_request */
	struct migration_plan plan; /* owns `external` and `temporary`, and borrows the next two members */
	char dir[MOVE_DIR_MAX], to[NODE_NAME_MAX];
	struct move_freeze_estimate estimate;
	enum source_state state;
	enum move_copy copy;
	unsigned int pending; /* references: the step engine and pending callbacks */
	struct app_operation *operation;
	bool to_undo;	/* an abort requires the supervisor to roll back */
	bool data_busy; /* the records of the data directories do not yet allow the migration */
	enum move_retry again;
	enum move_scan scan;
	unsigned int retries; /* see struct move_attempt_params */
	uint64_t until_ns;
	char why[256];			       /* reason for the failure */
	enum error_kind kind;		       /* of `why` */
	uint64_t t_start, t_freeze, t_resumed; /* uv_hrtime */
	json_int_t notice_ms;		       /* time that they took to prepare */
	struct move_worker_procs_bypass_decision workers;
	uint64_t target_tmpfs_data; /* the bytes of the data directories that the target keeps in memory */
	struct move_precopy_stats sent; /* pre-copy statistics */
	/* stream to the target's supervisor, opened before the freeze; -1 if none */
	int stream;
	int queued; /* see move_images_open_socket_queue_file() */
	struct move_bulk_network_path bulk;
	struct move_memory_lanes lanes;
	struct move_data_dir_stream_stats data;
	struct move_progress progress;
	struct move_tcp_conns_method conns;
	struct move_onto_shadow onto;
	struct move_connstate connstate;
	struct check_reply checked; /* holds a reference to its `json` */
	bool can_relay;		    /* both nodes relay local connections */
	struct move_program_files *program;
	json_t *refusals; /* blockers found on either node */
	json_t *pipes;	  /* pipes to processes outside the application, for the target */
	json_t *dumped;	  /* statistics from the local supervisor */
	json_t *resumed;  /* statistics from the target */
	struct move_shadow shadow;
	struct freeze_watch *pause;
	struct peer_call *call; /* the migrate request; NULL once answered */
	/* a pending cancel request, answered with the application's final location */
	struct peer_call *cancel;
};

/* ---- source.c */

/* Does not find finished migrations. */
struct move_source *move_source_find(struct netd *n, const char *app);
/* Create a migration and add it to the list. The caller holds the only reference. */
struct move_source *move_source_new(struct netd *n, const char *app, uint64_t id, uint32_t dst);
/* Drop a reference. A finished migration is freed with the last one. */
void move_source_unref(struct move_source *s);
void move_source_set_state(struct move_source *s, enum source_state state);
/* True if no further step may start. */
bool move_source_must_stop_steps(const struct move_source *s);
/* Finish the migration and send `answer` (stolen) to the requester. Pending calls complete on their own. */
void move_source_finish_and_reply(struct move_source *s, json_t *answer);

/*
 * True if the name still belongs to the migrating application. After an exit, a new application on any node
 * may have taken it.
 */
bool move_source_app_still_owns_name(struct move_source *s);
struct supervisor *move_source_find_supervisor(struct move_source *s);
/* Returns the name of the target node. */
const char *move_source_target_name(const struct move_source *s);

/* Build the hello of a stream that starts CRIU on the target. `pipes` is borrowed. */
json_t *move_source_build_restore_hello(struct move_source *s, json_t *pipes, bool for_memory);

/* These take a reference, which the callback must drop. */
void move_source_ask_supervisor(struct move_source *s, json_t *request, unsigned int ms,
				supervisor_done_fn *done);
void move_source_submit_table_changes(struct move_source *s, struct kddm_batch *b, int err,
				      kddm_done_fn *done);

/* ---- step_table.c (apps/operations/steps.h defines a step) ---- */

/* If a struct operation_step has no `what` text, the error message is prefixed with the target's name. */

/* before_freeze.c */
extern const struct operation_step source_check_here, source_check_there, source_record, source_prepare,
	source_rounds, source_limit, source_notice, source_ready, source_stream, source_await;
/* The parts of the two checks that a shadow shares. Blockers are added to s->refusals. */
bool move_source_check_here(void *arg);
void move_source_take_check(struct move_source *s, json_t *answer);
void move_source_check_data(struct move_source *s);
bool move_source_check_there(void *arg);
/* Adds the application and its requirements to `request`, and sends it as a dry run, so the target creates nothing. */
bool move_source_ask_target(struct move_source *s, struct prepare_request request);
void move_source_take_target_check(struct move_source *s, const struct prepare_reply *reply);
/*
 * Applies loss_rule.h to s->checked.notes after the checks, up to the switchover. Returns false if it has begun the
 * rollback.
 */
bool move_source_admit_losses(struct move_source *s);
/* program_steps.c */
extern const struct operation_step source_program, source_files_way, source_files;
/* freeze.c */
extern const struct operation_step source_freeze_early, source_hold, source_held, source_unpin_flows,
	source_dump, source_pin_flows, source_send;

/* Start at the first step. */
void move_steps_run(struct move_source *s);

/* Migration-specific step requests, used like those in apps/operations/steps.h. */

/* Open a stream to the target and store it in s->stream. */
bool move_steps_open_stream_to_target(struct move_source *s, const char *name, json_t *hello);
/* Run pre-copy with move_precopy_run_rounds() and store the result in s->sent. */
bool move_steps_run_precopy(struct move_source *s, uint64_t memory);

/* ---- outcome.c */

/* Roll back the migration, through an abort of the record if there is one, and report s->why. */
void move_source_roll_back(struct move_source *s);
/* Like move_source_roll_back(), but first sets the reason if there is none yet. */
__attribute__((format(printf, 3, 4))) void move_source_fail_as(struct move_source *s, enum error_kind kind,
							       const char *fmt, ...);
#define move_source_fail(s, ...) move_source_fail_as(s, KIND_FAILED, __VA_ARGS__)
/*
 * Query the target for the outcome of its restore. Call when the images have been, or are about to be,
 * sent.
 */
void move_source_query_restore_outcome(struct move_source *s);
/* Abort a record whose source is this node but that no longer has a migration object. */
void move_source_abort_orphan_record(struct netd *n, const char *app);

/* ---- retry.c ---- */

/*
 * Schedule the attempt that follows `order`. Returns true if it has taken over `call`, and false if the time
 * for retries is over.
 */
bool move_retry_schedule(struct netd *n, const char *app, struct move_attempt_params order,
			 struct peer_call *call);
/* Like move_retry_schedule(), if s->again allows a retry. */
bool move_source_schedule_retry_if_allowed(struct move_source *s);
/* Like move_source_schedule_retry_if_allowed(), if all of s->refusals may be momentary. */
void move_retry_schedule_if_refusals_transient(struct move_source *s);
/* Extends the time for retries, because the target is still loading its data path. */
void move_retry_extend_for_target_startup(struct move_source *s);
/* A `failed` callback that sets s->again from the code of the supervisor's error. */
enum step_failure move_retry_classify_supervisor_failure(void *arg, int status, json_t *error);
/* Cancel a scheduled retry. Returns false if there is none. */
bool move_retry_cancel(const char *app);

/* ---- other files ---- */

/* cancel.c: reply to a pending cancel request once the migration has finished. */
void move_cancel_answer_pending_request(struct move_source *s);

/* volume_copy.c */
extern const struct operation_step source_volume_check, source_volume;

#endif
