/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The transitions of one record of the table `data`, as pure functions. data_model_test.cc runs them against
 * real directories.
 */
#ifndef SSI_DATA_RECORD_H
#define SSI_DATA_RECORD_H

#include <errno.h>

#include "data_table.h"

/* Includes the free entries. */
#define data_for_each_entry(v, e) \
	for (const struct data_dir_node_entry *e = (v)->entries; e < (v)->entries + DATA_NODES; e++)

static inline bool data_entry_node_has_current_copy(const struct data_dir_node_entry *e)
{
	return e->state != DATA_ABSENT && e->state != DATA_STALE;
}

/* Returns true if `identity` is that of a directory, but not of the one that the entry has recorded. */
static inline bool data_entry_dir_identity_differs(const struct data_dir_node_entry *e, uint64_t identity)
{
	return identity && e->identity && identity != e->identity;
}

bool data_record_has_app_name(const struct data_dir_record *v, const char *app);
/* Returns 0 if the record lacks the name. */
uint64_t data_record_app_last_used_ms(const struct data_dir_record *v, const char *app);
bool data_record_is_empty(const struct data_dir_record *v);
/* Returns NULL if no node has a current copy. */
const struct data_dir_node_entry *data_record_find_current_copy(const struct data_dir_record *v);
/* Returns an entry of zeros if the record has none for `node`. */
const struct data_dir_node_entry *data_record_entry_for_node(const struct data_dir_record *v,
							     const char *node);
/* Creates a missing entry, if necessary in place of the oldest copy. Returns NULL if no entry is available. */
struct data_dir_node_entry *data_record_find_or_add_node_entry(struct data_dir_record *v, const char *node);

/* Makes `app` the owner. A full record loses its least recent name other than `first` and `spared`, which may be NULL. */
void data_record_set_owner_app(struct data_dir_record *v, const char *app, uint64_t used_ms,
			       const char *spared);
void data_record_remove_app_name(struct data_dir_record *v, const char *app);

/* The switchover: the pending copy on `node` becomes the current one. `identity` is 0 if it is unknown. */
void data_record_switch_over_to_node(struct data_dir_record *v, const char *node, uint64_t identity,
				     bool restored, uint64_t now_ms);
/* Reverses a switchover from `node`. The new copy must never have been used. */
void data_record_undo_switchover(struct data_dir_record *v, const char *node);
/* Makes the old copy on `node` the current one. The node must have no task. */
void data_record_revert_to_old_copy(struct data_dir_record *v, const char *node, uint64_t now_ms);
/* Records the last round of a shadow as the old copy on `node`. Returns false if no entry is available. */
bool data_record_add_shadow_copy(struct data_dir_record *v, const char *node, uint64_t round_ms);
/* Makes the foreign directory `identity` on the current node the current copy. */
void data_record_adopt_unknown_dir_as_current(struct data_dir_record *v, uint64_t identity, uint64_t now_ms);

/* The next thing that a node has to do to make its disk agree with its entry. */
enum data_task {
	DATA_NO_TASK,
	DATA_REJECT, /* changes only the record, so that no switchover can follow the rollback */
	DATA_ROLL_BACK,
	DATA_COMMIT,
	DATA_VERIFY,
	DATA_RETURN,
	DATA_RETIRE,
	DATA_PRUNE,
};

#define DATA_EFOREIGN EMEDIUMTYPE /* a task has found a foreign directory */

enum data_task data_entry_pending_task(const struct data_dir_node_entry *e);
/* Records that `node` has done its task. `identity` is the result of data_dir_run_pending_disk_task(). */
void data_record_mark_task_done(struct data_dir_record *v, const char *node, uint64_t identity);

#endif
