/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Registry of operations in progress on this node's applications. Migrations, checkpoints and restores
 * register here, and conflicting operations check the registry first. Runs on the event loop thread.
 */
#ifndef SSI_UNDERWAY_H
#define SSI_UNDERWAY_H

#include <stdbool.h>

struct netd;

enum underway_what {
	UNDERWAY_MOVE = 1,
	UNDERWAY_CHECKPOINT = 2,
	UNDERWAY_RESTORE = 4, /* the restore owns the supervisor and the name until the application runs */
	UNDERWAY_AWAITS_DATA =
		8, /* with UNDERWAY_RESTORE: the restore cannot announce its data directories yet */
};

/* Embedded in the operation's context. */
struct app_operation_in_progress {
	struct app_operation_in_progress *next;
	enum underway_what what;
	const char *app; /* borrowed */
};

void app_operation_register(struct app_operation_in_progress *u, enum underway_what what, const char *app);
/* Does nothing if the operation is not registered. */
void app_operation_unregister(struct app_operation_in_progress *u);

/*
 * True if any operation in the mask `what` is in progress for `app`. A migration record counts too,
 * whichever nodes it involves.
 */
bool app_operation_is_in_progress(struct netd *n, const char *app, unsigned int what);
/* True if any operation in the mask `what` is in progress for any local application. */
bool app_operation_any_in_progress(unsigned int what);

#endif
