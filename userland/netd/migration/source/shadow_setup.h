/* SPDX-License-Identifier: GPL-2.0 */
/* Connects a local application to its shadow, with the checks and the program files of a migration. */
#ifndef SSI_MIGRATION_SHADOW_SETUP_H
#define SSI_MIGRATION_SHADOW_SETUP_H

#include <jansson.h>

#include "userland/netd/tables/records/shadow_table.h"

struct netd;

enum connect_outcome {
	CONNECT_DONE,
	CONNECT_OBSOLETE, /* the record has lost the place, or a migration or checkpoint has begun */
	CONNECT_BLOCKED,  /* by the application, so another node would not help */
	CONNECT_DELAYED,  /* the shadow's node is busy or does not respond */
	CONNECT_REFUSED,
};

/* `why` and the notes of the checks are borrowed. */
typedef void move_shadow_fn(void *arg, enum connect_outcome outcome, const char *why, json_t *notes);

struct move_shadow {
	move_shadow_fn *done;
	void *arg;
	enum connect_outcome outcome;
	uint64_t round; /* that is checked */
	json_t *spares; /* as in round_approval */
};

/* Calls `done` once, possibly before it returns, unless netd stops. */
void move_shadow_connect(struct netd *n, const char *app, struct shadow_place place, move_shadow_fn *done,
			 void *arg);
/*
 * Checks on the shadow's node that a round can resume, and calls `done` in the same way. `round` is `unchecked` of the
 * supervisor's status. That round gets its program files, and the supervisor commits or skips it. With 0, the last
 * confirmed round is checked again.
 */
void move_shadow_check_round(struct netd *n, const char *app, struct shadow_place place, uint64_t round,
			     move_shadow_fn *done, void *arg);

#endif
