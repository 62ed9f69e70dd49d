// SPDX-License-Identifier: GPL-2.0
/*
 * Transition table of the migration phases. Every phase can also change to MIGRATE_NONE, when the application
 * exits or the migration is aborted.
 */
#include "userland/run/migrate/phase.h"

#include "userland/lib/util/log.h"

#define TO(phase) (1u << (phase))

static const struct {
	const char *name;
	unsigned int next;
} phases[MIGRATE_PHASES] = {
	[MIGRATE_NONE] = {"none", TO(SOURCE_ROUND) | TO(SOURCE_STARTS) | TO(SOURCE_STARTS_FOR_DUMP) |
					  TO(TARGET_STARTS) | TO(TARGET_STARTS_WITH_IMAGES)},

	[SOURCE_ROUND] = {"round", TO(SOURCE_ABORTED)},
	[SOURCE_STARTS] = {"starts", TO(SOURCE_READY) | TO(SOURCE_ABORTED)},
	[SOURCE_READY] = {"ready", TO(SOURCE_FREEZES)},
	[SOURCE_STARTS_FOR_DUMP] = {"starts for a dump", TO(SOURCE_FREEZES) | TO(SOURCE_ABORTED)},
	[SOURCE_FREEZES] = {"freezes", TO(SOURCE_FROZEN) | TO(SOURCE_ABORTED)},
	[SOURCE_ABORTED] = {"aborted", TO(SOURCE_UNDOES)},
	[SOURCE_FROZEN] = {"frozen", TO(SOURCE_WRITTEN) | TO(SOURCE_UNDOES)},
	[SOURCE_WRITTEN] = {"written", TO(SOURCE_SENDS) | TO(SOURCE_UNDOES)},
	[SOURCE_SENDS] = {"sends", TO(SOURCE_UNDOES)},
	[SOURCE_UNDOES] = {"undoes", TO(SOURCE_KEPT)},
	[SOURCE_KEPT] = {"kept", TO(SOURCE_ROUND) | TO(SOURCE_STARTS) | TO(SOURCE_STARTS_FOR_DUMP)},

	[TARGET_STARTS] = {"starts", TO(TARGET_STARTED) | TO(TARGET_STARTS_WITH_IMAGES)},
	[TARGET_STARTED] = {"ready", TO(TARGET_STARTS) | TO(TARGET_REBUILDS)},
	[TARGET_STARTS_WITH_IMAGES] = {"starts with images", TO(TARGET_REBUILDS)},
	[TARGET_REBUILDS] = {"restores", TO(TARGET_RESTORED)},
	[TARGET_RESTORED] = {"restored", TO(TARGET_RESUMES)},
	[TARGET_RESUMES] = {"resumes", 0},
};

const char *migrate_phase_name(enum migrate_phase phase)
{
	return phases[phase].name;
}

bool migrate_phase_follows(enum migrate_phase from, enum migrate_phase to)
{
	return to == MIGRATE_NONE || to == from || phases[from].next & TO(to);
}

void migrate_phase_go(enum migrate_phase *phase, enum migrate_phase to)
{
	if (!migrate_phase_follows(*phase, to))
		log_err("invalid migration phase transition from '%s' to '%s'; this is a bug in ssi-run, "
			"please report it",
			phases[*phase].name, phases[to].name);
	*phase = to;
}
