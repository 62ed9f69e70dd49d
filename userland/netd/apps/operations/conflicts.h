/* SPDX-License-Identifier: GPL-2.0 */
/* The conflict matrix: which running operation refuses which new one on the same application. These functions are pure. */
#ifndef SSI_CONFLICTS_H
#define SSI_CONFLICTS_H

#include "userland/lib/util/json/error_kind.h"
#include "userland/netd/apps/app_status_rules.h"

/* If several running operations refuse a new one, the error names the first in this order. */
enum app_operation_kind {
	APP_OP_DRY_RUN,
	APP_OP_MIGRATION,
	APP_OP_START,  /* runs from the claim of the name until the application is steady */
	APP_OP_FREEZE, /* is requested by `freeze` and `thaw`, and runs while the application is frozen */
	APP_OP_CHECKPOINT,
	APP_OP_RESTORE,
	APP_OP_TAKEOVER,
	APP_OP_SHADOW_SETUP, /* the primary node places, connects or stops a shadow */
	APP_OP_KINDS,
};

#define APP_OP_BIT(kind) (1u << (kind))

struct app_conflict {
	enum error_kind kind;
	const char *text, *remedy;
	bool follows_name; /* the application's name is the subject of `text` */
	bool is_busy;	   /* a drain tries again later, instead of trying another target */
};

/* Returns the operations that the replicated tables show, as a set of APP_OP_BIT(). */
unsigned int app_operations_in_tables(const struct app_status *s);
/* Returns NULL if the set `running` admits the operation `wanted`. */
const struct app_conflict *app_conflict_find(enum app_operation_kind wanted, unsigned int running);

#endif
