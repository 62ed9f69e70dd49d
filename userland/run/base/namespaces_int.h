/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Shared by the supervisor's side (namespaces.c), PID 1 (namespaces_init.c) and the process lists (namespaces_pids.c).
 * One socket carries synchronous requests to PID 1, and another reports child exits.
 */
#ifndef SSI_RUN_NAMESPACES_INT_H
#define SSI_RUN_NAMESPACES_INT_H

#include "userland/run/base/namespaces.h"

struct init_request {
	enum { REQUEST_SET_UP, REQUEST_RUN, REQUEST_KILL } op;
	pid_t pid; /* the process to signal, or the current value of space.first */
	int sig;
	int flags;
	space_fn *fn, *above; /* if `above` is NULL, `fn` runs as a child of PID 1 */
	char blob[SPACE_BLOB];
};

struct init_exit {
	pid_t pid;
	int status;
};

/* Creates the namespaces with their PID 1. Returns its host PID, or -errno. */
pid_t space_start_init(struct space *s, const char *name, int ctl, int events, bool own_shm);
/* Does the work of a frozen PID 1. The signal stays pending until the thaw, unless it is fatal. */
int space_kill_from_outside(const struct space *s, pid_t pid, int sig);

#endif
