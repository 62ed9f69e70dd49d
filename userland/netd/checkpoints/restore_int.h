/* SPDX-License-Identifier: GPL-2.0 */
/*
 * State of a restore in progress. Private to restore.c (request and step order), restore_check.c and
 * restore_run.c (steps), and restore_outcome.c (list of restores and completion). Used on the event loop
 * thread.
 */
#ifndef SSI_RESTORE_INT_H
#define SSI_RESTORE_INT_H

#include "checkpoint.h"
#include "checkpoint_decide.h"
#include "restore_dir.h"
#include "userland/netd/apps/operations/freeze_watch.h"
#include "userland/netd/apps/operations/steps.h"
#include "userland/netd/apps/operations/app_operation.h"
#include "userland/netd/migration/connstate/connstate.h"
#include "userland/netd/migration/check/capacity.h"
#include "userland/netd/migration/migration_int.h"

struct restore_operation {
	struct step_runner steps;
	struct restore_operation *next;
	struct app_operation *operation; /* begins once the name is known */
	struct netd *netd;
	unsigned int load_polls; /* waits for the VIP while the data path was loading */
	struct peer_call *call;
	struct restore_dir dir;
	/*
	 * local paths of the executables and libraries (move_program_locate_files_on_target()); NULL if the manifest lists
	 * none
	 */
	json_t *notes; /* differences on this node that do not block the restore */
	json_t *program;
	char app[APP_NAME_MAX]; /* "" until the manifest has been read */
	enum restore_state state;
	uint64_t kept_since_ms, kept_until_ms;
	bool kept_without_clients; /* --keep-connections found no client, and its time has not expired */
	int connections;	   /* number of connections kept by the checkpoint */
	int renewed;		   /* kept connections reserved for this restore: all or 0 */
	struct connstate_records connstate; /* of those connections, until the application runs */
	uint32_t pid;
	loss_set accepted;
	bool as_service;
	bool data_busy; /* the records of the data directories do not yet allow the restore */
	json_t *error;	/* overrides the failed step's default error */
	struct arrival arrival;
	json_t *shortage; /* the blocker, if the node has run short of memory */
	struct freeze_watch *pause;
	char overdue[256]; /* timeout message, "" if there was no timeout */
};

/* restore_check.c */
extern const struct operation_step restore_catch_up, restore_read, restore_check, restore_program,
	restore_address, restore_renew, restore_own, restore_claim;
/* restore_run.c */
extern const struct operation_step restore_supervisor, restore_load, restore_connstate, restore_processes,
	restore_adopt, restore_succeed, restore_data, restore_resume, restore_release;

/* restore_run.c: the `abort` of the arrival. */
void restore_on_memory_short(void *arg, json_t *blocker);

/* restore.c: returns an error if this node cannot restore an application now, otherwise NULL. */
json_t *restore_check_node_is_ready(struct netd *n);

/* restore_outcome.c */

void restore_add_to_active_list(struct restore_operation *r);
/* Find a restore by application name. A restore has a name only after it has read its manifest. */
struct restore_operation *restore_find_by_app_name(const char *app);
void restore_set_state(struct restore_operation *r, enum restore_state state);
/* Roll back the restore completely and report `error` (stolen). */
void restore_roll_back_and_fail(struct restore_operation *r, json_t *error);
/* The `fail` and `end` callbacks of struct operation_step_sequence. */
void restore_on_step_failed(void *arg, const char *what, int status, json_t *error);
void restore_on_steps_completed(void *arg);

#endif
