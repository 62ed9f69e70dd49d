/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A worker is a child process for long-running work, such as transferring images or running CRIU. It
 * reports in JSON lines over a socket and may wait for a command before it continues.
 */
#ifndef SSI_RUN_WORKER_H
#define SSI_RUN_WORKER_H

#include <jansson.h>
#include <stdbool.h>

#include "userland/lib/util/jsonline.h"
#include "userland/run/base/loop.h"
#include "userland/run/base/namespaces.h"

struct worker {
	struct jsonline line;
	struct watch w;
	pid_t pid; /* our child; 0 if it runs under PID 1 */
	bool busy;
	void (*on_message)(json_t *message); /* called for each message, which is borrowed */
	void (*ended)(void);		     /* called when the worker's socket closes */
};

/*
 * Starts a worker in the application's namespaces, but not as part of the application. `fn` gets its socket
 * as fds[0]. `above` is NULL or as for app_ns_run_function_below(). Steals `order`.
 */
int worker_inside(struct worker *w, struct app_namespaces *s, app_ns_fn *above, app_ns_fn *fn, json_t *order,
		  const int *fds, int n);
/* Starts a worker as a child of the supervisor. `fd` is passed to it and closed in the caller. */
int worker_fork(struct worker *w, int (*fn)(struct jsonline *to, json_t *order, int fd), json_t *order,
		int fd);
int worker_send(struct worker *w, json_t *line); /* steals `line` */
int worker_tell(struct worker *w, const char *what);
/* Call in a worker of worker_fork(). Sends `line` to the supervisor, and steals it. */
void worker_report(json_t *line);
void worker_stop(struct worker *w);
/* Stops a worker that has finished its job. Its exit takes milliseconds, for which nothing has to wait. */
void worker_dismiss(struct worker *w);
/*
 * Waits briefly for a child to exit. Returns false if it has not, for example because it hangs in the
 * kernel.
 */
bool worker_reap(pid_t pid);
/* Call on SIGCHLD to reap the children that were not waited for. */
void worker_reap_late(void);
/*
 * Call in the worker. Exempts it from the OOM killer, because its death would let the frozen processes run.
 */
void worker_protect(void);

#endif
