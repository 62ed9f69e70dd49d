/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A worker is a child process for long-running work, such as transferring images or running CRIU. It
 * reports in JSON lines over a socket and may wait for a command before it continues.
 */
#ifndef SSI_RUN_WORKER_H
#define SSI_RUN_WORKER_H

#include <jansson.h>

#include "userland/lib/proto/messages/message.h"
#include "userland/lib/util/json/jsonline.h"
#include "userland/run/system/loop.h"
#include "userland/run/system/namespaces.h"

struct worker {
	struct jsonline line;
	struct watch w;
	pid_t pid; /* our child; 0 if it runs under PID 1 */
	bool busy;
	void (*on_message)(const struct worker_report *report);
	void (*ended)(void); /* called when the worker's socket closes */
};

/*
 * Starts a worker in the application's namespaces, but not as part of the application. `fn` gets its socket
 * as fds[0]. `above` is NULL or as for app_ns_run_function_below(). Steals `order`.
 */
int worker_inside(struct worker *w, struct app_namespaces *s, app_ns_fn *above, app_ns_fn *fn, json_t *order,
		  const int *fds, int n);
typedef int worker_fn(json_t *order, int fd);
/* Starts a worker as a child of the supervisor. `fd` is passed to it and closed in the caller. */
int worker_fork(struct worker *w, worker_fn *fn, json_t *order, int fd);
int worker_send(struct worker *w, json_t *line); /* steals `line` */
/* Sends a worker_command. The first argument after `w` is its member `what`. */
#define worker_tell(w, ...) worker_send(w, ENCODE(worker_command, __VA_ARGS__))
/* Sends the command `what` with `fd`, and closes `fd`. A failure shows as the end of the worker. */
void worker_pass(struct worker *w, const char *what, int fd);
/* In a worker, the connection to the supervisor. A worker of worker_inside() must initialize it. */
extern struct jsonline worker_line;
/* Call in a worker. Sends `line` to the supervisor, and steals it. Returns 0 or -errno. */
int worker_reply(json_t *line);
#define REPORT(...) worker_reply(ENCODE(worker_report, __VA_ARGS__))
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
