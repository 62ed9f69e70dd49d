/* SPDX-License-Identifier: GPL-2.0 */
/* Says which events of the history a change of a table stands for. Each file covers one kind of object. */
#ifndef SSI_EVENTS_H
#define SSI_EVENTS_H

#include "userland/netd/history/history.h"

#define SENTENCE_SIZE 384
/* Formats a string that is valid until the end of the enclosing block. */
#define SENTENCE(...) events_format((char[SENTENCE_SIZE]){0}, __VA_ARGS__)
__attribute__((format(printf, 2, 3))) const char *events_format(char *text, const char *fmt, ...);

int events_start(struct netd *n);

void describe_node_change(const struct table_change *c);
void describe_setting_change(const struct table_change *c);
void describe_app_change(const struct table_change *c);
void describe_suspension_change(const struct table_change *c);
void describe_shadow_change(const struct table_change *c);
void describe_move_change(const struct table_change *c);
void describe_service_change(const struct table_change *c);
void describe_volume_change(const struct table_change *c);

/* Adds the events that the state machine's rules cause when a node loses its applications. */
void describe_app_losses(const struct table_change *c, uint32_t node, bool suspends, const char *cause);
void on_suspension_removed(void *netd, const struct kddm_object *old);
/* Records the outcome for a service whose suspended instance `app` on `node` will not continue. */
void record_end_of_suspended_instance(struct netd *n, const char *app, uint32_t node, uint64_t since_ms);
/* Returns true if the node was drained and shut down before its last death, and has not left since. */
bool node_was_shut_down(const char *name);

/* Records the times in which this node had no lease. Call fencing_events_on_lease() after the fence has got each lease. */
void fencing_events_start(struct netd *n);
void fencing_events_stop(void);
void fencing_events_on_lease(uint64_t expiry_ns);

#endif
