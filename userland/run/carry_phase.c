// SPDX-License-Identifier: GPL-2.0
/*
 * Transition table of the migration phases. Every phase can also change to CARRY_NONE, when the application
 * exits or the migration is aborted.
 */
#include "userland/run/carry_phase.h"

#include "userland/lib/log.h"

#define TO(phase) (1u << (phase))

static const struct {
	const char *name;
	unsigned int next;
} phases[CARRY_PHASES] = {
	[CARRY_NONE] = {"none", TO(SOURCE_ROUND) | TO(SOURCE_STARTS) | TO(SOURCE_STARTS_ON) |
					TO(TARGET_STARTS) | TO(TARGET_STARTS_ON)},

	[SOURCE_ROUND] = {"round", TO(SOURCE_GIVEN_UP)},
	[SOURCE_STARTS] = {"starts", TO(SOURCE_READY) | TO(SOURCE_GIVEN_UP)},
	[SOURCE_READY] = {"ready", TO(SOURCE_FREEZES)},
	[SOURCE_STARTS_ON] = {"starts for a dump", TO(SOURCE_FREEZES) | TO(SOURCE_GIVEN_UP)},
	[SOURCE_FREEZES] = {"freezes", TO(SOURCE_FROZEN) | TO(SOURCE_GIVEN_UP)},
	[SOURCE_GIVEN_UP] = {"aborted", TO(SOURCE_UNDOES)},
	[SOURCE_FROZEN] = {"frozen", TO(SOURCE_WRITTEN) | TO(SOURCE_UNDOES)},
	[SOURCE_WRITTEN] = {"written", TO(SOURCE_SENDS) | TO(SOURCE_UNDOES)},
	[SOURCE_SENDS] = {"sends", TO(SOURCE_UNDOES)},
	[SOURCE_UNDOES] = {"undoes", TO(SOURCE_KEPT)},
	[SOURCE_KEPT] = {"kept", TO(SOURCE_ROUND) | TO(SOURCE_STARTS) | TO(SOURCE_STARTS_ON)},

	[TARGET_STARTS] = {"starts", TO(TARGET_STARTED) | TO(TARGET_STARTS_ON)},
	[TARGET_STARTED] = {"ready", TO(TARGET_STARTS) | TO(TARGET_REBUILDS)},
	[TARGET_STARTS_ON] = {"starts with images", TO(TARGET_REBUILDS)},
	[TARGET_REBUILDS] = {"restores", TO(TARGET_RESTORED)},
	[TARGET_RESTORED] = {"restored", TO(TARGET_RESUMES)},
	[TARGET_RESUMES] = {"resumes", 0},
};

const char *carry_phase_name(enum carry_phase phase)
{
	return phases[phase].name;
}

bool carry_phase_follows(enum carry_phase from, enum carry_phase to)
{
	return to == CARRY_NONE || to == from || phases[from].next & TO(to);
}

void carry_phase_go(enum carry_phase *phase, enum carry_phase to)
{
	if (!carry_phase_follows(*phase, to))
		log_err("invalid migration phase transition from '%s' to '%s'; this is a bug in ssi-run, "
			"please report it",
			phases[*phase].name, phases[to].name);
	*phase = to;
}
