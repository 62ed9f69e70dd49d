/* SPDX-License-Identifier: GPL-2.0 */
/* The states of the supervisor, their named sets and their transitions. */
#ifndef SSI_RUN_STATE_H
#define SSI_RUN_STATE_H

#include "userland/lib/proto/supervisor/supervisor.h"

/* The states reported to netd, plus the internal RUN_KILLED. */
enum run_state {
	RUN_STARTING = SUPERVISOR_STARTING,
	RUN_RUNNING = SUPERVISOR_RUNNING,
	RUN_FROZEN_BY_USER = SUPERVISOR_FROZEN_BY_USER,
	RUN_DUMPED = SUPERVISOR_DUMPED,
	RUN_WAITING = SUPERVISOR_WAITING,
	RUN_RESTORED = SUPERVISOR_RESTORED,
	RUN_MOVED = SUPERVISOR_MOVED,
	RUN_EXITED = SUPERVISOR_EXITED,
	RUN_KILLED, /* killed while frozen for a migration; netd knows whether it runs elsewhere */
	RUN_STATES
};

#define RUN_SET(state) (1u << (state))

/* The processes are on this node, and no migration or checkpoint holds them. */
#define RUN_SET_LIVE (RUN_SET(RUN_RUNNING) | RUN_SET(RUN_FROZEN_BY_USER))
/* The processes have run on this node and still exist. */
#define RUN_SET_RESIDENT (RUN_SET_LIVE | RUN_SET(RUN_DUMPED))
/* CRIU holds the processes, and the node on which they continue is not known yet. */
#define RUN_SET_IN_TRANSIT (RUN_SET(RUN_DUMPED) | RUN_SET(RUN_RESTORED))
/* The application can arrive on this node. */
#define RUN_SET_RECEPTIVE (RUN_SET(RUN_WAITING) | RUN_SET(RUN_MOVED))

/* Returns the name in the protocol. */
const char *run_state_name(enum run_state state);
/* Returns true if the table in state.c allows the transition. */
bool run_state_follows(enum run_state from, enum run_state to);
/* An invalid transition is a bug. It is logged but still made, so that the application survives. */
void run_state_go(enum run_state *state, enum run_state to);

#endif
