/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Phases of a migration or checkpoint on this node. A supervisor manages one application, which is either
 * leaving or arriving, so there is a single phase. netd sees only `enum run_state`; the phase tracks the
 * state of CRIU and the images.
 */
#ifndef SSI_RUN_MIGRATE_PHASE_H
#define SSI_RUN_MIGRATE_PHASE_H

enum migrate_phase {
	MIGRATE_NONE, /* idle, or between pre-copy iterations */

	/*
	 * Source node. The application runs up to SOURCE_FREEZES, and is frozen from SOURCE_FROZEN to
	 * SOURCE_UNDOES.
	 */
	SOURCE_ROUND,		/* CRIU is writing a pre-copy iteration */
	SOURCE_STARTS,		/* CRIU is starting, for `ready` */
	SOURCE_READY,		/* CRIU is waiting for the command to begin */
	SOURCE_STARTS_FOR_DUMP, /* CRIU is starting, for a `dump` that proceeds immediately */
	SOURCE_FREEZES,		/* CRIU is freezing and dumping the processes */
	SOURCE_ABORTED,		/* aborted; CRIU continues to the next point where it can roll back */
	SOURCE_FROZEN,		/* CRIU has finished; the remaining state is being written and verified */
	SOURCE_WRITTEN,		/* the images are complete */
	SOURCE_SENDS,		/* `send` is waiting for the transfer to finish */
	SOURCE_UNDOES,		/* CRIU was told to resume the processes */
	SOURCE_KEPT,		/* the processes have resumed; the images are kept for `seal` */

	/* Target node. */
	TARGET_STARTS,	/* CRIU is starting without images; if it exits, `restore` starts another */
	TARGET_STARTED, /* CRIU is waiting for the images */
	TARGET_STARTS_WITH_IMAGES, /* the images have arrived, but CRIU is not ready yet */
	TARGET_REBUILDS,	   /* CRIU is restoring the processes */
	TARGET_RESTORED,	   /* the processes are restored and stopped */
	TARGET_RESUMES, /* CRIU was told to resume them; no other node may run the application now */
	MIGRATE_PHASES
};

const char *migrate_phase_name(enum migrate_phase phase);
/* Returns true if the transition is allowed by the table in phase.c. */
bool migrate_phase_follows(enum migrate_phase from, enum migrate_phase to);
/*
 * Changes the phase. An invalid transition is a bug; it is logged but still made, so that the application
 * survives.
 */
void migrate_phase_go(enum migrate_phase *phase, enum migrate_phase to);

static inline bool migrate_is_source(enum migrate_phase phase)
{
	return phase >= SOURCE_ROUND && phase <= SOURCE_KEPT;
}

static inline bool migrate_is_target(enum migrate_phase phase)
{
	return phase >= TARGET_STARTS && phase < MIGRATE_PHASES;
}

/* Source: returns true in the phases in which the images are complete. */
static inline bool migrate_is_written(enum migrate_phase phase)
{
	return phase == SOURCE_WRITTEN || phase == SOURCE_SENDS || phase == SOURCE_KEPT;
}

#endif
