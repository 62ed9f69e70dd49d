// SPDX-License-Identifier: GPL-2.0
/* State transitions and decisions of a migration's source and target, as pure functions. */
#include "move_decide.h"

#define TO(state) (1U << (state))

/* ---- source ---- */

bool source_may_become(enum source_state from, enum source_state to)
{
	static const unsigned int next[] = {
		/*
		 * An abort caused by the target's failure may be applied before the write of the record is
		 * confirmed.
		 */
		[SOURCE_CHECKS] = TO(SOURCE_MOVES) | TO(SOURCE_STAYS) | TO(SOURCE_ENDED),
		[SOURCE_MOVES] = TO(SOURCE_ABORTS) | TO(SOURCE_STAYS) | TO(SOURCE_DISCARDS) |
				 TO(SOURCE_ENDED),
		/* The abort may lose the race against the switchover, or find the record gone. */
		[SOURCE_ABORTS] = TO(SOURCE_STAYS) | TO(SOURCE_DISCARDS) | TO(SOURCE_ENDED),
		/* This node may be declared dead before the application resumes. */
		[SOURCE_STAYS] = TO(SOURCE_DISCARDS) | TO(SOURCE_ENDED),
		[SOURCE_DISCARDS] = TO(SOURCE_ENDED),
		[SOURCE_ENDED] = 0,
	};

	return next[from] & TO(to);
}

enum source_does source_does(enum move_step step, enum move_copy copy)
{
	static const enum source_does flipped[] = {
		[COPY_AWAITED] = SOURCE_WAITS,
		[COPY_UNHEARD] = SOURCE_ASKS,
		[COPY_TOLD] = SOURCE_LETS_GO,
		[COPY_RETURNED] = SOURCE_TAKES_BACK,
	};

	if (step == MOVE_ABORTED)
		return SOURCE_THAWS;
	return step == MOVE_FLIPPED ? flipped[copy] : SOURCE_GOES_ON;
}

/* ---- target ---- */

bool target_may_become(enum target_state from, enum target_state to)
{
	static const unsigned int next[] = {
		[TARGET_AWAITS] = TO(TARGET_ROUND) | TO(TARGET_RECEIVES) | TO(TARGET_DISCARDS),
		[TARGET_ROUND] = TO(TARGET_AWAITS) | TO(TARGET_DISCARDS),
		[TARGET_RECEIVES] = TO(TARGET_READY) | TO(TARGET_RESTORES) | TO(TARGET_DISCARDS),
		[TARGET_READY] = TO(TARGET_RESTORES) | TO(TARGET_DISCARDS),
		[TARGET_RESTORES] = TO(TARGET_STANDS) | TO(TARGET_DISCARDS),
		[TARGET_STANDS] = TO(TARGET_PERMITTED) | TO(TARGET_MAY_RUN) | TO(TARGET_UNDOES),
		/*
		 * Going back to TARGET_STANDS requires proof that the copy never ran: the token still
		 * existed, or the supervisor said so.
		 */
		[TARGET_PERMITTED] = TO(TARGET_STANDS) | TO(TARGET_LOSES) | TO(TARGET_ENDED),
		[TARGET_MAY_RUN] = TO(TARGET_STANDS) | TO(TARGET_LOSES) | TO(TARGET_ENDED),
		[TARGET_DISCARDS] = TO(TARGET_ENDED),
		[TARGET_UNDOES] = TO(TARGET_RETURNED) | TO(TARGET_ENDED),
		[TARGET_LOSES] = TO(TARGET_UNDOES) | TO(TARGET_ENDED),
		[TARGET_RETURNED] = TO(TARGET_ENDED),
		[TARGET_ENDED] = 0,
	};

	return next[from] & TO(to);
}

bool target_takes(enum target_state s)
{
	return s <= TARGET_MAY_RUN;
}

enum target_does target_does(enum target_state s, enum move_step step)
{
	if (s != TARGET_STANDS)
		return TARGET_WAITS;
	return step == MOVE_FLIPPED ? TARGET_RUNS : step == MOVE_IMAGE_COMPLETE ? TARGET_FLIPS : TARGET_WAITS;
}

enum target_state target_gives_up(enum target_state s)
{
	return s < TARGET_STANDS ? TARGET_DISCARDS : s < TARGET_PERMITTED ? TARGET_UNDOES : TARGET_LOSES;
}

enum target_state target_found(enum keeper_state k, enum move_step step)
{
	switch (k) {
	case KEEPER_RESTORED:
		return TARGET_STANDS;
	case KEEPER_WAITING:
	case KEEPER_MOVED: /* after a switchover, this means that the copy died before it ran */
		return step == MOVE_FLIPPED ? TARGET_STANDS : TARGET_AWAITS;
	default: /* missing or in an unexpected state; the resume token shows whether the copy ran */
		return TARGET_PERMITTED;
	}
}

/* ---- both sides, after netd restarts ---- */

enum keeper_does keeper_does(enum keeper_state k, bool undecided, bool ours, bool starting)
{
	static const struct {
		enum keeper_does ours, other;
	} does[] = {
		[KEEPER_UNKNOWN] = {KEEPER_GOES_ON, KEEPER_GOES_ON},
		/* it is waiting for the result of its name claim */
		[KEEPER_STARTING] = {KEEPER_GOES_ON, KEEPER_GOES_ON},
		[KEEPER_RUNNING] = {KEEPER_GOES_ON, KEEPER_DISCARDS},
		[KEEPER_PAUSED] = {KEEPER_GOES_ON, KEEPER_DISCARDS},
		[KEEPER_FROZEN] = {KEEPER_THAWS, KEEPER_DISCARDS},
		[KEEPER_WAITING] = {KEEPER_DISCARDS, KEEPER_DISCARDS},
		[KEEPER_RESTORED] = {KEEPER_RUNS, KEEPER_DISCARDS},
		/* left over from a finished migration back to this node */
		[KEEPER_MOVED] = {KEEPER_GOES_ON, KEEPER_DISCARDS},
		[KEEPER_EXITED] = {KEEPER_GOES_ON, KEEPER_GOES_ON},
	};

	if (undecided)
		k = KEEPER_FROZEN;
	if (k == KEEPER_RESTORED && starting)
		return KEEPER_DISCARDS;
	return ours ? does[k].ours : does[k].other;
}
