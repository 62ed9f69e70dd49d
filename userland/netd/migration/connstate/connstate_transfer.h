/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Transfers the records of connstate.h in a migration. They travel beside the images, so that the target imports
 * most of them while CRIU dumps the application. A migration without records sends no message.
 */
#ifndef SSI_MIGRATION_CONNSTATE_TRANSFER_H
#define SSI_MIGRATION_CONNSTATE_TRANSFER_H

#include "connstate.h"
#include "userland/netd/apps/operations/steps.h"

struct move_connstate {
	struct connstate_records records;
	struct connstate_records precopied; /* sorted by their tuples */
	size_t sent;			    /* records */
	unsigned int unanswered;	    /* requests */
	bool target_tracks;		    /* the target tracks connections */
	bool has_accepted;		    /* `records` has the incoming connections */
	bool is_awaited;		    /* the step waits for the answers */
	int status;			    /* the first failure, as for step_runner_deliver_reply() */
	json_t *error;
};

struct move_source;

/* Sends the entries of established connections before the freeze, which then omits those that have not changed. */
extern const struct operation_step source_connstate_precopy;
/* Source: call this early in the dump. Only the first call has an effect. */
void move_connstate_send_accepted(struct move_source *s);
/* Sends the remaining records, and waits until the target has imported all. */
extern const struct operation_step source_connstate;
/* Call this when the application runs on the target. */
void move_connstate_finish_on_source(struct move_source *s);
void move_connstate_free(struct move_connstate *c);

/* Target: imports the records of a request and appends them to `records`. Returns the reply. */
json_t *move_connstate_receive(struct netd *n, struct connstate_records *records, json_t *request);

#endif
