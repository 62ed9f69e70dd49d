/* SPDX-License-Identifier: GPL-2.0 */
/*
 * libnetssi: the C API of a netssi cluster. Link with `pkg-config --cflags --libs libnetssi`. See
 * libnetssi(3) for the manual.
 *
 * The API has two independent parts:
 *
 *   struct netssi        Sends requests to the local netd, with the same permissions as netctl: root
 *                        may send any request, members of the group netssi only read-only ones.
 *                        Intended for programs that manage a cluster.
 *   struct netssi_watch  Notifies a program started by ssi-run before it is migrated or checkpointed,
 *                        and afterwards reports the node that it runs on. Needs no privileges and
 *                        holds no resource that would block migration.
 *
 * No function blocks, except netssi_wait() and where noted. Poll an object's fd for POLLIN, then call its
 * dispatch or next function. The object owns the fd. Functions return a non-negative value or a negative
 * errno.
 *
 * Threads: only one thread at a time may use an object. The library has no global state, so different
 * objects can be used concurrently. After fork(), the child must not use the parent's objects.
 *
 * The ABI is stable: struct fields, enum values and functions do not change under the soname
 * libnetssi.so.1.
 */
#ifndef NETSSI_H
#define NETSSI_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- Requests to netd ---- */

struct netssi;
struct netssi_result;

/* Returns 0, -ENOMEM or -EMFILE. Does not contact netd; each request opens its own connection. */
int netssi_new(struct netssi **out);
/* Drops all pending requests; netd still carries them out. Accepts NULL. */
void netssi_free(struct netssi *h);

/* Returns an fd for poll() that is readable when netssi_dispatch() has work to do. */
int netssi_fd(const struct netssi *h);
/*
 * Runs the callbacks of completed requests and returns their number. A callback may submit and cancel
 * requests, but must not call netssi_free() or netssi_wait().
 */
int netssi_dispatch(struct netssi *h);

/*
 * Completion callback, called once per request. `status` is 0 or one of:
 *
 *   -ECANCELED   netd refused the request or it failed; netssi_status() gives the application's state
 *   -EINVAL      an argument is invalid
 *   -EAGAIN      there is no quorum; nothing was changed, retry when quorum is restored
 *   -ENOTCONN    netd is not running on this node, or the node is not a cluster member
 *   -EACCES      no permission to connect to netd (a root-only request fails with -ECANCELED)
 *   -ENOENT      the application does not exist (netssi_status() only)
 *   -EIO         the request took effect, but the application has lost state; see netssi_accept()
 *   -EPIPE       netd closed the connection; query the state to learn the outcome
 *
 * The result contains the human-readable error message. `r` is valid until the callback returns.
 */
typedef void netssi_done_fn(void *arg, int status, const struct netssi_result *r);
/*
 * Progress callback. `step` holds one object with the field "step" ("memory", "frozen", ...) and, for some
 * steps, "bytes" and "of". It is valid until the callback returns.
 */
typedef void netssi_progress_fn(void *arg, const struct netssi_result *step);

/*
 * Request functions. Each returns a request ID > 0 for netssi_wait() and netssi_cancel(), or -ENOMEM,
 * -EMFILE or -EINVAL. All other errors are passed to `done`, which netssi_dispatch() calls. If `done` is
 * NULL, collect the result with netssi_wait(). Result objects have the same fields as the output of `netctl
 * COMMAND -j`; see netctl(8).
 */

/*
 * Assigns a port to a node, for a server that was not started by ssi-run (`netctl port add`). A NULL `vip`
 * selects all virtual IPs. `proto` is IPPROTO_TCP or IPPROTO_UDP. If the assignment already exists, the
 * result has "changed" set to false.
 */
int netssi_claim(struct netssi *h, const char *vip, unsigned int port, int proto, const char *node,
		 netssi_done_fn *done, void *arg);
/* Removes a port assignment made by netssi_claim() (`netctl port del`). */
int netssi_release(struct netssi *h, const char *vip, unsigned int port, int proto, netssi_done_fn *done,
		   void *arg);

/*
 * Allows a kind of loss in the later migrations, checkpoints and restores of `h`, like `netctl migrate --accept`.
 * NULL withdraws all kinds. Returns 0, or -EINVAL if there is no such kind of loss.
 */
int netssi_accept(struct netssi *h, const char *kind);

#define NETSSI_DRY_RUN	     0x1 /* migrate: only list the blockers, in "refusals" */
#define NETSSI_LEAVE_RUNNING 0x2 /* checkpoint: keep the application running */

/*
 * Live-migrates an application. `progress` may be NULL. An application that requests its own migration is
 * refused if it keeps the object open, because its connection to netd cannot be migrated.
 */
int netssi_migrate(struct netssi *h, const char *app, const char *node, unsigned int flags,
		   netssi_progress_fn *progress, netssi_done_fn *done, void *arg);
/* Checkpoints an application to a directory (an absolute path) on its node, then terminates it. */
int netssi_checkpoint(struct netssi *h, const char *app, const char *dir, unsigned int flags,
		      netssi_done_fn *done, void *arg);
/* Restores the checkpoint in `dir` on `node`, or on the local node if `node` is NULL. */
int netssi_restart(struct netssi *h, const char *dir, const char *node, netssi_done_fn *done, void *arg);
/* The result has one object for `app`, or one per application if `app` is NULL. */
int netssi_status(struct netssi *h, const char *app, netssi_done_fn *done, void *arg);

/*
 * Blocks until a request submitted without `done` completes, and runs the callbacks of other requests
 * meanwhile. Returns the request's status (see netssi_done_fn). Unless `out` is NULL, stores the result in
 * *out; the caller must free it. A negative `timeout_ms` means no timeout.
 *
 * Returns -ETIMEDOUT if the request is still pending (it can be waited for again), -ENOENT if there is no
 * such request, and -EDEADLK if called from a callback.
 */
int netssi_wait(struct netssi *h, int request, int timeout_ms, struct netssi_result **out);
/*
 * Stops waiting for a request and suppresses its callback; netd still carries it out. Returns 0 or -ENOENT.
 */
int netssi_cancel(struct netssi *h, int request);

/* ---- Results (read-only; strings are valid as long as the result) ---- */

void netssi_result_free(struct netssi_result *r); /* for results of netssi_wait(); accepts NULL */
/* Return the error message and the suggested remedy, or "" on success. Never NULL. */
const char *netssi_result_error(const struct netssi_result *r);
const char *netssi_result_remedy(const struct netssi_result *r);
/*
 * Return the number of objects, or a field of object `i`. A field that is missing or has another type
 * yields NULL or -ENOENT.
 */
size_t netssi_result_count(const struct netssi_result *r);
const char *netssi_result_text(const struct netssi_result *r, size_t i, const char *field);
int netssi_result_number(const struct netssi_result *r, size_t i, const char *field, double *out);
int netssi_result_flag(const struct netssi_result *r, size_t i, const char *field, bool *out);
/* Returns all objects as a JSON array, which the caller frees, or NULL if out of memory. */
char *netssi_result_json(const struct netssi_result *r);

/* ---- Migration and checkpoint notifications ---- */

struct netssi_watch;

enum netssi_what {
	NETSSI_HERE = 1,      /* first notice: registered, running on `node` */
	NETSSI_MOVING = 2,    /* about to be migrated to `node` */
	NETSSI_SAVING = 3,    /* about to be checkpointed on `node` */
	NETSSI_MOVED = 4,     /* migrated, now running on `node` */
	NETSSI_RESTARTED = 5, /* restored from a checkpoint, running on `node` */
	NETSSI_STAYED = 6,    /* still on the same node; netctl shows whether a checkpoint completed */
};

struct netssi_notice {
	enum netssi_what what;
	char node[64];
};

/*
 * Subscribes the calling process to notifications about its application. The process is notified before a
 * migration, and the migration waits until it calls netssi_watch_ready(), but no longer than `limit_ms` or
 * the cluster setting notice_ms (`netctl set`). If `limit_ms` is 0, the migration does not wait.
 *
 * Returns 0, -ENOTCONN if the process was not started by ssi-run, -ENOMEM or -EMFILE.
 */
int netssi_watch_new(struct netssi_watch **out, unsigned int limit_ms);
void netssi_watch_free(struct netssi_watch *w);
int netssi_watch_fd(const struct netssi_watch *w);
/*
 * Returns 1 and fills *out if a notice is pending, 0 if none is, or -EIO if the watch's fds were closed or
 * replaced. If more than seven notices are pending, the oldest are lost.
 */
int netssi_watch_next(struct netssi_watch *w, struct netssi_notice *out);
/* Acknowledges NETSSI_MOVING or NETSSI_SAVING; has no effect at other times. Returns 0 or -ENOTCONN. */
int netssi_watch_ready(struct netssi_watch *w);

#ifdef __cplusplus
}
#endif

#endif
