/* SPDX-License-Identifier: GPL-2.0 */
/*
 * When a segment is tried, with how many frames, and when an address changes its way: pure functions.
 *
 * A switch with storm control floods a few frames and drops many. So beside the small rounds there are large ones, which last a
 * second at half as much again as clients send: when they send more than was ever tried, and now and then. An address goes back
 * to the shared MAC only when the rate passes at which that failed, or it would do so every night.
 */
#ifndef SSI_FLOOD_RULES_H
#define SSI_FLOOD_RULES_H

#include <stdbool.h>
#include <stdint.h>

#define FLOOD_FEW  20 /* frames of a small round, all at once */
#define FLOOD_MOST 10000

/* What the judge of one address knows. All zero to begin with. Times: milliseconds, of any clock that does not begin at 0. */
struct flood_record {
	unsigned int traffic;	     /* packets a second that clients sent lately */
	unsigned int frames;	     /* of the last round */
	unsigned int proven;	     /* frames of the last large round that passed */
	unsigned int against;	     /* rounds in a row that spoke against the present way */
	uint64_t round_ms, large_ms; /* when the last ones ended */
};

/* failed_at: the address has a front because rounds of so many frames failed; 0: it has none. Frames to send now, or 0. */
unsigned int flood_due(const struct flood_record *r, unsigned int failed_at, uint64_t now_ms);
/* Of `sent` frames the node that heard least heard `heard`. */
bool flood_passed(unsigned int sent, unsigned int heard);
/* A round has ended. True: the address is to change its way. */
bool flood_tried(struct flood_record *r, unsigned int failed_at, unsigned int frames, bool passed,
		 uint64_t now_ms);

#endif
