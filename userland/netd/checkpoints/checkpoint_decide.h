/* SPDX-License-Identifier: GPL-2.0 */
/*
 * State machines of checkpoint and restore: the states, the valid transitions and the handling of failures.
 * These are pure functions, tested exhaustively by checkpoint_decide_test.cc.
 */
#ifndef SSI_CHECKPOINT_DECIDE_H
#define SSI_CHECKPOINT_DECIDE_H

/* ---- checkpoint ---- */

/* What happens to the application after the dump. */
enum checkpoint_then {
	THEN_RUNS, /* resumes while the images are being finalized */
	THEN_ENDS,
	THEN_KEEPS, /* terminates, and its connections are kept for a restore */
};

enum checkpoint_state {
	CHECKPOINT_INSPECTS,  /* inspecting the running application; nothing to roll back */
	CHECKPOINT_NOTIFIES,  /* processes are being notified and must be told the outcome */
	CHECKPOINT_HOLDS,     /* the ports are on hold, or about to be */
	CHECKPOINT_WRITES,    /* the application is frozen */
	CHECKPOINT_COMPLETES, /* dumped; the application has resumed */
	CHECKPOINT_SEALED,    /* the checkpoint is on disk under its version number */
	CHECKPOINT_DISCARDS,  /* sealed; the application is being terminated */
	CHECKPOINT_RELEASES,  /* releasing the held ports */
	CHECKPOINT_THAWS,     /* resuming the application, whether or not the dump succeeded */
	CHECKPOINT_ENDED,
};

bool checkpoint_transition_is_valid(enum checkpoint_state from, enum checkpoint_state to);
/*
 * Returns the state to enter when the current step fails. CHECKPOINT_ENDED means that the error is only
 * reported.
 */
enum checkpoint_state checkpoint_state_after_failure(enum checkpoint_state s, enum checkpoint_then then);

/* ---- restore ---- */

enum restore_state {
	RESTORE_READS,	/* reading the directory; the application is not known yet */
	RESTORE_CHECKS, /* checking requirements and taking over kept connections */
	RESTORE_STARTS, /* name claimed; waiting for the supervisor's hello */
	RESTORE_LOADS,	/* the supervisor loads, restores and resumes the application */
	RESTORE_ENDED,
};

bool restore_transition_is_valid(enum restore_state from, enum restore_state to);
/* True if the restore owns the application name and must release it on failure. */
bool restore_state_owns_app_name(enum restore_state s);

#endif
