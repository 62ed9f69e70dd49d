/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Pure functions that decide when to test a segment's flooding, with how many frames, and when a VIP
 * changes mode.
 *
 * A switch with storm control floods a few frames but drops most of a large number. Small trials are
 * therefore complemented by large ones, which send 1.5 times the client packet rate for one second. Large
 * trials run periodically and whenever client traffic exceeds the tested rate. A VIP returns to the shared
 * MAC only if the rate that failed now passes; otherwise it would switch back in every quiet period.
 */
#ifndef SSI_FLOOD_RULES_H
#define SSI_FLOOD_RULES_H

#include <stdint.h>

#define FLOOD_FEW  20 /* frames in a small trial, sent at once */
#define FLOOD_MOST 10000

/*
 * The coordinator's state for one VIP, initially all zero. Times are milliseconds on any clock that does
 * not start at 0.
 */
struct flood_record {
	unsigned int traffic;	     /* recent client packets per second */
	unsigned int heard;	     /* the fewest frames that a node received in the last trial */
	unsigned int frames;	     /* frames in the last trial */
	unsigned int proven;	     /* `heard` of the last large trial, if that passed */
	unsigned int against;	     /* consecutive trials that contradicted the current mode */
	uint64_t trial_ms, large_ms; /* end times of the last trial and the last large trial */
};

/*
 * Returns the number of frames to send now, or 0. `failed_at` is the trial size whose failure put the VIP
 * in director mode, or 0 if it uses the shared MAC.
 */
unsigned int flood_due(const struct flood_record *r, unsigned int failed_at, uint64_t now_ms);
/* Returns true if receiving `heard` of `sent` frames counts as a pass. */
bool flood_passed(unsigned int sent, unsigned int heard);
/* Records a finished trial, for which `traffic` and `heard` are set. Returns true if the VIP must change mode. */
bool flood_record_trial(struct flood_record *r, unsigned int failed_at, unsigned int frames, bool passed,
			uint64_t now_ms);

#endif
