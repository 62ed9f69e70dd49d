/* SPDX-License-Identifier: GPL-2.0 */
/*
 * State of a checkpoint in progress. Private to checkpoint.c (request and step order), checkpoint_ahead.c,
 * checkpoint_copies.c, checkpoint_freeze.c and checkpoint_keep.c (steps), and checkpoint_outcome.c
 * (completion). Used on the event loop thread.
 */
#ifndef SSI_CHECKPOINT_INT_H
#define SSI_CHECKPOINT_INT_H

#include "checkpoint.h"
#include "checkpoint_decide.h"
#include "checkpoint_program.h"
#include "userland/netd/apps/operations/freeze_watch.h"
#include "userland/netd/apps/operations/steps.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/netd/migration/connstate/connstate.h"
#include "userland/netd/migration/migration_int.h"

#define CHECKPOINT_DIR_MAX 3800

struct checkpoint_operation {
	struct step_runner steps;
	struct app_operation *operation;
	struct netd *netd;
	struct peer_call *call;
	char app[APP_NAME_MAX];
	enum checkpoint_state state;
	enum checkpoint_then then;
	char dir[CHECKPOINT_DIR_MAX];
	/* current location of the images, complete or not */
	char images[CHECKPOINT_DIR_MAX + APP_NAME_MAX + 2];
	loss_set accepted;
	unsigned int number;
	unsigned int versions;		    /* versions to keep in dir, 0 = all */
	unsigned int keep_s;		    /* seconds for which the connections are kept */
	uint64_t since_ms;		    /* timestamp that identifies this checkpoint's kept connections */
	int connections;		    /* number of kept connections */
	struct connstate_records connstate; /* of the kept connections */
	struct migration_plan plan;
	struct check_reply checked; /* holds a reference to its `json` */
	struct share_reply shared;
	json_t *about;		      /* for the manifest */
	json_t *data;		      /* copy of the --data directory list for a worker thread */
	json_t *image;		      /* likewise, the file of its container image, or NULL */
	struct program_files program; /* executables and libraries */
	json_t *contents;	      /* the other read-only files; see file_contents.h */
	json_t *filled;	 /* see move_private_paths_select(); their entries are added to `contents` */
	json_t *copies;	 /* their manifest entries */
	uint64_t copied; /* bytes of those files copied */
	json_int_t bytes;
	json_t *error; /* reason for the rollback, reported once the application has resumed */
	struct freeze_watch *pause;
	char overdue[256]; /* timeout message, "" if there was no timeout */
	uint64_t t_freeze;
	double frozen_ms;
};

/* checkpoint_ahead.c */
extern const struct operation_step checkpoint_place, checkpoint_check, checkpoint_share, checkpoint_round,
	checkpoint_notice;

/* Applies loss_rule.h to the checks so far. Returns false if it has begun the rollback. */
bool checkpoint_admit(struct checkpoint_operation *c);

/* checkpoint_freeze.c */
extern const struct operation_step checkpoint_dump, checkpoint_resume, checkpoint_seal,
	checkpoint_notify_origin, checkpoint_discard, checkpoint_thaw;

/* checkpoint_copies.c */
extern const struct operation_step checkpoint_shared_paths, checkpoint_program, checkpoint_late_paths,
	checkpoint_late_digests, checkpoint_copies;

/* checkpoint_keep.c */
extern const struct operation_step checkpoint_hold, checkpoint_held, checkpoint_reserve, checkpoint_reserved,
	checkpoint_release_ports;
/* Returns the number of connections to keep, or -errno. */
int checkpoint_count_connections_to_keep(struct checkpoint_operation *c);

/* checkpoint_outcome.c */

/* Returns the application's supervisor, or NULL if it is gone. */
struct supervisor *checkpoint_find_supervisor(const struct checkpoint_operation *c);
void checkpoint_set_state(struct checkpoint_operation *c, enum checkpoint_state state);
/* Roll back the checkpoint, then report `error` (stolen). */
void checkpoint_roll_back_and_fail(struct checkpoint_operation *c, json_t *error);
/* The `fail` and `end` callbacks of struct operation_step_sequence. */
void checkpoint_on_step_failed(void *arg, const char *what, int status, json_t *error);
void checkpoint_on_steps_completed(void *arg);

#endif
