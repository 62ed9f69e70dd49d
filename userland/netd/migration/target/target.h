/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Target-side state of a migration. Private to prepare.c, target.c and restored_copy.c. Used on the
 * event loop thread.
 */
#ifndef SSI_MIGRATION_TARGET_H
#define SSI_MIGRATION_TARGET_H

#include "userland/lib/proto/relay/lane_set.h"
#include "userland/netd/migration/check/capacity.h"
#include "userland/netd/migration/connstate/connstate_transfer.h"
#include "userland/netd/migration/migration_int.h"
#include "userland/lib/util/json/error_kind.h"
#include "userland/netd/migration/state_machine.h"
#include "userland/netd/apps/operations/freeze_watch.h"

struct move_target {
	struct move_target *next;
	struct netd *netd;
	char app[APP_NAME_MAX];
	uint64_t id;
	uint32_t src;
	/* start time that identifies the application after it was returned to the source */
	uint64_t since_ms;
	enum target_state state;
	enum move_step step;	    /* the record's step as known here, from IMAGE_COMPLETE on */
	struct migration_plan plan; /* `rounds` counts the iterations received */
	char dir[MOVE_DIR_MAX];
	unsigned int pending; /* references held by pending callbacks */
	uint32_t pid;
	struct lane_set lanes; /* until the memory stream opens */
	json_t *received;      /* statistics from the supervisor */
	/* program files with a different path here (program_transfer.h) */
	json_t *program;
	struct connstate_records connstate; /* of a copy that has not run yet */
	uint64_t precopy_cgroup;	    /* of the pre-copied sockets, or 0 */
	bool fails_quietly;
	char why[256];
	enum error_kind kind;	    /* of `why` */
	struct arrival arrival;	    /* ends when the copy is restored or abandoned */
	struct freeze_watch *pause; /* watchdog, started after the switchover */
	struct peer_call *prepare;  /* answered when the supervisor is waiting */
	struct peer_call *round;    /* answered when the iteration has arrived */
	struct peer_call *await;    /* answered when CRIU is waiting for the images */
	struct peer_call *restore;  /* answered when the copy is running or has failed */
};

/* ---- target.c */

struct move_target *move_target_find(struct netd *n, const char *app);
/* Create a migration and add it to the list.  */
struct move_target *move_target_new(struct netd *n, const char *app, uint64_t id, uint32_t src,
				    enum target_state state);
void move_target_set_state(struct move_target *t, enum target_state state);
/* Drop a reference. A finished migration is freed with the last one. */
void move_target_unref(struct move_target *t);
struct supervisor *move_target_find_supervisor(struct move_target *t);
/* Send a request to the supervisor. Takes a reference, which the callback must drop. */
void move_target_ask_supervisor(struct move_target *t, json_t *request, int fd, unsigned int ms,
				supervisor_done_fn *done);
/* Send `answer` (stolen) in reply to the source's pending requests. */
void move_target_answer_pending_calls(struct move_target *t, json_t *answer);
void move_target_finish_and_reply(struct move_target *t, json_t *answer);

/* ---- restored_copy.c */

/*
 * Create the resume token, a per-migration file whose removal decides whether the copy runs. CRIU's worker
 * removes it before the copy executes anything; netd removes it to prevent the copy from running. The token
 * is created before the switchover. Returns 0 or -errno.
 */
int move_target_create_resume_token(struct move_target *t);
void move_target_remove_resume_token(struct move_target *t);
/* Resume the copy if it is restored and the switchover has been applied on this node. */
void move_target_resume_restored_app_if_ready(struct move_target *t);
/* Discard the copy, because the migration ended before the switchover or the copy is incomplete. */
void move_target_discard_restored_app(struct move_target *t);
/*
 * Like move_target_discard_restored_app(), with a reason. Before the switchover, the source is informed and aborts. After
 * a switchover caused by the source's failure, this was the last copy.
 */
__attribute__((format(printf, 3, 4))) void move_copy_fail_as(struct move_target *t, enum error_kind kind,
							     const char *fmt, ...);
#define move_copy_fail(t, ...) move_copy_fail_as(t, KIND_FAILED, __VA_ARGS__)
/* Handle the source's query for the outcome of the restore. The query may be repeated. */
void move_target_answer_restore_outcome(struct netd *n, const char *app, uint64_t id, uint32_t from,
					struct peer_call *call);

/* ---- prepare.c */

int move_prepare_register_handler(struct netd *n);

#endif
