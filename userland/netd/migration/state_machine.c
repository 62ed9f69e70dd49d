// SPDX-License-Identifier: GPL-2.0
/* State transitions and decisions of a migration's source and target, as pure functions. */
#include "state_machine.h"

#define TO(state) (1U << (state))

/* ---- source ---- */

bool move_source_transition_is_valid(enum source_state from, enum source_state to)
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

enum source_does move_source_decide_action(enum move_step step, enum move_copy copy)
{
	static const enum source_does flipped[] = {
		[COPY_AWAITED] = SOURCE_WAITS,
		[COPY_NO_REPLY] = SOURCE_ASKS,
		[COPY_REPORTED] = SOURCE_RELEASES,
		[COPY_RETURNED] = SOURCE_TAKES_BACK,
	};

	if (step == MOVE_ABORTED)
		return SOURCE_THAWS;
	return step == MOVE_FLIPPED ? flipped[copy] : SOURCE_CONTINUES;
}

/* ---- target ---- */

bool move_target_transition_is_valid(enum target_state from, enum target_state to)
{
	static const unsigned int next[] = {
		[TARGET_AWAITS] = TO(TARGET_ROUND) | TO(TARGET_RECEIVES) | TO(TARGET_DISCARDS),
		[TARGET_ROUND] = TO(TARGET_AWAITS) | TO(TARGET_DISCARDS),
		[TARGET_RECEIVES] = TO(TARGET_READY) | TO(TARGET_RESTORES) | TO(TARGET_DISCARDS),
		[TARGET_READY] = TO(TARGET_RESTORES) | TO(TARGET_DISCARDS),
		[TARGET_RESTORES] = TO(TARGET_SUSPENDED) | TO(TARGET_DISCARDS),
		[TARGET_SUSPENDED] = TO(TARGET_HAS_TOKEN) | TO(TARGET_UNDOES),
		/*
		 * Going back to TARGET_SUSPENDED requires proof that the copy never ran: the token still
		 * existed, or the supervisor said so.
		 */
		[TARGET_HAS_TOKEN] = TO(TARGET_SUSPENDED) | TO(TARGET_LOSES) | TO(TARGET_ENDED),
		[TARGET_DISCARDS] = TO(TARGET_ENDED),
		[TARGET_UNDOES] = TO(TARGET_RETURNED) | TO(TARGET_ENDED),
		[TARGET_LOSES] = TO(TARGET_UNDOES) | TO(TARGET_ENDED),
		[TARGET_RETURNED] = TO(TARGET_ENDED),
		[TARGET_ENDED] = 0,
	};

	return next[from] & TO(to);
}

bool move_target_state_expects_app_to_run(enum target_state s)
{
	return s <= TARGET_HAS_TOKEN;
}

enum target_does move_target_decide_action(enum target_state s, enum move_step step)
{
	if (s != TARGET_SUSPENDED)
		return TARGET_WAITS;
	return step == MOVE_FLIPPED ? TARGET_RUNS : step == MOVE_IMAGE_COMPLETE ? TARGET_FLIPS : TARGET_WAITS;
}

enum target_state move_target_state_after_abandon(enum target_state s)
{
	return s < TARGET_SUSPENDED ? TARGET_DISCARDS : s < TARGET_HAS_TOKEN ? TARGET_UNDOES : TARGET_LOSES;
}

enum target_state move_target_state_after_netd_restart(enum supervisor_state k, enum move_step step)
{
	switch (k) {
	case SUPERVISOR_RESTORED:
		return TARGET_SUSPENDED;
	case SUPERVISOR_WAITING:
	case SUPERVISOR_MOVED: /* after a switchover, this means that the copy died before it ran */
		return step == MOVE_FLIPPED ? TARGET_SUSPENDED : TARGET_AWAITS;
	default: /* missing or in an unexpected state; the resume token shows whether the copy ran */
		return TARGET_HAS_TOKEN;
	}
}

/* ---- both sides, after netd restarts ---- */

enum supervisor_does move_decide_idle_supervisor_action(enum supervisor_state k, bool undecided, bool ours,
							bool starting)
{
	static const struct {
		enum supervisor_does ours, other;
	} does[] = {
		[SUPERVISOR_UNKNOWN] = {SUPERVISOR_CONTINUES, SUPERVISOR_CONTINUES},
		/* it is waiting for the result of its name claim */
		[SUPERVISOR_STARTING] = {SUPERVISOR_CONTINUES, SUPERVISOR_CONTINUES},
		[SUPERVISOR_RUNNING] = {SUPERVISOR_CONTINUES, SUPERVISOR_DISCARDS},
		[SUPERVISOR_FROZEN_BY_USER] = {SUPERVISOR_CONTINUES, SUPERVISOR_DISCARDS},
		[SUPERVISOR_DUMPED] = {SUPERVISOR_THAWS, SUPERVISOR_DISCARDS},
		[SUPERVISOR_WAITING] = {SUPERVISOR_DISCARDS, SUPERVISOR_DISCARDS},
		[SUPERVISOR_RESTORED] = {SUPERVISOR_RUNS, SUPERVISOR_DISCARDS},
		/* left over from a finished migration back to this node */
		[SUPERVISOR_MOVED] = {SUPERVISOR_CONTINUES, SUPERVISOR_DISCARDS},
		[SUPERVISOR_EXITED] = {SUPERVISOR_CONTINUES, SUPERVISOR_CONTINUES},
	};

	if (undecided)
		k = SUPERVISOR_DUMPED;
	if (k == SUPERVISOR_RESTORED && starting)
		return SUPERVISOR_DISCARDS;
	return ours ? does[k].ours : does[k].other;
}
