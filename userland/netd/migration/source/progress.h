/* SPDX-License-Identifier: GPL-2.0 */
/* The source's view of how far a migration is. It is computed from the supervisor's `progress` events. */
#ifndef SSI_MIGRATION_PROGRESS_H
#define SSI_MIGRATION_PROGRESS_H

#include <jansson.h>
#include <stdint.h>

#include "userland/lib/proto/messages/message.h"

struct move_source;
struct netd;

enum move_part { PART_IMAGES, PART_MEMORY, PART_DATA, PARTS };

struct move_progress {
	uint64_t left[PARTS];
	uint64_t position[PARTS];    /* the bytes that the current iteration has read */
	uint64_t read, sent_of_read; /* bytes before and after compression, at the last event */
	uint64_t changed;	     /* bytes that the application has written to its data directories */
	uint64_t change_rate;	     /* bytes per second, of the data directories ... */
	uint64_t dirty_rate;	     /* ... and of the memory */
	bool dirty_known;	     /* the first iteration measures no rate */
	uint64_t rate;		     /* bytes per second that are sent */
	unsigned int throttle; /* the percentage of its CPU time that the application is limited to, or 0 */
	struct {
		uint64_t ms, sent, changed;
	} sample;
};

void move_progress_update_from_supervisor_event(struct netd *n, const char *app,
						const struct transfer_progress *event);
/* Returns the fields that `netctl moves` shows. */
json_t *move_progress_to_json(struct move_source *s);

#endif
