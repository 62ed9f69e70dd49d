/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A migration to the node of the application's shadow continues the shadow's epoch (run/shadow/loan.h), so it sends only
 * the changes since the last round. One stream replaces those of the memory, the data and the images.
 * An application that changes much memory quickly gets an ordinary migration instead, whose freeze is shorter.
 */
#ifndef SSI_MIGRATION_ONTO_SHADOW_H
#define SSI_MIGRATION_ONTO_SHADOW_H

#include "userland/lib/proto/messages/message.h"
#include "userland/netd/apps/operations/steps.h"

struct move_source;

struct move_onto_shadow {
	uint64_t id;	       /* of the shadow, or 0 in an ordinary migration */
	uint64_t bytes;	       /* of the rounds that have brought the shadow up to date */
	unsigned int failures; /* of earlier attempts */
};

/* Call after the other methods are chosen, but before that of the connections. */
void move_onto_shadow_decide_use(struct move_source *s, const struct prepare_reply *target);
/* Call after a rollback. Returns true if another attempt must follow, with the shadow or without it. */
bool move_onto_shadow_count_failure(struct move_source *s);
void move_onto_shadow_add_to_result(const struct move_source *s, json_t *result);

extern const struct operation_step source_shadow_stream, source_shadow_loan;

#endif
