/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A service that has left files outside its data directories, its volume and shared storage can start only on the node that
 * has them. That node copies the list of its supervisor into the service's mark (tables/records/kept_table.h). Readers
 * compare the mark with the current definition, so a declaration also takes effect while that node is down. The mark
 * outlasts the service's deletion, as the record of a data directory does, and binds the next service of that name.
 */
#ifndef SSI_SERVICES_UNDECLARED_H
#define SSI_SERVICES_UNDECLARED_H

#include "userland/netd/services/services_int.h"

#define UNDECLARED_WAIT "its undeclared files are on node " /* begins the reason why an instance waits */

/* ---- undeclared.c ---- */

/* Returns a new array with the marked directories that the definition does not cover. */
json_t *undeclared_list_dirs(struct netd *n, const struct kddm_object *service);
/* Returns the node on which these directories keep the service, or 0. */
uint32_t undeclared_find_node(struct netd *n, const struct kddm_object *service);
/*
 * Returns the node of a deleted service's mark, or 0 if the new definition gives up the files. With `if_declared`, the
 * definition must also declare one of the directories.
 */
uint32_t undeclared_find_earlier_node(struct netd *n, const char *name, json_t *definition, bool if_declared);
/* Adds an event to the history if a start on `node` leaves undeclared files behind. */
void undeclared_batch_add_loss(struct netd *n, struct kddm_batch *b, const char *name, uint32_t node);
/* Records that the service has started on `node` before this node could mark `dirs`. */
void undeclared_record_unmarked_loss(struct netd *n, const char *name, json_t *dirs, uint32_t node);
/* Reduces what a deleted service keeps to its mark and host name, or to nothing if it has no undeclared files. */
void undeclared_batch_add_deletion(struct netd *n, struct kddm_batch *b, const struct kddm_object *service);
/* Returns a new string that says how to declare them. */
json_t *undeclared_format_remedy(struct netd *n, const struct kddm_object *service);
void undeclared_add_to_status(struct netd *n, const struct kddm_object *service, json_t *problems,
			      json_t *advice);
/* Returns true if the service could run on `node`, were its files not on the node `holder`. */
bool undeclared_is_alternative(struct netd *n, const struct kddm_object *service, uint32_t node,
			       uint32_t holder);

/* ---- undeclared_mark.c ---- */

/* `dirs` is the supervisor's last list, or NULL. */
void undeclared_note_exit(const char *app, json_t *dirs);
/* Updates the mark of a local instance. Returns false while the instance must keep its state for that purpose. */
bool undeclared_update_mark(struct netd *n, const struct kddm_object *service, const char *app, bool runs);
/* Call before each examination. Marks or reports what the supervisors have noted on the disk; see written_note.h. */
void undeclared_review_notes(struct netd *n);
/* Call after each examination. Forgets the instances that it has not asked about. */
void undeclared_prune_stale_state(void);

#endif
