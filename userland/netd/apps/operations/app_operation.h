/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Admits the operations on an application by the matrix in conflicts.h, and keeps the list of those that run on this
 * node. Operations that the replicated tables show count as running too. Runs on the event loop thread.
 */
#ifndef SSI_APP_OPERATION_H
#define SSI_APP_OPERATION_H

#include "conflicts.h"

struct app_operation;
struct netd;

/* Returns NULL and sets `*op`, or returns an error reply that names the conflicting operation or a supervisor that is too old. */
json_t *app_operation_begin(struct netd *n, const char *app, enum app_operation_kind kind,
			    struct app_operation **op);
/* Lists an operation that an earlier netd has admitted, and that the tables still show. */
struct app_operation *app_operation_adopt(const char *app, enum app_operation_kind kind);
/* Clears `*op`, which may be NULL already. */
void app_operation_end(struct app_operation **op);

/* These two give the verdict of app_operation_begin(), for an operation that obstructs no other one while it begins. */
json_t *app_operation_refusal(struct netd *n, const char *app, enum app_operation_kind kind);
bool app_operation_is_admitted(struct netd *n, const char *app, enum app_operation_kind kind);

bool app_operation_is_running(struct netd *n, const char *app, enum app_operation_kind kind);

/* A restore or a takeover on this node owns the supervisor and the name until the application runs. */
bool app_is_being_restored(const char *app);
bool app_any_is_being_restored(void);
/* Records whether such an operation is still unable to announce its data directories. */
void app_operation_set_awaits_data(struct app_operation *op, bool awaits_data);
bool app_restore_awaits_data(const char *app);

#endif
