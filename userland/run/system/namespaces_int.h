/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Shared by the supervisor's side (namespaces.c), PID 1 (namespaces_init.c) and the process lists (namespaces_pids.c).
 * One socket carries synchronous requests to PID 1, and another reports child exits.
 */
#ifndef SSI_RUN_NAMESPACES_INT_H
#define SSI_RUN_NAMESPACES_INT_H

#include "userland/run/system/namespaces.h"

struct init_request {
	enum { REQUEST_SET_UP, REQUEST_RUN, REQUEST_KILL, REQUEST_FREE_PIDS } op;
	pid_t pid; /* the process to signal, or the current value of ns.first */
	pid_t free_pids;
	uint64_t cgroup_id;
	pid_t workers[APP_NS_WORKERS]; /* those whose exit the supervisor has not yet read */
	int sig;
	int flags;
	app_ns_fn *fn, *above; /* if `above` is NULL, `fn` runs as a child of PID 1 */
	char blob[APP_NS_BLOB];
};

struct init_exit {
	pid_t pid;
	int status;
};

/* Creates the namespaces with their PID 1. Returns its host PID, or -errno. */
pid_t app_ns_start_init(struct app_namespaces *s, const char *name, int ctl, int events, bool own_shm);
/* Does the work of a frozen PID 1. The signal stays pending until the thaw, unless it is fatal. */
int app_ns_kill_from_outside(const struct app_namespaces *s, pid_t pid, int sig);

#endif
