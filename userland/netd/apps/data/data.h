/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the table `data` (tables/records/data_table.h) and the --data directories of this node consistent.
 *
 * `desc` is a supervisor's hello or the description in a checkpoint.
 */
#ifndef SSI_DATA_H
#define SSI_DATA_H

#include <jansson.h>
#include <stdint.h>

struct ctl_request;
struct kddm_batch;
struct netd;

int data_dirs_subsystem_start(struct netd *n);
void data_dirs_subsystem_stop(void);
/* Call when the tables can be trusted, and when a supervisor connects, whose directories may be unknown. */
void data_dirs_reconcile_with_table(void);

/* ---- starts ---- */

/*
 * `node` has the directories: it is "" for this node, and NULL if there are none or `error` is set.
 * `error` is a borrowed answer_error(). Not called if netd shuts down.
 */
typedef void data_claim_fn(void *arg, const char *node, json_t *error);
/*
 * Makes `app`, whose name this node owns, the owner of the directories in `desc`. If they are on this node,
 * also waits until they are in place. `done` may be NULL, and may be called before this function returns.
 */
void data_dirs_claim_for_app(struct netd *n, const char *app, json_t *desc, data_claim_fn *done, void *arg);

#define DATA_RIVAL_REMEDY "give each service its own directory, or delete that service"
/* Returns the name of another service that has `dir`, if the service `name` were to start on `node`, or NULL. */
const char *data_dir_find_conflicting_service(struct netd *n, const char *name, const char *dir,
					      const char *node);

/* ---- migrations and restores; functions that return int add to a batch and return 0 or -errno ---- */

#define DATA_AGAIN_MS  20
#define DATA_TRIES     500
#define DATA_NOT_READY "a node has not yet put its copy of the data directories in order"

#define DATA_FOREIGN_REASON "the directory is not the one that the cluster has recorded"
#define DATA_FOREIGN_REMEDY                                                                          \
	"mount the right file system, return to an old copy with `netctl data revert`, or use this " \
	"directory after `netctl data accept`"

/* Returns {DIR: identity} for the directories whose current copy is on this node, as a new reference. */
json_t *data_dirs_local_identities_to_json(struct netd *n, const char *app, json_t *desc);
/* Appends the blockers that keep the directories from being copied to `node`. */
void data_dirs_append_migration_blockers(struct netd *n, const char *app, json_t *desc, const char *node,
					 json_t *refusals);
/* Announces a copy on `node`. After -EAGAIN, try again every DATA_AGAIN_MS. */
int data_dirs_add_migration_copy_to_batch(struct kddm_batch *b, struct netd *n, const char *app, json_t *desc,
					  const char *node);
int data_dirs_add_restore_copy_to_batch(struct kddm_batch *b, struct netd *n, const char *app, json_t *desc);
/* Returns true if copies of the directories are announced on this node and are not yet the current ones. */
bool data_dirs_have_incoming_local_copy(struct netd *n, const char *app);
/* Makes those copies the current ones. `restored` means that they come from a checkpoint. */
int data_dirs_add_switchover_to_batch(struct kddm_batch *b, struct netd *n, const char *app, bool restored);
/* The same in a log entry of its own. `status` is 0 or -errno. */
void data_dirs_commit_switchover(struct netd *n, const char *app, bool restored,
				 void (*done)(void *arg, int status), void *arg);
/* On the source, reverses the switchover to a node on which the application has never run. */
int data_dirs_add_switchover_undo_to_batch(struct kddm_batch *b, struct netd *n, const char *app,
					   json_t *desc);
/* Returns the node that the table names for the directories, or NULL. */
const char *data_dirs_find_node_with_current_copy(struct netd *n, const char *app, json_t *desc);
/* Returns true if the current copy is on this node. Its supervisor must then not replace it with a link. */
bool data_dirs_are_local(struct netd *n, const char *app, json_t *desc);

/*
 * ---- shadows ----
 *
 * The table does not know the copy of a shadow (shadow_copy.h). A takeover proceeds like the restore of a checkpoint:
 *
 *   1. It begins APP_OP_TAKEOVER, and calls app_operation_set_awaits_data() while step 2 returns -EAGAIN.
 *   2. The entry that takes the name includes data_dirs_add_restore_copy_to_batch().
 *   3. The request `restore` gets `data_recorded` from data_dirs_have_incoming_local_copy().
 *   4. data_dirs_commit_switchover() with `restored` follows the end of the suspension, and precedes the request `resume`.
 *
 * After a failure before step 4, this node rolls its copy back, and the old node's copy stays current.
 * data_shadows.c then keeps the shadow's copy as an old one.
 */

/* Fails the request and returns true if `node` is up and has an old copy, which nothing could delete after it has left. */
bool data_dirs_refuse_leave(struct netd *n, struct ctl_request *r, uint32_t node);

/* Returns a text that names the applications whose data directory on `node` is full, or NULL. */
json_t *data_dirs_list_apps_without_space(struct netd *n, uint32_t node);

#endif
