/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The namespaces of an application on one node: a PID namespace and a mount namespace with fresh /proc,
 * /dev/pts and /dev/shm. They are held by a helper PID 1 that is never included in an image. PID 1 stays in
 * the host's IPC namespace, so CRIU, which runs as its descendant, sees the application's IPC namespace as
 * separate and dumps it.
 *
 * The program of an image is PID 1 of a nested PID namespace (lib/kernel/nested_pids.h). A "namespace PID" below
 * is always one of the outer namespace.
 *
 * PID 1 is a fork of the supervisor without exec, so functions can be passed to it by address. When it
 * exits for any reason, the kernel kills all processes in the namespace.
 */
#ifndef SSI_RUN_SPACE_H
#define SSI_RUN_SPACE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "userland/run/base/cgroup.h"
#include "userland/run/base/loop.h"

#define SPACE_FDS     6
#define SPACE_WORKERS 8
#define SPACE_BLOB    (48 << 10)
#define SPACE_FIRST   2 /* namespace PID of the application's first process, unless that is nested */

/* Runs in a child of PID 1. The child owns `fds`. Returns the child's exit status. */
typedef int space_fn(const char *blob, const int *fds, int n_fds);

struct space {
	/* The caller sets these before space_open(). */
	const char *hostname; /* NULL: the node's UTS namespace is used */
	bool nested;	      /* the first process gets a nested PID namespace */
	bool own_cgroups;     /* create a cgroup namespace */
	struct cgroup_terms terms;

	pid_t first; /* namespace PID of the first process; if it is nested, 0 until space_set_first() */
	pid_t init;  /* host PID of PID 1; 0 if closed */
	int ctl;
	bool is_set_up;
	struct watch events;
	char cgroup[128]; /* relative to the cgroup2 mount */
	uint64_t cgroup_id;
	bool session[SPACE_WORKERS];  /* the worker in this slot has SPACE_SESSION */
	pid_t workers[SPACE_WORKERS]; /* namespace PIDs of the running SPACE_APART processes */
	/*
	 * Called when a child of PID 1 (including an orphan) or a worker started by space_run_below()
	 * exits. `pid` is the namespace PID.
	 */
	void (*ended)(struct space *s, pid_t pid, int status);
	/* Called when PID 1 was killed from outside. */
	void (*lost)(struct space *s);
	void *arg;
};

/*
 * The process is a worker and not part of the application. It gets a high PID that cannot collide with
 * those in images, and must create its own session or process group.
 */
#define SPACE_APART   0x01
#define SPACE_SESSION 0x02 /* the worker serves `netctl enter` */
#define SPACE_BESIDE  0x04 /* the worker joins all namespaces of the application's first process */

/* Returns 0, or -errno after printing an error. */
int space_open(struct space *s, const char *name, bool own_shm);
/*
 * Completes space_open(), which does not wait for a fenced PID 1, so that netd can refuse the start. Returns 0
 * or -errno.
 */
int space_set_up(struct space *s);
pid_t space_run(struct space *s, space_fn *fn, const char *blob, const int *fds, int n, int flags);
/*
 * Like space_run() with SPACE_APART, but runs `fn` as a child of a new first process and in its session.
 * The first process runs `above`.
 */
pid_t space_run_below(struct space *s, space_fn *above, space_fn *fn, const char *blob, const int *fds,
		      int n);
/* A negative `pid` selects a process group. */
int space_kill(struct space *s, pid_t pid, int sig);
/* Signals all workers and their process groups. */
void space_kill_workers(struct space *s, int sig);
/* Kills all processes in the namespace and waits for them. */
void space_close(struct space *s);
/* Call on SIGCHLD to check whether PID 1 has exited. */
void space_reap(struct space *s);

/* Returns true if the process with this host PID is in the namespace. */
bool space_holds(const struct space *s, pid_t pid);
/*
 * Returns the zero-terminated host PIDs of the application's processes, without PID 1 and workers such as
 * CRIU. The caller frees the array.
 */
pid_t *space_pids(const struct space *s);
/* Sets s->first for a nested first process, given its host PID. */
void space_set_first(struct space *s, pid_t pid);
/* Returns the host PID in `pids` that the application sees as `pid`, or 0. */
pid_t space_host_pid(const pid_t *pids, pid_t pid);

#endif
