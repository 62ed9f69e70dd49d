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
#ifndef SSI_RUN_NAMESPACES_H
#define SSI_RUN_NAMESPACES_H

#include <stdint.h>
#include <sys/types.h>

#include "userland/run/system/cgroup.h"
#include "userland/run/system/loop.h"

#define APP_NS_FDS     6
#define APP_NS_WORKERS 8
#define APP_NS_BLOB    (48 << 10)
#define APP_NS_FIRST   2 /* namespace PID of the application's first process, unless that is nested */

/* Runs in a child of PID 1. The child owns `fds`. Returns the child's exit status. */
typedef int app_ns_fn(const char *blob, const int *fds, int n_fds);

struct app_namespaces {
	/* The caller sets these before app_ns_create(). */
	const char *hostname; /* NULL: the node's UTS namespace is used */
	bool nested;	      /* the first process gets a nested PID namespace */
	bool own_cgroups;     /* create a cgroup namespace */
	struct cgroup_terms terms;
	const struct created_scope *scope;

	pid_t free_pids; /* before a restore: app_ns_find_free_pids() on the source, or 0 */
	pid_t first;	 /* namespace PID of the first process; if it is nested, 0 until app_ns_set_first() */
	pid_t init;	 /* host PID of PID 1; 0 if closed */
	int ctl;
	bool is_set_up;
	struct watch events;
	char cgroup[128]; /* relative to the cgroup2 mount */
	uint64_t cgroup_id;
	bool session[APP_NS_WORKERS];  /* the worker in this slot has APP_NS_SESSION */
	pid_t workers[APP_NS_WORKERS]; /* namespace PIDs of the running APP_NS_APART processes */
	/*
	 * Called when a child of PID 1 (including an orphan) or a worker started by app_ns_run_function_below()
	 * exits. `pid` is the namespace PID.
	 */
	void (*ended)(struct app_namespaces *s, pid_t pid, int status);
	/* Called when PID 1 was killed from outside. */
	void (*lost)(struct app_namespaces *s);
	/* Called by app_ns_destroy() once no process is left. May be NULL. */
	void (*emptied)(void);
	void *arg;
};

/*
 * The process is a worker and not part of the application. It gets one of the highest PIDs or of `free_pids`, which do
 * not collide with those in images, and must create its own session or process group.
 */
#define APP_NS_APART   0x01
#define APP_NS_SESSION 0x02 /* the worker serves `netctl enter` */
#define APP_NS_BESIDE  0x04 /* the worker joins all namespaces of the application's first process */

/* Returns 0, or -errno after printing an error. */
int app_ns_create(struct app_namespaces *s, const char *name, bool own_shm);
/*
 * Completes app_ns_create(), which does not wait for a fenced PID 1, so that netd can refuse the start. Returns 0
 * or -errno.
 */
int app_ns_set_up(struct app_namespaces *s);
pid_t app_ns_run_function(struct app_namespaces *s, app_ns_fn *fn, const char *blob, const int *fds, int n,
			  int flags);
/*
 * Like app_ns_run_function() with APP_NS_APART, but runs `fn` as a child of a new first process and in its session.
 * The first process runs `above`.
 */
pid_t app_ns_run_function_below(struct app_namespaces *s, app_ns_fn *above, app_ns_fn *fn, const char *blob,
				const int *fds, int n);
/* Returns the start of a range of PIDs that the application does not use and will not reach soon, or 0. */
pid_t app_ns_find_free_pids(struct app_namespaces *s);
/* A negative `pid` selects a process group. */
int app_ns_kill_process(struct app_namespaces *s, pid_t pid, int sig);
/* Signals all workers but those of sessions, and their process groups. */
void app_ns_kill_workers(struct app_namespaces *s, int sig);
/* Kills all processes in the namespace and waits for them. */
void app_ns_destroy(struct app_namespaces *s);
/* Call on SIGCHLD to check whether PID 1 has exited. */
void app_ns_reap(struct app_namespaces *s);

/* Returns true if the process with this host PID is in the namespace. */
bool app_ns_contains_pid(const struct app_namespaces *s, pid_t pid);
/*
 * Returns the zero-terminated host PIDs of the application's processes, without PID 1 and workers such as
 * CRIU. The caller frees the array.
 */
pid_t *app_ns_list_pids(const struct app_namespaces *s);
/* Likewise returns the workers of the sessions, and their descendants. */
pid_t *app_ns_list_session_pids(const struct app_namespaces *s);
/* Sets s->first for a nested first process, given its host PID. */
void app_ns_set_first(struct app_namespaces *s, pid_t pid);
/* Returns the host PID in `pids` that the application sees as `pid`, or 0. */
pid_t app_ns_host_pid(const pid_t *pids, pid_t pid);

#endif
