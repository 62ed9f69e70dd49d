/* SPDX-License-Identifier: GPL-2.0 */
/* Internal interfaces of live migration. Checkpoints and drains use some of them too. */
#ifndef SSI_MIGRATION_INT_H
#define SSI_MIGRATION_INT_H

#include "userland/lib/proto/messages/message.h"
#include "userland/netd/apps/apps.h"
#include "userland/netd/apps/supervisor/supervisors.h"
#include "userland/netd/ctl/answer.h"
#include "userland/netd/ctl/ctl.h"
#include "userland/netd/netd.h"
#include "userland/netd/peers/peer.h"

#define MOVE_IMAGE_DIR	NETD_RUN_DIR "/images"
#define MOVE_IMAGE_ROOM "75%" /* of RAM */

#define MOVE_CHECK_MS	60000  /* the supervisor inspects every open file */
#define MOVE_PEER_MS	15000  /* small requests to the other node */
#define MOVE_AWAIT_MS	20000  /* for the target to prepare; the source keeps its CRIU ready for 30 s */
#define MOVE_APPLIED_MS 5000   /* for a log entry to be applied on both nodes */
#define MOVE_BULK_MS	600000 /* dump, transfer, restore */
/*
 * Timeout for operations whose duration depends on the amount of data: a pre-copy iteration, a whole
 * migration, and the disk I/O of a checkpoint. It is effectively unlimited; the watchdog in freeze_watch.h limits
 * how long an application stays frozen.
 */
#define MOVE_ROUND_MS 86400000

struct move_source;
struct move_target;

struct move_manager {
	struct netd *netd;
	struct move_source *sources;
	struct move_target *targets;
	unsigned int takes;	    /* incoming program file streams, which precede their move_target */
	struct move_watch *watches; /* clients waiting for a migration */
	/* pending stdio connections from local supervisors to remote ones */
	struct introduction *introductions;
};

#define MOVE_DIR_MAX (sizeof(MOVE_IMAGE_DIR) + APP_NAME_MAX)
/* Returns a plan without options. It borrows `dir`, which is set to the application's image directory. */
struct migration_plan move_plan_new(struct netd *n, const char *app, char dir[MOVE_DIR_MAX]);
/* Build the request `restore`. With `reconnect`, the connections of a checkpoint are restored too. */
json_t *move_build_restore_request(struct netd *n, const char *app, struct migration_plan plan,
				   bool reconnect);
/*
 * Build the request that notifies the application's processes in advance ("moving" to `node`, or "saving"
 * on it). Stores the timeout for the reply in *timeout_ms.
 */
json_t *move_build_app_advance_notice_request(struct netd *n, const char *what, uint32_t node,
					      unsigned int *timeout_ms);
/* Returns the loss for a failure of that request. */
json_t *move_notice_failure(int status, json_t *error);

/*
 * Add an update of the migration record's step to a batch. The update is conditional on the version read
 * here.
 */
int move_batch_set_record_step(struct kddm_batch *b, struct netd *n, const char *app, enum move_step step,
			       const char *reason);
/*
 * Add port updates to a batch. move_batch_put_ports_on_hold() puts the application's local ports on hold for `dst`.
 * move_batch_transfer_ports() assigns its held ports to `node`.
 */
int move_batch_put_ports_on_hold(struct kddm_batch *b, struct netd *n, const char *app, uint32_t dst);
int move_batch_transfer_ports(struct kddm_batch *b, struct netd *n, const char *app, uint32_t node);
/*
 * True if the application has a local port that is not on hold, because it was opened after the hold began.
 */
bool move_app_has_ports_not_on_hold(struct netd *n, const char *app);
/* Add the update that gives the name in `old` to `v->node`. A shadow on a third node stays usable. */
int move_batch_transfer_name(struct kddm_batch *b, struct netd *n, const struct kddm_object *old,
			     const struct app_record *v);
/*
 * Add updates that take back the ports and the name that the switchover gave to `from`. The copy on that
 * node must never have run.
 */
int move_batch_return_app_to_source(struct kddm_batch *b, struct netd *n, const char *app, uint32_t from,
				    uint32_t pid);
/*
 * Add an update of the application's state to a batch. A `pid` of 0 leaves the PID unchanged. Returns
 * -ESTALE if `node` no longer owns the name.
 */
int move_batch_set_app_state(struct kddm_batch *b, struct netd *n, const char *app, uint32_t node,
			     enum app_state state, uint32_t pid);
void move_record_remove(struct netd *n, const char *app);
/* Likewise, and gives the history the downtime and the order, which a node failure removes from the record. */
void move_record_complete(struct netd *n, const char *app, const struct move_order *order,
			  double downtime_ms);

enum move_how {
	MOVE_DRY_RUN,
	MOVE_RUNNING, /* the application runs until the dump freezes it */
	MOVE_STILL,   /* the application is frozen before its ports are put on hold; see retry.c */
	MOVE_SHADOW,  /* not a migration, and neither listed nor found; see shadow_setup.h */
};

/* One attempt at a migration. */
struct move_attempt_params {
	uint32_t dst;
	enum move_how how;
	struct move_order ordered;
	uint32_t max_pause_ms; /* limit for the estimated freeze, 0 if none */
	uint64_t bandwidth;    /* limit for pre-copy in bytes per second, 0 if none */
	loss_set accept;
	bool hurried;		      /* see move_run_request */
	unsigned int retries;	      /* earlier attempts that met a momentary obstacle; see retry.c */
	uint64_t until_ns;	      /* uv_hrtime() at which retrying ends; valid after the first attempt */
	bool avoids_module;	      /* see struct move_tcp_conns_method */
	unsigned int shadow_failures; /* see struct move_onto_shadow */
};

/* before_freeze.c */
void move_source_begin_migration(struct netd *n, const char *app, const struct move_attempt_params *order,
				 struct peer_call *call);

/* freeze.c */
void move_source_on_processes_seized(struct netd *n, const char *app);

/* cancel.c */
int move_cancel_register_handlers(struct netd *n);

/* source.c */
void move_source_on_record_changed(struct netd *n, const char *app, const struct migration_record *m);
void move_source_on_record_removed(struct netd *n, const char *app, const struct migration_record *m);
void move_source_reconcile_with_record(struct netd *n, const char *app, const struct migration_record *m);
/* Finish all outgoing migrations whose records were removed without a notification. */
void move_source_finish_all_with_removed_record(struct netd *n);
/*
 * The application exited. Pending requests to its supervisor may go unanswered until the supervisor exits
 * too.
 */
void move_source_on_app_exited(struct netd *n, const char *app);
void move_source_on_supervisor_gone(struct netd *n, const char *app);

/* target.c */
int move_target_register_handlers(struct netd *n);
void move_target_on_record_changed(struct netd *n, const char *app, const struct migration_record *m);
void move_target_on_record_removed(struct netd *n, const char *app, const struct migration_record *m);
void move_target_reconcile_with_record(struct netd *n, const char *app, const struct migration_record *m);
/* Returns true until an incoming migration has let go of the supervisor and the held packets. */
bool move_target_is_active(struct netd *n, const char *app);
/* Removes the resume tokens of the migrations that were aborted while netd was not running. */
void move_target_remove_stale_resume_tokens(struct netd *n);
/* Finish all incoming migrations whose records were removed without a notification. */
void move_target_finish_all_with_removed_record(struct netd *n);
/* The application's supervisor is ready for the images. Returns false if no migration is waiting for it. */
bool move_target_on_supervisor_ready(struct netd *n, const char *app);
/* CRIU has started on this node and is waiting for the images. */
void move_target_on_criu_awaiting_images(struct netd *n, const char *app);
/*
 * The restored copy died before it ran, whichever request was pending. The source resumes its own copy,
 * taking the application back if necessary.
 */
void move_target_on_app_died_before_resume(struct netd *n, const char *app, json_t *error);
/* The application exited. It may have run, if it had already been told to resume. */
void move_target_on_app_exited(struct netd *n, const char *app);
void move_target_on_supervisor_gone(struct netd *n, const char *app);

/* stdio_relay.c: relays stdio and signals between a supervisor and its migrated application */
int move_stdio_register_handlers(struct netd *n);
/* Connect the local supervisor, which is in state "moved", to the node that runs its application. */
void move_stdio_connect_to_app_node(struct netd *n, const char *app);
/*
 * Like move_stdio_connect_to_app_node(), for a node where the application has exited but its output and exit status may
 * still be pending.
 */
void move_stdio_connect_for_exited_app_output(struct netd *n, const char *app, uint32_t node);
/*
 * Either supervisor reported that the stdio stream is down. `place` names the node that the stream last
 * came from, or is NULL.
 */
void move_stdio_on_stream_lost(struct netd *n, const char *app, const char *place);
/*
 * The application now runs on this node. Redirect its output to the log if the node of its original
 * supervisor has failed.
 */
void move_stdio_redirect_to_log_if_origin_down(struct netd *n, const char *app);

#endif
