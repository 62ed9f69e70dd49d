/* SPDX-License-Identifier: GPL-2.0 */
/* The stream of the data directories (ckpt/datastream/stream.h). */
#ifndef SSI_MIGRATION_DATA_STREAM_H
#define SSI_MIGRATION_DATA_STREAM_H

#include "userland/netd/apps/operations/steps.h"

struct move_source;
struct transfer_progress;

struct move_data_dir_stream_stats {
	uint64_t left, compared,
		walked; /* the work in the freeze, as in struct data_transfer_stats; 0 before pre-copy */
	struct {
		json_int_t sent, compared, examined;
	} frozen; /* the work that was done in the freeze */
};

/* The stream is used unless the application has no data directories on this node. */
void move_data_dir_stream_decide_use(struct move_source *s);
/* Takes the totals from the sender's last `progress` event. */
void move_data_dir_stream_record_totals(struct move_source *s, const struct transfer_progress *event);
/* Adds them to the result of the migration. */
void move_data_dir_stream_add_to_result(const struct move_source *s, json_t *result);
/* Open the stream, and hand it to the source's supervisor. */
extern const struct operation_step source_data_stream, source_data_send;
/* Runs a last iteration, after which the sender follows the changes on its own until the freeze. */
extern const struct operation_step source_data_follow;

#endif
