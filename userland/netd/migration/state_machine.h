/* SPDX-License-Identifier: GPL-2.0 */
/*
 * State machines of a migration's source and target: the states, the valid transitions, and the action for
 * each state and step of the migration record (migration.h). These are pure functions; migration_state_machine_test.cc runs
 * the two sides against each other.
 */
#ifndef SSI_MIGRATION_STATE_MACHINE_H
#define SSI_MIGRATION_STATE_MACHINE_H

#include "userland/lib/proto/supervisor/supervisor.h"
#include "userland/netd/tables/records/objects.h"

/* ---- source ---- */

enum source_state {
	SOURCE_CHECKS,	 /* no record yet, so there is nothing to roll back */
	SOURCE_MOVES,	 /* recorded; ends only with an abort or the switchover */
	SOURCE_ABORTS,	 /* abort submitted; no further step starts */
	SOURCE_STAYS,	 /* abort committed, by any node; the local copy resumes */
	SOURCE_DISCARDS, /* the local copy is being terminated */
	SOURCE_ENDED,	 /* finished; only waiting for outstanding replies */
};

bool move_source_transition_is_valid(enum source_state from, enum source_state to);

/* What the source knows about the copy that the target restored. */
enum move_copy {
	COPY_AWAITED,
	COPY_NO_REPLY, /* the target was queried but did not reply */
	COPY_REPORTED, /* the target replied: the copy is running, or is lost */
	/* the copy died without running; the source has the only copy, even after the switchover */
	COPY_RETURNED,
};

enum source_does {
	SOURCE_CONTINUES,  /* the source owns the application and can still abort */
	SOURCE_THAWS,	   /* aborted: the source keeps the application */
	SOURCE_WAITS,	   /* the target owns it and is about to resume it */
	SOURCE_ASKS,	   /* the target owns it; query whether it is running */
	SOURCE_TAKES_BACK, /* the target owns it but cannot run it; abort to take it back */
	SOURCE_RELEASES,   /* the target keeps the application */
};

/* `step` is the step of the migration record, which must exist. */
enum source_does move_source_decide_action(enum move_step step, enum move_copy copy);

/* ---- target ---- */

enum target_state {
	/* a supervisor is starting or waiting for images; pre-copy data may have arrived */
	TARGET_AWAITS,
	TARGET_ROUND,	  /* receiving a pre-copy iteration */
	TARGET_RECEIVES,  /* receiving the final images; CRIU is starting */
	TARGET_READY,	  /* CRIU is waiting for the final images */
	TARGET_RESTORES,  /* all images have arrived; CRIU is restoring */
	TARGET_SUSPENDED, /* restored, but has not run */
	TARGET_HAS_TOKEN, /* told to resume; the resume token shows whether it has (restored_copy.c) */
	/* In the next three states, the supervisor has been told to discard the copy. */
	TARGET_DISCARDS, /* it was never fully restored */
	TARGET_UNDOES,	 /* it was restored but never ran; a switchover can be reverted */
	TARGET_LOSES,	 /* it may have run; after a switchover it was the last copy */
	TARGET_RETURNED, /* the copy is gone; the source is taking the application back */
	TARGET_ENDED,	 /* finished; only waiting for outstanding replies */
};

bool move_target_transition_is_valid(enum target_state from, enum target_state to);
/* True if the local copy is still expected to run. */
bool move_target_state_expects_app_to_run(enum target_state s);

enum target_does {
	TARGET_WAITS,
	TARGET_FLIPS, /* submit the switchover; after that the application survives a source failure */
	TARGET_RUNS,  /* resume the copy */
};

/* `step` is the step of the migration record as known on this node. */
enum target_does move_target_decide_action(enum target_state s, enum move_step step);
/* Returns the next state when a copy that was expected to run is abandoned. */
enum target_state move_target_state_after_abandon(enum target_state s);
/* Derive the target's state from the state of the local supervisor after netd restarts. */
enum target_state move_target_state_after_netd_restart(enum supervisor_state k, enum move_step step);

/* ---- both sides, after netd restarts ---- */

/* What to do with a local supervisor that belongs to no operation in progress. */
enum supervisor_does {
	SUPERVISOR_CONTINUES,
	/* resume the restored copy; the source cleaned up after the switchover, so it is the only one */
	SUPERVISOR_RUNS,
	SUPERVISOR_THAWS,    /* thaw the frozen application */
	SUPERVISOR_DISCARDS, /* discard the application and its images */
};

/*
 * `undecided`: see lib/proto/supervisor/supervisor.h. `ours`: this node owns the application with the supervisor's name.
 * `starting`: that application has not run yet.
 */
enum supervisor_does move_decide_idle_supervisor_action(enum supervisor_state k, bool undecided, bool ours,
							bool starting);

#endif
