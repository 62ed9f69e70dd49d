/* SPDX-License-Identifier: GPL-2.0 */
/* The history of the cluster; see README.md. A stored event is valid until control returns to the event loop. */
#ifndef SSI_HISTORY_H
#define SSI_HISTORY_H

#include "event.h"
#include "userland/netd/netd.h"

/* One operation of a batch that is about to be submitted. */
struct table_change {
	struct netd *netd;
	struct kddm_batch *batch;
	json_t *note;		       /* see kddm_batch_set_note(); may be NULL */
	uint8_t kind;		       /* enum kddm_op_kind */
	uint16_t table;		       /* enum object_type */
	const struct kddm_object *old; /* NULL for a new object, and for a membership operation */
	const struct kddm_object *obj; /* NULL for a removal */
};

/* `describe` calls history_add() for each event that a change stands for. */
int history_start(struct netd *n, void (*describe)(const struct table_change *c));
void history_stop(void);

/* Records the event together with the changes of an atomic batch. */
void history_add(struct kddm_batch *b, const struct event *e);
/* Like history_add(), but the batch fails if a concurrent batch has recorded the same ID. */
void history_add_once(struct kddm_batch *b, const struct event *e);
/* Records an event that changes no table, as soon as the cluster has a quorum. `time_ms` may name an earlier time. */
void history_record(const struct event *e);
/* Records the event only if netd ends before history_record() has got an event with its ID. There is one such event at most. */
void history_record_provisional(const struct event *e);
/* Finds an event that awaits a quorum, such as the provisional one of the previous netd. The strings point into `text`. */
bool history_find_unwritten(uint64_t id, struct event *out, char text[EVENT_TEXT_SIZE]);
/* Returns true while an event of this node awaits the log, or the end of its command. */
bool history_has_pending_events(struct netd *n);

/* These return NULL if there is no such event. */
const struct event *history_newest(void);
const struct event *history_older(const struct event *e);
const struct event *history_find(uint64_t id);
/* Returns true for an object of the table `conf` that belongs to the history. */
static inline bool history_owns(const struct kddm_object *obj)
{
	return *(const char *)obj->key == '~';
}

/* Returns the newest events of an object, oldest first. */
json_t *history_list_of(const char *name, size_t count);
/* Adds the recent losses to the status, and the failing programs of notify.d to its problems. */
void history_add_to_status(json_t *status, json_t *problems);

#endif
