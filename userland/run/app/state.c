// SPDX-License-Identifier: GPL-2.0
/* The transition table of the supervisor. Every state can also change to RUN_EXITED, which is final. */
#include "userland/run/app/state.h"

#include "userland/lib/util/log.h"

static const unsigned int successors[RUN_STATES] = {
	/* --keeper waits for images. A unit's return and a start on another node only relay stdio. */
	[RUN_STARTING] = RUN_SET(RUN_RUNNING) | RUN_SET(RUN_WAITING) | RUN_SET(RUN_MOVED),
	[RUN_RUNNING] = RUN_SET(RUN_FROZEN_BY_USER) | RUN_SET(RUN_DUMPED),
	[RUN_FROZEN_BY_USER] = RUN_SET(RUN_RUNNING),
	[RUN_DUMPED] = RUN_SET(RUN_RUNNING) | RUN_SET(RUN_MOVED) | RUN_SET(RUN_KILLED),
	[RUN_KILLED] = RUN_SET(RUN_MOVED),
	[RUN_WAITING] = RUN_SET(RUN_RESTORED),
	[RUN_MOVED] = RUN_SET(RUN_RESTORED),
	/* A restore that is rolled back returns to the state in which it began. */
	[RUN_RESTORED] = RUN_SET(RUN_RUNNING) | RUN_SET_RECEPTIVE,
};

/* RUN_KILLED is shown as "exited"; netd tells them apart by the hello's "undecided". */
const char *run_state_name(enum run_state state)
{
#define X(state, name) [state] = name,
	static const char *const names[] = {SUPERVISOR_STATES(X)};
#undef X

	return names[state == RUN_KILLED ? RUN_EXITED : state];
}

bool run_state_follows(enum run_state from, enum run_state to)
{
	return to == from || to == RUN_EXITED || successors[from] & RUN_SET(to);
}

void run_state_go(enum run_state *state, enum run_state to)
{
	if (!run_state_follows(*state, to))
		log_err("invalid state transition from '%s' to '%s'; this is a bug in ssi-run, "
			"please report it",
			run_state_name(*state), run_state_name(to));
	*state = to;
}
