/* SPDX-License-Identifier: GPL-2.0 */
#ifndef SSI_HISTORY_INT_H
#define SSI_HISTORY_INT_H

#include "actor.h"
#include "history.h"

#define DAY_MS 86400000

/* store.c */
int event_store_start(struct netd *n);
void event_store_put(struct kddm_batch *b, uint64_t id, const char *text, uint64_t expect);
void event_store_trim(void);

/* unwritten.c */
void unwritten_start(struct netd *n);
void unwritten_stop(void);
void unwritten_add(uint64_t id, const char *text);
void unwritten_set_provisional(uint64_t id, const char *text);
size_t unwritten_count(void);
void unwritten_tick(void);

/* commands.c */
void command_events_start(struct netd *n);
void command_event_add(struct kddm_batch *b, json_t *note);

/* query.c */
void history_query_start(struct netd *n);

/* notify.c */
int notify_start(struct netd *n);
void notify_stop(void);
void notify_wake(void);
void notify_tick(void);
void notify_append_problems(json_t *problems);

#endif
