// SPDX-License-Identifier: GPL-2.0
/* State transitions of checkpoint and restore, as pure functions. */
#include "checkpoint_decide.h"

#define TO(state) (1U << (state))

/* ---- checkpoint ---- */

bool checkpoint_transition_is_valid(enum checkpoint_state from, enum checkpoint_state to)
{
	static const unsigned int next[] = {
		[CHECKPOINT_INSPECTS] = TO(CHECKPOINT_NOTIFIES) | TO(CHECKPOINT_ENDED),
		[CHECKPOINT_NOTIFIES] = TO(CHECKPOINT_HOLDS) | TO(CHECKPOINT_WRITES) | TO(CHECKPOINT_THAWS),
		[CHECKPOINT_HOLDS] = TO(CHECKPOINT_WRITES) | TO(CHECKPOINT_RELEASES),
		[CHECKPOINT_WRITES] = TO(CHECKPOINT_SEALED) | TO(CHECKPOINT_RELEASES) | TO(CHECKPOINT_THAWS),
		/* A thaw request also makes the supervisor discard images that could not be finalized. */
		[CHECKPOINT_COMPLETES] = TO(CHECKPOINT_SEALED) | TO(CHECKPOINT_THAWS),
		[CHECKPOINT_SEALED] = TO(CHECKPOINT_DISCARDS) | TO(CHECKPOINT_RELEASES) |
				      TO(CHECKPOINT_THAWS) | TO(CHECKPOINT_ENDED),
		[CHECKPOINT_DISCARDS] = TO(CHECKPOINT_ENDED),
		[CHECKPOINT_RELEASES] = TO(CHECKPOINT_THAWS),
		[CHECKPOINT_THAWS] = TO(CHECKPOINT_COMPLETES) | TO(CHECKPOINT_ENDED),
		[CHECKPOINT_ENDED] = 0,
	};

	return next[from] & TO(to);
}

enum checkpoint_state checkpoint_state_after_failure(enum checkpoint_state s, enum checkpoint_then then)
{
	switch (s) {
	case CHECKPOINT_NOTIFIES:
	case CHECKPOINT_COMPLETES:
	case CHECKPOINT_RELEASES:
		return CHECKPOINT_THAWS;
	case CHECKPOINT_WRITES:
		return then == THEN_KEEPS ? CHECKPOINT_RELEASES : CHECKPOINT_THAWS;
	case CHECKPOINT_HOLDS:
	case CHECKPOINT_SEALED: /* the connections could not be kept */
		return CHECKPOINT_RELEASES;
	default: /* nothing to roll back, or nothing more can be done */
		return CHECKPOINT_ENDED;
	}
}

/* ---- restore ---- */

bool restore_transition_is_valid(enum restore_state from, enum restore_state to)
{
	return to == from + 1 || (to == RESTORE_ENDED && from != RESTORE_ENDED);
}

bool restore_state_owns_app_name(enum restore_state s)
{
	return s == RESTORE_STARTS || s == RESTORE_LOADS;
}
